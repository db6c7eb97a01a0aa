/* Holds the steps for the Services of an Ingress or a route that stays as the mistake left it; see plan.h. */
#include "common/base.h"
#include "tools/keelson/undo/plan.h"

struct held_rules {
    struct undo_plan *plan;
    const struct undo_object *object;
    bool has_held;
};

static void hold_backend(struct held_rules *r, struct undo_object *o, const char *text)
{
    if (o->step.hold == HOLD_NONE && o->attempt.result == ATTEMPT_NONE)
        r->has_held |=
            undo_hold(o, HOLD_CONFLICT, UNDO_TEXT(r->plan, "%s %s", text, undo_title(r->plan->graph, r->object)));
}

static bool selects(const struct undo_object *service, const struct undo_object *workload)
{
    const struct json *selector = json_at(service->live, "spec.selector");
    const struct json *pod = undo_is(workload, "pods") ? workload->live : json_at(workload->live, "spec.template");
    for (struct json_iterator i = json_iterate(selector); json_next(&i);)
        if (!json_same(i.value, json_get_slice(json_at(pod, "metadata.labels"), i.key)))
            return false;
    return json_size(selector) > 0;
}

static void keep_service(struct held_rules *r, struct undo_object *service)
{
    if (service->step.action != UNDO_DELETE || service->step.is_backend)
        return;

    service->step.is_backend = true;
    UNDO_EACH (o, r->plan->graph)
        if (o->step.action == UNDO_DELETE && strcmp(o->namespace, service->namespace) == 0 &&
            (o == service || selects(service, o)))
            hold_backend(r, o, "it is used by");
}

/* A namespace that returns has no other rule that could serve the paths. */
static void withhold_service(struct held_rules *r, struct undo_object *service)
{
    const struct undo_object *namespace = undo_graph_namespace(r->plan->graph, service);
    if (service->step.action == UNDO_CREATE && (namespace == NULL || namespace->step.action != UNDO_CREATE))
        hold_backend(r, service, "it may be served without the guard of");
}

typedef void service_visitor(struct held_rules *r, struct undo_object *service);

static void visit_reference(struct held_rules *r, const struct json *reference, service_visitor *visit)
{
    const struct slice name = json_string_at(reference, "name"), namespace = json_string_at(reference, "namespace");
    if (name.size == 0)
        return;

    struct undo_object *service =
        undo_graph_find(r->plan->graph, "services", namespace.size > 0 ? namespace.data : r->object->namespace, name);
    if (service != NULL)
        visit(r, service);
}

static void visit_services(struct held_rules *r, const struct json *state, service_visitor *visit)
{
    visit_reference(r, json_at(state, "spec.defaultBackend.service"), visit);
    for (struct json_iterator rule = json_iterate(json_at(state, "spec.rules")); json_next(&rule);) {
        for (struct json_iterator i = json_iterate(json_at(rule.value, "http.paths")); json_next(&i);)
            visit_reference(r, json_at(i.value, "backend.service"), visit);
        for (struct json_iterator i = json_iterate(json_get(rule.value, "backendRefs")); json_next(&i);)
            visit_reference(r, i.value, visit);
    }
}

bool undo_hold_backends(struct undo_plan *p)
{
    struct held_rules r = {.plan = p};
    UNDO_EACH (o, p->graph) {
        if (o->step.hold == HOLD_NONE)
            continue;

        r.object = o;
        if (o->step.may_open && undo_is_present(o))
            visit_services(&r, o->live, keep_service);
        if (o->step.adds_guard)
            visit_services(&r, o->step.target, withhold_service);
    }
    return r.has_held;
}

/* Keeps an undo from opening a guarded path. It compares neither hosts nor paths: guards come first and go last, and
 * any other mix of former and present rules needs --force; see plan.h. */
#include "common/base.h"
#include "tools/keelson/undo/plan.h"

#include "common/kube/ingress_nginx.h"
#include "tools/keelson/settings/settings.h"

#define GATEWAY_API ".gateway.networking.k8s.io"
#define RULES INGRESSES " httproutes" GATEWAY_API " grpcroutes" GATEWAY_API " tlsroutes" GATEWAY_API

struct extra {
    bool guards, guards_host, configures;
};

/* The annotations of `a` that an ingress controller reads, and that `b` lacks or has with another value. */
static struct extra extra_annotations(const struct json *a, const struct json *b)
{
    struct extra extra = {0};
    for (struct json_iterator i = json_iterate(json_at(a, "metadata.annotations")); json_next(&i);) {
        const struct json *other = json_get_slice(json_at(b, "metadata.annotations"), i.key);
        if (json_same(i.value, other))
            continue;

        const enum ingress_annotation class = ingress_annotation_guess(i.key, json_string(i.value));
        const bool is_switched_off =
            ingress_annotation_guess(i.key, json_string(other)) >= INGRESS_ANNOTATION_GUARDS_PATHS;
        extra.guards_host |= class == INGRESS_ANNOTATION_GUARDS_HOSTS;
        if (class >= INGRESS_ANNOTATION_GUARDS_PATHS)
            extra.guards = true;
        else if (!is_switched_off && !slice_has_suffix(i.key, SLICE("/auth-realm")))
            extra.configures |= class != INGRESS_ANNOTATION_UNRELATED ||
                                slice_is(i.key, "kubernetes.io/ingress.class") ||
                                slice_has_prefix(i.key, SLICE("keelson.io/"));
    }
    return extra;
}

bool undo_has_guard(const struct undo_object *o, const struct json *version)
{
    return list_has(RULES, slice_str(o->resource)) && extra_annotations(version, NULL).guards;
}

enum undo_routing undo_routing_of(const struct undo_object *o)
{
    const struct json *from = undo_is_present(o) ? o->live : NULL, *to = o->step.target;
    if (!list_has(RULES, slice_str(o->resource)))
        return ROUTING_NONE;
    if (o->step.action <= UNDO_REPAIR) /* one that cannot be read may have any guard */
        return !o->step.is_planned && o->step.hold == HOLD_BLOCKED ? ROUTING_MOVES : ROUTING_NONE;

    const struct extra added = extra_annotations(to, from), removed = extra_annotations(from, to);
    const bool reroutes =
        added.configures || removed.configures || !json_same(json_get(from, "spec"), json_get(to, "spec"));
    if (!undo_has_guard(o, from) && !undo_has_guard(o, to))
        return reroutes ? ROUTING_OPEN : ROUTING_NONE;
    if (from == NULL || to == NULL)
        return from == NULL ? ROUTING_CREATES : ROUTING_DELETES;
    if (reroutes || removed.guards_host)
        return undo_has_guard(o, to) ? ROUTING_MOVES : ROUTING_OPENS;
    if (removed.guards)
        return added.guards ? ROUTING_SWAPS : ROUTING_LOOSENS;
    return added.guards ? ROUTING_TIGHTENS : ROUTING_NONE;
}

/* Of two guards that both come or both go, the weaker one may get the other's paths meanwhile. */
static bool differ_in_guards(const struct undo_object *a, const struct undo_object *b)
{
    const bool come = a->step.routing == ROUTING_CREATES;
    const struct json *x = come ? a->step.target : a->live, *y = come ? b->step.target : b->live;
    return (come || a->step.routing == ROUTING_DELETES) &&
           (extra_annotations(x, y).guards || extra_annotations(y, x).guards);
}

/* A namespace that returns or goes has no Services meanwhile. */
static void check_order(struct undo_plan *p)
{
    const struct undo_object *last[ROUTING_DELETES + 1] = {0}; /* of each routing */
    struct undo_list rules = {0};
    bool has_guard = false, has_early = false, all_return = true, all_go = true;
    UNDO_EACH (o, p->graph) {
        if (o->step.routing == ROUTING_NONE || o->attempt.result != ATTEMPT_NONE)
            continue;

        const enum undo_action fate = undo_action_of(undo_graph_namespace(p->graph, o));
        undo_list_add(p->graph, &rules, o);
        last[o->step.routing] = o;
        has_guard |= o->step.routing > ROUTING_OPEN;
        has_early |= o->step.is_early;
        all_return &= fate == UNDO_CREATE;
        all_go &= fate == UNDO_DELETE && strcmp(o->namespace, rules.items[0]->namespace) == 0;
    }

    for (size_t i = 0; has_guard && rules.count > 1 && !all_return && !all_go && i < rules.count; i++) {
        struct undo_object *o = rules.items[i];
        const enum undo_routing r = o->step.routing;
        if (r == ROUTING_MOVES || r == ROUTING_OPENS || (has_early && r != ROUTING_TIGHTENS) ||
            differ_in_guards(o, last[r]))
            undo_hold(o, HOLD_CONFLICT, "it may open a guarded path until the other Ingresses and routes are undone");
    }
}

/* The step with the strongest hold among those with at least that routing, or NULL. */
static const struct undo_object *find_held(const struct undo_graph *g, enum undo_routing least)
{
    const struct undo_object *held = NULL;
    UNDO_EACH (o, g)
        if (o->step.routing >= least && o->step.hold > (held != NULL ? held->step.hold : HOLD_NONE))
            held = o;
    return held;
}

/* Any object may be a part of a backend, which must neither return without its guard nor go before its rule. A further
 * guard opens nothing, so it waits for no step. */
void undo_check_guards(struct undo_plan *p)
{
    check_order(p);
    const struct undo_object *rule = find_held(p->graph, ROUTING_OPEN), *guard = find_held(p->graph, ROUTING_TIGHTENS);
    UNDO_EACH (o, p->graph) {
        const struct undo_step *s = &o->step;
        const struct undo_object *held = s->routing >= ROUTING_MOVES ? rule : guard;
        if (held == NULL || s->action <= UNDO_REPAIR || s->routing == ROUTING_TIGHTENS ||
            o->attempt.result != ATTEMPT_NONE)
            continue;

        if (s->routing != ROUTING_NONE)
            undo_hold_for(p, o, UNDO_PASSED_HOLD(held), "it may open a guarded path without the undo of", held);
        else if (!s->is_stranded && (s->action != UNDO_REPLACE || undo_is_present(o)))
            undo_hold_for(p, o, HOLD_CONFLICT, "it may change a backend of", held);
    }
}

/* Keeps an undo from opening a guarded path. A mix of a host's former and present rules can serve a path that neither
 * of them served. So the steps of a host with a guard are taken or held together. */
#include "common/base.h"
#include "tools/keelson/undo/guards.h"

static bool changes_guard(const struct undo_object *o) { return o->step.adds_guard || o->step.drops_guard; }

/* Two steps can affect each other only if one of them changes a guard. */
struct rule_steps {
    struct undo_hosts guards, open;
};

static void add_rule_step(struct rule_steps *r, struct undo_object *o)
{
    undo_hosts_add(changes_guard(o) ? &r->guards : &r->open, o);
}

static struct undo_object *find_rule_step(const struct rule_steps *r, const struct undo_object *o, undo_pick *pick)
{
    return undo_stronger(undo_hosts_find(&r->guards, o, pick),
                         changes_guard(o) ? undo_hosts_find(&r->open, o, pick) : NULL);
}

static void release_rule_steps(struct rule_steps *r)
{
    undo_hosts_release(&r->guards);
    undo_hosts_release(&r->open);
}

/* --- steps that need a held one --- */

static struct undo_object *pick_strongest(const struct undo_group *g, const struct undo_object *o)
{
    (void)o;
    return g->strongest;
}

static bool require_guards(struct undo_plan *p)
{
    struct rule_steps held = {0};
    UNDO_EACH (o, p->graph)
        if (o->step.hold != HOLD_NONE && (changes_guard(o) || o->step.may_open))
            add_rule_step(&held, o);

    bool has_held = false;
    UNDO_EACH (o, p->graph) {
        if (!o->step.may_open || o->attempt.result != ATTEMPT_NONE)
            continue;

        const struct undo_object *needed = find_rule_step(&held, o, pick_strongest);
        if (needed == NULL)
            continue;

        o->step.awaits_guard = true;
        has_held |= o->step.hold < UNDO_PASSED_HOLD(needed);
        if (o->step.hold < UNDO_PASSED_HOLD(needed))
            undo_hold(
                o, UNDO_PASSED_HOLD(needed),
                UNDO_TEXT(p,
                          "it stays as the mistake left it, because it may open a guarded path unless %s is undone too",
                          undo_title(p->graph, needed)));
    }

    release_rule_steps(&held);
    return has_held;
}

/* The plan knows all Ingresses and routes only for a namespace that was deleted. */
static bool may_be_served(const struct undo_plan *p, const struct undo_object *o, const struct map *with_rules)
{
    return undo_action_of(undo_graph_namespace(p->graph, o)) != UNDO_CREATE ||
           map_get(with_rules, slice_str(o->namespace)) != NULL;
}

/* Adds namespace → struct undo_object. */
static void find_held_namespaces(struct undo_plan *p, struct map *held)
{
    SCOPED(map_release) struct map with_rules = {0};
    UNDO_EACH (o, p->graph)
        if (undo_has_rules(o) && (undo_is_present(o) || undo_is_due(p, o)))
            (void)map_put(&with_rules, slice_str(o->namespace), o);

    UNDO_EACH (o, p->graph)
        if (o->step.hold != HOLD_NONE && (changes_guard(o) || o->step.awaits_guard) && may_be_served(p, o, &with_rules))
            (void)map_put(held, slice_str(o->namespace), o);
}

/* A webhook or an APIService waits with its server, because it would fail requests without it. */
static const struct undo_object *find_held_rule(const struct map *held, const struct undo_object *o)
{
    const struct json *target = undo_state_after(o);
    struct undo_object *rule = map_get(held, slice_str(o->namespace));
    if (!resource_admits(o->resource))
        return rule;

    for (struct json_iterator i = json_iterate(json_get(target, "webhooks")); json_next(&i);)
        rule = undo_stronger(rule, map_get(held, json_string_at(i.value, "clientConfig.service.namespace")));
    return undo_stronger(rule, map_get(held, json_string_at(target, "spec.service.namespace")));
}

static bool can_wait(const struct undo_object *o)
{
    const struct undo_step *s = &o->step;
    const bool has_begun = o->attempt.result != ATTEMPT_NONE || (s->action == UNDO_REPLACE && !undo_is_present(o));
    return s->action > UNDO_REPAIR && !has_begun && !s->is_stranded && (s->may_open || !s->adds_guard);
}

/* Any object may be a part of a backend, which must neither return without its guard nor go before its rule. */
static void hold_backends(struct undo_plan *p)
{
    struct map held = {0};
    find_held_namespaces(p, &held);
    UNDO_EACH (o, p->graph) {
        const struct undo_object *rule = find_held_rule(&held, o);
        if (rule != NULL && can_wait(o))
            undo_hold_for(p, o, HOLD_CONFLICT, "it may change a backend of", rule);
    }
    map_release(&held);
}

/* --- steps that need a later one --- */

static struct undo_object *pick_too_late(const struct undo_group *g, const struct undo_object *o)
{
    for (size_t i = 0; i < g->count; i++)
        if (g->items[i] != o && undo_is_too_early(o, g->items[i]))
            return g->items[i];
    return NULL;
}

static void hold_if_too_early(struct undo_plan *p, const struct rule_steps *later, struct undo_object *o)
{
    const bool has_no_services = undo_action_of(undo_graph_namespace(p->graph, o)) == UNDO_CREATE;
    if (!o->step.may_open || o->step.hold != HOLD_NONE || has_no_services)
        return;

    const struct undo_object *needed = find_rule_step(later, o, pick_too_late);
    if (needed != NULL)
        undo_hold_for(p, o, HOLD_CONFLICT, "it may open a guarded path until the later write of", needed);
}

/* The API has no transaction, and no order is safe for two guards that have swapped their paths. */
static void check_order(struct undo_plan *p)
{
    struct rule_steps later = {0};
    for (size_t i = p->steps.count; i-- > 0;) {
        struct undo_object *o = p->steps.items[i];
        p->changes_guards |= changes_guard(o);
        if (o->step.action <= UNDO_REPAIR || o->attempt.result != ATTEMPT_NONE)
            continue;

        hold_if_too_early(p, &later, o);
        for (size_t n = 0; n < o->step.takes.count; n++)
            hold_if_too_early(p, &later, o->step.takes.items[n]);

        const bool has_no_services = undo_action_of(undo_graph_namespace(p->graph, o)) == UNDO_DELETE;
        if ((o->step.may_open || o->step.adds_guard) && !has_no_services)
            add_rule_step(&later, o);
    }
    release_rule_steps(&later);
}

void undo_check_guards(struct undo_plan *p)
{
    check_order(p);
    while (require_guards(p)) /* the backends depend on which rules are left */
        continue;
    hold_backends(p);
}

/* Checks the steps against each other and against the objects that the plan leaves; see plan.h. */
#include "common/base.h"
#include "tools/keelson/undo/plan.h"

static bool is_plainly_deleted(const struct undo_object *o)
{
    return o != NULL && o->step.action == UNDO_DELETE && o->step.hold == HOLD_NONE;
}

static bool is_older(const struct undo_object *a, const struct undo_object *b)
{
    return slice_compare(json_string_at(a->live, "metadata.creationTimestamp"),
                         json_string_at(b->live, "metadata.creationTimestamp")) < 0;
}

static bool holds_data(const struct undo_object *o)
{
    return undo_is(o, NAMESPACES) || undo_is(o, CRDS) ||
           (undo_is(o, CLAIMS) && object_role(CLAIMS, o->live) == ROLE_ORDINARY);
}

/* --- cascading deletions --- */

static void link_dependents(struct undo_plan *p)
{
    struct undo_graph *g = p->graph;
    UNDO_EACH (o, g)
        o->step.dependents.count = 0;

    UNDO_EACH (o, g) {
        if (!undo_is_present(o))
            continue;
        struct undo_object *const parents[] = {undo_graph_namespace(g, o), undo_graph_crd(g, o),
                                               undo_graph_service(g, o),
                                               undo_graph_with_uid(g, token_account_uid(o->live))};
        for (size_t i = 0; i < ARRAY_LEN(parents); i++)
            if (parents[i] != NULL)
                undo_list_add(g, &parents[i]->step.dependents, o);

        const bool is_released_first = o->step.action == UNDO_UPDATE && undo_is_due(p, o) && !o->step.is_lost &&
                                       object_owners(o->step.target) == NULL;
        for (struct json_iterator i = json_iterate(object_owners(o->live)); !is_released_first && json_next(&i);)
            if (undo_graph_live_owner(g, i.value) != NULL)
                undo_list_add(g, &undo_graph_live_owner(g, i.value)->step.dependents, o);
    }
}

static void take_dependents(struct undo_graph *g, struct undo_object *o)
{
    struct undo_list *takes = &o->step.takes;
    SCOPED(map_release) struct map seen = {0};
    (void)map_put(&seen, object_uid(o->live), o);

    takes->count = 0;
    for (size_t done = 0; done <= takes->count; done++) {
        const struct undo_list *next = &(done == 0 ? o : takes->items[done - 1])->step.dependents;
        for (size_t i = 0; i < next->count; i++)
            if (map_put(&seen, object_uid(next->items[i]->live), o) == NULL)
                undo_list_add(g, takes, next->items[i]);
    }
}

static void take_scaled_claims(struct undo_graph *g, struct undo_object *set)
{
    set->step.takes.count = 0;
    UNDO_EACH (o, g)
        if (undo_is_present(o) && undo_graph_statefulset(g, o) == set && workload_mounts(set->live, o->name) &&
            !workload_mounts(set->step.target, o->name))
            undo_list_add(g, &set->step.takes, o);
}

/* A replacement takes along only what the cluster rebuilds. A StatefulSet may create a claim at any time. */
static void take_for_replacement(struct undo_graph *g, struct undo_object *o)
{
    struct undo_step *s = &o->step;
    take_dependents(g, o);

    s->orphans = undo_is(o, STATEFULSETS);
    for (size_t i = 0; i < s->takes.count; i++) {
        const struct undo_object *taken = s->takes.items[i];
        s->orphans |= object_role(taken->resource, taken->live) == ROLE_ORDINARY && object_owners(taken->live) != NULL;
    }
    if (s->orphans)
        s->takes.count = 0;
}

static void find_takes(struct undo_graph *g, struct undo_object *o)
{
    const struct undo_step *s = &o->step;
    if (s->action == UNDO_DELETE)
        take_dependents(g, o);
    else if (s->action == UNDO_REPLACE && !undo_is(o, CLAIMS))
        take_for_replacement(g, o);
    else if (s->action == UNDO_UPDATE && undo_is(o, STATEFULSETS) && statefulset_drops_claims(o->live, s->target))
        take_scaled_claims(g, o);
}

/* --- checks of deletions --- */

/* True unless the plan deletes the pod or one of its controllers, or leaves one of them without the claim. */
static bool keeps_using(const struct undo_graph *g, const struct undo_object *o, const struct undo_object *claim)
{
    for (int depth = 0; o != NULL && depth < UNDO_OWNER_DEPTH_MAX; depth++) {
        const struct undo_step *s = &o->step;
        if (!undo_is_present(o) ||
            (s->action > UNDO_REPAIR && s->hold == HOLD_NONE && !workload_mounts(s->target, claim->name)))
            return false;
        o = undo_graph_live_owner(g, controller_of(o->live));
    }
    return true;
}

static const struct undo_object *find_user(const struct undo_graph *g, const struct undo_object *claim)
{
    UNDO_EACH (pod, g)
        if (undo_uses_claim(pod, claim) && keeps_using(g, pod, claim))
            return pod;
    return NULL;
}

/* An object that is older than its controller was adopted. Under the default policy, a claim has no owner. */
static bool may_go(const struct undo_graph *g, const struct undo_object *o)
{
    if (o->step.is_planned)
        return is_plainly_deleted(o);
    if (object_role(o->resource, o->live) != ROLE_ORDINARY)
        return true;

    const struct undo_object *set = undo_graph_statefulset(g, o);
    if (set != NULL)
        return is_plainly_deleted(set) && !is_older(o, set) && find_user(g, o) == NULL;

    const struct undo_object *controller = undo_graph_live_owner(g, controller_of(o->live));
    return !holds_data(o) && !undo_is(o, VOLUMES) && controller != NULL && !is_older(o, controller);
}

static bool is_written_by_undo(const struct undo_object *o)
{
    UNDO_EACH_CHANGE (c, o)
        if (c->is_undo && object_is_same(c->object, o->live))
            return true;
    return false;
}

static void check_earlier_undo(struct undo_plan *p, struct undo_object *o, const struct undo_object *taken)
{
    if (undo_scope_is_by_time(&p->scope) && is_written_by_undo(taken))
        undo_hold_for(p, o, HOLD_REFUSED, "this would delete what an earlier undo wrote:", taken);
}

/* `o` is the step that deletes `taken`, which may be its own object. */
static bool is_consented(const struct undo_plan *p, const struct undo_object *o, const struct undo_object *taken)
{
    const struct undo_object *namespace = undo_graph_namespace(p->graph, taken);
    if (p->deletes_data || undo_scope_names(&p->scope, taken))
        return true;
    if (undo_scope_names(&p->scope, namespace) && namespace->step.action == UNDO_DELETE)
        return true;

    UNDO_EACH_CHANGE (c, taken)
        if (object_is_same(c->object, taken->live) && strcmp(c->user, p->scope.user) != 0)
            return false;
    return p->scope.user[0] != '\0' &&
           (taken->step.creation != NULL || !object_is_older_than(taken->live, o->step.first->time_ms));
}

static void check_consent(struct undo_plan *p, struct undo_object *o, const struct undo_object *taken)
{
    if (o->step.unconsented == NULL && holds_data(taken) && !is_consented(p, o, taken))
        o->step.unconsented = taken;
}

/* The step of `o` deletes the claim. Consent to that does not cover a volume that is retained, or that was. */
static void check_policy(struct undo_plan *p, struct undo_object *o, const struct undo_object *claim)
{
    struct undo_object *volume = undo_graph_volume(p->graph, claim->live);
    if (undo_saves_volume(volume))
        undo_hold_for(p, o, UNDO_PASSED_HOLD(volume), "this would also delete", volume);
    if (undo_exposes_volume(volume))
        undo_hold_for(p, volume, HOLD_DEPENDENT, "its former policy would delete its data, because its claim goes with",
                      o);
}

static void check_taken(struct undo_plan *p, struct undo_object *o, const struct undo_object *taken)
{
    check_earlier_undo(p, o, taken);
    check_consent(p, o, taken);
    if (undo_is(taken, CLAIMS))
        check_policy(p, o, taken);
    if (taken->step.drops_guard && taken->step.hold >= HOLD_DEPENDENT)
        undo_hold_for(p, o, HOLD_DEPENDENT, "this would also delete", taken);

    if (o->step.action == UNDO_DELETE && !may_go(p->graph, taken))
        undo_hold_for(p, o, HOLD_CONFLICT, "this would also delete", taken);
    if (o->step.action == UNDO_UPDATE && object_is_older_than(taken->live, o->step.first->time_ms))
        undo_hold_for(p, o, HOLD_CONFLICT, "this would delete the older", taken);
}

/* Provisioners name a volume after its claim's UID. */
static bool has_older_volume(const struct undo_graph *g, const struct undo_object *claim)
{
    const struct slice name = json_string_at(claim->live, "spec.volumeName");
    const struct undo_change *first = undo_first_undone(undo_graph_volume(g, claim->live));
    if (name.size == 0 || is_written_by_undo(claim) || (first != NULL && first->event == EVENT_CREATED))
        return false;
    return !slice_has_suffix(name, object_uid(claim->live));
}

static void check_claim_deletion(struct undo_plan *p, struct undo_object *claim)
{
    const struct undo_object *pod = find_user(p->graph, claim);
    if (has_older_volume(p->graph, claim))
        undo_hold(claim, HOLD_CONFLICT, "its volume may hold older data");
    if (pod != NULL)
        undo_hold_for(p, claim, HOLD_CONFLICT, "it is used by", pod);
    check_policy(p, claim, claim);
}

static void check_volume_deletion(struct undo_plan *p, struct undo_object *volume)
{
    const struct undo_object *claim = undo_graph_live_owner(p->graph, json_at(volume->live, "spec.claimRef"));
    if (!undo_is_present(claim))
        return;

    check_earlier_undo(p, volume, claim);
    if (!is_plainly_deleted(claim) || claim->step.unconsented != NULL)
        undo_hold_for(p, volume, HOLD_CONFLICT, "it is bound to", claim);
}

/* Returns why the objects are unknown that a step deletes or needs, or NULL. */
static const char *find_unlisted(const struct undo_graph *g, const struct undo_object *o)
{
    const struct undo_step *s = &o->step;
    size_t at = 0;
    if (s->action == UNDO_DELETE && undo_is(o, NAMESPACES) && g->unlisted.size > 0)
        return map_next(&g->unlisted, &at)->value;
    if (s->action == UNDO_DELETE && undo_is(o, CRDS))
        return map_get(&g->unlisted, slice_str(o->name));
    if (s->action == UNDO_DELETE && undo_is(o, CLAIMS) && json_at(o->live, "spec.volumeName") != NULL)
        return map_get(&g->unlisted, SLICE("pods"));
    if (s->action == UNDO_DELETE && undo_is(o, VOLUMES) && json_at(o->live, "spec.claimRef.uid") != NULL)
        return map_get(&g->unlisted, SLICE(CLAIMS));
    if (!undo_is(o, STATEFULSETS))
        return NULL;

    bool affects_claims = statefulset_deletes_claims(s->action == UNDO_DELETE ? o->live : s->target, "whenDeleted");
    if (s->action == UNDO_UPDATE)
        affects_claims = statefulset_drops_claims(s->target, o->live) || statefulset_drops_claims(o->live, s->target);
    return affects_claims ? map_get(&g->unlisted, SLICE(CLAIMS)) : NULL;
}

/* --- prerequisites of writes --- */

/* The new namespace may belong to another tenant, however much it resembles the former one. */
static bool is_created_again(const struct undo_object *namespace, const struct undo_object *o)
{
    if (namespace == NULL || o->step.first == NULL)
        return false;

    UNDO_EACH_CHANGE (c, namespace)
        if (c->event == EVENT_CREATED && c->revision > o->step.first->revision && !c->is_undo && c->cause == 0)
            return true;
    return false;
}

/* An object that an undo has brought back will do, whatever else keeps its step from being taken. */
static void require(struct undo_plan *p, struct undo_object *o, const struct undo_object *needed)
{
    if (needed == NULL || needed == o || !needed->step.is_lost || needed->step.hold == HOLD_NONE)
        return;
    if (needed->step.hold == HOLD_CONFLICT && p->overwrites)
        return;
    if (needed->step.action == UNDO_UPDATE && is_written_by_undo(needed))
        return;
    undo_hold_for(p, o, UNDO_PASSED_HOLD(needed), "it needs an object that is not restored:", needed);
}

/* A StatefulSet would replace a missing claim with an empty one. A pod would keep a wrong one from going. */
static void require_claims(struct undo_plan *p, struct undo_object *o)
{
    for (size_t i = 0; i < p->steps.count; i++) {
        const struct undo_object *claim = p->steps.items[i];
        if (claim->step.hold != HOLD_NONE && undo_is(claim, CLAIMS) && strcmp(claim->namespace, o->namespace) == 0 &&
            workload_mounts(o->step.target, claim->name))
            require(p, o, claim);
    }
}

/* A volume is reserved for its claim's name, so it counts as a part of that namespace. */
static void check_write(struct undo_plan *p, struct undo_object *o)
{
    const struct undo_step *s = &o->step;
    const struct undo_object *tenant = s->claim != NULL ? s->claim : o;
    const struct undo_object *namespace = undo_graph_namespace(p->graph, tenant);
    if (is_created_again(namespace, tenant))
        undo_hold_for(p, o, HOLD_CONFLICT, "it belongs to an earlier namespace than the present", namespace);

    require(p, o, namespace);
    require(p, o, undo_graph_service(p->graph, o));
    require(p, o, undo_graph_crd(p->graph, o));
    for (struct json_iterator i = json_iterate(object_owners(s->target)); json_next(&i);)
        require(p, o, undo_graph_owner(p->graph, i.value));

    if (s->claim != NULL && s->claim->step.hold == HOLD_CONFLICT)
        require(p, o, s->claim);
    if (undo_is(o, CLAIMS) && s->action == UNDO_REPLACE)
        require(p, o, undo_graph_volume(p->graph, s->target));
    if (undo_is(o, STATEFULSETS) || (undo_is(o, "pods") && s->is_lost))
        require_claims(p, o);
}

static void check_step(struct undo_plan *p, struct undo_object *o)
{
    const struct undo_step *s = &o->step;
    find_takes(p->graph, o);
    for (size_t i = 0; s->action != UNDO_REPLACE && i < s->takes.count; i++)
        check_taken(p, o, s->takes.items[i]);

    const char *unlisted = find_unlisted(p->graph, o);
    if (unlisted != NULL)
        undo_hold(o, HOLD_CONFLICT, UNDO_TEXT(p, "the objects that go with it are unknown, because %s", unlisted));

    if (s->action != UNDO_DELETE) {
        check_write(p, o);
        return;
    }

    check_consent(p, o, o);
    if (undo_is(o, CLAIMS))
        check_claim_deletion(p, o);
    if (undo_is(o, VOLUMES))
        check_volume_deletion(p, o);
}

static size_t sum_of_holds(const struct undo_graph *g)
{
    size_t sum = 0;
    UNDO_EACH (o, g)
        sum += (size_t)o->step.hold + (o->step.unconsented != NULL);
    return sum;
}

/* A held step may hold others, so each round reaches one more level. Holds only grow. */
void undo_check_relations(struct undo_plan *p)
{
    p->has_failed = false;
    for (size_t before = SIZE_MAX, now; (now = sum_of_holds(p->graph)) != before; before = now) {
        link_dependents(p);

        for (size_t i = 0; i < p->steps.count; i++) {
            struct undo_object *o = p->steps.items[i];
            if (o->step.action > UNDO_REPAIR && o->attempt.result == ATTEMPT_NONE)
                check_step(p, o);
        }
        undo_check_guards(p);
    }
}

/* A step that has failed may hold those of other resources, and an Ingress may hold other Ingresses. */
bool undo_is_still_due(struct undo_plan *p, const struct undo_object *o, const struct undo_object *previous)
{
    const bool is_independent =
        previous != NULL && undo_is(o, previous->resource) && !(o->step.may_open && p->changes_guards);
    if (p->has_failed && !is_independent)
        undo_check_relations(p);
    return undo_is_due(p, o);
}

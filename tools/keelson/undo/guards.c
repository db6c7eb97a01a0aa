/* Follows the relations between objects: namespaces, CRDs, owners and claims; see guards.h. */
#include "common/base.h"
#include "tools/keelson/undo/guards.h"

#include "common/decimal.h"
#include "common/env/clock.h"
#include "tools/keelson/undo/objects.h"

#define OWNER_DEPTH_MAX 16 /* owner references may form a cycle */

static bool is_of(const struct undo_object *o, const char *resource) { return strcmp(o->resource, resource) == 0; }
static struct slice live_uid(const struct undo_object *o) { return json_string_at(o->live, "metadata.uid"); }

static struct json_iterator owners_of(const struct json *object)
{
    return json_iterate(json_at(object, "metadata.ownerReferences"));
}

/* --- neighbors --- */

void undo_neighbors_release(struct undo_neighbors *n)
{
    json_doc_free(n->doc);
    arena_clear(&n->memory);
    map_release(&n->objects);
    map_release(&n->unlisted);
    buf_release(&n->failures);
    *n = (struct undo_neighbors){0};
}

void undo_neighbors_reset(struct undo_neighbors *n)
{
    undo_neighbors_release(n);
    n->doc = json_doc_new();
}

void undo_neighbors_add(struct undo_neighbors *n, const char *resource, struct slice version, struct slice kind,
                        const struct json *item)
{
    if (json_string_at(item, "metadata.uid").size == 0) /* an aggregated API may serve computed objects */
        return;

    struct json *live = json_new_object(n->doc);
    json_set_string(n->doc, live, "apiVersion", version);
    json_set_string(n->doc, live, "kind", kind);
    json_set(n->doc, live, "metadata", json_copy(n->doc, json_get(item, "metadata")));

    for (struct json_iterator i = json_iterate(json_at(item, "spec.volumes")); json_next(&i);) {
        const struct slice claim = json_string_at(i.value, "persistentVolumeClaim.claimName");
        if (claim.size > 0)
            json_set_bool(n->doc, json_ensure_object(n->doc, live, "claims"), claim.data, true);
    }

    const struct undo_object o = {.resource = resource,
                                  .namespace = arena_strdup(&n->memory, json_string_at(live, "metadata.namespace")),
                                  .name = arena_strdup(&n->memory, json_string_at(live, "metadata.name")),
                                  .live = live};
    (void)map_put(&n->objects, live_uid(&o), arena_dup(&n->memory, &o, sizeof o));
}

/* --- deletions in progress --- */

/* Maps the UID of each object whose deletion is chosen to its step. */
static void collect_deleted(const struct undo_plan *p, struct map *out)
{
    const struct map_entry *e;
    for (size_t at = 0; (e = map_next(&p->objects, &at)) != NULL;) {
        struct undo_object *o = e->value;
        for (size_t i = 0; i < o->count; i++)
            if (o->changes[i].is_chosen && o->changes[i].event >= EVENT_DELETED && o->changes[i].previous != NULL)
                (void)map_put(out, json_string_at(o->changes[i].previous, "metadata.uid"), o);
    }
}

static bool is_doomed(const struct undo_plan *p, const struct map *deleted, const struct undo_object *o)
{
    if (object_is_derived(o->resource, o->live))
        return false;
    for (struct json_iterator i = owners_of(o->live); json_next(&i);)
        if (map_get(deleted, json_string_at(i.value, "uid")) != NULL)
            return true;
    return is_of(o, CLAIMS) && undo_plan_scaled_away(p, o->namespace, o->live, INT64_MAX);
}

const struct undo_object *undo_find_doomed(const struct undo_plan *p, const struct undo_neighbors *n)
{
    const struct undo_object *found = NULL;
    const struct map_entry *e;
    struct map deleted = {0};
    collect_deleted(p, &deleted);
    for (size_t at = 0; found == NULL && (e = map_next(&n->objects, &at)) != NULL;)
        if (is_doomed(p, &deleted, e->value))
            found = e->value;
    map_release(&deleted);
    return found;
}

/* --- conflicts --- */

struct guarding {
    struct undo_plan *p;
    const struct undo_neighbors *n;
    struct map deleted; /* from collect_deleted */
    struct map reached; /* the UIDs of the neighbors that must stay */
    struct map users;   /* "NAMESPACE/CLAIM" → a pod that uses it, and that the plan leaves */
    struct map
        restored;   /* the UIDs of the neighbors that an earlier undo wrote, and of their owners → such a neighbor */
    bool has_added; /* a conflict, in this round */
};

static void hold(struct guarding *g, struct undo_object *step, const char *text, const struct undo_object *cause)
{
    struct buf name = {0};
    if (step->conflict != NULL)
        return;

    undo_object_print_name(cause, &name);
    step->conflict = arena_printf(&g->p->memory, "%s %s", text, name.data);
    step->stays_deleted = step->action == UNDO_CREATE;
    g->has_added = true;
    buf_release(&name);
}

static void refuse_step(struct guarding *g, struct undo_object *step, const struct undo_object *restored)
{
    if (step->is_refused)
        return;

    step->is_refused = true;
    step->conflict = NULL;
    hold(g, step, "this would delete what an earlier undo wrote:", restored);
}

static struct undo_object *step_of(const struct guarding *g, const struct undo_object *neighbor)
{
    struct undo_object *o = undo_plan_find(g->p, neighbor->resource, neighbor->namespace, slice_str(neighbor->name));
    return o != NULL && o->is_wanted && slice_equal(live_uid(o), live_uid(neighbor)) ? o : NULL;
}

static bool is_deleted_by(const struct undo_object *step)
{
    return step != NULL && step->action == UNDO_DELETE && step->conflict == NULL;
}

static const struct undo_object *live_controller(const struct guarding *g, const struct undo_object *o)
{
    const struct json *reference = controller_of(o->live);
    return reference == NULL ? NULL : map_get(&g->n->objects, json_string_at(reference, "uid"));
}

static bool is_older(const struct undo_object *a, const struct undo_object *b)
{
    return slice_compare(json_string_at(a->live, "metadata.creationTimestamp"),
                         json_string_at(b->live, "metadata.creationTimestamp")) < 0;
}

/* --- claims --- */

static bool is_claim_of(const struct undo_object *claim, const struct json *set)
{
    bool is = false;
    if (!slice_is(json_string_at(set, "metadata.namespace"), claim->namespace))
        return false;

    for (struct json_iterator i = json_iterate(json_at(set, "spec.volumeClaimTemplates")); json_next(&i);) {
        char *prefix = mem_printf("%.*s-%.*s-", SLICE_ARGS(json_string_at(i.value, "metadata.name")),
                                  SLICE_ARGS(json_string_at(set, "metadata.name")));
        is |= slice_has_prefix(slice_str(claim->name), slice_str(prefix)) &&
              decimal_parse(slice_str(claim->name + strlen(prefix)), INT32_MAX) >= 0;
        mem_free(prefix);
    }
    return is;
}

/* Under the default policy, such a claim has no owner. */
static bool is_made_by_deleted_set(const struct guarding *g, const struct undo_object *claim)
{
    for (const char *begin = claim->name, *end = strrchr(begin, '-'); (begin = strchr(begin, '-')) != end;) {
        begin++;
        const struct undo_object *set =
            undo_plan_find(g->p, STATEFULSETS, claim->namespace, slice_of(begin, (size_t)(end - begin)));
        if (is_deleted_by(set) && is_claim_of(claim, set->live) && !is_older(claim, set))
            return true;
    }
    return false;
}

static int64_t ordinal_of(const struct undo_object *claim)
{
    return decimal_parse(slice_str(strrchr(claim->name, '-') + 1), INT32_MAX);
}

/* `workload` is a pod or a built-in controller, or NULL. */
static bool mounts_claim(const struct json *workload, const struct undo_object *claim)
{
    static const char *const paths[] = {"spec.volumes", "spec.template.spec.volumes",
                                        "spec.jobTemplate.spec.template.spec.volumes"};
    for (size_t i = 0; i < ARRAY_LEN(paths); i++)
        for (struct json_iterator v = json_iterate(json_at(workload, paths[i])); json_next(&v);)
            if (slice_is(json_string_at(v.value, "persistentVolumeClaim.claimName"), claim->name))
                return json_int_at(workload, "spec.replicas", 1) > 0;
    return is_claim_of(claim, workload) && statefulset_has_ordinal(workload, ordinal_of(claim));
}

/* True unless the plan deletes the pod or one of its controllers, or leaves one of them without the claim. */
static bool keeps_using(const struct guarding *g, const struct undo_object *o, const char *claim_name)
{
    const struct undo_object claim = {.namespace = o->namespace, .name = claim_name};
    for (int depth = 0; o != NULL && depth < OWNER_DEPTH_MAX; depth++, o = live_controller(g, o)) {
        const struct undo_object *step = step_of(g, o);
        if (json_at(o->live, "metadata.deletionTimestamp") != NULL ||
            (step != NULL && step->action != UNDO_NOTHING && step->conflict == NULL &&
             !mounts_claim(step->target, &claim)))
            return false;
    }
    return true;
}

static void note_user(struct guarding *g, struct undo_object *pod)
{
    for (struct json_iterator i = json_iterate(json_get(pod->live, "claims")); json_next(&i);) {
        if (!keeps_using(g, pod, i.key.data))
            continue;
        char *key = mem_printf("%s/%s", pod->namespace, i.key.data);
        g->has_added |= map_put(&g->users, slice_str(key), pod) == NULL;
        mem_free(key);
    }
}

static const struct undo_object *user_of(const struct guarding *g, const struct undo_object *claim)
{
    char *key = mem_printf("%s/%s", claim->namespace, claim->name);
    const struct undo_object *pod = map_get(&g->users, slice_str(key));
    mem_free(key);
    return pod;
}

static void guard_storage_deletion(struct guarding *g, struct undo_object *step)
{
    const struct undo_object *pod = is_of(step, CLAIMS) ? user_of(g, step) : NULL;
    if (pod != NULL)
        hold(g, step, "it is used by", pod);
    if (!is_of(step, VOLUMES))
        return;

    const struct undo_object *claim = map_get(&g->n->objects, json_string_at(step->live, "spec.claimRef.uid"));
    if (claim != NULL && !is_deleted_by(step_of(g, claim)))
        hold(g, step, "it is bound to", claim);
}

/* A creationTimestamp has whole seconds. */
static bool existed_before(const struct undo_object *claim, const struct undo_object *set)
{
    int64_t created_us = 0;
    (void)time_parse(json_string_at(claim->live, "metadata.creationTimestamp"), &created_us); /* unknown is old */
    for (size_t i = 0; i < set->count; i++)
        if (set->changes[i].is_chosen)
            return created_us / 1000000 < set->changes[i].time_ms / 1000;
    return false;
}

/* The scale-up may have adopted claims that an earlier policy had retained. */
static void guard_scale_down(struct guarding *g, struct undo_object *set)
{
    const struct map_entry *e;
    for (size_t at = 0; (e = map_next(&g->n->objects, &at)) != NULL;) {
        const struct undo_object *o = e->value;
        if (!is_of(o, CLAIMS) || !is_claim_of(o, set->live) || !mounts_claim(set->live, o) ||
            mounts_claim(set->target, o))
            continue;
        if (map_get(&g->restored, live_uid(o)) != NULL)
            refuse_step(g, set, o);
        else if (existed_before(o, set))
            hold(g, set, "this would delete the older", o);
    }
}

/* --- the writes of earlier undos --- */

static bool is_written_by_undo(const struct guarding *g, const struct undo_object *neighbor)
{
    const struct undo_object *o =
        undo_plan_find(g->p, neighbor->resource, neighbor->namespace, slice_str(neighbor->name));
    bool is = false;
    for (size_t i = 0; o != NULL && i < o->count; i++)
        is = o->changes[i].event <= EVENT_CHANGED && (is || o->changes[i].is_undo);
    return is;
}

static void refuse_deletion(struct guarding *g, struct undo_object *step, const struct undo_object *restored)
{
    if (step != NULL && step->action == UNDO_DELETE && restored != NULL)
        refuse_step(g, step, restored);
}

static void protect_restored(struct guarding *g, struct undo_object *o)
{
    struct undo_object *restored = is_written_by_undo(g, o) ? o : map_get(&g->restored, live_uid(o));
    if (restored == NULL)
        return;

    refuse_deletion(g, step_of(g, o), restored);
    refuse_deletion(g, undo_plan_find(g->p, NAMESPACES, "", slice_str(o->namespace)), restored);
    refuse_deletion(g, undo_plan_find(g->p, CRDS, "", slice_str(o->resource)), restored);

    (void)map_put(&g->restored, live_uid(o), restored);
    for (struct json_iterator i = owners_of(o->live); json_next(&i);)
        g->has_added |= map_put(&g->restored, json_string_at(i.value, "uid"), restored) == NULL;
}

/* --- cascading deletions --- */

/* An object that is older than its controller was adopted. */
static bool is_made_by_owner(const struct guarding *g, const struct undo_object *o)
{
    const struct undo_object *owner = live_controller(g, o);
    return owner != NULL && !is_older(o, owner);
}

static bool may_go(const struct guarding *g, const struct undo_object *neighbor)
{
    const struct undo_object *step = step_of(g, neighbor);
    if (step != NULL)
        return is_deleted_by(step);
    if (object_is_derived(neighbor->resource, neighbor->live))
        return true;
    if (is_of(neighbor, CLAIMS))
        return is_made_by_deleted_set(g, neighbor) && user_of(g, neighbor) == NULL;
    return !is_of(neighbor, VOLUMES) && is_made_by_owner(g, neighbor);
}

static void hold_deletion(struct guarding *g, struct undo_object *step, const struct undo_object *kept)
{
    if (step != NULL && step->action == UNDO_DELETE)
        hold(g, step, "this would also delete", kept);
}

/* Holds the deletions of the namespace, the CRD and the owners of `o`, and notes that those owners must stay too. */
static void hold_above(struct guarding *g, const struct undo_object *o, struct undo_object *kept)
{
    hold_deletion(g, undo_plan_find(g->p, NAMESPACES, "", slice_str(o->namespace)), kept);
    hold_deletion(g, undo_plan_find(g->p, CRDS, "", slice_str(o->resource)), kept);

    for (struct json_iterator i = owners_of(o->live); json_next(&i);) {
        const struct undo_object *owner = map_get(&g->n->objects, json_string_at(i.value, "uid"));
        if (owner == NULL || map_get(&g->reached, live_uid(owner)) != NULL)
            continue;
        (void)map_put(&g->reached, live_uid(owner), kept);
        hold_deletion(g, step_of(g, owner), kept);
        g->has_added = true;
    }
}

/* A namespace or a CRD may have an owner too, and its objects are not judged with that owner's. */
static void guard_neighbor(struct guarding *g, struct undo_object *o)
{
    struct undo_object *kept = map_get(&g->reached, live_uid(o));
    const bool has_contents = (is_of(o, NAMESPACES) || is_of(o, CRDS)) && step_of(g, o) == NULL;
    note_user(g, o);
    if (g->p->is_by_time)
        protect_restored(g, o);
    if (kept != NULL)
        hold_above(g, o, kept);
    else if (has_contents || !may_go(g, o))
        hold_above(g, o, o);
}

/* Returns why the objects are unknown that a step deletes or needs, or NULL. */
static const char *find_unlisted(const struct guarding *g, const struct undo_object *o)
{
    size_t at = 0;
    const struct map_entry *first = map_next(&g->n->unlisted, &at);
    if (o->action == UNDO_DELETE && is_of(o, NAMESPACES))
        return first == NULL ? NULL : first->value;
    if (o->action == UNDO_DELETE && is_of(o, CRDS))
        return map_get(&g->n->unlisted, slice_str(o->name));
    if (o->action == UNDO_DELETE && is_of(o, CLAIMS) && json_at(o->live, "spec.volumeName") != NULL)
        return map_get(&g->n->unlisted, SLICE("pods"));
    if (o->action == UNDO_DELETE && is_of(o, VOLUMES) && json_at(o->live, "spec.claimRef.uid") != NULL)
        return map_get(&g->n->unlisted, SLICE(CLAIMS));
    if (!is_of(o, STATEFULSETS))
        return NULL;

    const struct json *set = o->action == UNDO_DELETE ? o->live : o->target;
    const bool affects_claims = o->action == UNDO_UPDATE ? statefulset_drops_claims(o->target, o->live) ||
                                                               statefulset_drops_claims(o->live, o->target)
                                                         : statefulset_deletes_claims(set, "whenDeleted");
    return affects_claims ? map_get(&g->n->unlisted, SLICE(CLAIMS)) : NULL;
}

/* --- prerequisites of writes --- */

/* The new namespace may belong to another tenant, however much it resembles the former one. */
static bool is_created_again(const struct undo_object *namespace, const struct undo_object *o)
{
    int64_t first = INT64_MAX;
    for (size_t i = 0; i < o->count; i++)
        if (o->changes[i].is_chosen)
            first = MIN(first, o->changes[i].revision);

    for (size_t i = 0; i < namespace->count; i++) {
        const struct undo_change *c = &namespace->changes[i];
        if (c->event == EVENT_CREATED && c->revision > first && !c->is_undo && !c->is_chosen)
            return true;
    }
    return false;
}

static void require(struct guarding *g, struct undo_object *step, const struct undo_object *needed)
{
    if (needed != NULL && needed != step && needed->stays_deleted)
        hold(g, step, "it needs an object that is not restored:", needed);
}

/* The controller would replace a missing claim with an empty one. */
static void require_claims(struct guarding *g, struct undo_object *set)
{
    const struct map_entry *e;
    for (size_t at = 0; (e = map_next(&g->deleted, &at)) != NULL;) {
        const struct undo_object *o = e->value;
        if (o->stays_deleted && is_of(o, CLAIMS) && is_claim_of(o, set->target))
            require(g, set, o);
    }
}

/* A volume is reserved for its claim's name, so it counts as a part of that namespace. */
static void guard_write(struct guarding *g, struct undo_object *step)
{
    const struct undo_object *o = step->claim != NULL ? step->claim : step;
    const struct undo_object *namespace = undo_plan_find(g->p, NAMESPACES, "", slice_str(o->namespace));
    if (namespace != NULL && is_created_again(namespace, o))
        hold(g, step, "it belongs to an earlier namespace than the present", namespace);
    require(g, step, namespace);
    require(g, step, undo_plan_find(g->p, CRDS, "", slice_str(step->resource)));

    for (struct json_iterator i = owners_of(step->target); json_next(&i);)
        require(g, step, map_get(&g->deleted, json_string_at(i.value, "uid")));
    if (is_of(step, STATEFULSETS))
        require_claims(g, step);
}

static void guard_step(struct guarding *g, struct undo_object *o)
{
    if (o->action == UNDO_NOTHING || o->action == UNDO_REPAIR || o->is_written)
        return;

    if (is_of(o, VOLUMES) && json_at(o->live, "spec.claimRef.uid") != NULL)
        refuse_deletion(g, o, map_get(&g->restored, json_string_at(o->live, "spec.claimRef.uid")));
    if (is_of(o, STATEFULSETS) && statefulset_drops_claims(o->live, o->target))
        guard_scale_down(g, o);
    if (o->conflict != NULL)
        return;

    const char *unlisted = find_unlisted(g, o);
    if (unlisted != NULL) {
        o->conflict = arena_printf(&g->p->memory, "the objects that go with it are unknown, because %s", unlisted);
        g->has_added = true;
    } else if (o->action == UNDO_DELETE) {
        guard_storage_deletion(g, o);
    } else {
        guard_write(g, o);
    }
}

/* Each round reaches one more level of relations. */
void undo_guard(struct undo_plan *p, const struct undo_neighbors *n)
{
    struct guarding g = {p, n, .has_added = true};
    const struct map_entry *e;
    collect_deleted(p, &g.deleted);
    while (g.has_added) {
        g.has_added = false;
        for (size_t at = 0; (e = map_next(&n->objects, &at)) != NULL;)
            guard_neighbor(&g, e->value);
        for (size_t at = 0; (e = map_next(&p->objects, &at)) != NULL;)
            guard_step(&g, e->value);
    }
    map_release(&g.deleted);
    map_release(&g.reached);
    map_release(&g.users);
    map_release(&g.restored);
}

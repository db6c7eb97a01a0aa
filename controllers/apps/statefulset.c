/* The statefulset controller runs numbered pods that keep their name and claims when they are replaced. It creates
 * them in ascending order and deletes them in descending order, one at a time unless podManagementPolicy is
 * Parallel. No two pods have the same identity at once: the name is the identity, and a pod keeps it until its node
 * confirms the termination or the node is declared gone. */
#include "common/base.h"

#include "controllers/framework/claim.h"
#include "controllers/framework/pods.h"
#include "controllers/apps/revisions.h"
#include "controllers/apps/statefulset.h"
#include "controllers/framework/shared.h"

#include <stdlib.h>

#define BURST 250 /* pods created or deleted in one plan */

struct member {
    struct object *pod;
    int64_t ordinal;
};

struct stateful {
    const struct view *view;
    struct plan *plan;
    const struct json *set;
    struct revisions revisions;
    const struct revision *current, *update; /* an update's source and target; equal if there is none */
    struct member *members;                  /* by number */
    size_t count, capacity;
    int64_t start, end; /* the wanted ordinals; `end` is exclusive */
    int64_t partition, unavailable, min_ready_s;
    int64_t not_reached; /* without `rollingUpdate`: the number of members that an update has not reached */
    bool ordered;
};

/* --- keys --- */

static struct slice without_ordinal(struct slice name)
{
    const char *last = memrchr(name.data, '-', name.size);
    return slice_of(name.data, last == NULL ? 0 : (size_t)(last - name.data));
}

static void add_set_named(const struct view *v, struct slice namespace, struct slice name, controller_add_fn *add,
                          void *arg)
{
    SCOPED_TEXT char *key = mem_printf("%.*s/%.*s", SLICE_ARGS(namespace), SLICE_ARGS(name));
    if (view_get(v, "statefulsets.apps", slice_str(key)) != NULL)
        add(arg, slice_str(key));
}

static void pod_keys(const struct view *v, struct object *pod, controller_add_fn *add, void *arg)
{
    if (pod->controller_uid != NULL)
        controller_owner_key(pod, "StatefulSet", add, arg);
    else if (!pod->deleting)
        claim_keys(v, "statefulsets.apps", pod, add, arg);
    if (view_get(v, "pods", slice_str(pod->key)) == NULL) /* any pod may have had a member's name */
        add_set_named(v, pod->namespace, without_ordinal(pod->name), add, arg);
}

static bool pod_matters(const struct object *old, const struct object *new)
{
    return old->running != new->running || pod_counts_differently(old, new);
}

static void revision_keys(const struct view *v, struct object *revision, controller_add_fn *add, void *arg)
{
    revisions_keys(v, revision, "StatefulSet", "statefulsets.apps", add, arg);
}

/* A claim is named "TEMPLATE-SET-ORDINAL", and both names may contain hyphens. */
static void volume_claim_keys(const struct view *v, struct object *claim, controller_add_fn *add, void *arg)
{
    struct slice rest = without_ordinal(claim->name);
    for ((void)slice_cut(&rest, '-'); rest.size > 0; (void)slice_cut(&rest, '-'))
        add_set_named(v, claim->namespace, rest, add, arg);
}

static const struct controller_watch statefulset_watches[] = {
    {.resource = "statefulsets.apps"},
    {.resource = "pods", .keys = pod_keys, .matters = pod_matters},
    {.resource = "controllerrevisions.apps", .keys = revision_keys},
    {.resource = "persistentvolumeclaims", .keys = volume_claim_keys},
    {0},
};

/* --- its members --- */

static bool is_member(const struct json *set, const struct object *pod) { return statefulset_ordinal(set, pod) >= 0; }

static void add_member(void *arg, struct object *pod)
{
    struct stateful *s = arg;
    ARRAY_GROW(s->members, s->count, s->capacity, 16);
    s->members[s->count++] = (struct member){pod, statefulset_ordinal(s->set, pod)};
}

static int by_ordinal(const void *x, const void *y)
{
    const struct member *a = x, *b = y;
    return (a->ordinal > b->ordinal) - (a->ordinal < b->ordinal);
}

static bool is_wanted(const struct stateful *s, const struct member *m)
{
    return m->ordinal >= s->start && m->ordinal < s->end;
}

static bool is_healthy(struct stateful *s, const struct object *pod)
{
    return !pod->deleting && pod->running && pod_available(s->view, pod, s->min_ready_s, &s->plan->again_ms);
}

static bool is_of(const struct object *pod, const struct revision *r)
{
    return slice_equal(object_label(pod, SLICE(STATEFULSET_REVISION_LABEL)), r->object->name);
}

static bool has_capacity(struct stateful *s) { return plan_has_capacity(s->plan, 2 * BURST); }

static bool is_name_taken(const struct stateful *s, int64_t ordinal)
{
    char *key =
        arena_printf(&s->plan->arena, "%.*s/%.*s-%lld", SLICE_ARGS(json_string_at(s->set, "metadata.namespace")),
                     SLICE_ARGS(json_string_at(s->set, "metadata.name")), (long long)ordinal);
    return view_get(s->view, "pods", slice_str(key)) != NULL;
}

/* A member below the partition keeps the current revision, also when it is re-created. Without `rollingUpdate`, so does
 * one that the update has not reached: a broken template must not spread through evictions. */
static void create(struct stateful *s, int64_t ordinal)
{
    struct json_doc *d = s->plan->doc;
    const struct revision *r = ordinal < s->start + s->partition + s->not_reached ? s->current : s->update;
    struct slice set = json_string_at(s->set, "metadata.name");
    const size_t before = s->plan->count;
    if (!has_capacity(s) || !statefulset_claims(s->view, s->plan, s->set, ordinal, NULL))
        return;
    const bool new_claims = s->plan->count > before;
    if (!is_name_taken(s, ordinal)) /* else another's pod may use the claims */
        (void)statefulset_retain(s->view, s->plan, s->set, &(struct retention){.ordinal = ordinal});
    char *made = arena_printf(&s->plan->arena, "Create Pod %.*s-%lld in StatefulSet %.*s successful", SLICE_ARGS(set),
                              (long long)ordinal, SLICE_ARGS(set));
    char *failed =
        arena_printf(&s->plan->arena, "Create Pod %.*s-%lld in StatefulSet %.*s failed error: ", SLICE_ARGS(set),
                     (long long)ordinal, SLICE_ARGS(set));
    plan_create(s->plan, "pods", json_string_at(s->set, "metadata.namespace"),
                statefulset_pod(d, s->set, revision_template(s->plan, r), r->object->name, ordinal));
    plan_told(s->plan, &(struct plan_told){s->set, "statefulset-controller", "SuccessfulCreate", made, false,
                                           "FailedCreate", failed});
    if (new_claims)
        plan_waits(s->plan); /* no pod if a claim is refused */
}

/* Services select a single member by this label. As in Kubernetes, the index label returns only together with it. */
static void restore_name_label(struct stateful *s, const struct object *pod)
{
    if (slice_equal(object_label(pod, SLICE(STATEFULSET_NAME_LABEL)), pod->name) || !has_capacity(s))
        return;
    struct json *labels = json_new_object(s->plan->doc);
    json_set_string(s->plan->doc, labels, STATEFULSET_NAME_LABEL, pod->name);
    json_set_str(s->plan->doc, labels, STATEFULSET_INDEX_LABEL,
                 arena_printf(&s->plan->arena, "%lld", (long long)statefulset_ordinal(s->set, pod)));
    plan_patch_metadata(s->plan, "pods", pod, "labels", labels);
    char *message = arena_printf(&s->plan->arena, "Update Pod %.*s in StatefulSet %.*s successful",
                                 SLICE_ARGS(pod->name), SLICE_ARGS(json_string_at(s->set, "metadata.name")));
    plan_told(s->plan,
              &(struct plan_told){s->set, "statefulset-controller", "SuccessfulUpdate", message, false, NULL, NULL});
}

static void delete(struct stateful *s, const struct object *pod)
{
    struct slice set = json_string_at(s->set, "metadata.name");
    if (pod->deleting || !has_capacity(s))
        return;
    plan_delete_member(s->plan, "pods", pod, "", s->set);
    char *message = arena_printf(&s->plan->arena, "Delete Pod %.*s in StatefulSet %.*s successful",
                                 SLICE_ARGS(pod->name), SLICE_ARGS(set));
    plan_told(s->plan,
              &(struct plan_told){s->set, "statefulset-controller", "SuccessfulDelete", message, false, NULL, NULL});
}

/* --- steps: each is true when the next one may begin --- */

/* Creates the missing pods. With ordered management, each must be available before the next is created. */
static bool fill(struct stateful *s)
{
    size_t at = 0;
    bool whole = true;
    while (at < s->count && s->members[at].ordinal < s->start)
        at++;
    for (int64_t ordinal = s->start; ordinal < s->end && !s->plan->cut; ordinal++) {
        const struct object *pod = at < s->count && s->members[at].ordinal == ordinal ? s->members[at++].pod : NULL;
        if (pod == NULL)
            create(s, ordinal);
        else if (pod->ended)
            delete(s, pod);
        else if (!pod->running && !pod->deleting)
            (void)statefulset_claims(s->view, s->plan, s->set, ordinal, pod); /* a claim may have been deleted */
        else if (!pod->deleting)
            restore_name_label(s, pod);
        bool serves = pod != NULL && !pod->ended && is_healthy(s, pod);
        whole = whole && serves;
        if (s->ordered && !serves)
            return false;
    }
    return !s->plan->cut && (whole || !s->ordered);
}

/* The lowest wanted ordinal without a healthy pod; `end` if there is none. */
static int64_t first_gap(struct stateful *s)
{
    int64_t ordinal = s->start;
    for (size_t i = 0; i < s->count && ordinal < s->end; i++)
        ordinal += s->members[i].ordinal == ordinal && is_healthy(s, s->members[i].pod);
    return ordinal;
}

/* An owner puts a claim's data at stake, so with ordered management a claim gains one no earlier than in Kubernetes. */
static bool retain(struct stateful *s)
{
    const int64_t gap = s->ordered ? first_gap(s) : s->end;
    bool settled = true;
    for (const struct member *m = s->members; s->count > 0 && m < s->members + s->count; m++) {
        const bool leaving = !is_wanted(s, m), waits = gap < s->end && (leaving || m->ordinal >= gap);
        settled &=
            statefulset_retain(s->view, s->plan, s->set, &(struct retention){m->ordinal, m->pod, leaving, waits});
    }
    return settled;
}

/* Deletes surplus pods, the highest ordinal first. With ordered management, an unhealthy pod waits for unhealthy
 * ones below it. */
static bool shrink(struct stateful *s)
{
    size_t first_unhealthy = s->count;
    for (size_t i = s->count; i-- > 0;)
        if (!is_healthy(s, s->members[i].pod))
            first_unhealthy = i;
    for (size_t i = s->count; i-- > 0;) {
        const struct object *pod = s->members[i].pod;
        if (is_wanted(s, &s->members[i]))
            continue;
        if (s->ordered && (pod->deleting || (!is_healthy(s, pod) && i != first_unhealthy)))
            return false;
        delete(s, pod);
        if (s->ordered)
            return false;
    }
    return !s->plan->cut;
}

static int64_t count_unavailable(struct stateful *s)
{
    int64_t count = s->end - s->start;
    for (size_t i = 0; i < s->count; i++)
        count -= is_wanted(s, &s->members[i]) && is_healthy(s, s->members[i].pod);
    return count;
}

/* Deletes pods of an older template, the highest ordinal first, while fewer than maxUnavailable members are
 * unavailable. Deleting an unavailable pod costs nothing, and lets a new template repair it. With ordered management,
 * all members are available here. */
static void update(struct stateful *s)
{
    int64_t spare = s->unavailable - count_unavailable(s);
    for (size_t i = s->count; i-- > 0;) {
        const struct member *m = &s->members[i];
        if (!is_wanted(s, m) || m->ordinal < s->start + s->partition || is_of(m->pod, s->update))
            continue;
        if (m->pod->ended)
            continue; /* fill has deleted it */
        if (!is_healthy(s, m->pod) || spare-- > 0)
            delete(s, m->pod);
    }
}

/* --- the whole --- */

static void write_status(struct stateful *s)
{
    struct json_doc *d = s->plan->doc;
    int64_t wanted = s->end - s->start, replicas = (int64_t)s->count, ready = 0, available = 0, current = 0,
            updated = 0;
    for (size_t i = 0; i < s->count; i++) {
        const struct object *pod = s->members[i].pod;
        bool serves = pod->running && pod->ready == OBJECT_READY;
        ready += serves;
        available += serves && pod_available(s->view, pod, s->min_ready_s, &s->plan->again_ms);
        current += !pod->deleting && is_of(pod, s->current);
        updated += !pod->deleting && is_of(pod, s->update);
    }
    if (updated == wanted && ready == wanted && replicas == wanted) {
        s->current = s->update;
        current = updated;
    }
    struct json *status = json_copy(d, json_get(s->set, "status"));
    status = status != NULL ? status : json_new_object(d);
    json_set_int(d, status, "replicas", replicas);
    json_set_int(d, status, "availableReplicas", available);
    set_count(d, status, "readyReplicas", ready);
    set_count(d, status, "currentReplicas", current);
    set_count(d, status, "updatedReplicas", updated);
    json_set_int(d, status, "collisionCount", s->revisions.collisions);
    json_set_string(d, status, "currentRevision", s->current->object->name);
    json_set_string(d, status, "updateRevision", s->update->object->name);
    json_set_int(d, status, "observedGeneration", json_int_at(s->set, "metadata.generation", 0));
    plan_status(s->plan, "statefulsets.apps", s->set, status);
}

static bool has_pods(const void *arg, const struct revision *one)
{
    const struct stateful *s = arg;
    bool used = one == s->current;
    for (size_t i = 0; i < s->count && !used; i++)
        used = is_of(s->members[i].pod, one);
    return used;
}

static void read_spec(struct stateful *s)
{
    const struct json *rolling = json_at(s->set, "spec.updateStrategy.rollingUpdate");
    int64_t replicas = json_int_at(s->set, "spec.replicas", 1);
    s->start = json_int_at(s->set, "spec.ordinals.start", 0);
    s->end = s->start + replicas;
    s->partition = json_int_at(rolling, "partition", 0);
    s->unavailable = MAX(count_or_percent(json_get(rolling, "maxUnavailable"), replicas, false), (int64_t)1);
    s->min_ready_s = json_int_at(s->set, "spec.minReadySeconds", 0);
    s->ordered = !slice_is(json_string_at(s->set, "spec.podManagementPolicy"), "Parallel");
    s->update = s->revisions.update;
    s->current = revisions_find(&s->revisions, json_string_at(s->set, "status.currentRevision"));
    if (s->current == NULL)
        s->current = s->update;

    if (rolling == NULL && slice_is(json_string_at(s->set, "spec.updateStrategy.type"), "RollingUpdate"))
        for (size_t i = 0; i < s->count; i++)
            s->not_reached += is_wanted(s, &s->members[i]) && is_of(s->members[i].pod, s->current);
}

static void statefulset_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    struct object *o = view_get(v, "statefulsets.apps", key);
    const struct selector *selector = o == NULL ? NULL : cache_selector(o);
    if (selector == NULL || selector->count == 0)
        return; /* no selector would match all pods or none; validation refuses it */
    struct stateful s = {.view = v, .plan = plan, .set = object_tree(o, plan->doc)};
    size_t claims = claim_owned_if(v, plan, "pods", s.set, selector, is_member, add_member, &s);
    revisions_sync(v, plan, s.set, selector, "controller.kubernetes.io/hash", &s.revisions);
    if (claims == 0 && s.revisions.update != NULL) {
        read_spec(&s);
        if (s.count > 1)
            qsort(s.members, s.count, sizeof *s.members, by_ordinal);
        write_status(&s);
        if (!o->deleting && retain(&s) && fill(&s) && shrink(&s) &&
            !slice_is(json_string_at(s.set, "spec.updateStrategy.type"), "OnDelete"))
            update(&s);
        revisions_clean_up(&s.revisions, plan, s.set, false, has_pods, &s);
    }
    mem_free(s.members);
}

const struct controller controller_statefulset = {
    .name = "statefulset",
    .watches = statefulset_watches,
    .reconcile = statefulset_reconcile,
};

/* The daemonset controller runs one pod of a template on every eligible node, and replaces the pods node by node
 * when the template changes. */
#include "common/base.h"

#include "common/encoding/json_scan.h"
#include "controllers/framework/claim.h"
#include "controllers/apps/daemonset.h"
#include "controllers/framework/pods.h"
#include "controllers/apps/revisions.h"
#include "controllers/framework/shared.h"
#include "controllers/framework/streaks.h"
#include "controllers/framework/template.h"

#include <stdlib.h>

#define COMPONENT "daemonset-controller"
#define HASH_LABEL "controller-revision-hash"
#define GENERATION_LABEL "pod-template-generation"
#define GENERATION_ANNOTATION "deprecated.daemonset.template.generation"
#define BURST 250              /* pods created or deleted in one plan */
#define FAILED_REST_US 5000000 /* the lowest age at which a failed pod is replaced, to slow a crash loop */
#define FAILED_REST_MAX_US 900000000

struct daemon_pod {
    struct object *object;
    struct slice node;
};

struct daemons {
    const struct view *view;
    struct plan *plan;
    const struct json *set;
    int64_t created_us;
    struct json *spec; /* its pods' spec */
    const struct selector *selector;
    bool rejects_new_pods;   /* its selector does */
    struct slice hash;       /* revision hash of the current template */
    struct slice generation; /* the current template's generation; may be empty */
    struct daemon_pod *pods; /* by node; scheduled ones first, then the oldest */
    size_t count, capacity;
    struct pod_list finished;                /* deleted and terminated: they hold no node, only their revision */
    int64_t min_ready_s, surge, unavailable; /* the limits during an update */
    bool rolling, moved;                     /* moved: pods were created or deleted; an update waits for the cache */
    int64_t desired, current, ready, available, updated, misscheduled;
    int64_t lacking, extra; /* running counts while an update visits the nodes */
};

/* --- keys --- */

static void pod_keys(const struct view *v, struct object *pod, controller_add_fn *add, void *arg)
{
    if (pod->controller_uid != NULL)
        controller_owner_key(pod, "DaemonSet", add, arg);
    else if (!pod->deleting)
        claim_keys(v, "daemonsets.apps", pod, add, arg);
}

static bool pod_matters(const struct object *old, const struct object *new)
{
    return !slice_equal(old->node, new->node) || pod_counts_differently(old, new);
}

static void node_keys(const struct view *v, struct object *node, controller_add_fn *add, void *arg)
{
    (void)node;
    view_each(v, "daemonsets.apps", controller_add_key, &(struct controller_adder){add, arg});
}

/* Heartbeats do not matter. Labels and taints do. */
static bool node_matters(const struct object *old, const struct object *new)
{
    static const char *const paths[] = {"spec.taints"};
    struct slice was = {NULL, 0}, is = {NULL, 0};
    (void)json_pick(bytes_slice(old->json), paths, 1, &was, NULL);
    (void)json_pick(bytes_slice(new->json), paths, 1, &is, NULL);
    return old->labels_hash != new->labels_hash || !slice_equal(was, is);
}

static void revision_keys(const struct view *v, struct object *revision, controller_add_fn *add, void *arg)
{
    revisions_keys(v, revision, "DaemonSet", "daemonsets.apps", add, arg);
}

static const struct controller_watch daemonset_watches[] = {
    {.resource = "daemonsets.apps"},
    {.resource = "pods", .keys = pod_keys, .matters = pod_matters},
    {.resource = "nodes", .keys = node_keys, .matters = node_matters},
    {.resource = "controllerrevisions.apps", .keys = revision_keys},
    {0},
};

/* --- its pods --- */

static void add_pod(void *arg, struct object *pod)
{
    struct daemons *s = arg;
    if (pod->deleting && pod->ended) {
        ARRAY_GROW(s->finished.pods, s->finished.count, s->finished.capacity, 16);
        s->finished.pods[s->finished.count++] = pod;
        return;
    }
    ARRAY_GROW(s->pods, s->count, s->capacity, 16);
    s->pods[s->count++] = (struct daemon_pod){pod, daemonset_node_of(s->plan->doc, pod)};
}

static int by_node(const void *x, const void *y)
{
    const struct daemon_pod *a = x, *b = y;
    int order = slice_compare(a->node, b->node);
    if (order == 0)
        order = (a->object->node.size == 0) - (b->object->node.size == 0);
    if (order == 0)
        order = (a->object->created_us > b->object->created_us) - (a->object->created_us < b->object->created_us);
    return order != 0 ? order : strcmp(a->object->key, b->object->key);
}

/* Returns the first pod on a node, and their number. */
static struct daemon_pod *pods_on(const struct daemons *s, struct slice node, size_t *ret_count)
{
    size_t low = 0, high = s->count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (slice_compare(s->pods[middle].node, node) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    for (*ret_count = 0; low + *ret_count < s->count && slice_equal(s->pods[low + *ret_count].node, node);)
        ++*ret_count;
    return s->pods + low;
}

/* An upgrade of Kubernetes can give an unchanged template a new revision. Its generation stays. An adopted pod has the
 * generation of an earlier DaemonSet, which also counted from 1. */
static bool is_updated(const struct daemons *s, const struct object *pod)
{
    const bool is_comparable = s->generation.size > 0 && pod->created_us >= s->created_us;
    if (is_comparable && slice_equal(object_label(pod, SLICE(GENERATION_LABEL)), s->generation))
        return true;
    return slice_equal(object_label(pod, SLICE(HASH_LABEL)), s->hash);
}

static bool is_available(struct daemons *s, const struct object *pod)
{
    return pod_available(s->view, pod, s->min_ready_s, &s->plan->again_ms);
}

static bool has_capacity(struct daemons *s) { return plan_has_capacity(s->plan, 2 * BURST); }

static void create(struct daemons *s, struct slice node)
{
    struct json_doc *d = s->plan->doc;
    if (s->rejects_new_pods || !has_capacity(s))
        return;
    struct json *pod = pod_of_template(d, s->set, json_at(s->set, "spec.template"));
    struct json *metadata = json_get(pod, "metadata"), *spec = json_copy(d, s->spec);
    struct json *labels = json_ensure_object(d, metadata, "labels");
    json_set_str(d, metadata, "generateName",
                 arena_printf(&s->plan->arena, "%.*s-", SLICE_ARGS(json_string_at(s->set, "metadata.name"))));
    json_set_string(d, labels, HASH_LABEL, s->hash);
    if (s->generation.size > 0)
        json_set_string(d, labels, GENERATION_LABEL, s->generation);
    s->moved = true;
    s->rejects_new_pods = !claim_would_keep(s->view, s->plan, s->set, s->selector, pod);
    if (s->rejects_new_pods)
        return;

    daemonset_pin(d, spec, node);
    json_set(d, pod, "spec", spec);
    plan_create(s->plan, "pods", json_string_at(s->set, "metadata.namespace"), pod);
    plan_told(s->plan, &(struct plan_told){s->set, COMPONENT, "SuccessfulCreate", "Created pod: ", true, "FailedCreate",
                                           "Error creating: "});
}

/* A pod that is terminating does not hold up an update: its node may never confirm the termination. */
static void delete_surplus(struct daemons *s, const struct object *pod)
{
    if (pod->deleting || !has_capacity(s))
        return;
    s->moved = true;
    plan_delete_member(s->plan, "pods", pod, "", s->set);
    char *message = arena_printf(&s->plan->arena, "Deleted pod: %.*s", SLICE_ARGS(pod->name));
    plan_told(s->plan, &(struct plan_told){s->set, COMPONENT, "SuccessfulDelete", message, false, "FailedDelete",
                                           "Error deleting: "});
}

/* --- one node --- */

/* The age doubles with each failure on the node, from a second for the second one. A new template starts again. */
static int64_t replacement_us(struct daemons *s, const struct object *pod)
{
    const int64_t created_us = view_since_us(s->view, pod, pod->created_us);
    if (pod->succeeded)
        return created_us + FAILED_REST_US;

    const char *key =
        arena_printf(&s->plan->arena, "%.*s/%.*s/%.*s", SLICE_ARGS(json_string_at(s->set, "metadata.uid")),
                     SLICE_ARGS(s->hash), SLICE_ARGS(pod->node));
    streak_note_failure(s->view, key, pod, created_us);
    const int64_t age_us = (INT64_C(1000000) << streak_length(s->view, key, NULL)) / 4;
    return created_us + MIN(MAX(age_us, (int64_t)FAILED_REST_US), (int64_t)FAILED_REST_MAX_US);
}

/* Deletes terminated pods, so that they are replaced. */
static void replace_ended(struct daemons *s, const struct object *pod)
{
    int64_t rest_us = replacement_us(s, pod) - s->view->wall_us;
    if (rest_us > 0) {
        const uint64_t rest_ms = (uint64_t)rest_us / 1000 + 1;
        s->plan->again_ms = s->plan->again_ms == 0 ? rest_ms : MIN(s->plan->again_ms, rest_ms);
        return;
    }
    const char *message = arena_printf(&s->plan->arena, "Found %s daemon pod %s on node %.*s, will try to %s it",
                                       pod->succeeded ? "succeeded" : "failed", pod->key, SLICE_ARGS(pod->node),
                                       pod->succeeded ? "delete" : "kill");
    delete_surplus(s, pod);
    plan_event(s->plan, s->set, COMPONENT, pod->succeeded ? "Normal" : "Warning",
               pod->succeeded ? "SucceededDaemonPod" : "FailedDaemonPod", message, s->view->wall_us);
}

/* Deletes surplus pods on a node and keeps the oldest. During a surge update it keeps the oldest of each template,
 * until the new one has taken over. */
static void thin_out(struct daemons *s, struct daemon_pod *pods, size_t n)
{
    const struct object *new = NULL, *old = NULL;
    for (size_t i = 0; i < n; i++) {
        const struct object *pod = pods[i].object;
        if (pod->deleting || pod->ended)
            continue;
        const struct object **kept = s->surge > 0 && is_updated(s, pod) ? &new : &old;
        if (*kept != NULL)
            delete_surplus(s, pod);
        else
            *kept = pod;
    }
    if (new != NULL && old != NULL && (old->ready != OBJECT_READY || is_available(s, new)))
        delete_surplus(s, old);
}

/* Where a surge is allowed, a pod need not wait until its predecessor is gone. */
static bool needs_pod(const struct daemons *s, const struct daemon_pod *pods, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (s->surge == 0 || !pods[i].object->deleting)
            return false;
    return true;
}

static void look_at_node(void *arg, struct object *node)
{
    struct daemons *s = arg;
    size_t n;
    enum daemon_place place = daemonset_place(s->plan->doc, s->spec, node);
    struct daemon_pod *pods = pods_on(s, node->name, &n);
    s->desired += place == DAEMON_RUNS;
    s->misscheduled += place != DAEMON_RUNS && n > 0;
    if (place == DAEMON_RUNS && n > 0) {
        const struct object *first = pods[0].object;
        s->current++;
        s->ready += first->ready == OBJECT_READY;
        s->available += is_available(s, first);
        s->updated += is_updated(s, first);
    }
    if (place == DAEMON_RUNS && needs_pod(s, pods, n))
        create(s, node->name);
    for (size_t i = 0; i < n; i++) {
        if (place == DAEMON_NOWHERE)
            delete_surplus(s, pods[i].object);
        else if (pods[i].object->ended)
            replace_ended(s, pods[i].object);
    }
    if (place != DAEMON_NOWHERE && n > 1)
        thin_out(s, pods, n);
}

/* Deletes pending pods whose node no longer exists. */
static void drop_lost(struct daemons *s)
{
    for (size_t i = 0; i < s->count; i++)
        if (s->pods[i].object->node.size == 0 && s->pods[i].node.size > 0 &&
            view_get(s->view, "nodes", s->pods[i].node) == NULL)
            delete_surplus(s, s->pods[i].object);
}

/* --- updates --- */

/* Finds a node's pod of the current template and its pod of an older one. False if it has several of either. */
static bool old_and_new(const struct daemons *s, struct daemon_pod *pods, size_t n, const struct object **ret_old,
                        const struct object **ret_new)
{
    *ret_old = *ret_new = NULL;
    for (size_t i = 0; i < n; i++) {
        const struct object **which = is_updated(s, pods[i].object) ? ret_new : ret_old;
        if (pods[i].object->deleting)
            continue;
        if (*which != NULL)
            return false;
        *which = pods[i].object;
    }
    return true;
}

/* Deletes unavailable old pods at once, and available ones up to maxUnavailable. `serving` selects which of the two
 * this pass handles. */
static void update_in_place(struct daemons *s, struct daemon_pod *pods, size_t n, bool serving)
{
    const struct object *old, *new;
    bool clear = old_and_new(s, pods, n, &old, &new);
    if (!serving) {
        bool lacks = !clear || (old == NULL) == (new == NULL) || (new != NULL && !is_available(s, new));
        s->lacking += lacks;
        if (!lacks && old != NULL && !is_available(s, old)) {
            s->lacking++;
            delete_surplus(s, old);
        }
    } else if (clear && old != NULL && new == NULL && is_available(s, old) && s->lacking < s->unavailable) {
        s->lacking++;
        delete_surplus(s, old);
    }
}

static bool takes_new_pods(const struct daemons *s, struct slice name)
{
    const struct object *node = view_get(s->view, "nodes", name);
    return node != NULL && daemonset_place(s->plan->doc, s->spec, node) == DAEMON_RUNS;
}

/* Creates a new pod beside the old one, and deletes the old one when the new one is available. */
static void update_with_surge(struct daemons *s, struct daemon_pod *pods, size_t n, bool serving)
{
    const struct object *old, *new;
    bool clear = old_and_new(s, pods, n, &old, &new);
    if (clear && old != NULL && new == NULL && !takes_new_pods(s, pods[0].node)) {
        if (serving && (!is_available(s, old) || s->available == s->desired))
            delete_surplus(s, old); /* it gets no successor, so it serves until all other nodes do */
    } else if (!serving) {
        s->extra += !clear || (old != NULL && new != NULL && !is_available(s, new));
        if (clear && old != NULL && new != NULL && is_available(s, new))
            delete_surplus(s, old);
        else if (clear && old != NULL && new == NULL && !is_available(s, old))
            create(s, pods[0].node);
    } else if (clear && old != NULL && new == NULL && is_available(s, old) && s->extra < s->surge) {
        s->extra++;
        create(s, pods[0].node);
    }
}

static void update(struct daemons *s)
{
    for (int serving = 0; serving < 2; serving++) {
        for (size_t i = 0, n; i < s->count; i += n) {
            for (n = 1; i + n < s->count && slice_equal(s->pods[i].node, s->pods[i + n].node);)
                n++;
            (s->surge > 0 ? update_with_surge : update_in_place)(s, s->pods + i, n, serving == 1);
        }
    }
}

/* --- the whole --- */

static bool has_pods(const void *arg, const struct revision *one)
{
    const struct daemons *s = arg;
    struct slice hash = object_label(one->object, SLICE(HASH_LABEL));
    for (size_t i = 0; i < s->count; i++)
        if (slice_equal(object_label(s->pods[i].object, SLICE(HASH_LABEL)), hash))
            return true;
    for (size_t i = 0; i < s->finished.count; i++)
        if (slice_equal(object_label(s->finished.pods[i], SLICE(HASH_LABEL)), hash))
            return true;
    return false;
}

static void read_strategy(struct daemons *s, int64_t nodes)
{
    const struct json *rolling = json_at(s->set, "spec.updateStrategy.rollingUpdate");
    const struct json *unavailable = json_get(rolling, "maxUnavailable");
    s->rolling = !slice_is(json_string_at(s->set, "spec.updateStrategy.type"), "OnDelete");
    s->surge = s->rolling ? count_or_percent(json_get(rolling, "maxSurge"), nodes, true) : 0;
    s->unavailable = unavailable == NULL ? 1 : count_or_percent(unavailable, nodes, true);
    if (s->surge == 0 && s->unavailable == 0)
        s->unavailable = 1; /* a small percentage of few nodes */
}

static void write_status(struct daemons *s, int64_t collisions)
{
    struct json_doc *d = s->plan->doc;
    struct json *status = json_copy(d, json_get(s->set, "status"));
    status = status != NULL ? status : json_new_object(d);
    json_set_int(d, status, "currentNumberScheduled", s->current);
    json_set_int(d, status, "numberMisscheduled", s->misscheduled);
    json_set_int(d, status, "desiredNumberScheduled", s->desired);
    json_set_int(d, status, "numberReady", s->ready);
    json_set_int(d, status, "observedGeneration", json_int_at(s->set, "metadata.generation", 0));
    set_count(d, status, "updatedNumberScheduled", s->updated);
    set_count(d, status, "numberAvailable", s->available);
    set_count(d, status, "numberUnavailable", s->desired - s->available);
    set_count(d, status, "collisionCount", collisions);
    const size_t before = s->plan->count;
    plan_status(s->plan, "daemonsets.apps", s->set, status);
    if (s->plan->count > before)
        plan_always(s->plan); /* also while pods are refused */
}

static void daemonset_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    struct object *o = view_get(v, "daemonsets.apps", key);
    const struct selector *selector = o == NULL ? NULL : cache_selector(o);
    if (selector == NULL || selector->count == 0 || o->deleting)
        return; /* no selector would match all pods or none; validation refuses it */
    struct daemons s = {
        .view = v, .plan = plan, .set = object_tree(o, plan->doc), .selector = selector, .created_us = o->created_us};
    struct revisions revisions;
    size_t claims = claim_owned(v, plan, "pods", s.set, selector, add_pod, &s);
    revisions_sync(v, plan, s.set, selector, HASH_LABEL, &revisions);
    if (claims == 0 && revisions.update != NULL) {
        s.spec = daemonset_spec(plan->doc, json_at(s.set, "spec.template"));
        s.hash = object_label(revisions.update->object, SLICE(HASH_LABEL));
        s.generation = json_string(json_get(json_at(s.set, "metadata.annotations"), GENERATION_ANNOTATION));
        s.min_ready_s = json_int_at(s.set, "spec.minReadySeconds", 0);
        if (s.count > 1)
            qsort(s.pods, s.count, sizeof *s.pods, by_node);
        read_strategy(&s, 100); /* only whether there is a surge: its size depends on the nodes */
        view_each(v, "nodes", look_at_node, &s);
        read_strategy(&s, s.desired);
        drop_lost(&s);
        if (s.rolling && !s.moved)
            update(&s);
        revisions_clean_up(&revisions, plan, s.set, true, has_pods, &s);
        write_status(&s, revisions.collisions);
    }
    mem_free(s.pods);
    pod_list_release(&s.finished);
}

const struct controller controller_daemonset = {
    .name = "daemonset",
    .watches = daemonset_watches,
    .reconcile = daemonset_reconcile,
};

/* taint-eviction: a pod on a node with a NoExecute taint goes: at once when it does not tolerate the taint, or when its
 * tolerationSeconds are over. */
#include "common/base.h"

#include "common/env/clock.h"
#include "common/kube/taint.h"
#include "common/saturate.h"
#include "controllers/framework/reduce.h"
#include "controllers/framework/pods.h"
#include "controllers/framework/shared.h"

static void node_keys(const struct view *v, struct object *node, controller_add_fn *add, void *arg)
{
    if (node->no_execute)
        view_pods_on(v, node->name, controller_add_key, &(struct controller_adder){add, arg});
}

static void pod_keys(const struct view *v, struct object *pod, controller_add_fn *add, void *arg)
{
    const struct object *node = pod->node.size == 0 ? NULL : view_get(v, "nodes", pod->node);
    if (node != NULL && node->no_execute)
        add(arg, slice_str(pod->key));
}

static const struct controller_watch taint_eviction_watches[] = {
    {.resource = "pods", .keys = pod_keys},
    {.resource = "nodes", .keys = node_keys},
    {0},
};

static int64_t tainted_us(const struct view *v, const struct object *node, const struct json *taint)
{
    int64_t us;
    if (time_parse(json_string_at(taint, "timeAdded"), &us) == 0)
        return view_since_us(v, node, us);
    return view_sighting_us(v, object_taint_since(node, taint));
}

static int64_t bound_us(const struct view *v, const struct object *o, const struct json *pod)
{
    const struct json *scheduled = condition_find(json_get(pod, "status"), "PodScheduled");
    int64_t us;
    return view_since_us(v, o, time_parse(json_string_at(scheduled, "lastTransitionTime"), &us) == 0 ? us : o->created_us);
}

/* INT64_MAX: never. `toleration` may be NULL. */
static int64_t expiry_us(const struct json *toleration, int64_t since_us)
{
    if (toleration != NULL && json_get(toleration, "tolerationSeconds") == NULL)
        return INT64_MAX;
    return since_us + saturate_us(MAX(json_int_at(toleration, "tolerationSeconds", 0), (int64_t)0));
}

/* The taint that this one may have replaced, keeping its time (node_lifecycle.c). NULL: there is none. */
static const struct json *counterpart(struct json_doc *d, const struct json *taint)
{
    const struct slice key = json_string_at(taint, "key");
    if (!slice_is(key, TAINT_NOT_READY) && !slice_is(key, TAINT_UNREACHABLE))
        return NULL;
    struct json *other = json_copy(d, taint);
    json_set_str(d, other, "key", slice_is(key, TAINT_NOT_READY) ? TAINT_UNREACHABLE : TAINT_NOT_READY);
    return other;
}

struct tenancy {
    const struct view *view;
    struct json_doc *doc;
    const struct object *node;
    int64_t arrived_us;
    const struct json *list; /* the pod's tolerations */
    struct tolerations tolerations;
};

/* When the pod has to go because of one taint: INT64_MAX never, else a wall time in µs. If the node's readiness has
 * changed since the taint's time, the toleration begins again, but ends once that of both taints has run out. */
static int64_t deadline(const struct tenancy *t, const struct json *taint)
{
    const struct json *toleration = tolerations_find(&t->tolerations, taint), *other = counterpart(t->doc, taint);
    const int64_t since_us = MAX(tainted_us(t->view, t->node, taint), t->arrived_us), own_us = expiry_us(toleration, since_us);
    if (other == NULL || t->node->ready_since_us == 0)
        return own_us;
    const int64_t changed_us = view_since_us(t->view, t->node, t->node->ready_since_us);
    const int64_t both_us = MAX(own_us, expiry_us(taint_tolerated_by(other, t->list), since_us));
    return MIN(expiry_us(toleration, MAX(since_us, changed_us)), both_us);
}

static void evict(const struct view *v, struct plan *plan, struct object *o, const struct object *node)
{
    plan_premise(plan, "nodes", node, "spec.taints");
    char *message = arena_printf(&plan->arena, "Marking for deletion Pod %s", o->key);
    pod_plan_disruption(v, plan, o, json_new_object(plan->doc), "DeletionByTaintManager", "Taint manager: deleting due to NoExecute taint");
    plan_delete(plan, "pods", o, "spec.tolerations");
    plan_waits(plan);
    plan_event(plan, plan_about(plan, "pods", o), "taint-eviction-controller", "Normal", "TaintManagerEviction", message, v->wall_us);
}

static void taint_eviction_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    struct object *o = view_get(v, "pods", key);
    if (o == NULL)
        return;
    struct object *node = view_get(v, "nodes", o->node);
    if (node == NULL || !node->no_execute)
        return;
    const struct json *pod = object_tree(o, plan->doc);
    if (o->deleting && slice_is(json_string_at(condition_find(json_get(pod, "status"), POD_DISRUPTION), "status"), "True"))
        return; /* a pod that is terminating for another cause still gets the condition */
    struct tenancy t = {.view = v, .doc = plan->doc, .node = node, .arrived_us = bound_us(v, o, pod),
                        .list = reduced_tolerations(pod, plan->doc)};
    int64_t when = INT64_MAX;
    const struct json *taints = json_at(object_tree(node, plan->doc), "spec.taints");
    struct json_iterator i = json_iterate(taints);
    tolerations_init(&t.tolerations, t.list, taints);
    while (json_next(&i))
        if (taint_has_effect(i.value, "NoExecute"))
            when = MIN(when, deadline(&t, i.value));
    tolerations_release(&t.tolerations);
    if (when <= v->wall_us)
        evict(v, plan, o, node);
    else if (when < INT64_MAX)
        plan->again_ms = (uint64_t)(when - v->wall_us) / 1000 + 1;
}

const struct controller controller_taint_eviction = {
    .name = "taint-eviction",
    .watches = taint_eviction_watches,
    .reconcile = taint_eviction_reconcile,
};

/* pod-gc: pods on a node that is gone. No agent will ever confirm their end, so they are removed without grace: once
 * the server itself says that there is no such node, or somebody has said by a taint that it is out of service. The same
 * holds for a pod that is deleted before it has a node. Each is set to Failed first, for its Job may wait for that. */
#include "common/base.h"

#include "common/encoding/json_scan.h"
#include "common/kube/condition.h"
#include "controllers/framework/pods.h"
#include "controllers/framework/resource.h"
#include "controllers/framework/shared.h"

#define NODE_COMES_MS 40000 /* the time for a missing node to register: Kubernetes' quarantineTime */

static bool is_out_of_service(const struct object *node)
{
    static const char taint[] = "\"node.kubernetes.io/out-of-service\"", *const paths[] = {"spec.taints"};
    struct slice taints = {NULL, 0};
    return node->ready != OBJECT_READY && json_pick(bytes_slice(node->json), paths, 1, &taints, NULL) == 0 &&
           taints.size > 0 && memmem(taints.data, taints.size, taint, strlen(taint)) != NULL;
}

static void node_keys(const struct view *v, struct object *node, controller_add_fn *add, void *arg)
{
    view_end_absence(v, node->name);
    if (view_get(v, "nodes", node->name) == NULL || is_out_of_service(node))
        view_pods_on(v, node->name, controller_add_key, &(struct controller_adder){add, arg});
}

static bool has_lost_its_node(const struct view *v, const struct object *pod)
{
    return pod->node.size > 0 && view_get(v, "nodes", pod->node) == NULL;
}

/* It runs nowhere any more, and whoever has the right to say so has asked for its end. */
static bool is_freed(const struct view *v, const struct object *pod)
{
    const struct object *node = pod->deleting && pod->node.size > 0 ? view_get(v, "nodes", pod->node) : NULL;
    return node != NULL ? is_out_of_service(node) : pod->deleting && pod->node.size == 0;
}

static void pod_keys(const struct view *v, struct object *pod, controller_add_fn *add, void *arg)
{
    if (has_lost_its_node(v, pod) || is_freed(v, pod))
        add(arg, slice_str(pod->key));
}

static bool was_placed(const struct object *old, const struct object *new)
{
    return !slice_equal(old->node, new->node) || old->deleting != new->deleting;
}

static const struct controller_watch pod_gc_watches[] = {
    {.resource = "nodes", .keys = node_keys},
    {.resource = "pods", .keys = pod_keys, .matters = was_placed},
    {0},
};

/* What is left of the time in which its node may still come. */
static uint64_t waits_ms(const struct view *v, const struct object *pod)
{
    const int64_t absent_us = view_absent_since_us(v, pod->node), created_us = view_since_us(v, pod, pod->created_us);
    const int64_t age_ms = (v->wall_us - MAX(absent_us, created_us)) / 1000;
    return age_ms < NODE_COMES_MS ? (uint64_t)(NODE_COMES_MS - age_ms) : 0;
}

/* Only finalizers keep it. */
static bool is_collected(const struct object *pod) { return pod->ended && pod_is_shut_down(pod); }

/* `node`: it must be gone; NULL: there is no such condition. */
static void collect(const struct view *v, struct plan *plan, const struct object *pod, const struct plan_owner *node)
{
    if (!pod->ended) {
        struct json *status = json_new_object(plan->doc);
        json_set_str(plan->doc, status, "phase", "Failed");
        condition_observe(plan->doc, status, pod); /* no node will report on this generation */
        pod_plan_disruption(v, plan, pod, status, node != NULL ? "DeletionByPodGC" : NULL, "PodGC: node no longer exists");
        plan_if_gone(plan, node, node != NULL);
    }
    plan_delete(plan, "pods", pod, "spec.nodeName");
    plan_without_grace(plan);
    plan_waits(plan);
    plan_if_gone(plan, node, node != NULL);
}

static void pod_gc_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    struct object *o = view_get(v, "pods", key);
    if (o == NULL || (!has_lost_its_node(v, o) && !is_freed(v, o)) || is_collected(o))
        return;
    if (!has_lost_its_node(v, o)) {
        if (o->node.size > 0)
            plan_premise(plan, "nodes", view_get(v, "nodes", o->node), "spec.taints");
        collect(v, plan, o, NULL);
        return;
    }
    plan->again_ms = waits_ms(v, o);
    if (plan->again_ms > 0)
        return;
    struct plan_owner *owner = arena_alloc(&plan->arena, sizeof *owner);
    *owner = (struct plan_owner){
        .path = resource_path(&plan->arena, resource_find("nodes"), (struct slice){0}, o->node, NULL),
    };
    collect(v, plan, o, owner);
}

const struct controller controller_pod_gc = {
    .name = "pod-gc",
    .watches = pod_gc_watches,
    .reconcile = pod_gc_reconcile,
};

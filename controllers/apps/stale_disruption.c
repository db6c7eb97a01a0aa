/* The stale-disruption controller resets the condition DisruptionTarget of a pod that was not deleted after all, for
 * example because the scheduler crashed between the two writes. A Job would otherwise take the pod's later failure for
 * a disruption. */
#include "common/base.h"

#include "common/env/clock.h"
#include "controllers/framework/pods.h"
#include "controllers/framework/shared.h"

#define STALE_US (120 * INT64_C(1000000)) /* as in Kubernetes */

static void pod_keys(const struct view *v, struct object *pod, controller_add_fn *add, void *arg)
{
    const struct slice text = bytes_slice(pod->json);
    (void)v;
    if (!pod->deleting && !pod->ended && memmem(text.data, text.size, POD_DISRUPTION, strlen(POD_DISRUPTION)) != NULL)
        add(arg, slice_str(pod->key));
}

static const struct controller_watch stale_disruption_watches[] = {{.resource = "pods", .keys = pod_keys}, {0}};

static void stale_disruption_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    const struct object *pod = view_get(v, "pods", key);
    if (pod == NULL || pod->deleting || pod->ended)
        return;
    const struct json *condition = condition_find(json_get(object_tree(pod, plan->doc), "status"), POD_DISRUPTION);
    if (!slice_is(json_string_at(condition, "status"), "True") ||
        slice_is(json_string_at(condition, "reason"), "TerminationByKubelet")) /* the node ends that pod itself */
        return;
    int64_t since_us = 0;
    (void)time_parse(json_string_at(condition, "lastTransitionTime"), &since_us); /* without a time it is stale */
    since_us = view_since_us(v, pod, since_us);
    if (since_us + STALE_US > v->wall_us) {
        plan->again_ms = (uint64_t)(since_us + STALE_US - v->wall_us) / 1000 + 1;
        return;
    }
    struct json *status = json_new_object(plan->doc);
    condition_observe(plan->doc, condition_set(plan->doc, status, POD_DISRUPTION, "False", "", "", v->wall_us), pod);
    plan_patch_status(plan, "pods", pod, status);
    plan_exact(plan, pod);
}

const struct controller controller_stale_disruption = {
    .name = "stale-disruption",
    .watches = stale_disruption_watches,
    .reconcile = stale_disruption_reconcile,
};

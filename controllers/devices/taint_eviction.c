/* The device-taint-eviction controller deletes a pod when one of its devices has a NoExecute taint that the allocation
 * does not tolerate, or no longer does. The taint is in the device's ResourceSlice, or in a DeviceTaintRule. */
#include "common/base.h"

#include "common/env/clock.h"
#include "common/kube/fields.h"
#include "common/kube/resource_claim.h"
#include "common/kube/taint.h"
#include "common/saturate.h"
#include "controllers/devices/device_taints.h"
#include "controllers/devices/devices.h"
#include "controllers/framework/evictions.h"
#include "controllers/framework/pods.h"
#include "controllers/framework/references.h"
#include "controllers/framework/shared.h"

struct adding {
    const struct view *view;
    struct controller_adder adder;
};

static void count(void *arg, struct object *o)
{
    (void)o;
    ++*(size_t *)arg;
}

static void pod_keys(const struct view *v, struct object *pod, controller_add_fn *add, void *arg)
{
    (void)v;
    if (pod->node.size > 0 && pod_has_resource_claims(pod))
        add(arg, slice_str(pod->key));
}

static void add_users(void *arg, struct object *claim)
{
    struct adding *a = arg;
    view_referring(a->view, "pods", TO_CLAIM, claim->key, controller_add_key, &a->adder);
}

static void claim_keys(const struct view *v, struct object *claim, controller_add_fn *add, void *arg)
{
    add_users(&(struct adding){v, {add, arg}}, claim);
}

/* Any slice of a pool may change which generation counts. */
static void slice_keys(const struct view *v, struct object *slice, controller_add_fn *add, void *arg)
{
    SCOPED_TEXT char *pool = slice_pool(slice);
    size_t tainted = 0;
    view_referring(v, RESOURCE_SLICES, TO_TAINTED_POOL, pool, count, &tainted);
    if (tainted > 0)
        view_referring(v, RESOURCE_CLAIMS, TO_POOL, pool, add_users, &(struct adding){v, {add, arg}});
}

static void rule_keys(const struct view *v, struct object *rule, controller_add_fn *add, void *arg)
{
    SCOPED(buf_release) struct buf evicts_from = {};
    references_of_rule(rule, &evicts_from);
    if (evicts_from.size > 0)
        rule_each_in_pools(v, rule, RESOURCE_CLAIMS, add_users, &(struct adding){v, {add, arg}});
}

static const struct controller_watch eviction_watches[] = {
    {.resource = "pods", .keys = pod_keys},
    {.resource = RESOURCE_CLAIMS, .keys = claim_keys},
    {.resource = RESOURCE_SLICES, .keys = slice_keys},
    {.resource = DEVICE_TAINT_RULES, .keys = rule_keys, .matters = controller_on_generation},
    {0},
};

struct judging {
    const struct view *view;
    const struct object *pod;
    const struct json *result; /* the allocated device at hand */
    int64_t generation;        /* the newest of its pool */
    int64_t when_us;           /* time of the eviction; INT64_MAX: never */
    const struct object *rule; /* one whose taint is due; NULL: none */
};

/* True if the taint is due. `holder` is the slice or the rule that has it. */
static bool see_taint(struct judging *j, const struct json *taint, const struct object *holder)
{
    const int64_t seconds = taint_has_effect(taint, "NoExecute") ? device_tolerated_s(j->result, taint) : -1;
    if (seconds < 0)
        return false;

    int64_t since_us;
    since_us = time_parse(json_string_at(taint, "timeAdded"), &since_us) == 0 ? view_since_us(j->view, holder, since_us)
                                                                              : view_seen_us(j->view, holder);
    const int64_t when_us = saturate_add(since_us, saturate_us(seconds));
    j->when_us = MIN(j->when_us, when_us);
    return when_us <= j->view->wall_us;
}

static void see_slice(void *arg, struct object *slice)
{
    struct judging *j = arg;
    if (slice_generation(slice) != j->generation)
        return;

    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct json *device =
        json_find(json_at(object_tree(slice, d), "spec.devices"), "name", json_string_at(j->result, "device"));
    for (struct json_iterator i = json_iterate(json_get(device, "taints")); json_next(&i);)
        (void)see_taint(j, i.value, slice); /* only rules count their evictions */
}

static void see_rule(void *arg, struct object *rule)
{
    struct judging *j = arg;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct json *spec = json_get(object_tree(rule, d), "spec");
    if (!device_rule_selects_result(spec, j->result) || !see_taint(j, json_get(spec, "taint"), rule))
        return;
    j->rule = rule;
    evictions_note(j->view, rule, j->pod);
}

static void see_devices(struct judging *j, const struct json *claim)
{
    if (!resource_claim_is_reserved_for(claim, j->pod->uid))
        return;
    for (struct json_iterator i = json_iterate(json_at(claim, DEVICE_RESULTS)); json_next(&i);) {
        SCOPED_TEXT char *pool = result_pool(i.value);
        size_t tainted = 0;
        j->result = i.value;
        view_referring(j->view, RESOURCE_SLICES, TO_TAINTED_POOL, pool, count, &tainted);
        j->generation = tainted > 0 ? device_pool_generation(j->view, pool) : 0;
        view_referring(j->view, RESOURCE_SLICES, TO_TAINTED_POOL, pool, see_slice, j);
        device_each_evicting_rule(j->view, i.value, see_rule, j);
    }
}

static void see_claim(void *arg, struct object *o)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    see_devices(arg, object_tree(o, d));
}

static void tell(const struct view *v, struct plan *plan, const struct object *pod, const char *message)
{
    plan_event(plan, plan_about(plan, "pods", pod), "device-taint-eviction-controller", "Normal",
               "DeviceTaintManagerEviction", message, v->wall_us);
}

static void eviction_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    const struct object *pod = view_get(v, "pods", key);
    struct judging j = {.view = v, .pod = pod, .when_us = INT64_MAX};
    if (pod == NULL || !pod_can_be_evicted(pod)) {
        evictions_forget(v, key);
        return;
    }
    if (!view_is_filled(v, RESOURCE_SLICES))
        return;
    pod_each_resource_claim(v, pod, see_claim, &j);
    if (j.when_us == INT64_MAX) {
        if (evictions_cancel(v, pod))
            tell(v, plan, pod, "Cancelling deletion");
        return;
    }
    if (j.when_us > v->wall_us) {
        evictions_postpone(v, pod);
        plan->again_ms = (uint64_t)(j.when_us - v->wall_us) / 1000 + 1;
        return;
    }

    if (j.rule != NULL)
        plan_premise(plan, DEVICE_TAINT_RULES, j.rule, "spec");
    pod_plan_disruption(v, plan, pod, json_new_object(plan->doc), "DeletionByDeviceTaintManager",
                        "Device Taint manager: deleting due to NoExecute taint");
    plan_delete(plan, "pods", pod, "");
    plan_waits(plan);
    tell(v, plan, pod, "Marking for deletion");
}

const struct controller controller_device_taint_eviction = {
    .name = "device-taint-eviction", .watches = eviction_watches, .reconcile = eviction_reconcile};

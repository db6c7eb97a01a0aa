/* The device-taint-eviction controller deletes a pod when one of its devices has a NoExecute taint that the allocation
 * does not tolerate, or no longer does. */
#include "common/base.h"

#include "common/env/clock.h"
#include "common/kube/fields.h"
#include "common/kube/resource_claim.h"
#include "common/kube/taint.h"
#include "common/saturate.h"
#include "controllers/devices/devices.h"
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
    if (pod->node.size > 0 && !pod->deleting && pod_has_resource_claims(pod))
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

static const struct controller_watch eviction_watches[] = {
    {.resource = "pods", .keys = pod_keys},
    {.resource = RESOURCE_CLAIMS, .keys = claim_keys},
    {.resource = RESOURCE_SLICES, .keys = slice_keys},
    {0},
};

struct judging {
    const struct view *view;
    struct json_doc *doc; /* memory for the slice at hand */
    const struct object *pod;
    const struct json *result; /* the allocated device at hand */
    int64_t generation;        /* the newest of its pool */
    int64_t when_us;           /* time of the eviction; INT64_MAX: never */
};

/* A toleration without a limit wins, and else the shortest one. */
static int64_t deadline(struct judging *j, const struct json *taint, const struct object *slice)
{
    int64_t seconds = -1, since_us;
    for (struct json_iterator i = json_iterate(json_get(j->result, "tolerations")); json_next(&i);) {
        struct json *one = json_new_array(j->doc);
        json_append(one, json_alias(j->doc, i.value));
        if (taint_tolerated_by(taint, one) == NULL)
            continue;
        if (json_get(i.value, "tolerationSeconds") == NULL)
            return INT64_MAX;
        const int64_t own = MAX(json_int_at(i.value, "tolerationSeconds", 0), (int64_t)0);
        seconds = seconds < 0 ? own : MIN(seconds, own);
    }
    since_us = time_parse(json_string_at(taint, "timeAdded"), &since_us) == 0 ? view_since_us(j->view, slice, since_us)
                                                                              : view_seen_us(j->view, slice);
    return saturate_add(since_us, saturate_us(MAX(seconds, (int64_t)0)));
}

static void see_generation(void *arg, struct object *slice)
{
    struct judging *j = arg;
    j->generation = MAX(j->generation, slice_generation(slice));
}

static void see_tainted(void *arg, struct object *slice)
{
    struct judging *j = arg;
    if (slice_generation(slice) != j->generation)
        return;
    j->doc = json_doc_new();
    const struct json *device =
        json_find(json_at(object_tree(slice, j->doc), "spec.devices"), "name", json_string_at(j->result, "device"));
    for (struct json_iterator i = json_iterate(json_get(device, "taints")); json_next(&i);)
        if (taint_has_effect(i.value, "NoExecute"))
            j->when_us = MIN(j->when_us, deadline(j, i.value, slice));
    json_doc_free(j->doc);
}

static void see_devices(struct judging *j, const struct json *claim)
{
    if (!resource_claim_is_reserved_for(claim, j->pod->uid))
        return;
    for (struct json_iterator i = json_iterate(json_at(claim, "status.allocation.devices.results")); json_next(&i);) {
        SCOPED_TEXT char *pool = mem_printf("%.*s/%.*s", SLICE_ARGS(json_string_at(i.value, "driver")),
                                            SLICE_ARGS(json_string_at(i.value, "pool")));
        size_t tainted = 0;
        j->result = i.value;
        j->generation = INT64_MIN;
        view_referring(j->view, RESOURCE_SLICES, TO_TAINTED_POOL, pool, count, &tainted);
        if (tainted > 0)
            view_referring(j->view, RESOURCE_SLICES, TO_POOL, pool, see_generation, j);
        view_referring(j->view, RESOURCE_SLICES, TO_TAINTED_POOL, pool, see_tainted, j);
    }
}

static void see_claim(void *arg, struct object *o)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    see_devices(arg, object_tree(o, d));
}

static void eviction_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    const struct object *pod = view_get(v, "pods", key);
    struct judging j = {.view = v, .pod = pod, .when_us = INT64_MAX};
    if (pod == NULL || pod->deleting || pod->ended || pod->node.size == 0 || !view_is_filled(v, RESOURCE_SLICES))
        return;
    pod_each_resource_claim(v, pod, see_claim, &j);
    if (j.when_us > v->wall_us) {
        plan->again_ms = j.when_us == INT64_MAX ? 0 : (uint64_t)(j.when_us - v->wall_us) / 1000 + 1;
        return;
    }
    pod_plan_disruption(v, plan, pod, json_new_object(plan->doc), "DeletionByDeviceTaintManager",
                        "Device Taint manager: deleting due to NoExecute taint");
    plan_delete(plan, "pods", pod, "");
    plan_waits(plan);
    plan_event(plan, plan_about(plan, "pods", pod), "device-taint-eviction-controller", "Normal",
               "DeviceTaintManagerEviction", "Marking for deletion", v->wall_us);
}

const struct controller controller_device_taint_eviction = {
    .name = "device-taint-eviction", .watches = eviction_watches, .reconcile = eviction_reconcile};

/* The device-taint-rule controller reports in a DeviceTaintRule's condition what the rule evicts, or would evict.
 * taint_eviction.c deletes the pods. */
#include "common/base.h"

#include "common/kube/resource_claim.h"
#include "controllers/devices/device_taints.h"
#include "controllers/devices/devices.h"
#include "controllers/framework/evictions.h"
#include "controllers/framework/shared.h"

#define IN_PROGRESS "EvictionInProgress"
#define PENDING_MS 10000 /* a pod may leave after its claim, and then wakes no rule */

struct adding {
    const struct view *view;
    struct controller_adder adder;
};

static void add_rules(void *arg, struct object *claim)
{
    struct adding *a = arg;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    for (struct json_iterator i = json_iterate(json_at(object_tree(claim, d), DEVICE_RESULTS)); json_next(&i);)
        device_each_evicting_rule(a->view, i.value, controller_add_key, &a->adder);
}

static bool has_rules(const struct view *v)
{
    const struct cache *rules = v->cache(v, DEVICE_TAINT_RULES);
    return rules != NULL && rules->objects.size > 0;
}

static void claim_keys(const struct view *v, struct object *claim, controller_add_fn *add, void *arg)
{
    if (has_rules(v))
        add_rules(&(struct adding){v, {add, arg}}, claim);
}

static void pod_keys(const struct view *v, struct object *pod, controller_add_fn *add, void *arg)
{
    if (has_rules(v))
        pod_each_resource_claim(v, pod, add_rules, &(struct adding){v, {add, arg}});
}

static bool pod_matters(const struct object *old, const struct object *new)
{
    return pod_can_be_evicted(old) != pod_can_be_evicted(new);
}

static const struct controller_watch rule_watches[] = {
    {.resource = DEVICE_TAINT_RULES},
    {.resource = "pods", .keys = pod_keys, .matters = pod_matters},
    {.resource = RESOURCE_CLAIMS, .keys = claim_keys},
    {.resource = RESOURCE_SLICES, .keys = controller_no_keys},
    {0},
};

/* --- the reach of a rule --- */

struct reach {
    const struct view *view;
    const struct json *spec;
    const struct json *taint; /* with the effect NoExecute */
    const struct json *claim; /* the one at hand */
    size_t published, allocated;
    struct map pods, namespaces;
};

static void see_pod(void *arg, struct object *pod)
{
    struct reach *r = arg;
    if (!pod_can_be_evicted(pod) || !resource_claim_is_reserved_for(r->claim, pod->uid))
        return;
    (void)map_put(&r->pods, slice_str(pod->key), r); /* both are sets */
    (void)map_put(&r->namespaces, pod->namespace, r);
}

static void see_claim(void *arg, struct object *claim)
{
    struct reach *r = arg;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    bool evicts = false;
    r->claim = object_tree(claim, d);
    for (struct json_iterator i = json_iterate(json_at(r->claim, DEVICE_RESULTS)); json_next(&i);)
        if (device_rule_selects_result(r->spec, i.value)) {
            r->allocated++;
            evicts |= device_tolerated_s(i.value, r->taint) >= 0;
        }
    if (evicts)
        view_referring(r->view, "pods", TO_CLAIM, claim->key, see_pod, r);
}

static void see_slice(void *arg, struct object *slice)
{
    struct reach *r = arg;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    SCOPED_TEXT char *pool = slice_pool(slice);
    const struct json *spec = json_get(object_tree(slice, d), "spec");
    if (!device_rule_selects_pool(r->spec, json_string_at(spec, "driver"), json_string_at(spec, "pool.name")) ||
        slice_generation(slice) != device_pool_generation(r->view, pool))
        return;
    for (struct json_iterator i = json_iterate(json_get(spec, "devices")); json_next(&i);)
        r->published += device_rule_selects_name(r->spec, json_string_at(i.value, "name"));
}

static void reach_release(struct reach *r)
{
    map_release(&r->pods);
    map_release(&r->namespaces);
}

/* --- the condition --- */

static void print_count(struct buf *out, size_t count, const char *one, const char *many)
{
    buf_printf(out, "%zu %s ", count, count == 1 ? one : many);
}

/* Each of these returns the reason. The texts are those of Kubernetes. */
static const char *preview(struct reach *r, const struct object *rule, struct buf *message)
{
    rule_each_in_pools(r->view, rule, RESOURCE_SLICES, see_slice, r);
    rule_each_in_pools(r->view, rule, RESOURCE_CLAIMS, see_claim, r);

    print_count(message, r->published, "published device selected.", "published devices selected.");
    print_count(message, r->allocated, "allocated device selected.", "allocated devices selected.");
    print_count(message, r->pods.size, "pod would be evicted in", "pods would be evicted in");
    print_count(message, r->namespaces.size, "namespace", "different namespaces");
    buf_append_str(message, "if the effect was NoExecute. This information will not be updated again. "
                            "Recreate the DeviceTaintRule to trigger an update. ");
    return "NoEffect";
}

static const char *progress(struct reach *r, const struct object *rule, size_t evicted, struct buf *message)
{
    rule_each_in_pools(r->view, rule, RESOURCE_CLAIMS, see_claim, r);
    if (r->pods.size == 0)
        return evicted > 0 ? "Completed" : "NotStarted";

    print_count(message, r->pods.size, "pod needs to be evicted in", "pods need to be evicted in");
    print_count(message, r->namespaces.size, "namespace.", "different namespaces.");
    return "PodsPendingEviction";
}

static const char *describe(struct reach *r, const struct object *rule, size_t evicted, struct buf *message)
{
    const struct slice effect = json_string_at(r->spec, "taint.effect");
    if (slice_is(effect, "None"))
        return preview(r, rule, message);
    if (slice_is(effect, "NoExecute"))
        return progress(r, rule, evicted, message);
    buf_append_str(message, "Eviction only happens for the NoExecute effect. ");
    return "OtherEffect";
}

static void rule_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    const struct object *rule = view_get(v, DEVICE_TAINT_RULES, key);
    if (rule == NULL)
        return;

    struct json_doc *d = plan->doc;
    const struct json *tree = object_tree(rule, d), *stored = condition_find(json_get(tree, "status"), IN_PROGRESS);
    const size_t evicted = (size_t)evictions_count(v, rule);
    const bool is_current =
        json_int_at(stored, "observedGeneration", -1) == json_int_at(tree, "metadata.generation", 0);
    if (is_current && !slice_is(json_string_at(tree, "spec.taint.effect"), "NoExecute"))
        return;

    struct json *taint = json_new_object(d);
    json_set_string(d, taint, "key", json_string_at(tree, "spec.taint.key"));
    json_set_string(d, taint, "value", json_string_at(tree, "spec.taint.value"));
    json_set_str(d, taint, "effect", "NoExecute");
    SCOPED(reach_release) struct reach r = {.view = v, .spec = json_get(tree, "spec"), .taint = taint};
    SCOPED(buf_release) struct buf message = {};
    const char *reason = describe(&r, rule, evicted, &message);
    const bool is_pending = strcmp(reason, "PodsPendingEviction") == 0;
    if (is_current && strcmp(reason, "NotStarted") == 0 && slice_is(json_string_at(stored, "reason"), "Completed"))
        return; /* a former leader has counted */
    if (evicted > 0)
        print_count(&message, evicted, "pod evicted since starting the controller.",
                    "pods evicted since starting the controller.");

    struct json *status = json_ensure_object(d, json_copy(d, tree), "status");
    const char *text = arena_strdup(&plan->arena, slice_trim(buf_slice(&message)));
    condition_observe(d, condition_set(d, status, IN_PROGRESS, is_pending ? "True" : "False", reason, text, v->wall_us),
                      rule);
    plan_status(plan, DEVICE_TAINT_RULES, tree, status);
    plan->again_ms = is_pending ? PENDING_MS : 0;
}

const struct controller controller_device_taint_rule = {
    .name = "device-taint-rule",
    .watches = rule_watches,
    .reconcile = rule_reconcile,
};

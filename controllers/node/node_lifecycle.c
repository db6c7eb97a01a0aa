/* node-lifecycle: a node whose agent stopped renewing its Lease is Unknown; its conditions become taints, and its pods are
 * not ready any more, so that services let go of them. Silence is measured from when our cache got the last renewal:
 * clocks of nodes do not matter, and a new leader begins to count anew. */
#include "common/base.h"

#include "common/env/clock.h"
#include "common/kube/fields.h"
#include "common/kube/taint.h"
#include "controllers/framework/shared.h"
#include "controllers/node/node_zone.h"

#define NODE_GRACE_MS 50000         /* Kubernetes' node-monitor-grace-period */
#define NODE_STARTUP_GRACE_MS 60000 /* of a node that never had a Lease */
#define LEASES "kube-node-lease"
#define COMPONENT "node-controller"

/* A renewal is news only of a node that was given up; for others the timer looks when the last one was. */
static void lease_keys(const struct view *v, struct object *lease, controller_add_fn *add, void *arg)
{
    const struct object *node = slice_is(lease->namespace, LEASES) ? view_get(v, "nodes", lease->name) : NULL;
    if (node != NULL && node->ready != OBJECT_READY)
        add(arg, lease->name);
}

static const struct controller_watch node_lifecycle_watches[] = {
    {.resource = "nodes"},
    {.resource = "leases.coordination.k8s.io", .keys = lease_keys},
    {.resource = "pods", .keys = controller_no_keys},
    {0},
};

static int64_t grace_ms(const struct view *v) { return v->node_grace_ms > 0 ? v->node_grace_ms : NODE_GRACE_MS; }

static const struct object *lease_of(const struct view *v, const struct object *node, struct plan *plan)
{
    return view_get(v, "leases.coordination.k8s.io",
                    slice_str(arena_printf(&plan->arena, LEASES "/%.*s", SLICE_ARGS(node->name))));
}

/* When the agent last wrote the status. Others write a Node too, so a version is news only until its heartbeat has been
 * seen here. The timeline remembers since when a newer one is absent. */
static int64_t reported_us(const struct view *v, const struct object *o, struct plan *plan)
{
    const struct json *ready = condition_find(json_get(object_tree(o, plan->doc), "status"), "Ready");
    const char *heartbeat = arena_printf(&plan->arena, "%s %.*s %.*s", o->uid, SLICE_ARGS(json_string_at(ready, "lastHeartbeatTime")),
                                         SLICE_ARGS(json_string_at(ready, "lastTransitionTime")));
    const int64_t first_us = view_absent_since_us(v, slice_str(heartbeat));
    return MIN(view_seen_us(v, o), first_us);
}

/* How long until the node counts as silent, in ms; 0: it does. */
static uint64_t time_left(const struct view *v, const struct object *o, struct plan *plan)
{
    const struct object *lease = lease_of(v, o, plan);
    int64_t since = 0, grace_us = grace_ms(v) * 1000;
    if (lease != NULL) {
        /* A status that says Ready is news from the agent as well: one that comes back writes it before its Lease. */
        since = view_seen_us(v, lease);
        if (o->ready == OBJECT_READY && since + grace_us <= v->wall_us)
            since = reported_us(v, o, plan);
    } else {
        grace_us = (int64_t)(v->node_startup_grace_ms > 0 ? v->node_startup_grace_ms : NODE_STARTUP_GRACE_MS) * 1000;
        const struct json *ready = condition_find(json_get(object_tree(o, plan->doc), "status"), "Ready");
        const bool reports = o->ready != OBJECT_READY_UNKNOWN && json_string_at(ready, "lastHeartbeatTime").size > 0;
        since = reports ? reported_us(v, o, plan) : view_since_us(v, o, o->created_us);
    }
    int64_t left = since + grace_us - v->wall_us;
    return left <= 0 ? 0 : (uint64_t)left / 1000 + 1;
}

static void set_unknown(const struct view *v, struct plan *plan, struct json *status)
{
    static const char *const types[] = {"Ready", "MemoryPressure", "DiskPressure", "PIDPressure"};
    for (size_t i = 0; i < ARRAY_LEN(types); i++) {
        const struct json *before = condition_find(status, types[i]);
        if (slice_is(json_string_at(before, "status"), "Unknown"))
            continue;
        struct json *condition = condition_set(plan->doc, status, types[i], "Unknown",
                                               before == NULL ? "NodeStatusNeverUpdated" : "NodeStatusUnknown",
                                               before == NULL ? "Kubelet never posted node status."
                                                              : "Kubelet stopped posting node status.",
                                               v->wall_us);
        if (json_get(condition, "lastHeartbeatTime") == NULL)
            json_set(plan->doc, condition, "lastHeartbeatTime", json_copy(plan->doc, json_get(condition, "lastTransitionTime")));
    }
}

struct silencing {
    const struct view *view;
    struct plan *plan;
};

static void silence_pod(void *arg, struct object *pod)
{
    struct silencing *s = arg;
    struct json_doc *d = s->plan->doc;
    if (pod->ready != OBJECT_READY)
        return;
    struct json *status = json_new_object(d);
    condition_set(d, status, "Ready", "False", "NodeNotReady", "Node is not ready", s->view->wall_us);
    plan_patch_status(s->plan, "pods", pod, status);
    plan_event(s->plan, plan_about(s->plan, "pods", pod), COMPONENT, "Warning", "NodeNotReady", "Node is not ready", s->view->wall_us);
}

struct taint_rule {
    const char *condition, *status; /* NULL condition: spec.unschedulable */
    const char *key, *effect;
};

static const struct taint_rule taint_rules[] = {
    {"Ready", "False", TAINT_NOT_READY, "NoSchedule"},
    {"Ready", "False", TAINT_NOT_READY, "NoExecute"},
    {"Ready", "Unknown", TAINT_UNREACHABLE, "NoSchedule"},
    {"Ready", "Unknown", TAINT_UNREACHABLE, "NoExecute"},
    {"MemoryPressure", "True", "node.kubernetes.io/memory-pressure", "NoSchedule"},
    {"DiskPressure", "True", "node.kubernetes.io/disk-pressure", "NoSchedule"},
    {"PIDPressure", "True", "node.kubernetes.io/pid-pressure", "NoSchedule"},
    {"NetworkUnavailable", "True", "node.kubernetes.io/network-unavailable", "NoSchedule"},
    {NULL, NULL, "node.kubernetes.io/unschedulable", "NoSchedule"},
};

/* A node, and whether its pods may be evicted by now. */
struct judged {
    const struct json *node;
    bool evicts;
};

static bool rule_holds(const struct taint_rule *rule, const struct judged *judged)
{
    const struct json *node = judged->node;
    if (!judged->evicts && strcmp(rule->effect, "NoExecute") == 0)
        return false;
    if (rule->condition == NULL)
        return json_bool_at(node, "spec.unschedulable", false);
    const struct json *condition = condition_find(json_get(node, "status"), rule->condition);
    return slice_is(json_string_at(condition, "status"), rule->status);
}

static bool is_taint_of(const struct json *taint, const struct taint_rule *rule)
{
    return slice_is(json_string_at(taint, "key"), rule->key) && taint_has_effect(taint, rule->effect);
}

static const struct json *find_taint(const struct json *taints, const struct taint_rule *rule)
{
    struct json_iterator i = json_iterate(taints);
    while (json_next(&i))
        if (is_taint_of(i.value, rule))
            return i.value;
    return NULL;
}

/* A taint that evicts inherits the time of the one that it replaces. Otherwise the pods of a node that alternates between
 * not ready and unreachable would never go. */
static struct json *new_taint(struct json_doc *d, const struct taint_rule *rule, const struct json *before, int64_t wall_us)
{
    struct json *taint = json_new_object(d);
    json_set_str(d, taint, "key", rule->key);
    json_set_str(d, taint, "effect", rule->effect);
    json_set_time(d, taint, "timeAdded", wall_us);
    for (const struct taint_rule *other = taint_rules; other < taint_rules + ARRAY_LEN(taint_rules); other++) {
        const struct json *added = json_get(find_taint(before, other), "timeAdded");
        if (added != NULL && strcmp(rule->effect, "NoExecute") == 0 && strcmp(other->effect, "NoExecute") == 0)
            json_set(d, taint, "timeAdded", json_copy(d, added));
    }
    return taint;
}

/* The node's taints as its conditions ask for them; those of others stay. */
static struct json *wanted_taints(const struct view *v, struct json_doc *d, const struct judged *judged)
{
    const struct json *before = json_at(judged->node, "spec.taints");
    struct json *taints = json_new_array(d);
    struct json_iterator i = json_iterate(before);
    while (json_next(&i)) {
        bool stays = true;
        for (size_t k = 0; k < ARRAY_LEN(taint_rules); k++)
            stays = stays && (!is_taint_of(i.value, &taint_rules[k]) || rule_holds(&taint_rules[k], judged));
        if (stays)
            json_append(taints, json_copy(d, i.value));
    }
    for (size_t k = 0; k < ARRAY_LEN(taint_rules); k++)
        if (rule_holds(&taint_rules[k], judged) && find_taint(before, &taint_rules[k]) == NULL)
            json_append(taints, new_taint(d, &taint_rules[k], before, v->wall_us));
    return taints;
}

static void write_taints(const struct view *v, struct plan *plan, struct object *o, const struct json *node)
{
    uint64_t again_ms = 0;
    bool evicts = o->ready != OBJECT_READY && node_zone_evicts(v, o, &again_ms);
    if (again_ms != 0) /* also while it evicts: that stops when no node is ready */
        plan->again_ms = plan->again_ms == 0 ? again_ms : MIN(plan->again_ms, again_ms);
    struct json *taints = wanted_taints(v, plan->doc, &(struct judged){node, evicts});
    const struct json *before = json_at(node, "spec.taints");
    if (json_size(taints) == json_size(before) && (json_size(taints) == 0 || json_equal(taints, before)))
        return;
    struct json *body = json_copy(plan->doc, node), *spec = json_ensure_object(plan->doc, body, "spec");
    if (json_size(taints) == 0)
        json_remove(spec, "taints");
    else
        json_set(plan->doc, spec, "taints", taints);
    plan_update(plan, "nodes", (struct slice){0}, o->name, NULL, body);
}

/* Older manifests select nodes by the deprecated labels, which not every agent sets. */
static void write_labels(struct plan *plan, const struct object *o)
{
    static const char *const deprecated[] = {"beta.kubernetes.io/arch", "beta.kubernetes.io/os"};
    struct json *labels = json_new_object(plan->doc);
    for (size_t i = 0; i < ARRAY_LEN(deprecated); i++) {
        const struct slice value = object_label(o, slice_str(deprecated[i] + strlen("beta."))),
                           old = object_label(o, slice_str(deprecated[i]));
        if (value.data != NULL && (old.data == NULL || !slice_equal(old, value)))
            json_set_string(plan->doc, labels, deprecated[i], value);
    }
    if (json_size(labels) > 0)
        plan_patch_metadata(plan, "nodes", o, "labels", labels);
}

static void node_lifecycle_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    struct object *o = view_get(v, "nodes", key);
    if (o == NULL)
        return;
    struct json *node = object_tree(o, plan->doc);
    struct json *status = json_copy(plan->doc, json_get(node, "status"));
    if (status == NULL)
        status = json_new_object(plan->doc);
    plan->again_ms = MIN(time_left(v, o, plan), (uint64_t)grace_ms(v) + 1); /* a first Lease shortens the time, and wakes nothing */
    if (plan->again_ms == 0)
        set_unknown(v, plan, status);
    /* A node that says itself that it is not ready also reports on its pods. */
    bool silent = slice_is(json_string_at(condition_find(status, "Ready"), "status"), "Unknown");
    if (!json_equal(status, json_get(node, "status"))) { /* the taints follow when the cache shows the conditions */
        const struct object *lease = lease_of(v, o, plan);
        if (lease != NULL) /* a stalled watch of Leases makes every node look silent */
            plan_premise(plan, "leases.coordination.k8s.io", lease, "metadata.resourceVersion");
        plan_status(plan, "nodes", node, status);
        char *message = arena_printf(&plan->arena, "Node %.*s status is now: NodeNotReady", SLICE_ARGS(o->name));
        plan_told(plan, &(struct plan_told){node, COMPONENT, "NodeNotReady", message, false, NULL, NULL});
    } else {
        write_taints(v, plan, o, node);
    }
    if (silent)
        view_pods_on(v, o->name, silence_pod, &(struct silencing){v, plan});
    if (plan->count == 0) /* it would conflict with the other writes */
        write_labels(plan, o);
}

const struct controller controller_node_lifecycle = {
    .name = "node-lifecycle",
    .watches = node_lifecycle_watches,
    .reconcile = node_lifecycle_reconcile,
};

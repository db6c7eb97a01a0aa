/* disruption: how many of a budget's pods may be disturbed now. The apiserver takes one off `disruptionsAllowed` for
 * each eviction and notes the pod in `disruptedPods`; here the count is made anew from what the caches show. A noted
 * pod counts as unhealthy until it is seen going, or until it should long have gone. */
#include "common/base.h"

#include "common/env/clock.h"
#include "common/encoding/json_scan.h"
#include "common/map.h"
#include "controllers/apps/apps.h"
#include "controllers/framework/claim.h"
#include "controllers/framework/pods.h"
#include "controllers/framework/resource.h"
#include "controllers/framework/shared.h"

#include <stdlib.h>

#define BUDGETS "poddisruptionbudgets.policy"
#define COMPONENT "controllermanager"
#define ALLOWED "DisruptionAllowed"
#define DELETION_TIMEOUT_US                                                                                            \
    (120 * INT64_C(1000000)) /* an eviction that came to nothing is forgotten, as Kubernetes does */

/* Who scales pods. A ReplicaSet that a Deployment has is scaled by it. */
static const struct {
    const char *api_version, *kind, *resource;
} scales[] = {
    {"apps/v1", "Deployment", "deployments.apps"},
    {"apps/v1", "ReplicaSet", "replicasets.apps"},
    {"apps/v1", "StatefulSet", "statefulsets.apps"},
    {"v1", "ReplicationController", "replicationcontrollers"},
};

static void pod_keys(const struct view *v, struct object *pod, void (*add)(void *arg, struct slice key), void *arg)
{
    view_selecting(v, BUDGETS, pod, controller_add_key, &(struct controller_adder){add, arg});
}

static void workload_keys(const struct view *v, struct object *o, controller_add_fn *add, void *arg)
{
    claim_keys_of_template(v, BUDGETS, o, add, arg);
}

static void all_keys(const struct view *v, struct object *o, controller_add_fn *add, void *arg)
{
    (void)o; /* always NULL: the Scales have been read */
    view_each(v, BUDGETS, controller_add_key, &(struct controller_adder){add, arg});
}

static const struct controller_watch disruption_watches[] = {
    {.resource = BUDGETS},
    {.resource = AUTOSCALER_SCALES, .keys = all_keys, .spare = true},
    {.resource = "pods", .keys = pod_keys, .matters = pod_counts_differently},
    {.resource = "deployments.apps", .keys = workload_keys},
    {.resource = "replicasets.apps", .keys = workload_keys},
    {.resource = "statefulsets.apps", .keys = workload_keys},
    {.resource = "replicationcontrollers", .keys = workload_keys},
    {0},
};

/* The expected number of pods is the scale of their controllers. */
static bool needs_scales(const struct json *budget)
{
    return json_at(budget, "spec.maxUnavailable") != NULL || json_type(json_at(budget, "spec.minAvailable")) == JSON_STRING;
}

/* The custom resource that a reference names; NULL: a built-in or unknown kind. */
static const struct resource *custom_of(const struct view *v, const struct object_owner *owner)
{
    const struct resource *r = resources_of_kind(v->resources, owner->api_version, owner->kind);
    return r == NULL || resource_find(r->name) != NULL ? NULL : r;
}

struct wanted_scales {
    const struct view *view;
    struct map *paths;
    const char *last_uid; /* most pods have the controller of the one before */
};

static void want_scale(void *arg, struct object *pod)
{
    struct wanted_scales *w = arg;
    if (pod->controller_uid == NULL || (w->last_uid != NULL && strcmp(w->last_uid, pod->controller_uid) == 0))
        return;
    const struct object_owner *owner = object_controller(pod);
    const struct resource *r = custom_of(w->view, owner);
    struct arena arena = {0};
    w->last_uid = pod->controller_uid;
    if (r != NULL)
        (void)map_put(w->paths, slice_str(resource_path(&arena, r, pod->namespace, owner->name, "scale")), w->paths); /* a set */
    arena_clear(&arena);
}

static void want_scales(void *arg, struct object *budget)
{
    const struct wanted_scales *w = arg;
    struct json_doc *d = json_doc_new();
    if (cache_selector(budget) != NULL && needs_scales(object_tree(budget, d)))
        view_matching(w->view, "pods", budget->namespace, cache_selector(budget), want_scale, arg);
    json_doc_free(d);
}

void disruption_scales(const struct view *v, struct map *paths) { view_each(v, BUDGETS, want_scales, &(struct wanted_scales){v, paths, NULL}); }

/* What is counted for one budget. */
struct counting {
    const struct view *view;
    struct plan *plan;
    struct object *object;
    const struct json *budget;
    struct json *disrupted; /* those still waited for */
    int64_t pods, healthy, scale;
    bool unmanaged;           /* a pod has no controller */
    bool scaled;              /* the expected count is the scale of the pods' controllers */
    struct map counted;       /* uids of those whose scale is in `scale` */
    const char *error;        /* why the scale is not known; NULL: it is */
};

/* The object that a reference names, or the Scale of a custom resource; NULL: another of that name, or of a kind that has no scale. */
static struct object *scaled_object(struct counting *c, const struct object_owner *owner)
{
    for (size_t i = 0; i < ARRAY_LEN(scales); i++) {
        if (!slice_is(owner->kind, scales[i].kind) || !slice_is(owner->api_version, scales[i].api_version))
            continue;
        char *key = arena_printf(&c->plan->arena, "%.*s/%.*s", SLICE_ARGS(c->object->namespace), SLICE_ARGS(owner->name));
        struct object *o = view_get(c->view, scales[i].resource, slice_str(key));
        return o != NULL && slice_is(owner->uid, o->uid) ? o : NULL;
    }
    const struct resource *r = custom_of(c->view, owner);
    if (r == NULL)
        return NULL;
    char *key = arena_printf(&c->plan->arena, "%.*s/%s:%.*s", SLICE_ARGS(c->object->namespace), r->name, SLICE_ARGS(owner->name));
    struct object *scale = view_get(c->view, AUTOSCALER_SCALES, slice_str(key));
    return scale != NULL && slice_is(owner->uid, scale->uid) ? scale : NULL;
}

static bool counted_before(struct counting *c, struct slice uid) { return map_put(&c->counted, uid, c) != NULL; }

static int64_t scale_of(const struct object *o)
{
    static const char *const paths[] = {"spec.replicas"};
    struct slice text;
    bool there = json_pick(bytes_slice(o->json), paths, 1, &text, NULL) == 0 && text.size > 0;
    return there ? strtoll(text.data, NULL, 10) : 0; /* only a Scale omits it */
}

/* The resource of a built-in controller that has no scale, or NULL. */
static const char *unscalable_resource(const struct object_owner *owner)
{
    if (slice_is(owner->kind, "DaemonSet") && slice_is(owner->api_version, "apps/v1"))
        return "daemonsets.apps";
    return slice_is(owner->kind, "Job") && slice_is(owner->api_version, "batch/v1") ? "jobs.batch" : NULL;
}

/* A pod without a controller adds nothing to what is expected. */
static void add_scale(struct counting *c, const struct object *pod)
{
    const struct object_owner *controller = object_controller(pod);
    c->unmanaged |= controller == NULL;
    if (controller == NULL || c->error != NULL || counted_before(c, controller->uid))
        return;
    const struct object *owner = scaled_object(c, controller);
    const struct object_owner *above = owner == NULL || !slice_is(controller->kind, "ReplicaSet") ? NULL : object_controller(owner);
    if (above != NULL && slice_is(above->kind, "Deployment")) {
        owner = scaled_object(c, above);
        if (counted_before(c, above->uid))
            return; /* through another of its sets */
    }
    if (unscalable_resource(controller) != NULL)
        c->error = arena_printf(&c->plan->arena, "%s does not implement the scale subresource", unscalable_resource(controller));
    else if (owner == NULL)
        c->error = arena_printf(&c->plan->arena, "found no controllers for pod \"%.*s\"", SLICE_ARGS(pod->name));
    else
        c->scale += scale_of(owner);
}

/* An eviction that the apiserver has let through and whose deletion is not seen yet. */
static bool awaited(struct counting *c, const struct object *pod)
{
    const struct json *when = json_get_slice(json_at(c->budget, "status.disruptedPods"), pod->name);
    int64_t us;
    if (when == NULL || time_parse(json_string(when), &us) != 0)
        return false;
    int64_t left_us = view_since_us(c->view, c->object, us) + DELETION_TIMEOUT_US - c->view->wall_us;
    if (left_us <= 0) {
        char *text =
            arena_printf(&c->plan->arena, "Pod was expected by PDB %s to be deleted but it wasn't", c->object->key);
        plan_event(c->plan, plan_about(c->plan, "pods", pod), COMPONENT, "Warning", "NotDeleted", text, c->view->wall_us);
        return false;
    }
    uint64_t left_ms = (uint64_t)left_us / 1000 + 1;
    c->plan->again_ms = c->plan->again_ms == 0 ? left_ms : MIN(c->plan->again_ms, left_ms);
    json_set_slice(c->plan->doc, c->disrupted, pod->name, json_copy(c->plan->doc, when));
    return true;
}

static void count_pod(void *arg, struct object *pod)
{
    struct counting *c = arg;
    c->pods++;
    c->healthy += !pod->deleting && !awaited(c, pod) && pod->ready == OBJECT_READY;
    if (c->scaled)
        add_scale(c, pod);
}

static int64_t desired(const struct counting *c, int64_t expected)
{
    const struct json *most = json_at(c->budget, "spec.maxUnavailable");
    if (most != NULL)
        return MAX(expected - count_or_percent(most, expected, true), INT64_C(0));
    return count_or_percent(json_at(c->budget, "spec.minAvailable"), expected, true);
}

static struct json *status_copy(struct counting *c)
{
    struct json *status = json_copy(c->plan->doc, json_get(c->budget, "status"));
    return status != NULL ? status : json_new_object(c->plan->doc);
}

/* Nothing may go while it is not known how much there should be. */
static void fail_safe(struct counting *c)
{
    struct json_doc *d = c->plan->doc;
    struct json *status = status_copy(c);
    const struct json *before = condition_find(status, ALLOWED);
    if (!slice_is(json_string_at(before, "message"), c->error)) {
        char *text = arena_printf(&c->plan->arena, "Failed to calculate the number of expected pods: %s", c->error);
        plan_event(c->plan, c->budget, COMPONENT, "Warning", "CalculateExpectedPodCountFailed", text, c->view->wall_us);
    }
    json_set_int(d, status, "disruptionsAllowed", 0);
    struct json *is = condition_set(d, status, ALLOWED, "False", "SyncFailed", c->error, c->view->wall_us);
    json_set_int(d, is, "observedGeneration", json_int_at(status, "observedGeneration", 0));
    plan_status(c->plan, BUDGETS, c->budget, status);
}

static void write_status(struct counting *c)
{
    struct json_doc *d = c->plan->doc;
    struct json *status = status_copy(c);
    int64_t counted = json_at(c->budget, "spec.minAvailable") != NULL ? c->pods : 0;
    int64_t expected = c->scaled ? c->scale : counted, generation = json_int_at(c->budget, "metadata.generation", 0);
    int64_t wanted = desired(c, expected), allowed = expected > 0 ? MAX(c->healthy - wanted, INT64_C(0)) : 0;
    bool news =
        json_int_at(status, "observedGeneration", 0) != generation || json_int_at(status, "expectedPods", 0) > 0;
    if (c->pods == 0 && news)
        plan_event(c->plan, c->budget, COMPONENT, "Normal", "NoPods", "No matching pods found", c->view->wall_us);
    if (c->unmanaged)
        plan_event_once(c->plan, c->budget, COMPONENT, "Warning", "UnmanagedPods",
                        "Some selected pods have no controller, so the expected number of pods is too low. Set spec.minAvailable to an integer.",
                        c->view->wall_us);
    json_set_int(d, status, "observedGeneration", generation);
    json_set_int(d, status, "disruptionsAllowed", allowed);
    json_set_int(d, status, "currentHealthy", c->healthy);
    json_set_int(d, status, "desiredHealthy", wanted);
    json_set_int(d, status, "expectedPods", expected);
    if (json_size(c->disrupted) > 0)
        json_set(d, status, "disruptedPods", c->disrupted);
    else
        json_remove(status, "disruptedPods");
    struct json *is = condition_set(d, status, ALLOWED, allowed > 0 ? "True" : "False",
                                    allowed > 0 ? "SufficientPods" : "InsufficientPods", "", c->view->wall_us);
    json_set_int(d, is, "observedGeneration", generation);
    plan_status(c->plan, BUDGETS, c->budget, status);
}

static void disruption_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    struct object *o = view_get(v, BUDGETS, key);
    if (o == NULL)
        return;
    struct counting c = {.view = v,
                         .plan = plan,
                         .object = o,
                         .budget = object_tree(o, plan->doc),
                         .disrupted = json_new_object(plan->doc)};
    c.scaled = needs_scales(c.budget);
    /* Without a selector it has no pods; an empty one has all of the namespace. */
    if (cache_selector(o) != NULL)
        view_matching(v, "pods", o->namespace, cache_selector(o), count_pod, &c);
    if (c.error != NULL)
        fail_safe(&c);
    else
        write_status(&c);
    map_release(&c.counted);
}

const struct controller controller_disruption = {.name = "disruption", .watches = disruption_watches, .reconcile = disruption_reconcile};

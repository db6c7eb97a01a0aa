/* The horizontalpodautoscaler controller scales workloads by their metrics. It decides every 15 s, when the
 * last of its metrics has been read, and in an early round after its spec has changed. It keeps no state: recent recommendations and changes are in the object's annotations, so that a new
 * leader continues from them. They are written together with the status. */
#include "common/base.h"

#include "common/env/clock.h"
#include "common/kube/fields.h"
#include "common/saturate.h"
#include "controllers/autoscaling/autoscaler.h"
#include "controllers/framework/resource.h"
#include "controllers/framework/shared.h"

#include <inttypes.h>

#define RESOURCE "horizontalpodautoscalers.autoscaling"
#define COMPONENT "horizontal-pod-autoscaler"
#define BELOW_LEAST "Current number of replicas below Spec.MinReplicas"
#define AT_ZERO "ScaledToZero"
#define SCALE_SEEN_US 60000000 /* by then the caches and polls show a scale */
#define WANTED "keelson.io/recommendations"
#define CHANGED "keelson.io/replica-changes"

struct autoscaler {
    const struct view *view;
    struct plan *plan;
    const struct object *object;
    const struct json *tree, *spec;
    struct json *status, *annotations; /* the new ones, copies */
    const char *resource;              /* what is scaled */
    struct object *target;
    const struct json *scale;     /* the object with the replica counts: the target, or a custom resource's Scale */
    struct selector own_selector; /* parsed from a custom resource's Scale */
    const struct selector *selector;
    struct autoscaler_pace pace;
    const char *rescale; /* why the target gets `status.desiredReplicas`; NULL: it stays */
};

/* --- status and events --- */

static void set(struct autoscaler *a, const char *type, bool is, const char *reason, const char *message)
{
    condition_set(a->plan->doc, a->status, type, is ? "True" : "False", reason, message, a->view->wall_us);
}

/* Repeats every 15 s, but is reported once. */
static void warn(struct autoscaler *a, const char *reason, const char *message)
{
    plan_event_once(a->plan, a->tree, COMPONENT, "Warning", reason, message, a->view->wall_us);
}

static void note(struct autoscaler *a, const char *annotation, const struct autoscaler_notes *notes)
{
    SCOPED(buf_release) struct buf text = {0};
    autoscaler_notes_print(notes, &text);
    if (text.size > 0)
        json_set_string(a->plan->doc, a->annotations, annotation, buf_slice(&text));
    else
        (void)json_remove(a->annotations, annotation); /* it may be absent */
}

static void write_status(struct autoscaler *a)
{
    struct json_doc *d = a->plan->doc;
    const struct json *annotations = json_at(a->tree, "metadata.annotations");
    if (json_equal(json_get(a->tree, "status"), a->status) &&
        (json_equal(annotations, a->annotations) || json_size(annotations) + json_size(a->annotations) == 0))
        return;
    struct json *body = json_copy(d, a->tree);
    json_set(d, body, "status", a->status);
    json_set(d, json_ensure_object(d, body, "metadata"), "annotations", a->annotations);
    plan_update(a->plan, RESOURCE, json_string_at(a->tree, "metadata.namespace"),
                json_string_at(a->tree, "metadata.name"), "status", body);
    plan_waits(a->plan); /* for the actions that it reports */
}

/* --- the scale target --- */

/* The custom resource of this kind; NULL if unknown. */
static const struct resource *custom_of(const struct view *v, const struct json *reference)
{
    const struct resource *r =
        resources_of_kind(v->resources, json_string_at(reference, "apiVersion"), json_string_at(reference, "kind"));
    return r == NULL || resource_find(r->name) != NULL ? NULL : r;
}

struct scales {
    const struct view *view;
    struct map *paths;
};

static void add_scale(void *arg, struct object *o)
{
    struct scales *all = arg;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct json *reference = json_at(object_tree(o, d), "spec.scaleTargetRef");
    const struct resource *r = custom_of(all->view, reference);
    struct arena arena = {0};
    if (r != NULL) {
        const char *path = resource_path(&arena, r, o->namespace, json_string_at(reference, "name"), "scale");
        (void)map_put(all->paths, slice_str(path), all->paths); /* duplicates are harmless */
    }
    arena_clear(&arena);
}

void autoscaler_scales(const struct view *v, struct map *paths)
{
    view_each(v, RESOURCE, add_scale, &(struct scales){v, paths});
}

/* The built-in workload of this kind; NULL if it is none. */
static const char *resource_of(const struct json *reference)
{
    static const char *const workloads[] = {"deployments.apps", "replicasets.apps", "replicationcontrollers",
                                            "statefulsets.apps"};
    const struct resource *r =
        resources_of_group_kind(NULL, json_string_at(reference, "apiVersion"), json_string_at(reference, "kind"));
    for (size_t i = 0; r != NULL && i < ARRAY_LEN(workloads); i++)
        if (strcmp(r->name, workloads[i]) == 0)
            return r->name;
    return NULL;
}

static struct object *target_of(const struct autoscaler *a, const struct json *tree, const char *resource)
{
    const char *key = arena_printf(&a->plan->arena, "%.*s/%.*s", SLICE_ARGS(json_string_at(tree, "metadata.namespace")),
                                   SLICE_ARGS(json_string_at(tree, "spec.scaleTargetRef.name")));
    return resource == NULL ? NULL : view_get(a->view, resource, slice_str(key));
}

/* NULL: it has not been read. */
static const struct json *custom_scale(const struct autoscaler *a, const char *resource, struct slice name)
{
    const char *key =
        arena_printf(&a->plan->arena, "%.*s/%s:%.*s", SLICE_ARGS(a->object->namespace), resource, SLICE_ARGS(name));
    const struct object *scale = view_get(a->view, AUTOSCALER_SCALES, slice_str(key));
    return scale == NULL ? NULL : object_tree(scale, a->plan->doc);
}

/* Returns `ret`, or NULL if the Scale has no valid selector. */
static const struct selector *selector_of(const struct json *scale, struct selector *ret)
{
    const struct slice text = json_string_at(scale, "status.selector");
    return text.size > 0 && selector_parse_labels(text, ret, NULL) == 0 ? ret : NULL;
}

/* For a custom resource, the Scale has the replica count and the selector. */
static void read_scale(struct autoscaler *a)
{
    struct json_doc *d = a->plan->doc;
    if (resource_find(a->resource) != NULL) {
        a->scale = object_tree(a->target, d);
        a->selector = cache_selector(a->target);
        return;
    }
    a->scale = custom_scale(a, a->resource, a->target->name);
    a->selector = selector_of(a->scale, &a->own_selector);
}

static const char *why_no_scale(const struct autoscaler *a, const struct json *reference)
{
    struct arena *arena = &a->plan->arena;
    if (a->resource == NULL)
        return arena_printf(arena, "no scale of kind \"%.*s\" in version \"%.*s\" is known",
                            SLICE_ARGS(json_string_at(reference, "kind")),
                            SLICE_ARGS(json_string_at(reference, "apiVersion")));
    return arena_printf(arena, a->target == NULL ? "%s \"%.*s\" not found" : "the scale of %s \"%.*s\" cannot be read",
                        a->resource, SLICE_ARGS(json_string_at(reference, "name")));
}

/* The caller releases own_selector. */
static void read_autoscaler(struct autoscaler *a, const struct view *v, struct plan *plan, const struct object *o)
{
    *a = (struct autoscaler){.view = v, .plan = plan, .object = o, .tree = object_tree(o, plan->doc)};
    a->spec = json_get(a->tree, "spec");
    const struct json *reference = json_get(a->spec, "scaleTargetRef");
    const struct resource *custom = custom_of(v, reference);
    a->resource = resource_of(reference);
    a->resource = a->resource == NULL && custom != NULL ? custom->name : a->resource;
    a->target = target_of(a, a->tree, a->resource);
    if (a->target != NULL)
        read_scale(a);
    if (a->scale != NULL)
        a->pace.replicas = json_int_at(a->scale, "spec.replicas", resource_find(a->resource) != NULL ? 1 : 0);
}

static bool report_target(struct autoscaler *a)
{
    const struct json *reference = json_get(a->spec, "scaleTargetRef");
    if (a->scale != NULL) {
        set(a, "AbleToScale", true, "SucceededGetScale",
            "the HPA controller was able to get the target's current scale");
        return true;
    }
    const char *why = why_no_scale(a, reference);
    set(a, "AbleToScale", false, "FailedGetScale",
        arena_printf(&a->plan->arena, "the HPA controller was unable to get the target's current scale: %s", why));
    warn(a, "FailedGetScale", why);
    return false;
}

/* --- custom and external metrics, and when it decides --- */

static struct autoscaler_target metric_target(const struct autoscaler *a)
{
    return (struct autoscaler_target){.view = a->view,
                                      .plan = a->plan,
                                      .namespace = a->target->namespace,
                                      .selector = a->selector,
                                      .replicas = a->pace.replicas,
                                      .existing = json_int_at(a->scale, "status.replicas", 0),
                                      .autoscaler = a->object->key,
                                      .behavior = json_get(a->spec, "behavior")};
}

static bool has_scaled_to_zero(const struct autoscaler *a)
{
    return slice_is(json_string_at(condition_find(json_get(a->tree, "status"), AT_ZERO), "status"), "True");
}

/* Only these metrics have values without pods. */
static bool can_measure_at_zero(const struct autoscaler *a)
{
    const struct json *metrics = json_get(a->spec, "metrics");
    return json_find(metrics, "type", SLICE("Object")) != NULL || json_find(metrics, "type", SLICE("External")) != NULL;
}

/* A target that someone else has scaled to zero stays there. */
static bool is_disabled(const struct autoscaler *a)
{
    const bool can_return = json_int_at(a->spec, "minReplicas", 1) != 0 || can_measure_at_zero(a);
    return a->pace.replicas == 0 && !(has_scaled_to_zero(a) && can_return);
}

static void each_path(const struct autoscaler *a, autoscaler_path_fn *each, void *arg)
{
    if (a->selector == NULL || is_disabled(a))
        return;
    const struct autoscaler_target target = metric_target(a);
    for (struct json_iterator i = json_iterate(json_get(a->spec, "metrics")); json_next(&i);) {
        const char *why, *path = autoscaler_path(&target, i.value, &why); /* the decision reports why */
        if (path != NULL)
            each(arg, path, a->object->key);
    }
}

struct path_visitor {
    const struct view *view;
    autoscaler_path_fn *each;
    void *arg;
};

static void visit_paths(void *arg, struct object *o)
{
    const struct path_visitor *v = arg;
    if (strstr(o->json->data, "\"metric\":") == NULL) /* resource metrics have no such member */
        return;
    struct plan *scratch = plan_new();
    struct autoscaler a;
    read_autoscaler(&a, v->view, scratch, o);
    each_path(&a, v->each, v->arg);
    selector_release(&a.own_selector);
    plan_free(scratch);
}

void autoscaler_readings(const struct view *v, autoscaler_path_fn *each, void *arg)
{
    view_each(v, RESOURCE, visit_paths, &(struct path_visitor){v, each, arg});
}

static void note_path(void *found, const char *path, const char *autoscaler)
{
    (void)path;
    (void)autoscaler;
    *(bool *)found = true;
}

struct waking {
    const struct view *view;
    struct controller_adder adder;
};

/* An early round must not quicken the pace of the others. */
static bool is_due(const struct view *v, const struct object *o)
{
    if (!v->is_early_round)
        return true;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct json *tree = object_tree(o, d);
    return json_int_at(tree, "status.observedGeneration", 0) != json_int_at(tree, "metadata.generation", 0);
}

static void reading_keys(const struct view *v, struct object *o, controller_add_fn *add, void *arg)
{
    if (is_due(v, o))
        add(arg, slice_str(o->key));
}

static void add_unless_it_reads(void *arg, struct object *o)
{
    struct waking *w = arg;
    bool reads = false;
    visit_paths(&(struct path_visitor){w->view, note_path, &reads}, o);
    if (!reads && is_due(w->view, o))
        controller_add_key(&w->adder, o);
}

/* The pods' resource metrics have arrived. Autoscalers with other metrics decide when those have. */
static void measured_keys(const struct view *v, struct object *o, controller_add_fn *add, void *arg)
{
    (void)o; /* always NULL */
    view_each(v, RESOURCE, add_unless_it_reads, &(struct waking){v, {add, arg}});
}

static const struct controller_watch autoscaler_watches[] = {
    {.resource = "pods.metrics.k8s.io", .keys = measured_keys, .spare = true},
    {.resource = AUTOSCALER_READINGS, .keys = reading_keys, .spare = true},
    {.resource = AUTOSCALER_SCALES, .keys = controller_no_keys, .spare = true},
    {.resource = RESOURCE, .keys = controller_no_keys},
    {.resource = "pods", .keys = controller_no_keys},
    {.resource = "deployments.apps", .keys = controller_no_keys},
    {.resource = "replicasets.apps", .keys = controller_no_keys},
    {.resource = "replicationcontrollers", .keys = controller_no_keys},
    {.resource = "statefulsets.apps", .keys = controller_no_keys},
    {0},
};

struct awaiting {
    const struct autoscaler *of;
    bool lacks;
};

static void note_if_lacking(void *arg, const char *path, const char *autoscaler)
{
    struct awaiting *w = arg;
    const struct autoscaler_target target = metric_target(w->of);
    (void)autoscaler;
    w->lacks |= autoscaler_response(&target, path) == NULL;
}

/* As after a change of its metrics or its target. The next period has the responses. */
static bool awaits_response(const struct autoscaler *a)
{
    struct awaiting w = {.of = a};
    each_path(a, note_if_lacking, &w);
    return w.lacks;
}

/* --- desired replicas --- */

struct recommendations {
    struct autoscaler_recommendation most, wrong; /* the largest one, and the first that failed */
    size_t count, failed;
    struct json *statuses;
};

static void ask_all(struct autoscaler *a, struct recommendations *w)
{
    const struct autoscaler_target target = metric_target(a);
    struct json_iterator i = json_iterate(json_get(a->spec, "metrics"));
    while (json_next(&i)) {
        struct autoscaler_recommendation one;
        autoscaler_ask(&target, i.value, &one);
        w->count++;
        if (one.reason != NULL) {
            w->wrong = w->failed++ == 0 ? one : w->wrong;
            warn(a, one.reason, one.message);
            struct json *empty = json_new_object(a->plan->doc); /* clients pair spec and status by position */
            json_set_str(a->plan->doc, empty, "type", "");
            json_append(w->statuses, empty);
            continue;
        }
        json_append(w->statuses, one.status);
        if (w->most.name == NULL || one.replicas > w->most.replicas)
            w->most = one;
    }
}

/* Finds other autoscalers of the same pods, which would fight over them. */
struct rivals {
    const struct autoscaler *of;
    const struct selector *mine, *theirs;
    bool meet;
    struct buf names;
};

static void look_at_pod(void *arg, struct object *pod)
{
    struct rivals *r = arg;
    r->meet = r->meet || object_matches(pod, r->theirs);
}

static void look_at_rival(void *arg, struct object *o)
{
    struct rivals *r = arg;
    const struct autoscaler *a = r->of;
    const struct json *tree = object_tree(o, a->plan->doc), *reference = json_at(tree, "spec.scaleTargetRef");
    const struct object *target = target_of(a, tree, resource_of(reference));
    const struct resource *custom = custom_of(a->view, reference);
    struct selector parsed = {0};
    r->theirs = target == NULL ? NULL : cache_selector(target);
    if (custom != NULL)
        r->theirs = selector_of(custom_scale(a, custom->name, json_string_at(reference, "name")), &parsed);

    r->meet = false;
    if (r->theirs != NULL && !o->deleting)
        view_matching(a->view, "pods", o->namespace, r->mine, look_at_pod, r);
    if (r->meet)
        buf_printf(&r->names, "%s%s", r->names.size > 0 ? " " : "", o->key);
    selector_release(&parsed);
}

static bool is_alone(struct autoscaler *a, const struct selector *selector)
{
    struct rivals r = {.of = a, .mine = selector};
    view_in(a->view, RESOURCE, a->target->namespace, look_at_rival, &r);
    bool alone = slice_find(buf_slice(&r.names), ' ') == r.names.size; /* the list includes this autoscaler */
    if (!alone) {
        const char *why = arena_printf(&a->plan->arena, "pods of %s %s are controlled by multiple HPAs: [%.*s]",
                                       a->resource, a->target->key, SLICE_ARGS(buf_slice(&r.names)));
        set(a, "ScalingActive", false, "AmbiguousSelector", why);
        warn(a, "AmbiguousSelector", why);
    }
    buf_release(&r.names);
    return alone;
}

/* False if the result is unknown. A failed metric might require more pods, so it prevents a scale-down. */
static bool want(struct autoscaler *a, struct recommendations *w)
{
    const struct selector *selector = a->selector;
    struct arena *arena = &a->plan->arena;
    if (selector == NULL) {
        set(a, "ScalingActive", false, "InvalidSelector", "the HPA target's scale is missing a selector");
        warn(a, "SelectorRequired", "selector is required");
        return false;
    }
    if (!is_alone(a, selector))
        return false;
    ask_all(a, w);
    if (w->failed == w->count || (w->failed > 0 && w->most.replicas < a->pace.replicas)) {
        set(a, "ScalingActive", false, w->wrong.reason != NULL ? w->wrong.reason : "FailedGetResourceMetric",
            arena_printf(arena, "the HPA was unable to compute the replica count: %s",
                         w->wrong.message != NULL ? w->wrong.message : "there are no metrics"));
        warn(a, "FailedComputeMetricsReplicas",
             arena_printf(arena, "invalid metrics (%zu invalid out of %zu), first error is: failed to get %s value: %s",
                          w->failed, w->count, w->wrong.what != NULL ? w->wrong.what : "metric",
                          w->wrong.message != NULL ? w->wrong.message : "there are no metrics"));
        return false;
    }
    set(a, "ScalingActive", true, "ValidMetricFound",
        arena_printf(arena, "the HPA was able to successfully calculate a replica count from %s", w->most.name));
    return true;
}

/* --- the step --- */

static void set_at_zero(struct autoscaler *a, bool is)
{
    if (is)
        set(a, AT_ZERO, true, AT_ZERO, "the HPA controller scaled the workload to zero");
    else
        set(a, AT_ZERO, false, "NotScaledToZero", "the HPA controller did not scale the workload to zero");
}

static bool was_refused(const struct autoscaler *a)
{
    const struct json *stored = condition_find(json_get(a->tree, "status"), "AbleToScale");
    return slice_is(json_string_at(stored, "reason"), "FailedUpdateScale");
}

/* A write can take effect although it times out or gets a server error. */
static bool has_had_no_effect(struct slice failure)
{
    (void)slice_cut(&failure, ' '); /* "PATCH /apis/…: 403: text" */
    (void)slice_cut(&failure, ' ');
    return slice_has_prefix(failure, SLICE("4"));
}

/* Someone else has started the target again, so its next zero may be theirs too. */
static bool has_left_zero(const struct autoscaler *a)
{
    int64_t scaled_us;
    if (a->pace.replicas == 0 || !has_scaled_to_zero(a))
        return false;
    return time_parse(json_string_at(a->tree, "status.lastScaleTime"), &scaled_us) != 0 ||
           view_since_us(a->view, a->object, scaled_us) + SCALE_SEEN_US <= a->view->wall_us;
}

/* A failed action holds back the status, so the refusal gets a plan of its own. The next plan scales again. */
static bool report_refusal(struct autoscaler *a)
{
    const struct slice why = last_failure(a->view, "PATCH");
    if (why.size == 0 || was_refused(a))
        return false;

    if (a->pace.replicas > 0 && has_scaled_to_zero(a) && has_had_no_effect(a->view->failures))
        set_at_zero(a, false);
    set(a, "AbleToScale", false, "FailedUpdateScale",
        arena_printf(&a->plan->arena, "the HPA controller was unable to update the target scale: %.*s",
                     SLICE_ARGS(why)));
    return true;
}

/* Returns `replicas`, or -1 if the plan only reports a refusal. */
static int64_t scale(struct autoscaler *a, int64_t replicas, const char *reason)
{
    if (report_refusal(a))
        return -1;

    a->rescale = reason;
    set(a, "AbleToScale", true, "SucceededRescale",
        arena_printf(&a->plan->arena, "the HPA controller was able to update the target scale to %" PRId64, replicas));
    set_at_zero(a, replicas == 0 && can_measure_at_zero(a));
    json_set_time(a->plan->doc, a->status, "lastScaleTime", a->view->wall_us);
    autoscaler_moved(&a->pace, replicas);
    return replicas;
}

static void write_scale(struct autoscaler *a)
{
    struct arena *arena = &a->plan->arena;
    const int64_t replicas = json_int_at(a->status, "desiredReplicas", 0);
    char *text = arena_printf(arena, "New size: %" PRId64 "; reason: %s", replicas, a->rescale);
    plan_scale(a->plan, a->resource, a->target, replicas);
    plan_waits(a->plan);
    plan_told(a->plan, &(struct plan_told){a->tree, COMPONENT, "SuccessfulRescale", text, false, "FailedRescale",
                                           arena_printf(arena, "%s; error: ", text)});
}

static int64_t follow(struct autoscaler *a, const struct recommendations *w)
{
    struct autoscaler_step step;
    int64_t now = a->pace.replicas;
    autoscaler_move(&a->pace, w->most.replicas, &step);
    set(a, "AbleToScale", true, step.able_reason, step.able_message);
    set(a, "ScalingLimited", step.limited, step.limited_reason, step.limited_message);
    step.replicas = MAX(step.replicas, a->pace.least); /* from zero, no policy keeps it below a raised minimum */
    if (step.replicas == now)
        return now;
    if (now == 0 && w->most.replicas <= 0)
        return scale(a, step.replicas, BELOW_LEAST);
    return scale(a, step.replicas,
                 step.replicas < now ? "All metrics below target"
                                     : arena_printf(&a->plan->arena, "%s above target", w->most.name));
}

/* Returns the wanted number of replicas, or -1 if it is unknown or was refused. */
static int64_t decide(struct autoscaler *a, struct recommendations *w)
{
    const struct autoscaler_pace *p = &a->pace;
    if (is_disabled(a)) {
        set(a, "ScalingActive", false, "ScalingDisabled",
            "scaling is disabled since the replica count of the target is zero");
        a->pace.wanted.count = 0; /* or the last recommendation would still hold when the target returns */
        return 0;
    }
    if (p->replicas == 0 || (p->replicas >= p->least && p->replicas <= p->most))
        return want(a, w) ? follow(a, w) : -1;
    bool above = p->replicas > p->most;
    return scale(a, above ? p->most : p->least,
                 above ? "Current number of replicas above Spec.MaxReplicas" : BELOW_LEAST);
}

static void read_notes(const struct autoscaler *a, const char *annotation, struct autoscaler_notes *ret)
{
    autoscaler_notes_read(json_string(json_get(a->annotations, annotation)), ret);
    for (size_t i = 0; i < ret->count; i++)
        ret->list[i].at_s = view_since_us(a->view, a->object, saturate_us(ret->list[i].at_s)) / 1000000;
}

static void read_pace(struct autoscaler *a)
{
    struct autoscaler_pace *p = &a->pace;
    p->least = json_int_at(a->spec, "minReplicas", 1);
    p->most = json_int_at(a->spec, "maxReplicas", 1);
    p->now_s = a->view->wall_us / 1000000;
    p->behavior = json_get(a->spec, "behavior");
    read_notes(a, WANTED, &p->wanted);
    read_notes(a, CHANGED, &p->changed);
}

static void evaluate(struct autoscaler *a)
{
    struct json_doc *d = a->plan->doc;
    a->status = json_copy(d, json_get(a->tree, "status"));
    a->status = a->status != NULL ? a->status : json_new_object(d);
    a->annotations = json_copy(d, json_at(a->tree, "metadata.annotations"));
    a->annotations = a->annotations != NULL ? a->annotations : json_new_object(d);
    if (report_target(a)) {
        struct recommendations w = {.statuses = json_new_array(d)};
        read_pace(a);
        if (has_left_zero(a))
            set_at_zero(a, false);
        int64_t before = a->pace.replicas, replicas = decide(a, &w);
        set_count(d, a->status, "currentReplicas", before);
        if (replicas >= 0)
            json_set_int(d, a->status, "desiredReplicas", replicas);
        json_set(d, a->status, "currentMetrics", json_size(w.statuses) > 0 ? w.statuses : json_new_null(d));
        condition_observe(d, a->status, a->object);
        note(a, WANTED, &a->pace.wanted);
        note(a, CHANGED, &a->pace.changed);
    }

    /* A target would stay at zero if the condition were lost after its scale. */
    const bool status_first = json_int_at(a->status, "desiredReplicas", 0) == 0 && !was_refused(a);
    if (a->rescale != NULL && !status_first)
        write_scale(a);
    write_status(a);
    if (a->rescale != NULL && status_first)
        write_scale(a);
}

static void autoscaler_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    const struct object *o = view_get(v, RESOURCE, key);
    struct autoscaler a;
    if (o == NULL || o->deleting)
        return;
    read_autoscaler(&a, v, plan, o);
    if (!awaits_response(&a))
        evaluate(&a);
    selector_release(&a.own_selector);
}

const struct controller controller_horizontalpodautoscaler = {
    .name = "horizontalpodautoscaler",
    .watches = autoscaler_watches,
    .reconcile = autoscaler_reconcile,
};

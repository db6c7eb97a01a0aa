/* Computes the replicas that a metric requires, as Kubernetes does. A metric of pods is the usage of ready pods, relative
 * to their requests or to a target value. Pods without metrics count against a change: as idle for a scale-up, and as
 * fully used for a scale-down. An Object or External metric is one value for all pods. */
#include "common/base.h"

#include "common/duration.h"
#include "common/env/clock.h"
#include "common/kube/amounts.h"
#include "common/kube/fields.h"
#include "common/kube/quantity.h"
#include "common/mem.h"
#include "common/saturate.h"
#include "controllers/autoscaling/autoscaler.h"

#define TOLERANCE 0.1
#define STARTS_US 300000000          /* the CPU usage of an unready pod is ignored for this long */
#define AMOUNT_MAX 10000000000000000 /* thousandths per pod (ten terabytes), so that sums cannot overflow */
#define REPLICAS_MAX INT32_MAX
#define NO_PODS "no pods returned by selector while calculating replica count"
#define NO_READY_PODS "did not receive metrics for targeted pods (pods might be unready)"
#define FIRST_READY_US 30000000 /* a pod that became unready this soon after its start was never ready */

enum standing {
    COUNTS,
    UNREADY,
    MISSING, /* it has no metrics */
};

struct use {
    enum standing standing;
    int64_t used, requested; /* thousandths */
    bool in;                 /* its usage is in the sum */
};

struct counting {
    const struct autoscaler_target *target;
    struct map values;                /* for a Pods metric, which has no `resource`: pod name → int64_t * */
    struct slice resource, container; /* container empty: the whole pod */
    bool share;                       /* a utilization of requests; else a value per pod */
    int64_t aim;                      /* percent, or thousandths */
    struct use *uses;                 /* in the plan's arena */
    size_t count, capacity, measured;
    size_t of[MISSING + 1]; /* the number of pods in each state */
    const char *wrong;      /* why the metric failed; NULL: it did not */
};

/* --- one pod --- */

static int64_t quantity_of(const struct json *amounts, struct slice resource)
{
    struct quantity q;
    if (quantity_parse(json_string(json_get_slice(amounts, resource)), &q, NULL) != 0)
        return -1;
    return MIN(quantity_milli(q), (int64_t)AMOUNT_MAX);
}

static bool is_requested(const struct counting *c, const struct json *container)
{
    return c->container.size == 0 || slice_equal(json_string_at(container, "name"), c->container);
}

static int64_t requested_in(struct counting *c, const struct json *containers, bool sidecars, const struct object *o)
{
    struct json_iterator i = json_iterate(containers);
    int64_t sum = 0;
    while (json_next(&i)) {
        if (sidecars && !slice_is(json_string_at(i.value, "restartPolicy"), "Always"))
            continue;
        int64_t one = is_requested(c, i.value) ? quantity_of(json_at(i.value, "resources.requests"), c->resource) : 0;
        if (one < 0 && c->wrong == NULL)
            c->wrong =
                arena_printf(&c->target->plan->arena, "missing request for %.*s in container %.*s of Pod %.*s",
                             SLICE_ARGS(c->resource), SLICE_ARGS(json_string_at(i.value, "name")), SLICE_ARGS(o->name));
        sum = MIN(sum + MAX(one, (int64_t)0), (int64_t)AMOUNT_MAX);
    }
    return sum;
}

static int64_t requested_by_pod(struct counting *c, const struct json *pod, const struct object *o)
{
    const struct amounts all = pod_amounts(&c->target->plan->arena, json_get(pod, "spec"), "requests", true);
    const struct quantity *q = amounts_get(&all, c->resource);
    if (q == NULL && c->wrong == NULL)
        c->wrong = arena_printf(&c->target->plan->arena, "missing pod-level request for %.*s in Pod %.*s",
                                SLICE_ARGS(c->resource), SLICE_ARGS(o->name));
    return q == NULL ? 0 : MIN(quantity_milli(*q), (int64_t)AMOUNT_MAX);
}

/* Sidecars count, because their usage is measured. Other init containers have exited. */
static int64_t requested_by(struct counting *c, const struct json *pod, const struct object *o)
{
    if (c->container.size == 0 && json_size(json_at(pod, "spec.resources.requests")) > 0)
        return requested_by_pod(c, pod, o);
    if (c->container.size > 0 && c->wrong == NULL &&
        json_find(json_at(pod, "spec.containers"), "name", c->container) == NULL &&
        json_find(json_at(pod, "spec.initContainers"), "name", c->container) == NULL)
        c->wrong = arena_printf(&c->target->plan->arena, "container %.*s not found in Pod %.*s",
                                SLICE_ARGS(c->container), SLICE_ARGS(o->name));
    const int64_t own = requested_in(c, json_at(pod, "spec.containers"), false, o);
    return MIN(own + requested_in(c, json_at(pod, "spec.initContainers"), true, o), (int64_t)AMOUNT_MAX);
}

/* -1: it is not measured. */
static int64_t used_by(struct counting *c, const struct json *metrics)
{
    struct json_iterator i = json_iterate(json_get(metrics, "containers"));
    int64_t sum = 0;
    bool found = false;
    while (json_next(&i)) {
        if (!is_requested(c, i.value))
            continue;
        int64_t one = quantity_of(json_get(i.value, "usage"), c->resource);
        if (one < 0)
            return -1;
        found = true;
        sum = MIN(sum + one, (int64_t)AMOUNT_MAX);
    }
    return found ? sum : -1;
}

/* 0 if the text is invalid. */
static int64_t duration_us(struct slice text)
{
    int64_t ns;
    return duration_parse_ns(text, &ns) ? ns / 1000 : 0;
}

/* True for a starting pod, whose usage is not representative. */
static bool begins(const struct counting *c, const struct object *o, const struct json *pod, const struct json *metrics)
{
    int64_t now_us = c->target->view->wall_us, started_us, measured_us = 0;
    if (o->ready == OBJECT_READY_UNSAID || time_parse(json_string_at(pod, "status.startTime"), &started_us) != 0)
        return true;
    if (now_us >= view_since_us(c->target->view, o, started_us) + STARTS_US)
        return o->ready == OBJECT_NOT_READY && o->ready_since_us < started_us + FIRST_READY_US;
    (void)time_parse(json_string_at(metrics, "timestamp"), &measured_us); /* else it counts as long ago */
    return o->ready == OBJECT_NOT_READY ||
           measured_us < o->ready_since_us + duration_us(json_string_at(metrics, "window"));
}

static enum standing standing_of(const struct counting *c, const struct object *o, const struct json *pod,
                                 const struct json *metrics, bool measured)
{
    if (!o->running && !o->ended)
        return UNREADY;
    if (!measured)
        return MISSING;
    return slice_is(c->resource, "cpu") && begins(c, o, pod, metrics) ? UNREADY : COUNTS;
}

static bool is_ignored(const struct object *pod) { return pod->deleting || (pod->ended && !pod->succeeded); }

static void add_use(struct counting *c, struct use u)
{
    u.in = u.standing == COUNTS;
    c->of[u.standing]++;
    ARRAY_GROW(c->uses, c->count, c->capacity, 16);
    c->uses[c->count++] = u;
}

static void add_pod(void *arg, struct object *o)
{
    struct counting *c = arg;
    struct json_doc *d = c->target->plan->doc;
    struct object *measured = view_get(c->target->view, "pods.metrics.k8s.io", slice_str(o->key));
    if (is_ignored(o))
        return;
    const struct json *pod = object_tree(o, d), *metrics = measured == NULL ? NULL : object_tree(measured, d);
    struct use u = {.requested = c->share ? requested_by(c, pod, o) : 0};
    u.used = metrics == NULL ? -1 : used_by(c, metrics);
    u.standing = standing_of(c, o, pod, metrics, u.used >= 0);
    c->measured += u.used >= 0;
    add_use(c, u);
}

static void add_pod_with_value(void *arg, struct object *o)
{
    struct counting *c = arg;
    const int64_t *value = map_get(&c->values, o->name);
    if (!is_ignored(o))
        add_use(c, (struct use){.standing = standing_of(c, o, NULL, NULL, value != NULL),
                                .used = value == NULL ? 0 : *value});
}

/* --- all of them --- */

struct level {
    double ratio; /* usage divided by target */
    int64_t percent, average;
    size_t pods;
    bool has_requests;
};

static struct level level_of(const struct counting *c)
{
    struct level l = {0};
    __int128 used = 0, requested = 0;
    for (size_t i = 0; i < c->count; i++) {
        if (!c->uses[i].in)
            continue;
        l.pods++;
        used += c->uses[i].used;
        requested += c->uses[i].requested;
    }
    l.average = l.pods == 0 ? 0 : (int64_t)(used / (int64_t)l.pods);
    l.has_requests = requested > 0;
    l.percent = requested == 0 ? 0 : (int64_t)MIN(used * 100 / requested, (__int128)INT32_MAX);
    l.ratio = (double)(c->share ? l.percent : l.average) / (double)MAX(c->aim, (int64_t)1);
    return l;
}

static double tolerance_of(const struct autoscaler_target *t, const char *path)
{
    struct quantity q;
    return quantity_parse(json_string_at(t->behavior, path), &q, NULL) == 0 ? (double)q.nano / 1e9 : TOLERANCE;
}

static bool is_near(const struct autoscaler_target *t, double ratio)
{
    return ratio >= 1 - tolerance_of(t, "scaleDown.tolerance") && ratio <= 1 + tolerance_of(t, "scaleUp.tolerance");
}

static int64_t round_up(double x)
{
    int64_t whole = x <= 0 ? 0 : x < REPLICAS_MAX ? (int64_t)x : REPLICAS_MAX;
    return whole + ((double)whole < x && whole < REPLICAS_MAX);
}

/* Adds the pods that could not be measured, each with the usage that counts against the change. */
static void assume(struct counting *c, double ratio)
{
    for (size_t i = 0; i < c->count; i++) {
        struct use *u = &c->uses[i];
        if (u->standing == MISSING) {
            __int128 full = c->share ? (__int128)u->requested * MAX(c->aim, (int64_t)100) / 100 : c->aim;
            u->used = ratio < 1 ? (int64_t)MIN(full, (__int128)INT64_MAX) : 0;
            u->in = true;
        } else if (u->standing == UNREADY && ratio > 1) {
            u->used = 0;
            u->in = true;
        }
    }
}

static int64_t replicas_for(struct counting *c, double ratio)
{
    int64_t now = c->target->replicas;
    if (c->of[MISSING] == 0 && (c->of[UNREADY] == 0 || ratio <= 1))
        return is_near(c->target, ratio) ? now : round_up(ratio * (double)c->of[COUNTS]);
    assume(c, ratio);
    struct level all = level_of(c);
    if (is_near(c->target, all.ratio) || (ratio < 1) != (all.ratio < 1))
        return now;
    int64_t wanted = round_up(all.ratio * (double)all.pods);
    /* The number of counted pods may differ from the replicas. That must not reverse the direction. */
    return all.ratio < 1 ? MIN(wanted, now) : MAX(wanted, now);
}

/* --- metrics --- */

static struct json *quantity_json(struct json_doc *d, int64_t milli, enum quantity_format format)
{
    SCOPED(buf_release) struct buf text = {0};
    quantity_print((struct quantity){.nano = (__int128)milli * 1000000, .format = format}, &text);
    return json_new_string(d, buf_slice(&text));
}

static struct json *status_of(const struct counting *c, const char *type, const char *member, const struct level *l)
{
    struct json_doc *d = c->target->plan->doc;
    struct json *status = json_new_object(d);
    json_set_str(d, status, "type", type);
    struct json *source = json_ensure_object(d, status, member);
    json_set_string(d, source, "name", c->resource);
    if (c->container.size > 0)
        json_set_string(d, source, "container", c->container);
    struct json *current = json_ensure_object(d, source, "current");
    const enum quantity_format format = slice_is(c->resource, "memory") ? QUANTITY_BINARY : QUANTITY_DECIMAL;
    json_set(d, current, "averageValue", quantity_json(d, l->average, format));
    if (c->share)
        json_set_int(d, current, "averageUtilization", l->percent);
    return status;
}

static void fail(const struct counting *c, const char *reason, const char *why, struct autoscaler_recommendation *ret)
{
    ret->reason = reason;
    ret->what = arena_printf(&c->target->plan->arena, "%.*s %s metric", SLICE_ARGS(c->resource),
                             c->container.size > 0 ? "container" : "resource");
    ret->message = arena_printf(&c->target->plan->arena, "failed to get %.*s %s: %s", SLICE_ARGS(c->resource),
                                c->share ? "utilization" : "usage", why);
}

static void ask_resource(const struct autoscaler_target *t, const struct json *metric, bool of_container,
                         struct autoscaler_recommendation *ret)
{
    const char *member = of_container ? "containerResource" : "resource";
    const char *reason = of_container ? "FailedGetContainerResourceMetric" : "FailedGetResourceMetric";
    const struct json *source = json_get(metric, member), *value = json_at(source, "target.averageValue");
    struct counting c = {.target = t,
                         .resource = json_string_at(source, "name"),
                         .container = json_string_at(source, "container"),
                         .share = value == NULL};
    c.aim = c.share ? json_int_at(source, "target.averageUtilization", 0)
                    : quantity_of(json_get(source, "target"), SLICE("averageValue"));
    view_matching(t->view, "pods", t->namespace, t->selector, add_pod, &c);
    if (c.count == 0)
        fail(&c, reason, NO_PODS, ret);
    else if (c.wrong != NULL && (c.of[COUNTS] > 0 || of_container)) /* Kubernetes reports missing metrics first */
        fail(&c, reason, c.wrong, ret);
    else if (c.measured == 0)
        fail(&c, reason,
             arena_printf(&t->plan->arena,
                          "unable to get metrics for resource %.*s: no metrics returned from resource metrics API",
                          SLICE_ARGS(c.resource)),
             ret);
    else if (c.of[COUNTS] == 0)
        fail(&c, reason, NO_READY_PODS, ret);
    else if (c.share && !level_of(&c).has_requests) /* their utilization is unknown, not zero */
        fail(&c, reason, "no metrics returned matched known pods", ret);
    if (ret->reason == NULL) {
        struct level l = level_of(&c);
        ret->name =
            arena_printf(&t->plan->arena, "%.*s %sresource%s", SLICE_ARGS(c.resource), of_container ? "container " : "",
                         c.share ? " utilization (percentage of request)" : "");
        ret->status = status_of(&c, of_container ? "ContainerResource" : "Resource", member, &l);
        ret->replicas = replicas_for(&c, l.ratio);
    }
    mem_free(c.uses);
}

/* --- custom and external metrics --- */

/* Thousandths; at least one. */
static int64_t aim_of(const struct json *source, const char *path)
{
    struct quantity q;
    return quantity_parse(json_string_at(source, path), &q, NULL) == 0 ? MAX(quantity_milli(q), (int64_t)1) : 1;
}

static struct json *custom_status(struct json_doc *d, const struct json *metric, const char *member, const char *figure,
                                  int64_t milli)
{
    struct json *status = json_new_object(d), *source = json_copy(d, json_get(metric, member));
    json_set_string(d, status, "type", json_string_at(metric, "type"));
    json_remove(source, "target");
    json_set(d, json_ensure_object(d, source, "current"), figure, quantity_json(d, milli, QUANTITY_DECIMAL));
    json_set(d, status, member, source);
    return status;
}

static void note_value(void *arg, struct slice pod, int64_t value)
{
    struct counting *c = arg;
    if (pod.size > 0)
        (void)map_put(&c->values, pod,
                      arena_dup(&c->target->plan->arena, &value, sizeof value)); /* the last one counts */
}

static void ask_pods(const struct autoscaler_target *t, const struct json *metric,
                     struct autoscaler_recommendation *ret)
{
    const struct slice name = json_string_at(metric, "pods.metric.name");
    struct counting c = {.target = t, .aim = aim_of(metric, "pods.target.averageValue")};
    const char *why = autoscaler_values(t, metric, note_value, &c);
    view_matching(t->view, "pods", t->namespace, t->selector, add_pod_with_value, &c);
    ret->what = "pods metric";
    ret->message = why != NULL ? arena_printf(&t->plan->arena, "unable to get metric %.*s: %s", SLICE_ARGS(name), why)
                   : c.count == 0      ? NO_PODS
                   : c.of[COUNTS] == 0 ? NO_READY_PODS
                                       : NULL;
    if (ret->message != NULL) {
        ret->reason = "FailedGetPodsMetric";
    } else {
        const struct level l = level_of(&c);
        ret->name = arena_printf(&t->plan->arena, "pods metric %.*s", SLICE_ARGS(name));
        ret->status = custom_status(t->plan->doc, metric, "pods", "averageValue", l.average);
        ret->replicas = replicas_for(&c, l.ratio);
    }
    map_release(&c.values);
    mem_free(c.uses);
}

/* An Object or External metric. */
struct total {
    const struct autoscaler_target *target;
    const struct json *source;
    bool external, per_pod; /* per_pod: the target is an AverageValue */
    int64_t value, aim;     /* thousandths */
    size_t pods, ready;
};

static void add_to_total(void *arg, struct slice object, int64_t value)
{
    struct total *m = arg;
    (void)object;
    m->value = saturate_add(m->value, value);
}

static void count_ready(void *arg, struct object *pod)
{
    struct total *m = arg;
    m->pods++;
    m->ready += pod->running && pod->ready == OBJECT_READY;
}

/* -1: the target has no pods. */
static int64_t replicas_for_total(struct total *m)
{
    const struct autoscaler_target *t = m->target;
    const double ratio = (double)m->value / (double)m->aim;
    if (m->per_pod)
        return t->existing > 0 && is_near(t, ratio / (double)t->existing) ? t->existing : round_up(ratio);
    if (t->replicas == 0)
        return round_up(ratio);
    if (is_near(t, ratio))
        return t->replicas;
    view_matching(t->view, "pods", t->namespace, t->selector, count_ready, m);
    return m->pods == 0 ? -1 : round_up(ratio * (double)m->ready);
}

/* `why` is NULL if the metric was read, but there are no pods. */
static void fail_total(const struct total *m, const char *why, struct autoscaler_recommendation *ret)
{
    struct arena *arena = &m->target->plan->arena;
    const char *name = arena_strdup(arena, json_string_at(m->source, "metric.name"));
    const char *namespace = arena_strdup(arena, m->target->namespace);
    ret->reason = m->external ? "FailedGetExternalMetric" : "FailedGetObjectMetric";
    if (why == NULL)
        ret->message = "unable to calculate ready pods: " NO_PODS;
    else if (m->external)
        ret->message = arena_printf(arena, "unable to get external metric %s/%s/%s: %s", namespace, name,
                                    autoscaler_selector_text(arena, json_at(m->source, "metric.selector")), why);
    else
        ret->message = arena_printf(arena, "unable to get metric %s on %.*s %s/%.*s: %s", name,
                                    SLICE_ARGS(json_string_at(m->source, "describedObject.kind")), namespace,
                                    SLICE_ARGS(json_string_at(m->source, "describedObject.name")), why);
}

static void ask_total(const struct autoscaler_target *t, const struct json *metric, bool external,
                      struct autoscaler_recommendation *ret)
{
    struct arena *arena = &t->plan->arena;
    const char *member = external ? "external" : "object";
    struct total m = {.target = t, .source = json_get(metric, member), .external = external};
    const struct slice name = json_string_at(m.source, "metric.name");
    m.per_pod = json_at(m.source, "target.averageValue") != NULL &&
                (external || json_at(m.source, "target.value") == NULL ||
                 slice_is(json_string_at(m.source, "target.type"), "AverageValue"));
    m.aim = aim_of(m.source, m.per_pod ? "target.averageValue" : "target.value");
    const char *why = autoscaler_values(t, metric, add_to_total, &m);
    const int64_t replicas = why == NULL ? replicas_for_total(&m) : -1,
                  pods = m.per_pod ? MAX(t->existing, (int64_t)1) : 1;
    ret->what = external ? "external metric" : "object metric";
    if (replicas < 0) {
        fail_total(&m, why, ret);
        return;
    }
    ret->replicas = replicas;
    ret->status = custom_status(t->plan->doc, metric, member, m.per_pod ? "averageValue" : "value",
                                m.value / pods + (m.value % pods > 0));
    ret->name = external || m.per_pod /* Kubernetes calls both external */
                    ? arena_printf(arena, "external metric %.*s(%s)", SLICE_ARGS(name),
                                   autoscaler_selector_text(arena, json_at(m.source, "metric.selector")))
                    : arena_printf(arena, "%.*s metric %.*s",
                                   SLICE_ARGS(json_string_at(m.source, "describedObject.kind")), SLICE_ARGS(name));
}

void autoscaler_ask(const struct autoscaler_target *t, const struct json *metric, struct autoscaler_recommendation *ret)
{
    struct slice type = json_string_at(metric, "type");
    *ret = (struct autoscaler_recommendation){0};
    if (slice_is(type, "Resource") || slice_is(type, "ContainerResource")) {
        ask_resource(t, metric, slice_is(type, "ContainerResource"), ret);
    } else if (slice_is(type, "Pods") && json_get(metric, "pods") != NULL) {
        ask_pods(t, metric, ret);
    } else if ((slice_is(type, "Object") && json_get(metric, "object") != NULL) ||
               (slice_is(type, "External") && json_get(metric, "external") != NULL)) {
        ask_total(t, metric, slice_is(type, "External"), ret);
    } else {
        ret->reason = "InvalidMetricSourceType";
        ret->what = "metric";
        ret->message = arena_printf(&t->plan->arena, "unknown metric source type %.*s", SLICE_ARGS(type));
    }
}

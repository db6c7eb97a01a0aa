/* Computes the replicas that a resource metric requires, as Kubernetes does: the usage of ready pods, relative to
 * their requests or to a target value. Pods without metrics count against a change: as idle for a scale-up, and as
 * fully used for a scale-down. */
#include "common/base.h"

#include "common/duration.h"
#include "common/env/clock.h"
#include "common/kube/quantity.h"
#include "common/mem.h"
#include "common/saturate.h"
#include "controllers/autoscaling/autoscaler.h"

#define TOLERANCE 0.1
#define STARTS_US 300000000          /* the CPU usage of an unready pod is ignored for this long */
#define AMOUNT_MAX 10000000000000000 /* thousandths per pod (ten terabytes), so that sums cannot overflow */
#define REPLICAS_MAX INT32_MAX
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

/* Sidecars count, because their usage is measured. Other init containers have exited. */
static int64_t requested_by(struct counting *c, const struct json *pod, const struct object *o)
{
    const int64_t own = requested_in(c, json_at(pod, "spec.containers"), false, o);
    return MIN(own + requested_in(c, json_at(pod, "spec.initContainers"), true, o), (int64_t)AMOUNT_MAX);
}

/* -1: it is not measured. */
static int64_t used_by(struct counting *c, const struct json *metrics, const struct object *o)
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
    if (!found && i.position > 0 && c->wrong == NULL)
        c->wrong = arena_printf(&c->target->plan->arena, "container %.*s not present in metrics for pod %s",
                                SLICE_ARGS(c->container), o->key);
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
    if (now_us >= started_us + STARTS_US)
        return o->ready == OBJECT_NOT_READY && o->ready_since_us < started_us + FIRST_READY_US;
    (void)time_parse(json_string_at(metrics, "timestamp"), &measured_us); /* else it counts as long ago */
    return o->ready == OBJECT_NOT_READY ||
           measured_us < o->ready_since_us + duration_us(json_string_at(metrics, "window"));
}

static enum standing standing_of(const struct counting *c, const struct object *o, const struct json *pod,
                                 const struct json *metrics, int64_t used)
{
    if (!o->running && !o->ended)
        return UNREADY;
    if (used < 0)
        return MISSING;
    return slice_is(c->resource, "cpu") && begins(c, o, pod, metrics) ? UNREADY : COUNTS;
}

static void add_pod(void *arg, struct object *o)
{
    struct counting *c = arg;
    struct json_doc *d = c->target->plan->doc;
    struct object *measured = view_get(c->target->view, "pods.metrics.k8s.io", slice_str(o->key));
    if (o->deleting || (o->ended && !o->succeeded))
        return;
    const struct json *pod = object_tree(o, d), *metrics = measured == NULL ? NULL : object_tree(measured, d);
    struct use u = {.requested = c->share ? requested_by(c, pod, o) : 0};
    u.used = metrics == NULL ? -1 : used_by(c, metrics, o);
    u.standing = standing_of(c, o, pod, metrics, u.used);
    c->measured += u.used >= 0;
    u.in = u.standing == COUNTS;
    c->of[u.standing]++;
    ARRAY_GROW(c->uses, c->count, c->capacity, 16);
    c->uses[c->count++] = u;
}

/* --- all of them --- */

struct level {
    double ratio; /* of usage to target */
    int64_t percent, average;
    size_t pods;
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
    l.percent = requested == 0 ? 0 : (int64_t)MIN(used * 100 / requested, (__int128)INT32_MAX);
    l.ratio = (double)(c->share ? l.percent : l.average) / (double)MAX(c->aim, (int64_t)1);
    return l;
}

static bool is_near(double ratio) { return ratio >= 1 - TOLERANCE && ratio <= 1 + TOLERANCE; }

static int64_t round_up(double x)
{
    int64_t whole = x < REPLICAS_MAX ? (int64_t)x : REPLICAS_MAX;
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
        return is_near(ratio) ? now : round_up(ratio * (double)c->of[COUNTS]);
    assume(c, ratio);
    struct level all = level_of(c);
    if (is_near(all.ratio) || (ratio < 1) != (all.ratio < 1))
        return now;
    int64_t wanted = round_up(all.ratio * (double)all.pods);
    /* The number of counted pods may differ from the replicas. That must not reverse the direction. */
    return all.ratio < 1 ? MIN(wanted, now) : MAX(wanted, now);
}

/* --- metrics --- */

static struct json *quantity_json(struct json_doc *d, int64_t milli)
{
    struct buf text = {0};
    quantity_print((struct quantity){.nano = (__int128)milli * 1000000}, &text);
    struct json *v = json_new_string(d, buf_slice(&text));
    buf_release(&text);
    return v;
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
    json_set(d, current, "averageValue", quantity_json(d, l->average));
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
        fail(&c, reason, "no pods returned by selector while calculating replica count", ret);
    else if (c.wrong != NULL)
        fail(&c, reason, c.wrong, ret);
    else if (c.measured == 0)
        fail(&c, reason,
             arena_printf(&t->plan->arena,
                          "unable to get metrics for resource %.*s: no metrics returned from resource metrics API",
                          SLICE_ARGS(c.resource)),
             ret);
    else if (c.of[COUNTS] == 0)
        fail(&c, reason, "did not receive metrics for targeted pods (pods might be unready)", ret);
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

void autoscaler_ask(const struct autoscaler_target *t, const struct json *metric, struct autoscaler_recommendation *ret)
{
    static const struct {
        const char *type, *name, *what, *reason, *api;
    } others[] = {
        {"Pods", "pods.metric.name", "pods metric", "FailedGetPodsMetric", "custom"},
        {"Object", "object.metric.name", "object metric", "FailedGetObjectMetric", "custom"},
        {"External", "external.metric.name", "external metric", "FailedGetExternalMetric", "external"},
    };
    struct slice type = json_string_at(metric, "type");
    *ret = (struct autoscaler_recommendation){0};
    if (slice_is(type, "Resource") || slice_is(type, "ContainerResource"))
        ask_resource(t, metric, slice_is(type, "ContainerResource"), ret);
    for (size_t i = 0; i < ARRAY_LEN(others); i++)
        if (slice_is(type, others[i].type)) {
            ret->reason = others[i].reason;
            ret->what = others[i].what;
            ret->message = arena_printf(&t->plan->arena,
                                        "unable to get metric %.*s: unable to fetch metrics from %s metrics API: no %s "
                                        "metrics API (%s.metrics.k8s.io) registered",
                                        SLICE_ARGS(json_string_at(metric, others[i].name)), others[i].api,
                                        others[i].api, others[i].api);
        }
    if (ret->reason == NULL && ret->name == NULL) {
        ret->reason = "InvalidMetricSourceType";
        ret->what = "metric";
        ret->message = arena_printf(&t->plan->arena, "unknown metric source type %.*s", SLICE_ARGS(type));
    }
}

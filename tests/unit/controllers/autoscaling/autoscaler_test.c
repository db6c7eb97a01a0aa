/* How many pods metrics want, how fast their number moves, and what the autoscaler plans and says. */
#include "tests/test.h"

#include "common/env/clock.h"
#include "common/mem.h"
#include "controllers/autoscaling/autoscaler.h"
#include "controllers/framework/resource.h"
#include "tests/support/fake_view.h"

#include <stdio.h>

#define HPA "horizontalpodautoscalers.autoscaling"
#define NOW_S 1700000000

static int setup(void **state)
{
    struct fake_view *v = NEW(struct fake_view);
    fake_view_init(v);
    *state = v;
    return 0;
}

static int teardown(void **state)
{
    struct fake_view *v = *state;
    fake_view_release(v);
    mem_free(v);
    return 0;
}

static const char *at(const struct fake_view *v, int64_t ago_s, char text[TIME_TEXT_MAX])
{
    time_format(v->view.wall_us - ago_s * 1000000, 0, text);
    return text;
}

/* What a pod is: 'r' ready for long, 'y' young and just ready, 'u' unready, 'p' pending, 'm' ready without metrics, 'd'
 * being deleted, 'f' failed. */
static void add_pod(struct fake_view *v, const char *name, char is, int used_milli, const char *request)
{
    char started[TIME_TEXT_MAX], ready[TIME_TEXT_MAX], measured[TIME_TEXT_MAX];
    bool young = is == 'y' || is == 'u';
    fake_view_add(
        v, "pods",
        "{\"metadata\":{\"name\":\"%s\",\"namespace\":\"ns\",\"uid\":\"%s\",%s\"labels\":{\"app\":\"web\"}},"
        "\"spec\":{\"containers\":[{\"name\":\"c\",\"resources\":{\"requests\":{%s}}}]},\"status\":{\"phase\":"
        "\"%s\",\"startTime\":\"%s\",\"conditions\":[{\"type\":\"Ready\",\"status\":\"%s\","
        "\"lastTransitionTime\":\"%s\"}]}}",
        name, name, is == 'd' ? "\"deletionTimestamp\":\"2023-01-01T00:00:00Z\"," : "", request,
        is == 'p'   ? "Pending"
        : is == 'f' ? "Failed"
                    : "Running",
        at(v, young ? 20 : 1000, started), is == 'u' ? "False" : "True", at(v, young ? 10 : 990, ready));
    if (is != 'm' && is != 'p')
        fake_view_add(
            v, "pods.metrics.k8s.io",
            "{\"metadata\":{\"name\":\"%s\",\"namespace\":\"ns\"},\"timestamp\":\"%s\",\"window\":\"15.020s\","
            "\"containers\":[{\"name\":\"c\",\"usage\":{\"cpu\":\"%d000000n\",\"memory\":\"%dKi\"}}]}",
            name, at(v, 1, measured), used_milli, used_milli);
}

static void add_pods(struct fake_view *v, const char *kinds, int used_milli)
{
    char name[32];
    for (size_t i = 0; kinds[i] != '\0'; i++) {
        (void)snprintf(name, sizeof name, "p%zu", i);
        add_pod(v, name, kinds[i], used_milli, "\"cpu\":\"100m\",\"memory\":\"100Ki\"");
    }
}

static void add_deployment(struct fake_view *v, int replicas)
{
    fake_view_add(
        v, "deployments.apps",
        "{\"metadata\":{\"name\":\"web\",\"namespace\":\"ns\",\"uid\":\"d\",\"resourceVersion\":\"7\"},\"spec\":{"
        "\"replicas\":%d,\"selector\":{\"matchLabels\":{\"app\":\"web\"}}},\"status\":{\"replicas\":%d}}",
        replicas, replicas);
}

#define CPU_HALF                                                                                                       \
    "{\"type\":\"Resource\",\"resource\":{\"name\":\"cpu\",\"target\":{\"type\":\"Utilization\","                      \
    "\"averageUtilization\":"                                                                                          \
    "50}}}"

static void add_autoscaler(struct fake_view *v, const char *metrics, const char *more)
{
    fake_view_add(
        v, HPA,
        "{\"apiVersion\":\"autoscaling/v2\",\"kind\":\"HorizontalPodAutoscaler\",\"metadata\":{\"name\":\"h\","
        "\"namespace\":\"ns\",\"uid\":\"h\"},\"spec\":{\"scaleTargetRef\":{\"apiVersion\":\"apps/v1\",\"kind\":"
        "\"Deployment\",\"name\":\"web\"},\"minReplicas\":1,\"maxReplicas\":10,%s\"metrics\":[%s]}}",
        more, metrics);
}

/* --- what a metric wants --- */

static int64_t wanted(struct fake_view *v, const char *metric, int64_t replicas, const char **ret_reason)
{
    struct plan *p = plan_new();
    struct json *m;
    struct object *target = view_get(&v->view, "deployments.apps", SLICE("ns/web"));
    struct autoscaler_target t = {&v->view, p, SLICE("ns"), cache_selector(target), replicas, replicas, "ns/h", NULL};
    struct autoscaler_recommendation w;
    assert_ok(json_parse(p->doc, slice_str(metric), &m, NULL));
    autoscaler_ask(&t, m, &w);
    if (ret_reason != NULL)
        *ret_reason = w.reason;
    plan_free(p);
    return w.replicas;
}

/* 100m are used of the 200m that the container and the sidecar request. The other init container has exited. */
static void sidecars_count(void **state)
{
    struct fake_view *v = *state;
    add_deployment(v, 1);
    add_pods(v, "r", 100);
    fake_view_add(
        v, "pods",
        "{\"metadata\":{\"name\":\"p0\",\"namespace\":\"ns\",\"labels\":{\"app\":\"web\"}},\"spec\":{"
        "\"containers\":[{\"name\":\"c\",\"resources\":{\"requests\":{\"cpu\":\"10m\"}}}],\"initContainers\":["
        "{\"name\":\"i\",\"resources\":{\"limits\":{\"cpu\":\"1\"}}},"
        "{\"name\":\"s\",\"restartPolicy\":\"Always\",\"resources\":{\"requests\":{\"cpu\":\"190m\"}}}]},"
        "\"status\":{\"phase\":\"Running\",\"startTime\":\"2020-01-01T00:00:00Z\",\"conditions\":[{\"type\":\"Ready\","
        "\"status\":\"True\",\"lastTransitionTime\":\"2020-01-01T00:00:00Z\"}]}}");
    const char *reason;
    assert_int_equal(wanted(v, CPU_HALF, 1, &reason), 1);
    assert_null(reason);
}

/* The aim is 50 % of 100m for each pod. */
static void metrics_want_pods(void **state)
{
    static const struct {
        const char *pods;
        int used_milli, replicas, wanted;
    } cases[] = {
        {"rr", 50, 2, 2},   {"rr", 54, 2, 2}, /* within the tolerance */
        {"rr", 56, 2, 3},   {"rr", 100, 2, 4},  {"rr", 20, 2, 1},
        {"rr", 0, 2, 0},    {"rm", 100, 2, 2}, /* one that is not measured is idle on the way up */
        {"rm", 10, 2, 2},                      /* and fully used on the way down */
        {"rrrm", 10, 4, 3}, {"ru", 100, 2, 2},  {"ru", 200, 2, 4},
        {"ry", 100, 2, 2}, /* its window began before it was ready */
        {"ru", 10, 2, 1},  /* on the way down the unready are left out */
        {"rp", 200, 2, 4},  {"rrd", 100, 2, 4}, {"rrf", 100, 2, 4},
    };
    struct fake_view *v = *state;
    add_deployment(v, 2);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const char *reason;
        add_pods(v, cases[i].pods, cases[i].used_milli);
        int64_t is = wanted(v, CPU_HALF, cases[i].replicas, &reason);
        if (reason != NULL || is != cases[i].wanted)
            fail_msg("%s at %dm: %lld (%s)", cases[i].pods, cases[i].used_milli, (long long)is, reason);
        for (size_t n = 0; cases[i].pods[n] != '\0'; n++) {
            char key[32];
            (void)snprintf(key, sizeof key, "ns/p%zu", n);
            fake_view_remove(v, "pods", key);
            if (view_get(&v->view, "pods.metrics.k8s.io", slice_str(key)) != NULL)
                fake_view_remove(v, "pods.metrics.k8s.io", key);
        }
    }
}

static void metrics_are_of_many_kinds(void **state)
{
    static const struct {
        const char *metric;
        int wanted;
        const char *reason;
    } cases[] = {
        {"{\"type\":\"Resource\",\"resource\":{\"name\":\"memory\",\"target\":{\"averageValue\":\"20Ki\"}}}", 4, NULL},
        {"{\"type\":\"Resource\",\"resource\":{\"name\":\"cpu\",\"target\":{\"averageValue\":\"20m\"}}}", 4, NULL},
        {"{\"type\":\"ContainerResource\",\"containerResource\":{\"name\":\"cpu\",\"container\":\"c\",\"target\":{"
         "\"averageUtilization\":10}}}",
         8, NULL},
        {"{\"type\":\"ContainerResource\",\"containerResource\":{\"name\":\"cpu\",\"container\":\"x\",\"target\":{"
         "\"averageUtilization\":10}}}",
         0, "FailedGetContainerResourceMetric"},
        {"{\"type\":\"Pods\",\"pods\":{\"metric\":{\"name\":\"q\"}}}", 0, "FailedGetPodsMetric"},
        {"{\"type\":\"Object\",\"object\":{\"metric\":{\"name\":\"q\"}}}", 0, "FailedGetObjectMetric"},
        {"{\"type\":\"External\",\"external\":{\"metric\":{\"name\":\"q\"}}}", 0, "FailedGetExternalMetric"},
        {"{\"type\":\"Odd\"}", 0, "InvalidMetricSourceType"},
    };
    struct fake_view *v = *state;
    add_deployment(v, 2);
    add_pods(v, "rr", 40);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const char *reason;
        int64_t is = wanted(v, cases[i].metric, 2, &reason);
        if (is != cases[i].wanted || (reason == NULL) != (cases[i].reason == NULL) ||
            (reason != NULL && strcmp(reason, cases[i].reason) != 0))
            fail_msg("%s: %lld (%s)", cases[i].metric, (long long)is, reason);
    }
    add_pod(v, "bare", 'r', 10, "");
    const char *reason;
    (void)wanted(v, CPU_HALF, 3, &reason);
    assert_string_equal(reason, "FailedGetResourceMetric"); /* a share of no request is nothing */
}

static void assert_failure(struct fake_view *v, const char *cause)
{
    struct plan *p = plan_new();
    struct json *m;
    struct object *target = view_get(&v->view, "deployments.apps", SLICE("ns/web"));
    struct autoscaler_target t = {&v->view, p, SLICE("ns"), cache_selector(target), 2, 2, "ns/h", NULL};
    struct autoscaler_recommendation w;
    assert_ok(json_parse(p->doc, slice_str(CPU_HALF), &m, NULL));
    autoscaler_ask(&t, m, &w);
    assert_non_null(strstr(w.message, cause));
    plan_free(p);
}

static void missing_metrics_are_reported_before_missing_requests(void **state)
{
    struct fake_view *v = *state;
    add_deployment(v, 2);
    add_pod(v, "unmeasured", 'm', 0, "");
    assert_failure(v, "unable to get metrics for resource cpu");
    add_pod(v, "measured", 'r', 10, "");
    assert_failure(v, "missing request for cpu");
}

/* --- how fast the number moves --- */

static void a_request_of_zero_gives_no_utilization(void **state)
{
    struct fake_view *v = *state;
    add_deployment(v, 1);
    add_pod(v, "p0", 'r', 900, "\"cpu\":\"0\"");
    assert_failure(v, "no metrics returned matched known pods");
}

static void memory_is_shown_in_binary_units(void **state)
{
    struct fake_view *v = *state;
    add_deployment(v, 1);
    add_pods(v, "r", 2048);
    add_autoscaler(
        v, "{\"type\":\"Resource\",\"resource\":{\"name\":\"memory\",\"target\":{\"averageValue\":\"2Mi\"}}}", "");
    struct plan *p = fake_view_reconcile(v, &controller_horizontalpodautoscaler, "ns/h");
    const struct json *metrics = json_at(fake_plan_find(p, PLAN_UPDATE, 0)->body, "status.currentMetrics");
    assert_slice_equal(json_string_at(json_element(metrics, 0), "resource.current.averageValue"), "2Mi");
    plan_free(p);
}

static void notes_are_written_and_read(void **state)
{
    struct autoscaler_notes n;
    struct buf text = {0};
    (void)state;
    autoscaler_notes_read(SLICE("1@-9223372036854775807 2@1"), &n);
    assert_int_equal(n.count, 0);
    autoscaler_notes_read(SLICE("3@100 -2@115 odd 5@130"), &n);
    assert_int_equal(n.count, 2);
    autoscaler_notes_print(&n, &text);
    assert_string_equal(text.data, "3@100 -2@115");
    for (int i = 0; i < 2 * AUTOSCALER_NOTES_MAX; i++)
        autoscaler_notes_add(&n, i, i);
    assert_int_equal(n.count, AUTOSCALER_NOTES_MAX);
    assert_int_equal(n.list[n.count - 1].value, 2 * AUTOSCALER_NOTES_MAX - 1);
    buf_release(&text);
}

#define POLICIES(select, policies) "{\"selectPolicy\":\"" select "\",\"policies\":[" policies "]"
#define BY_PODS(n) "{\"type\":\"Pods\",\"value\":" n ",\"periodSeconds\":60}"
#define BY_PERCENT(n) "{\"type\":\"Percent\",\"value\":" n ",\"periodSeconds\":60}"

static void numbers_move_by_rules(void **state)
{
    static const struct {
        const char *behavior, *wanted_before,
            *changed_before; /* seconds before now are written as "N@T" with T below */
        int now, wanted, becomes;
        const char *able, *limited;
    } cases[] = {
        {"", "", "", 1, 9, 4, "ReadyForNewScale", "ScaleUpLimit"},
        {"", "", "", 4, 9, 8, "ReadyForNewScale", "ScaleUpLimit"},
        {"", "", "", 6, 20, 10, "ReadyForNewScale", "TooManyReplicas"},
        {"", "", "", 4, 4, 4, "ReadyForNewScale", "DesiredWithinRange"},
        {"", "9@1699999970", "", 4, 4, 8, "ScaleDownStabilized", "ScaleUpLimit"},
        {"\"scaleUp\":{}", "9@1699999970", "", 4, 4, 4, "ReadyForNewScale", "DesiredWithinRange"},
        {"", "", "", 4, 1, 4, "ScaleDownStabilized", "DesiredWithinRange"},
        {"", "4@1699999000 3@1699999600", "", 4, 1, 3, "ScaleDownStabilized", "DesiredWithinRange"},
        {"", "4@1699999000 1@1699999500", "", 4, 1, 1, "ReadyForNewScale", "DesiredWithinRange"},
        {"", "4@1699999000 0@1699999500", "", 4, 0, 1, "ReadyForNewScale", "TooFewReplicas"},
        {"\"scaleDown\":{\"stabilizationWindowSeconds\":5}", "4@1699999000", "", 4, 1, 1, "ReadyForNewScale",
         "DesiredWithinRange"},
        {"\"scaleUp\":{\"stabilizationWindowSeconds\":60}", "2@1699999000", "", 2, 4, 2, "ScaleUpStabilized",
         "DesiredWithinRange"},
        {"\"scaleUp\":" POLICIES("Max", BY_PODS("1") "," BY_PERCENT("100")) "}", "4@1699999000", "", 4, 9, 8,
         "ReadyForNewScale", "ScaleUpLimit"},
        {"\"scaleUp\":" POLICIES("Min", BY_PODS("1") "," BY_PERCENT("100")) "}", "4@1699999000", "", 4, 9, 5,
         "ReadyForNewScale", "ScaleUpLimit"},
        {"\"scaleUp\":" POLICIES("Disabled", BY_PODS("1")) "}", "4@1699999000", "", 4, 9, 4, "ReadyForNewScale",
         "ScaleUpLimit"},
        /* Two came in this period, and one long ago. */
        {"\"scaleUp\":" POLICIES("Max", BY_PODS("3")) "}", "4@1699999000", "1@1699999000 2@1699999970", 4, 9, 5,
         "ReadyForNewScale", "ScaleUpLimit"},
        {"\"scaleDown\":" POLICIES("Max", BY_PODS("1")) ",\"stabilizationWindowSeconds\":0}", "8@1699999000", "", 8, 2,
         7, "ReadyForNewScale", "ScaleDownLimit"},
        {"\"scaleDown\":" POLICIES("Max", BY_PERCENT("50")) ",\"stabilizationWindowSeconds\":0}", "8@1699999000",
         "-1@1699999970", 7, 2, 4, "ReadyForNewScale", "ScaleDownLimit"},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct json_doc *d = json_doc_new();
        struct json *behavior = NULL;
        struct autoscaler_pace p = {.replicas = cases[i].now, .least = 1, .most = 10, .now_s = NOW_S};
        struct autoscaler_step step;
        char *text = mem_printf("{%s}", cases[i].behavior);
        assert_ok(json_parse(d, slice_str(text), &behavior, NULL));
        p.behavior = cases[i].behavior[0] == '\0' ? NULL : behavior;
        autoscaler_notes_read(slice_str(cases[i].wanted_before), &p.wanted);
        autoscaler_notes_read(slice_str(cases[i].changed_before), &p.changed);
        autoscaler_move(&p, cases[i].wanted, &step);
        if (step.replicas != cases[i].becomes || strcmp(step.able_reason, cases[i].able) != 0 ||
            strcmp(step.limited_reason, cases[i].limited) != 0)
            fail_msg("case %zu: %lld %s %s", i, (long long)step.replicas, step.able_reason, step.limited_reason);
        mem_free(text);
        json_doc_free(d);
    }
}

/* --- plans --- */

static const char *reason_of(const struct plan_action *status, const char *condition)
{
    const struct json *c = condition_find(json_get(status->body, "status"), condition);
    return c == NULL ? "" : json_string_at(c, "reason").data;
}

static void plans_a_step_and_says_so(void **state)
{
    struct fake_view *v = *state;
    add_deployment(v, 2);
    add_pods(v, "rr", 100);
    add_autoscaler(v, CPU_HALF, "");
    struct plan *p = fake_view_reconcile(v, &controller_horizontalpodautoscaler, "ns/h");
    const struct plan_action *scale = fake_plan_find(p, PLAN_PATCH, 0), *status = fake_plan_find(p, PLAN_UPDATE, 0);
    assert_string_equal(scale->path, "/apis/apps/v1/namespaces/ns/deployments/web/scale");
    assert_int_equal(json_int_at(scale->body, "spec.replicas", 0), 4);
    assert_slice_equal(json_string_at(scale->body, "metadata.resourceVersion"), "7"); /* of no other version */
    assert_string_equal(scale->told->text,
                        "New size: 4; reason: cpu resource utilization (percentage of request) above target");
    assert_string_equal(reason_of(status, "AbleToScale"), "SucceededRescale");
    assert_string_equal(reason_of(status, "ScalingActive"), "ValidMetricFound");
    assert_string_equal(reason_of(status, "ScalingLimited"), "DesiredWithinRange");
    assert_int_equal(json_int_at(status->body, "status.currentReplicas", 0), 2);
    assert_int_equal(json_int_at(status->body, "status.desiredReplicas", 0), 4);
    const struct json *current =
        json_at(json_element(json_at(status->body, "status.currentMetrics"), 0), "resource.current");
    assert_int_equal(json_int_at(current, "averageUtilization", 0), 100);
    assert_slice_equal(json_string_at(current, "averageValue"), "100m");
    const struct json *notes = json_at(status->body, "metadata.annotations");
    assert_slice_equal(json_string(json_get(notes, "keelson.io/recommendations")), "2@1700000000 4@1700000000");
    plan_free(p);
}

static void reports_a_refused_scale_and_tries_again(void **state)
{
    struct fake_view *v = *state;
    struct buf stored = {0};
    add_deployment(v, 2);
    add_pods(v, "rr", 100);
    add_autoscaler(v, CPU_HALF, "");
    v->view.failures = SLICE("PATCH /apis/apps/v1/namespaces/ns/deployments/web/scale: 403: frozen\n");

    struct plan *p = fake_view_reconcile(v, &controller_horizontalpodautoscaler, "ns/h");
    const struct plan_action *status = fake_plan_find(p, PLAN_UPDATE, 0);
    assert_int_equal(fake_plan_count(p, PLAN_PATCH), 0); /* its failure would hold back the status */
    assert_string_equal(reason_of(status, "AbleToScale"), "FailedUpdateScale");
    assert_string_equal(reason_of(status, "ScalingActive"), "ValidMetricFound");
    assert_int_equal(json_int_at(status->body, "status.currentReplicas", 0), 2);
    assert_null(json_at(status->body, "status.desiredReplicas"));
    assert_null(json_at(status->body, "status.lastScaleTime"));
    json_print(status->body, &stored);
    assert_non_null(strstr(stored.data, "unable to update the target scale: frozen"));
    plan_free(p);

    fake_view_add(v, HPA, "%s", stored.data);
    p = fake_view_reconcile(v, &controller_horizontalpodautoscaler, "ns/h");
    assert_int_equal(fake_plan_count(p, PLAN_PATCH), 1);
    assert_string_equal(reason_of(fake_plan_find(p, PLAN_UPDATE, 0), "AbleToScale"), "SucceededRescale");
    plan_free(p);
    buf_release(&stored);
}

static void says_why_it_does_nothing(void **state)
{
    struct fake_view *v = *state;
    add_autoscaler(v, CPU_HALF, "");
    struct plan *p = fake_view_reconcile(v, &controller_horizontalpodautoscaler, "ns/h");
    assert_string_equal(reason_of(fake_plan_find(p, PLAN_UPDATE, 0), "AbleToScale"), "FailedGetScale");
    plan_free(p);
    add_deployment(v, 0);
    p = fake_view_reconcile(v, &controller_horizontalpodautoscaler, "ns/h");
    assert_string_equal(reason_of(fake_plan_find(p, PLAN_UPDATE, 0), "ScalingActive"), "ScalingDisabled");
    assert_int_equal(fake_plan_count(p, PLAN_PATCH), 0);
    plan_free(p);
    add_deployment(v, 2);
    add_pods(v, "mm", 0);
    p = fake_view_reconcile(v, &controller_horizontalpodautoscaler, "ns/h");
    assert_string_equal(reason_of(fake_plan_find(p, PLAN_UPDATE, 0), "ScalingActive"), "FailedGetResourceMetric");
    assert_int_equal(fake_plan_count(p, PLAN_EVENT), 2);
    assert_int_equal(fake_plan_count(p, PLAN_PATCH), 0);
    plan_free(p);
    add_deployment(v, 20);
    p = fake_view_reconcile(v, &controller_horizontalpodautoscaler, "ns/h");
    assert_int_equal(json_int_at(fake_plan_find(p, PLAN_PATCH, 0)->body, "spec.replicas", 0), 10);
    plan_free(p);
}

/* Each kind through its own subresource, whichever version of the group the reference names. */
static void scales_workloads_of_four_kinds(void **state)
{
    static const struct {
        const char *version, *kind, *resource, *path;
    } cases[] = {
        {"apps/v1", "Deployment", "deployments.apps", "/apis/apps/v1/namespaces/ns/deployments/web/scale"},
        {"apps/v1beta2", "ReplicaSet", "replicasets.apps", "/apis/apps/v1/namespaces/ns/replicasets/web/scale"},
        {"apps/v1", "StatefulSet", "statefulsets.apps", "/apis/apps/v1/namespaces/ns/statefulsets/web/scale"},
        {"v1", "ReplicationController", "replicationcontrollers",
         "/api/v1/namespaces/ns/replicationcontrollers/web/scale"},
        {"batch/v1", "Job", NULL, NULL},
        {"v1", "Deployment", NULL, NULL},
    };
    struct fake_view *v = *state;
    add_pods(v, "rr", 100);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        bool plain = cases[i].resource != NULL && strcmp(cases[i].kind, "ReplicationController") == 0;
        if (cases[i].resource != NULL)
            fake_view_add(v, cases[i].resource,
                          "{\"metadata\":{\"name\":\"web\",\"namespace\":\"ns\",\"uid\":\"w\"},\"spec\":{"
                          "\"replicas\":2,\"selector\":{%s\"app\":\"web\"%s}}",
                          plain ? "" : "\"matchLabels\":{", plain ? "}" : "}}");
        fake_view_add(v, HPA,
                      "{\"metadata\":{\"name\":\"h\",\"namespace\":\"ns\",\"uid\":\"h\"},\"spec\":{"
                      "\"scaleTargetRef\":{\"apiVersion\":\"%s\",\"kind\":\"%s\",\"name\":\"web\"},\"maxReplicas\":"
                      "10,\"metrics\":[%s]}}",
                      cases[i].version, cases[i].kind, CPU_HALF);
        struct plan *p = fake_view_reconcile(v, &controller_horizontalpodautoscaler, "ns/h");
        const char *reason = reason_of(fake_plan_find(p, PLAN_UPDATE, 0), "AbleToScale");
        assert_string_equal(reason, cases[i].path == NULL ? "FailedGetScale" : "SucceededRescale");
        assert_int_equal(fake_plan_count(p, PLAN_PATCH), cases[i].path != NULL);
        if (cases[i].path != NULL)
            assert_string_equal(fake_plan_find(p, PLAN_PATCH, 0)->path, cases[i].path);
        plan_free(p);
    }
}

static void does_not_fight_for_pods(void **state)
{
    struct fake_view *v = *state;
    add_deployment(v, 2);
    add_pods(v, "rr", 100);
    add_autoscaler(v, CPU_HALF, "");
    fake_view_add(v, HPA,
                  "{\"metadata\":{\"name\":\"other\",\"namespace\":\"ns\",\"uid\":\"o\"},\"spec\":{\"scaleTargetRef\":{"
                  "\"apiVersion\":\"apps/v1\",\"kind\":\"Deployment\",\"name\":\"web\"},\"maxReplicas\":3}}");
    struct plan *p = fake_view_reconcile(v, &controller_horizontalpodautoscaler, "ns/h");
    assert_string_equal(reason_of(fake_plan_find(p, PLAN_UPDATE, 0), "ScalingActive"), "AmbiguousSelector");
    assert_int_equal(fake_plan_count(p, PLAN_PATCH), 0);
    plan_free(p);
    fake_view_remove(v, HPA, "ns/other");
    p = fake_view_reconcile(v, &controller_horizontalpodautoscaler, "ns/h");
    assert_int_equal(fake_plan_count(p, PLAN_PATCH), 1);
    plan_free(p);
}

/* Whatever people write into requests, aims and annotations: the answer stays within the bounds. */
static void takes_any_numbers(void **state)
{
    static const char notes[] = "2147483647@1699999990 2147483647@1699999995 -2147483647@9223372036854775807";
    struct fake_view *v = *state;
    add_deployment(v, 2);
    add_pod(v, "huge", 'r', 100, "\"cpu\":\"9E\"");
    add_pod(v, "unknown", 'm', 0, "\"cpu\":\"9E\"");
    fake_view_add(
        v, HPA,
        "{\"metadata\":{\"name\":\"h\",\"namespace\":\"ns\",\"uid\":\"h\",\"annotations\":{"
        "\"keelson.io/recommendations\":\"%s\",\"keelson.io/replica-changes\":\"%s\"}},\"spec\":{"
        "\"scaleTargetRef\":{\"apiVersion\":\"apps/v1\",\"kind\":\"Deployment\",\"name\":\"web\"},"
        "\"maxReplicas\":2147483647,\"behavior\":{\"scaleUp\":{\"policies\":[{\"type\":\"Percent\",\"value\":"
        "2147483647,\"periodSeconds\":1800}]}},\"metrics\":[{\"type\":\"Resource\",\"resource\":{\"name\":"
        "\"cpu\",\"target\":{\"averageUtilization\":2147483647}}},{\"type\":\"Resource\",\"resource\":{\"name\":"
        "\"cpu\",\"target\":{\"averageValue\":\"1n\"}}}]}}",
        notes, notes);
    struct plan *p = fake_view_reconcile(v, &controller_horizontalpodautoscaler, "ns/h");
    int64_t wanted = json_int_at(fake_plan_find(p, PLAN_UPDATE, 0)->body, "status.desiredReplicas", 0);
    assert_in_range(wanted, 1, INT32_MAX);
    plan_free(p);
}

/* A metric that is not there might want more pods: up is fine without it, down is not. */
static void goes_down_only_when_all_metrics_are_there(void **state)
{
    static const char metrics[] = CPU_HALF ",{\"type\":\"Pods\",\"pods\":{\"metric\":{\"name\":\"q\"}}}";
    struct fake_view *v = *state;
    add_deployment(v, 2);
    add_autoscaler(v, metrics, "\"behavior\":{\"scaleDown\":{\"stabilizationWindowSeconds\":0}},");
    add_pods(v, "rr", 10);
    struct plan *p = fake_view_reconcile(v, &controller_horizontalpodautoscaler, "ns/h");
    assert_int_equal(fake_plan_count(p, PLAN_PATCH), 0);
    assert_string_equal(reason_of(fake_plan_find(p, PLAN_UPDATE, 0), "ScalingActive"), "FailedGetPodsMetric");
    plan_free(p);
    add_pods(v, "rr", 100);
    p = fake_view_reconcile(v, &controller_horizontalpodautoscaler, "ns/h");
    assert_int_equal(json_int_at(fake_plan_find(p, PLAN_PATCH, 0)->body, "spec.replicas", 0), 4);
    plan_free(p);
}

/* What was written is read again and changes nothing: an idle autoscaler writes nothing. */
static void rests(void **state)
{
    struct fake_view *v = *state;
    struct buf text = {0};
    add_deployment(v, 2);
    add_pods(v, "rr", 50);
    add_autoscaler(v, CPU_HALF, "");
    struct plan *p = fake_view_reconcile(v, &controller_horizontalpodautoscaler, "ns/h");
    json_print(fake_plan_find(p, PLAN_UPDATE, 0)->body, &text);
    fake_view_add(v, HPA, "%s", text.data);
    plan_free(p);
    v->view.wall_us += 15000000;
    p = fake_view_reconcile(v, &controller_horizontalpodautoscaler, "ns/h");
    assert_int_equal(p->count, 0);
    plan_free(p);
    buf_release(&text);
}

/* --- custom and external metrics. JSON is written with ' for ". --- */

#define PODS_METRIC                                                                                                    \
    "{'type':'Pods','pods':{'metric':{'name':'q','selector':{'matchLabels':{'a':'b'}}},'target':{'averageValue':'10'}" \
    "}}"
#define OBJECT_METRIC(kind, target)                                                                                    \
    "{'type':'Object','object':{'metric':{'name':'q'},'describedObject':{" kind ",'name':'x'},'target':{" target "}}}"
#define EXTERNAL(target)                                                                                               \
    "{'type':'External','external':{'metric':{'name':'q/r','selector':{'matchLabels':{'a':'b'}}},'target':{" target    \
    "}}}"
#define INGRESS "'apiVersion':'networking.k8s.io/v1beta1','kind':'Ingress'"
#define PER_POD "'type':'AverageValue','averageValue':'10'"
#define IN_ALL "'type':'Value','value':'10'"
#define OF(pod, value) "{'describedObject':{'name':'" pod "'},'value':'" value "'}"
#define ITEMS(list) "'items':[" list "]"
#define TOLERATES(direction, amount) "'behavior':{'" direction "':{'tolerance':'" amount "'}},"

static const struct custom_case {
    const char *pods, *metrics, *response;
    const char *has[3]; /* parts of the requests and the plan; a recommendation is "N@" */
    const char *more;   /* of the spec */
} custom_cases[] = {
    {"rr", PODS_METRIC, ITEMS(OF("p0", "15") "," OF("p1", "25000m")),
     .has = {"/apis/custom.metrics.k8s.io/v1beta2/namespaces/ns/pods/*/"
             "q?labelSelector=app%3Dweb&metricLabelSelector=a%3Db\n",
             " 4@",
             "'pods':{'metric':{'name':'q','selector':{'matchLabels':{'a':'b'}}},'current':{'averageValue':'20'}}"}},
    {"ru", PODS_METRIC, ITEMS(OF("p0", "20") "," OF("p1", "20")),
     .has = {" 4@", "from pods metric q"}}, /* readiness matters only for CPU */
    {"rr", PODS_METRIC, ITEMS(OF("p0", "30")), .has = {" 3@"}},
    {"rrrr", PODS_METRIC, ITEMS(OF("p0", "1") "," OF("p1", "1") "," OF("p2", "1")), .has = {" 2@"}},
    {"rp", PODS_METRIC, ITEMS(OF("p0", "20") "," OF("p1", "90")), .has = {"'desiredReplicas':2"}},
    {"rr", PODS_METRIC, ITEMS(OF("p0", "-9E") "," OF("p1", "-9E")), .has = {" 0@"}},
    {"rr", PODS_METRIC, ITEMS(OF("other", "1")), .has = {"FailedGetPodsMetric", "pods might be unready"}},
    {"rr", PODS_METRIC, ITEMS(""), .has = {"unable to get metric q: no metrics returned from custom metrics API"}},
    {"rr", PODS_METRIC, ITEMS("7," OF("p0", "much")), .has = {"has no valid value"}},
    {"rru", OBJECT_METRIC(INGRESS, IN_ALL), ITEMS(OF("x", "25")),
     .has = {"/v1beta2/namespaces/ns/ingresses.networking.k8s.io/x/q\n", " 5@", "from Ingress metric q"}},
    {"rr", OBJECT_METRIC("'kind':'Namespace'", PER_POD), ITEMS(OF("ns", "31")),
     .has = {"/v1beta2/namespaces/ns/metrics/q\n", " 4@", "'current':{'averageValue':'15500m'}"}},
    {"rr", OBJECT_METRIC(INGRESS, IN_ALL), ITEMS(OF("x", "1") "," OF("y", "1")),
     .has = {"FailedGetObjectMetric", "returned 2 results"}},
    {"rr", OBJECT_METRIC("'kind':'Odd'", IN_ALL), "", .has = {"FailedGetObjectMetric", "unable to map kind Odd"}},
    {"rr", EXTERNAL(PER_POD), ITEMS("{'value':'20'},{'value':15}"),
     .has = {"/apis/external.metrics.k8s.io/v1beta1/namespaces/ns/q%252Fr?labelSelector=a%3Db\n", " 4@",
             "external metric q/r(&LabelSelector{MatchLabels:map[string]string{a: "
             "b,},MatchExpressions:[]LabelSelectorRequirement{},})"}},
    {"rr", EXTERNAL(IN_ALL), ITEMS("{'value':'9E'},{'value':'9E'}"), .has = {" 2147483647@"}},
    {"rr", EXTERNAL(PER_POD), ITEMS("{'value':'21'}"), .has = {"'desiredReplicas':2"}},
    {"rr", EXTERNAL(PER_POD), ITEMS("{'value':'21'}"), .has = {" 3@"}, .more = TOLERATES("scaleUp", "10m")},
    {"rrrr", EXTERNAL(PER_POD), ITEMS("{'value':'21'}"), .has = {" 3@"}, .more = TOLERATES("scaleUp", "0.5")},
    {"rrrr", EXTERNAL(PER_POD), ITEMS("{'value':'21'}"), .has = {"ReadyForNewScale"},
     .more = TOLERATES("scaleDown", "0.5")},
    {"rr", EXTERNAL(PER_POD) "," CPU_HALF, "'error':'it is down'",
     .has = {"unable to fetch metrics from external metrics API: it is down", " 4@",
             "'currentMetrics':[{'type':''},{'type':'Resource'"}},
};

static char *with_quotes(struct arena *arena, const char *text, char from, char to)
{
    char *copy = arena_strdup(arena, slice_str(text));
    for (char *c = strchr(copy, from); c != NULL; c = strchr(c + 1, from))
        *c = to;
    return copy;
}

struct serving {
    struct fake_view *view;
    const char *response;
    struct buf told;
};

static void respond(void *arg, const char *path, const char *autoscaler)
{
    struct serving *s = arg;
    struct buf keys = {0};
    struct plan *early = fake_view_reconcile(s->view, &controller_horizontalpodautoscaler, autoscaler);
    fake_view_keys(s->view, &controller_horizontalpodautoscaler, "pods.metrics.k8s.io", NULL, &keys);
    assert_int_equal(early->count + keys.size, 0); /* it waits for the response */
    buf_printf(&s->told, "%s\n", path);
    fake_view_add(s->view, AUTOSCALER_READINGS, "{\"metadata\":{\"name\":\"%s %s\"},%s}", autoscaler, path,
                  s->response);
    plan_free(early);
    buf_release(&keys);
}

static void custom_metrics(void **state)
{
    for (const struct custom_case *c = custom_cases; c < custom_cases + ARRAY_LEN(custom_cases); c++) {
        struct arena arena = {0};
        (void)teardown(state);
        (void)setup(state);
        struct serving s = {.view = *state, .response = with_quotes(&arena, c->response, '\'', '"')};
        s.view->view.resources = &(struct resources){.custom_metrics = "v1beta2"};
        add_deployment(s.view, (int)strlen(c->pods));
        add_pods(s.view, c->pods, 100);
        add_autoscaler(s.view, with_quotes(&arena, c->metrics, '\'', '"'),
                       with_quotes(&arena, c->more == NULL ? "" : c->more, '\'', '"'));
        autoscaler_readings(&s.view->view, respond, &s);
        struct plan *p = fake_view_reconcile(s.view, &controller_horizontalpodautoscaler, "ns/h");
        for (size_t i = 0; i < p->count; i++)
            json_print(p->actions[i].body, &s.told);
        const char *told = with_quotes(&arena, s.told.data, '"', '\'');
        for (size_t i = 0; i < ARRAY_LEN(c->has) && c->has[i] != NULL; i++)
            if (strstr(told, c->has[i]) == NULL)
                fail_msg("case %td lacks %s in %s", c - custom_cases, c->has[i], told);
        plan_free(p);
        buf_release(&s.told);
        arena_clear(&arena);
    }
}

#define AT_ZERO "'conditions':[{'type':'ScaledToZero','status':'True'}]"
#define JUST_SCALED "'lastScaleTime':'2023-11-14T22:13:10Z'," /* ten seconds before NOW_S */

static const struct zero_case {
    int replicas, least;
    const char *metrics, *value, *status, *failures;
    const char *plan; /* its writes in order: S is the status, and a digit the scale */
    const char *has;
} zero_cases[] = {
    {2, 0, EXTERNAL(IN_ALL), "0", "", "", "S0", "'type':'ScaledToZero','status':'True'"},
    {2, 1, EXTERNAL(IN_ALL), "0", "", "", "1S", "NotScaledToZero"},
    {0, 0, EXTERNAL(IN_ALL), "0", AT_ZERO, "", "S", "'type':'ScaledToZero','status':'True'"},
    {0, 0, EXTERNAL(IN_ALL), "10", AT_ZERO, "", "1S", "NotScaledToZero"},
    {0, 0, EXTERNAL(PER_POD), "25", AT_ZERO, "", "3S", "'observedGeneration':4"},
    {0, 0, CPU_HALF "," EXTERNAL(IN_ALL), "25", AT_ZERO, "", "3S", "NotScaledToZero"},
    {0, 6, EXTERNAL(IN_ALL), "0", AT_ZERO, "", "6S", "NotScaledToZero"},
    {0, 0, EXTERNAL(IN_ALL), "25", "", "", "S", "ScalingDisabled"},
    {2, 0, EXTERNAL(IN_ALL), "0", JUST_SCALED AT_ZERO, "PATCH /x: 403: no", "S", "NotScaledToZero"},
    {2, 0, EXTERNAL(IN_ALL), "0", JUST_SCALED AT_ZERO, "PATCH /x: 504: late", "S",
     "'type':'ScaledToZero','status':'True'"},
    {2, 0, EXTERNAL(IN_ALL), "0", JUST_SCALED AT_ZERO, "PATCH /x: connection reset", "S",
     "'type':'ScaledToZero','status':'True'"},
    {2, 0, EXTERNAL(PER_POD), "20", AT_ZERO, "", "S", "NotScaledToZero"},
    {2, 0, EXTERNAL(PER_POD), "20", JUST_SCALED AT_ZERO, "", "S", "'type':'ScaledToZero','status':'True'"},
};

static void respond_quietly(void *arg, const char *path, const char *autoscaler)
{
    struct serving *s = arg;
    fake_view_add(s->view, AUTOSCALER_READINGS, "{\"metadata\":{\"name\":\"%s %s\"},\"items\":[{\"value\":\"%s\"}]}",
                  autoscaler, path, s->response);
}

static void scales_to_and_from_zero(void **state)
{
    for (const struct zero_case *c = zero_cases; c < zero_cases + ARRAY_LEN(zero_cases); c++) {
        SCOPED(arena_clear) struct arena arena = {};
        SCOPED(buf_release) struct buf writes = {}, told = {};
        (void)teardown(state);
        (void)setup(state);
        struct fake_view *v = *state;
        v->view.failures = slice_str(c->failures);
        add_deployment(v, c->replicas);
        add_pods(v, c->replicas > 0 ? "rr" : "", 0);
        const char *autoscaler = arena_printf(
            &arena,
            "{'metadata':{'name':'h','namespace':'ns','generation':4},'spec':{'scaleTargetRef':{'apiVersion':'apps/v1',"
            "'kind':'Deployment','name':'web'},'minReplicas':%d,'maxReplicas':10,'metrics':[%s],"
            "'behavior':{'scaleDown':{'stabilizationWindowSeconds':0}}},'status':{%s}}",
            c->least, c->metrics, c->status);
        fake_view_add(v, HPA, "%s", with_quotes(&arena, autoscaler, '\'', '"'));
        autoscaler_readings(&v->view, respond_quietly, &(struct serving){.view = v, .response = c->value});

        struct plan *p = fake_view_reconcile(v, &controller_horizontalpodautoscaler, "ns/h");
        for (const struct plan_action *a = p->actions; a < p->actions + p->count; a++) {
            if (a->kind != PLAN_EVENT)
                buf_append_char(&writes,
                                a->kind == PLAN_UPDATE ? 'S' : (char)('0' + json_int_at(a->body, "spec.replicas", 9)));
            json_print(a->body, &told);
        }
        plan_free(p);
        if (!slice_is(buf_slice(&writes), c->plan) || strstr(told.data, with_quotes(&arena, c->has, '\'', '"')) == NULL)
            fail_msg("case %td plans %s: %s", c - zero_cases, writes.data, told.data);
    }
}

static void an_early_round_is_only_for_changed_autoscalers(void **state)
{
    struct fake_view *v = *state;
    SCOPED(buf_release) struct buf keys = {};
    for (int observed = 1; observed <= 2; observed++)
        fake_view_add(v, HPA,
                      "{\"metadata\":{\"name\":\"h%d\",\"namespace\":\"ns\",\"generation\":2},"
                      "\"status\":{\"observedGeneration\":%d}}",
                      observed, observed);
    v->view.is_early_round = true;
    fake_view_keys(v, &controller_horizontalpodautoscaler, "pods.metrics.k8s.io", NULL, &keys);
    assert_string_equal(keys.data, "ns/h1 ");
}

/* 100m are used of the pod's 50m. Its container has no request. */
static void the_pods_own_request_counts(void **state)
{
    struct fake_view *v = *state;
    struct arena arena = {0};
    add_deployment(v, 1);
    add_pods(v, "r", 100);
    fake_view_add(
        v, "pods", "%s",
        with_quotes(
            &arena,
            "{'metadata':{'name':'p0','namespace':'ns','labels':{'app':'web'}},'spec':{'containers':[{'name':'c'}],"
            "'resources':{'requests':{'cpu':'50m'}}},'status':{'phase':'Running','startTime':'2020-01-01T00:00:00Z',"
            "'conditions':[{'type':'Ready','status':'True'}]}}",
            '\'', '"'));
    assert_int_equal(wanted(v, CPU_HALF, 1, NULL), 4);
    arena_clear(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(metrics_want_pods, setup, teardown),
        cmocka_unit_test_setup_teardown(metrics_are_of_many_kinds, setup, teardown),
        cmocka_unit_test(notes_are_written_and_read),
        cmocka_unit_test(numbers_move_by_rules),
        cmocka_unit_test_setup_teardown(plans_a_step_and_says_so, setup, teardown),
        cmocka_unit_test_setup_teardown(says_why_it_does_nothing, setup, teardown),
        cmocka_unit_test_setup_teardown(reports_a_refused_scale_and_tries_again, setup, teardown),
        cmocka_unit_test_setup_teardown(sidecars_count, setup, teardown),
        cmocka_unit_test_setup_teardown(missing_metrics_are_reported_before_missing_requests, setup, teardown),
        cmocka_unit_test_setup_teardown(scales_workloads_of_four_kinds, setup, teardown),
        cmocka_unit_test_setup_teardown(does_not_fight_for_pods, setup, teardown),
        cmocka_unit_test_setup_teardown(takes_any_numbers, setup, teardown),
        cmocka_unit_test_setup_teardown(goes_down_only_when_all_metrics_are_there, setup, teardown),
        cmocka_unit_test_setup_teardown(a_request_of_zero_gives_no_utilization, setup, teardown),
        cmocka_unit_test_setup_teardown(memory_is_shown_in_binary_units, setup, teardown),
        cmocka_unit_test_setup_teardown(rests, setup, teardown),
        cmocka_unit_test_setup_teardown(scales_to_and_from_zero, setup, teardown),
        cmocka_unit_test_setup_teardown(an_early_round_is_only_for_changed_autoscalers, setup, teardown),
        cmocka_unit_test_setup_teardown(custom_metrics, setup, teardown),
        cmocka_unit_test_setup_teardown(the_pods_own_request_counts, setup, teardown),
    };
    return RUN_TESTS(tests);
}

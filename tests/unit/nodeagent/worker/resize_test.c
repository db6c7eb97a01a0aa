/* Other resources for a pod that runs: what the API refuses, what the node does with the rest, what the scheduler
 * counts. */
#include "tests/test.h"

#include "apiserver/verbs/resize.h"
#include "common/kube/amounts.h"
#include "common/mem.h"
#include "common/kube/condition.h"
#include "nodeagent/runtime/oci_spec.h"
#include "nodeagent/worker/pod_status.h"
#include "nodeagent/worker/pod_sync.h"
#include "scheduler/loop/reduce.h"

/* --- the API --- */

#define RUNS "\"state\":{\"running\":{}},\"resources\":{}"
#define OLD                                                                                                            \
    "{\"metadata\":{%s},\"spec\":{\"nodeName\":\"n\",\"initContainers\":[{\"name\":\"i\",\"resources\":{}}],"          \
    "\"containers\":[{\"name\":\"a\",\"resources\":{\"requests\":{\"cpu\":\"1\"},"                                     \
    "\"limits\":{\"memory\":\"64Mi\"}}}]},\"status\":{\"qosClass\":\"Burstable\","                                     \
    "\"containerStatuses\":[{\"name\":\"a\",%s}]}}"

/* What is said against `containers` in place of those of a pod; or its status.resize, where nothing is. */
static void ask(const char *meta, const char *status, const char *containers, const char *inits, struct buf *out)
{
    struct json_doc *d = json_doc_new();
    struct json *old, *to, *from;
    struct check c = {0};
    char *text = mem_printf(OLD, meta, status);
    char *asked = mem_printf("{\"spec\":{\"initContainers\":[%s],\"containers\":[%s]}}", inits, containers);
    assert_ok(json_parse(d, slice_str(text), &old, NULL));
    assert_ok(json_parse(d, slice_str(text), &to, NULL));
    assert_ok(json_parse(d, slice_str(asked), &from, NULL));
    resize_take(d, to, from);
    resize_check(&c, to, old);
    buf_reset(out);
    if (c.count > 0)
        check_message(&c, out);
    else
        buf_append_slice(out, json_string_at(to, "status.resize"));
    buf_append_str(out, "");
    check_clear(&c);
    json_doc_free(d);
    mem_free(text);
    mem_free(asked);
}

static void the_api_refuses_what_no_node_does(void **state)
{
    (void)state;
#define A(limits, requests) "{\"name\":\"a\",\"resources\":{\"requests\":{" requests "},\"limits\":{" limits "}}}"
#define INIT "{\"name\":\"i\",\"resources\":{}}"
    static const struct {
        const char *meta, *status, *containers, *inits, *wanted;
    } rows[] = {
        {"", RUNS, A("\"memory\":\"65Mi\"", "\"cpu\":\"2\""), INIT, "Proposed"},
        {"", RUNS, A("\"memory\":\"64Mi\"", "\"cpu\":\"1\""), INIT, ""},
        {"", "\"state\":{\"waiting\":{}}", A("\"memory\":\"64Mi\"", "\"cpu\":\"2\""), INIT, "Proposed"},
        {"", "\"state\":{\"running\":{}}", A("\"memory\":\"64Mi\"", "\"cpu\":\"2\""), INIT,
         "spec: Forbidden: Pod running on node without support for resize"},
        {"\"annotations\":{\"kubernetes.io/config.mirror\":\"x\"}", RUNS, A("\"memory\":\"64Mi\"", "\"cpu\":\"2\""),
         INIT, "static pods cannot be resized"},
        {"", RUNS, A("\"memory\":\"63Mi\"", "\"cpu\":\"1\""), INIT, "Proposed"},
        {"", RUNS, A("", "\"cpu\":\"1\""), INIT,
         "spec.containers[0].resources.limits: Forbidden: resource limits cannot be removed"},
        {"", RUNS, A("\"memory\":\"64Mi\"", ""), INIT,
         "spec.containers[0].resources.requests: Forbidden: resource requests cannot be removed"},
        {"", RUNS, A("\"memory\":\"64Mi\",\"x/y\":\"1\"", "\"cpu\":\"1\""), INIT,
         "spec: Forbidden: only cpu and memory resources are mutable"},
        {"", RUNS, A("\"memory\":\"64Mi\",\"cpu\":\"1\"", "\"cpu\":\"1\",\"memory\":\"64Mi\""),
         "{\"name\":\"i\",\"resources\":{\"limits\":{\"cpu\":\"1\"}}}", "Proposed"},
        {"", RUNS, A("\"memory\":\"64Mi\"", "\"cpu\":\"1\"") ",{\"name\":\"b\"}", INIT,
         "spec.containers: Forbidden: containers may not be added or removed on resize"},
        {"", RUNS, "{\"name\":\"a\",\"resources\":{}}", INIT, "Pod QOS Class may not change as a result of resizing"},
    };
    struct buf out = {0};
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        ask(rows[i].meta, rows[i].status, rows[i].containers, rows[i].inits, &out);
        if (strstr(out.data, rows[i].wanted) == NULL || (rows[i].wanted[0] == '\0') != (out.size == 0))
            fail_msg("row %zu: wanted \"%s\", got \"%s\"", i, rows[i].wanted, out.data);
    }
    buf_release(&out);
}

/* --- the node --- */

static struct pod *pod_of(const char *cpu, const char *memory, const char *more)
{
    struct pod *p;
    char *text = mem_printf(
        "{\"metadata\":{\"name\":\"p\",\"uid\":\"u\"},\"spec\":{\"containers\":[{\"name\":\"a\",\"image\":\"a:1\","
        "\"resizePolicy\":[{\"resourceName\":\"memory\",\"restartPolicy\":\"RestartContainer\"}],"
        "\"resources\":{\"requests\":{\"cpu\":\"%s\"},\"limits\":{\"memory\":\"%s\"}}}]}%s}",
        cpu, memory, more);
    assert_ok(pod_parse(slice_str(text), &p, NULL));
    mem_free(text);
    return p;
}

static void the_node_judges_by_what_is_left(void **state)
{
    (void)state;
    struct pod *other = pod_of("1500m", "80Mi", ""), *huge = pod_of("9", "1Mi", "");
    struct pod_resize_rival rival = {other, 0};
    const struct pod_resize_node node = {{2000, 100 << 20}, &(struct host_facts){0}, &rival, 1};
    char why[ERR_MESSAGE_MAX];
    static const struct {
        const char *cpu, *memory;
        enum pod_resize verdict;
        const char *why;
    } rows[] = {
        {"500m", "20Mi", POD_RESIZE_GRANTED, ""},
        {"501m", "20Mi", POD_RESIZE_DEFERRED,
         "Node didn't have enough resource: cpu, requested: 501, used: 1500, capacity: 2000"},
        {"501m", "101Mi", POD_RESIZE_INFEASIBLE,
         "Node didn't have enough capacity: memory, requested: 105906176, capacity: 104857600"},
    };
    struct pod *old = pod_of("100m", "10Mi", "");
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct pod *p = pod_of(rows[i].cpu, rows[i].memory, "");
        pod_resize_keep(p, old);
        assert_true(pod_resize_is_requested(p));
        assert_int_equal(p->containers[0].has.cpu_request_milli, 100);
        assert_int_equal(pod_resize_decide(&(struct pod_resize_rival){p, 0}, &node, why), rows[i].verdict);
        assert_string_equal(why, rows[i].why);
        pod_resize_grant(p);
        assert_false(pod_resize_is_requested(p));
        pod_free(p);
    }
    /* On a node that is too full already, too, who wants less gets it. */
    struct pod *less = pod_of("50m", "10Mi", "");
    pod_resize_keep(less, old);
    rival.pod = huge;
    assert_int_equal(pod_resize_decide(&(struct pod_resize_rival){less, 0}, &node, why), POD_RESIZE_GRANTED);
    pod_free(other);
    pod_free(huge);
    pod_free(less);
    pod_free(old);
}

static void a_later_agent_goes_on_where_this_one_ended(void **state)
{
    (void)state;
    struct pod *p = pod_of("200m", "10Mi",
                           ",\"status\":{\"containerStatuses\":[{\"name\":\"a\",\"resources\":{\"requests\":{\"cpu\":"
                           "\"100m\"},\"limits\":{\"memory\":\"10Mi\"}}}]}");
    struct pod *untold = pod_of("200m", "10Mi", ",\"status\":{\"containerStatuses\":[{\"name\":\"a\"}]}");
    pod_resize_recall(p);
    assert_true(pod_resize_is_reported(p, 0));
    assert_int_equal(p->containers[0].has.cpu_request_milli, 100);
    assert_int_equal(p->containers[0].wanted.cpu_request_milli, 200);
    pod_resize_recall(untold);
    assert_false(pod_resize_is_reported(untold, 0));
    assert_int_equal(untold->containers[0].has.cpu_request_milli, 200);
    pod_free(p);
    pod_free(untold);
}

/* The limits of the pod are raised before those of its containers change, and lowered afterwards. */
static void limits_open_and_close_around_it(void **state)
{
    (void)state;
    struct pod *p = pod_of("100m", "10Mi", ",\"status\":{\"resize\":\"Proposed\"}"); /* as a master of 1.32 writes it */
    struct pod_observed_container container = {
        .state = POD_CONTAINER_RUNNING, .started = true, .ready = true, .sized = p->containers[0].has};
    struct pod_observed o = {.sandbox = POD_SANDBOX_READY, .containers = &container};
    struct json_doc *d = json_doc_new();
    struct pod_status_options status = {.pod = p, .observed = &o, .host_ip = "1.2.3.4", .now_ms = 1, .accepted_ms = 1};
    assert_int_equal(pod_sync(p, false, &o, 1).kind, POD_WAIT);
    status.previous = pod_status_build(&status, d);
    assert_int_equal(json_type(json_get(status.previous, "resize")), JSON_NULL);
    p->containers[0].has.cpu_request_milli = 200;
    o.limits = POD_LIMITS_STALE;
    o.resize.in_progress = true;
    assert_int_equal(pod_sync(p, false, &o, 1).kind, POD_OPEN_LIMITS);
    assert_slice_equal(json_string_at(pod_status_build(&status, d), "resize"), "InProgress");
    o.limits = POD_LIMITS_OPEN;
    assert_int_equal(pod_sync(p, false, &o, 1).kind, POD_RESIZE_CONTAINER);
    o.resize.retry_at_ms = 5001; /* the kernel did not take it */
    assert_int_equal(pod_sync(p, false, &o, 1).wait_ms, 5000);
    assert_int_equal(pod_sync(p, false, &o, 5001).kind, POD_RESIZE_CONTAINER);
    container.sized.cpu_request_milli = 200;
    assert_int_equal(pod_sync(p, false, &o, 5001).kind, POD_SET_LIMITS);
    o.limits = POD_LIMITS_SET;
    assert_int_equal(pod_sync(p, false, &o, 5001).kind, POD_WAIT);
    json_doc_free(d);
    pod_free(p);
}

/* --- the scheduler --- */

static void the_larger_sum_is_taken(void **state)
{
    (void)state;
    static const struct {
        const char *resize;
        int64_t cpu_milli;
    } rows[] = {{"", 1300}, {"Proposed", 1300}, {"Deferred", 1300}, {"Infeasible", 700}};
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct json_doc *d = json_doc_new();
        struct arena memory = {0};
        struct buf kept = {0};
        struct json *pod;
        char *text = mem_printf(
            "{\"metadata\":{\"name\":\"p\"},\"spec\":{\"nodeName\":\"n\",\"containers\":[{\"name\":\"a\",\"resources\":"
            "{\"requests\":"
            "{\"cpu\":\"1\"}}},{\"name\":\"b\",\"resources\":{\"requests\":{\"cpu\":\"300m\"}}}]},\"status\":{"
            "\"resize\":"
            "\"%s\",\"containerStatuses\":[{\"name\":\"b\",\"allocatedResources\":{\"cpu\":\"600m\"}},{\"name\":\"a\","
            "\"allocatedResources\":{\"cpu\":\"100m\"}}]}}",
            rows[i].resize);
        scheduler_reduce(slice_str(text), &kept);
        assert_int_equal(strstr(kept.data, "allocatedResources") != NULL, rows[i].resize[0] != '\0');
        assert_ok(json_parse(d, buf_slice(&kept), &pod, NULL));
        struct amounts all = pod_takes(&memory, pod);
        assert_int_equal(quantity_milli(*amounts_get(&all, SLICE("cpu"))), rows[i].cpu_milli);
        mem_free(text);
        buf_release(&kept);
        arena_clear(&memory);
        json_doc_free(d);
    }
}

/* --- resources of the whole pod, the order of resizes, swap --- */

/* `text` has ' for ". */
static struct pod *quoted_pod(const char *uid, const char *text)
{
    struct pod *p;
    char *whole = mem_printf("{'metadata':{'name':'p','uid':'%s','generation':3},%s}", uid, text);
    for (char *at = whole; (at = strchr(at, '\'')) != NULL;)
        *at = '"';
    assert_ok(pod_parse(slice_str(whole), &p, NULL));
    mem_free(whole);
    return p;
}

static void assert_prints(const struct json *v, const char *wanted)
{
    struct buf text = {0};
    json_print(v, &text);
    assert_string_equal(text.data, wanted);
    buf_release(&text);
}

#define WHOLE(cpu)                                                                                                     \
    "'spec':{'resources':{'requests':{'cpu':'100m','memory':'300Mi'},'limits':{'cpu':'" cpu "','memory':'400Mi'}},"    \
    "'containers':[{'name':'a'},{'name':'b','resources':{'requests':{'memory':'100Mi'},'limits':{'cpu':'50m'}}}]}"

static void the_pod_has_resources_of_its_own(void **state)
{
    (void)state;
    struct pod *p = quoted_pod("u", WHOLE("200m"));
    struct pod *later = quoted_pod("u", WHOLE("300m") ",'status':{'resources':{'requests':{'cpu':'100m','memory':'"
                                                      "300Mi'},'limits':{'cpu':'200m','memory':'400Mi'}}}");
    assert_null(p->unsupported);
    assert_int_equal(p->qos, POD_QOS_BURSTABLE);
    assert_int_equal(pod_cgroup_limits(p).cpu_request_milli, 100);
    assert_int_equal(pod_cgroup_limits(p).memory_limit_bytes, 400 << 20);
    assert_int_equal(pod_container_limits(&p->containers[0]).cpu_limit_milli, 200);
    assert_int_equal(pod_container_limits(&p->containers[1]).cpu_limit_milli, 50);
    /* The kubelet's formula: each container gets half of the 200 MiB that none has requested. */
    assert_int_equal(oci_oom_score(p, &p->containers[0], 1000 << 20, true), 900);
    assert_int_equal(oci_oom_score(p, &p->containers[1], 1000 << 20, true), 800);

    struct pod_observed_container containers[2] = {0};
    struct pod_observed o = {.containers = containers};
    struct json_doc *d = json_doc_new();
    struct pod_status_options options = {.pod = p, .observed = &o, .host_ip = "1.2.3.4", .now_ms = 1, .accepted_ms = 1};
    const struct json *before = pod_status_build(&options, d);
    assert_prints(json_get(before, "allocatedResources"), "{\"cpu\":\"100m\",\"memory\":\"300Mi\"}");
    assert_int_equal(json_int_at(before, "observedGeneration", 0), 3);
    assert_int_equal(json_int_at(condition_find(before, "Ready"), "observedGeneration", 0), 3);

    pod_resize_recall(later);
    assert_true(pod_resize_is_requested(later));
    assert_int_equal(later->has.cpu_limit_milli, 200);
    pod_resize_grant(later);
    o = (struct pod_observed){.containers = containers, .resize.in_progress = true, .resize.generation = 2};
    options.pod = later;
    options.previous = before;
    const struct json *during = pod_status_build(&options, d);
    assert_slice_equal(json_string_at(during, "resources.limits.cpu"), "200m");
    assert_int_equal(json_int_at(condition_find(during, "PodResizeInProgress"), "observedGeneration", 0), 2);
    assert_int_equal(json_type(json_get(during, "resize")), JSON_NULL);
    o.resize.in_progress = false;
    assert_prints(json_at(pod_status_build(&options, d), "resources.limits"),
                  "{\"cpu\":\"300m\",\"memory\":\"400Mi\"}");
    json_doc_free(d);
    pod_free(p);
    pod_free(later);
}

static void a_request_of_no_memory_is_reported(void **state)
{
    (void)state;
    struct pod *p = quoted_pod("u", "'spec':{'containers':[{'name':'a','resources':{'requests':{'memory':'0'}}}]}");
    struct pod_observed_container container = {0};
    struct pod_observed o = {.containers = &container};
    struct json_doc *d = json_doc_new();
    struct pod_status_options options = {.pod = p, .observed = &o, .host_ip = "1.2.3.4", .now_ms = 1, .accepted_ms = 1};
    assert_prints(json_get(pod_status_build(&options, d), "resources"), "{\"requests\":{\"memory\":\"0\"}}");
    json_doc_free(d);
    pod_free(p);
}

/* Each of two pods wants 600m more, and there is room for one. */
static void deferred_resizes_have_an_order(void **state)
{
    (void)state;
#define GROWS(spec, resources)                                                                                         \
    "'spec':{" spec "'containers':[{'name':'a','resources':{" resources "'requests':{'cpu':'700m','memory':'1Mi'}}}]}"
#define LIMITS "'limits':{'cpu':'700m','memory':'1Mi'},"
    static const struct {
        const char *own, *rival;
        int64_t own_ms, rival_ms;
        enum pod_resize verdict;
    } rows[] = {
        {GROWS("", ""), GROWS("", ""), 0, 5, POD_RESIZE_DEFERRED},
        {GROWS("", ""), GROWS("", ""), 4, 5, POD_RESIZE_GRANTED},
        {GROWS("", LIMITS), GROWS("", ""), 0, 5, POD_RESIZE_GRANTED},
        {GROWS("", LIMITS), GROWS("'priority':1,", ""), 4, 5, POD_RESIZE_DEFERRED},
        {GROWS("", ""), GROWS("'priority':1,'overhead':{'cpu':'300m'},", ""), 4, 0, POD_RESIZE_DEFERRED},
        {GROWS("", ""), GROWS("'priority':1,'resources':{'requests':{'cpu':'950m'}},", ""), 4, 5, POD_RESIZE_GRANTED},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct pod *own = quoted_pod("a", rows[i].own), *other = quoted_pod("b", rows[i].rival);
        struct pod_resize_rival rival = {other, rows[i].rival_ms};
        const struct pod_resize_node node = {{1000, 1 << 30}, &(struct host_facts){0}, &rival, 1};
        char why[ERR_MESSAGE_MAX];
        own->containers[0].has.cpu_request_milli = other->containers[0].has.cpu_request_milli =
            other->has.cpu_request_milli = 100;
        if (pod_resize_decide(&(struct pod_resize_rival){own, rows[i].own_ms}, &node, why) != rows[i].verdict)
            fail_msg("row %zu: %s", i, why);
        pod_free(own);
        pod_free(other);
    }
}

static void limited_swap_is_a_share_of_the_request(void **state)
{
    (void)state;
    struct host_facts host = {
        .memory_bytes = 1000 << 20, .swap_bytes = 500 << 20, .cgroup_v2 = true, .swap_accounting = true};
    struct pod *p = quoted_pod("u", WHOLE("200m"));
    struct json_doc *d = json_doc_new();
    char why[ERR_MESSAGE_MAX];
    assert_slice_equal(json_string(json_get(oci_unified(d, &p->containers[1], &host), "memory.swap.max")), "0");
    host.limited_swap = true;
    assert_slice_equal(json_string(json_get(oci_unified(d, &p->containers[1], &host), "memory.swap.max")), "52428800");
    assert_slice_equal(json_string(json_get(oci_unified(d, &p->containers[0], &host), "memory.swap.max")), "0");
    p->containers[1].wanted.memory_request_bytes++;
    const struct pod_resize_node node = {{1000, 1 << 30}, &host, &(struct pod_resize_rival){0}, 0};
    assert_int_equal(pod_resize_decide(&(struct pod_resize_rival){p, 0}, &node, why), POD_RESIZE_INFEASIBLE);
    assert_string_equal(why, "In-place resize of containers with swap is not supported.");
    json_doc_free(d);
    pod_free(p);
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_pod_has_resources_of_its_own),
        cmocka_unit_test(a_request_of_no_memory_is_reported),
        cmocka_unit_test(deferred_resizes_have_an_order),
        cmocka_unit_test(limited_swap_is_a_share_of_the_request),
        cmocka_unit_test(the_api_refuses_what_no_node_does),
        cmocka_unit_test(the_node_judges_by_what_is_left),
        cmocka_unit_test(a_later_agent_goes_on_where_this_one_ended),
        cmocka_unit_test(limits_open_and_close_around_it),
        cmocka_unit_test(the_larger_sum_is_taken),
    };
    return RUN_TESTS(tests);
}

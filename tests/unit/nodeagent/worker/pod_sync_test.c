#include "tests/test.h"

#include <signal.h>

#include "common/kube/condition.h"
#include "common/mem.h"
#include "nodeagent/worker/pod_status.h"
#include "nodeagent/worker/pod_sync.h"

struct fixture {
    struct pod *pod;
    struct pod_observed observed;
    uint64_t now_ms;
};

static struct fixture *open_pod(const char *meta, const char *spec)
{
    struct fixture *f = NEW(struct fixture);
    struct err err;
    char *text = mem_printf("{\"metadata\":{\"namespace\":\"default\",\"name\":\"p\",\"uid\":\"u1\"%s},\"spec\":%s}", meta, spec);
    if (pod_parse(slice_str(text), &f->pod, &err) < 0)
        fail_msg("%s", err.message);
    mem_free(text);
    f->observed.containers = mem_zalloc(f->pod->container_count * sizeof *f->observed.containers);
    f->now_ms = 1000000;
    return f;
}

static void close_pod(struct fixture *f)
{
    for (size_t i = 0; i < f->pod->container_count; i++)
        pod_observed_release(&f->observed.containers[i]);
    pod_free(f->pod);
    mem_free(f->observed.containers);
    mem_free(f);
}

static struct pod_action next(struct fixture *f, bool gone) { return pod_sync(f->pod, gone, &f->observed, f->now_ms); }

static void expect(struct fixture *f, enum pod_action_kind kind, size_t index)
{
    struct pod_action a = next(f, false);
    assert_int_equal(a.kind, kind);
    assert_int_equal(a.index, index);
}

static void started(struct fixture *f, size_t index)
{
    struct runtime_call call = {.attempt = f->observed.containers[index].attempts, .started_ms = 5};
    pod_observe_start(&f->pod->containers[index], &f->observed.containers[index], &call, f->now_ms);
}

static void ended(struct fixture *f, size_t index, int code)
{
    struct runtime_exit exit = {.code = code};
    pod_observe_end(&f->observed.containers[index], &exit, f->now_ms);
}

static void run_through(struct fixture *f, size_t index)
{
    expect(f, POD_GET_IMAGE, index);
    f->observed.containers[index].image_ready = true;
    expect(f, POD_FETCH, index);
    f->observed.containers[index].fetched = true;
    expect(f, POD_START_CONTAINER, index);
    started(f, index);
}

#define TWO "{\"initContainers\":[{\"name\":\"i\",\"image\":\"a:1\"}],\"containers\":[{\"name\":\"a\",\"image\":\"a:1\"}," \
            "{\"name\":\"b\",\"image\":\"b:1\"}]%s}"

static void init_then_all(void **state)
{
    (void)state;
    char *spec = mem_printf(TWO, "");
    struct fixture *f = open_pod("", spec);
    expect(f, POD_START_SANDBOX, 0);
    f->observed.sandbox = POD_SANDBOX_READY;
    run_through(f, 0);
    assert_int_equal(next(f, false).wait_ms, POD_NEVER);
    assert_string_equal(pod_phase(f->pod, &f->observed), "Pending");
    ended(f, 0, 0);
    run_through(f, 1);
    run_through(f, 2);
    expect(f, POD_WAIT, 0);
    assert_string_equal(pod_phase(f->pod, &f->observed), "Running");
    close_pod(f);
    mem_free(spec);
}

static void crash_loop_doubles_and_resets(void **state)
{
    (void)state;
    struct fixture *f = open_pod("", "{\"containers\":[{\"name\":\"a\",\"image\":\"a:1\"}]}");
    f->observed.sandbox = POD_SANDBOX_READY;
    static const uint64_t waits_ms[] = {0, 10000, 20000, 40000, 80000, 160000, 300000, 300000};
    for (size_t i = 0; i < ARRAY_LEN(waits_ms); i++) {
        run_through(f, 0);
        ended(f, 0, 1);
        if (waits_ms[i] > 0) {
            struct pod_action a = next(f, false);
            assert_int_equal(a.kind, POD_WAIT);
            assert_int_equal(a.wait_ms, waits_ms[i]);
            f->now_ms += waits_ms[i];
        }
    }
    run_through(f, 0);
    f->now_ms += POD_BACKOFF_RESET_MS;
    ended(f, 0, 1);
    expect(f, POD_GET_IMAGE, 0);
    close_pod(f);
}

static void never_and_on_failure(void **state)
{
    (void)state;
    struct fixture *f = open_pod("", "{\"restartPolicy\":\"Never\",\"containers\":[{\"name\":\"a\",\"image\":\"a:1\"}]}");
    f->observed.sandbox = POD_SANDBOX_READY;
    run_through(f, 0);
    ended(f, 0, 3);
    assert_string_equal(pod_phase(f->pod, &f->observed), "Failed");
    expect(f, POD_STOP_SANDBOX, 0);
    f->observed.sandbox = POD_SANDBOX_NONE;
    f->observed.volumes_held = true;
    expect(f, POD_CLEAN, 0);
    pod_backoff_failed(&f->observed.clean_backoff, f->now_ms, false);
    expect(f, POD_RELEASE_VOLUMES, 0); /* neither holds up the other */
    f->observed.volumes_held = false;
    f->now_ms += next(f, false).wait_ms;
    expect(f, POD_CLEAN, 0);
    f->observed.cleaned = true;
    expect(f, POD_WAIT, 0);
    assert_int_equal(next(f, false).wait_ms, POD_NEVER);
    close_pod(f);
    f = open_pod("", "{\"restartPolicy\":\"OnFailure\",\"containers\":[{\"name\":\"a\",\"image\":\"a:1\"}]}");
    f->observed.sandbox = POD_SANDBOX_READY;
    run_through(f, 0);
    ended(f, 0, 3);
    run_through(f, 0);
    ended(f, 0, 0);
    assert_string_equal(pod_phase(f->pod, &f->observed), "Succeeded");
    close_pod(f);
}

static void what_cannot_start_has_ended(void **state)
{
    (void)state;
    static const char *const phases[] = {"Failed", "Running"};
    for (size_t i = 0; i < ARRAY_LEN(phases); i++) {
        struct fixture *f = open_pod("", i == 0 ? "{\"restartPolicy\":\"Never\",\"containers\":[{\"name\":\"a\",\"image\":\"a:1\"}]}"
                                                : "{\"containers\":[{\"name\":\"a\",\"image\":\"a:1\"}]}");
        struct runtime_exit exit = {.code = RUNTIME_UNSTARTED_CODE, .unstarted = true, .finished_ms = 7, .message = "no such file"};
        struct pod_status_options o = {.pod = f->pod, .observed = &f->observed, .host_ip = "1.2.3.4", .now_ms = 1, .accepted_ms = 1};
        struct json_doc *d = json_doc_new();
        f->observed.sandbox = POD_SANDBOX_READY;
        run_through(f, 0);
        pod_observe_end(&f->observed.containers[0], &exit, f->now_ms);
        f->observed.sandbox = POD_SANDBOX_NONE;
        struct json *status = pod_status_build(&o, d);
        struct json *ended = json_at(json_element(json_get(status, "containerStatuses"), 0), "state.terminated");
        assert_slice_equal(json_string_at(status, "phase"), phases[i]);
        assert_slice_equal(json_string_at(ended, "reason"), "StartError");
        assert_slice_equal(json_string_at(ended, "message"), "no such file");
        assert_int_equal(json_int_at(ended, "exitCode", 0), 128);
        json_doc_free(d);
        close_pod(f);
    }
}

/* It starts beside what runs, once, and changes nothing of the pod. */
static void ephemeral_containers(void **state)
{
    (void)state;
    struct fixture *f = open_pod("", "{\"restartPolicy\":\"Always\",\"containers\":[{\"name\":\"a\",\"image\":\"a:1\",\"resources\":"
                                     "{\"limits\":{\"cpu\":\"1\",\"memory\":\"1Mi\"}}}],\"ephemeralContainers\":[{\"name\":\"e\",\"image\":\"b:1\","
                                     "\"targetContainerName\":\"a\"},{\"name\":\"odd\",\"image\":\"b:1\",\"securityContext\":"
                                     "{\"procMount\":\"Unmasked\"}}]}");
    assert_null(f->pod->unsupported);
    assert_non_null(f->pod->containers[2].unsupported);
    assert_string_equal(f->pod->containers[1].target, "a");
    assert_int_equal(f->pod->qos, POD_QOS_GUARANTEED);
    expect(f, POD_START_SANDBOX, 0);
    f->observed.sandbox = POD_SANDBOX_READY;
    run_through(f, 0);
    run_through(f, 1);
    expect(f, POD_WAIT, 0);
    ended(f, 1, 1);
    assert_int_equal(next(f, false).wait_ms, POD_NEVER);
    assert_string_equal(pod_phase(f->pod, &f->observed), "Running");
    struct json_doc *d = json_doc_new();
    struct pod_status_options o = {.pod = f->pod, .observed = &f->observed, .host_ip = "1.2.3.4", .now_ms = 1, .accepted_ms = 1};
    struct json *status = pod_status_build(&o, d), *those = json_get(status, "ephemeralContainerStatuses");
    assert_int_equal(json_size(json_get(status, "containerStatuses")), 1);
    assert_int_equal(json_size(those), 2);
    assert_int_equal(json_int_at(json_element(those, 0), "state.terminated.exitCode", 0), 1);
    assert_slice_equal(json_string_at(json_element(those, 1), "state.waiting.reason"), "Unsupported");
    assert_slice_equal(json_string_at(json_element(json_get(status, "conditions"), 2), "status"), "True");
    json_doc_free(d);
    close_pod(f);
}

static void deletion_takes_term_then_kill(void **state)
{
    (void)state;
    struct fixture *f = open_pod(",\"deletionTimestamp\":\"2026-01-01T00:00:00Z\",\"deletionGracePeriodSeconds\":5",
                                 "{\"containers\":[{\"name\":\"a\",\"image\":\"a:1\"}]}");
    f->observed.sandbox = POD_SANDBOX_READY;
    started(f, 0);
    struct pod_action a = next(f, false);
    assert_int_equal(a.kind, POD_SIGNAL_CONTAINER);
    assert_int_equal(a.signal, SIGTERM);
    f->observed.containers[0].term_sent = true;
    f->observed.containers[0].stop_at_ms = f->observed.containers[0].term_at_ms = f->now_ms;
    a = next(f, false);
    assert_int_equal(a.kind, POD_WAIT);
    assert_int_equal(a.wait_ms, 5000);
    f->now_ms += 5000;
    a = next(f, false);
    assert_int_equal(a.signal, SIGKILL);
    ended(f, 0, 137);
    expect(f, POD_STOP_SANDBOX, 0);
    f->observed.sandbox = POD_SANDBOX_NONE;
    expect(f, POD_REMOVE, 0);
    f->observed.removed = true;
    expect(f, POD_CONFIRM, 0);
    assert_int_equal(next(f, true).kind, POD_FORGET);
    close_pod(f);
}

/* A Job waits for the final phase of its pods. */
static void deleted_before_its_start_it_fails(void **state)
{
    (void)state;
    struct json_doc *d = json_doc_new();
    struct fixture *f = open_pod(",\"deletionTimestamp\":\"2026-01-01T00:00:00Z\"", "{\"containers\":[{\"name\":\"a\",\"image\":\"a:1\"}]}");
    f->observed.sandbox = POD_SANDBOX_READY;
    assert_string_equal(pod_phase(f->pod, &f->observed), "Pending");
    f->observed.sandbox = POD_SANDBOX_NONE;
    struct pod_status_options o = {.pod = f->pod, .observed = &f->observed, .host_ip = "1.2.3.4", .now_ms = 1, .accepted_ms = 1};
    const struct json *status = pod_status_build(&o, d), *container = json_element(json_get(status, "containerStatuses"), 0);
    assert_slice_equal(json_string_at(status, "phase"), "Failed");
    assert_slice_equal(json_string_at(container, "state.terminated.reason"), "ContainerStatusUnknown");
    assert_int_equal(json_int_at(container, "state.terminated.exitCode", 0), 137);
    json_doc_free(d);
    close_pod(f);
}

static void lost_sandbox_is_made_anew(void **state)
{
    (void)state;
    struct fixture *f = open_pod("", "{\"containers\":[{\"name\":\"a\",\"image\":\"a:1\"}]}");
    f->observed.sandbox = POD_SANDBOX_READY;
    run_through(f, 0);
    f->observed.sandbox = POD_SANDBOX_ENDED;
    assert_int_equal(next(f, false).signal, SIGTERM);
    ended(f, 0, 137);
    expect(f, POD_STOP_SANDBOX, 0);
    assert_false(next(f, false).keeps_memory);
    f->observed.sandbox = POD_SANDBOX_NONE;
    expect(f, POD_START_SANDBOX, 0);
    close_pod(f);
}

static void never_runs_no_init_container_twice(void **state)
{
    (void)state;
    char *spec = mem_printf(TWO, ",\"restartPolicy\":\"Never\"");
    for (size_t count = 0; count <= 3; count++) {
        struct fixture *f = open_pod("", spec);
        f->observed.sandbox = POD_SANDBOX_READY;
        for (size_t i = 0; i < count; i++) {
            run_through(f, i);
            ended(f, i, 0);
        }

        f->observed.sandbox = POD_SANDBOX_ENDED;
        expect(f, POD_STOP_SANDBOX, 0);
        f->observed.sandbox = POD_SANDBOX_NONE;
        expect(f, count == 0 ? POD_START_SANDBOX : POD_CLEAN, 0);
        assert_string_equal(pod_phase(f->pod, &f->observed), count == 0 ? "Pending" : count < 3 ? "Failed" : "Succeeded");
        close_pod(f);
    }
    mem_free(spec);
}

static void an_own_restart_policy_gets_a_new_sandbox(void **state)
{
    (void)state;
    struct fixture *f = open_pod("", "{\"restartPolicy\":\"Never\",\"initContainers\":[{\"name\":\"i\"}],"
                                     "\"containers\":[{\"name\":\"a\",\"restartPolicy\":\"OnFailure\"}]}");
    for (size_t i = 0; i < 2; i++) {
        started(f, i);
        ended(f, i, (int)i);
    }
    expect(f, POD_START_SANDBOX, 0);
    close_pod(f);
}

static void memory_is_kept_only_for_another_sandbox(void **state)
{
    (void)state;
    struct fixture *f = open_pod("", "{\"volumes\":[{\"name\":\"v\",\"emptyDir\":{\"medium\":\"Memory\"}}],"
                                     "\"containers\":[{\"name\":\"a\",\"image\":\"a:1\"}]}");
    f->observed.sandbox = POD_SANDBOX_ENDED;
    expect(f, POD_STOP_SANDBOX, 0);
    assert_true(next(f, false).keeps_memory);
    f->observed.sandbox = POD_SANDBOX_NONE;
    f->observed.memory_kept = true;
    expect(f, POD_START_SANDBOX, 0);

    bool *const ends[] = {&f->pod->deleting, &f->observed.expired, &f->observed.terminal, &f->observed.halted};
    for (size_t i = 0; i < ARRAY_LEN(ends); i++) {
        *ends[i] = true;
        expect(f, POD_STOP_SANDBOX, 0);
        assert_false(next(f, false).keeps_memory);
        assert_false(pod_is_finished(f->pod, &f->observed));
        *ends[i] = false;
    }
    close_pod(f);
}

static void unsupported_is_said(void **state)
{
    (void)state;
    struct fixture *f = open_pod("", "{\"volumes\":[{\"name\":\"v\",\"iscsi\":{\"iqn\":\"i\"}}],"
                                     "\"containers\":[{\"name\":\"a\",\"image\":\"a:1\"}]}");
    expect(f, POD_WAIT, 0);
    struct json_doc *d = json_doc_new();
    struct pod_status_options o = {.pod = f->pod, .observed = &f->observed, .host_ip = "1.2.3.4", .now_ms = 1, .accepted_ms = 1};
    struct json *status = pod_status_build(&o, d);
    struct json *waiting = json_at(json_element(json_get(status, "containerStatuses"), 0), "state.waiting");
    assert_slice_equal(json_string_at(waiting, "message"), "volume v of type iscsi is not supported yet");
    json_doc_free(d);
    close_pod(f);
}

static void a_pod_in_the_host_network_has_its_address_before_its_sandbox(void **state)
{
    (void)state;
    struct fixture *f = open_pod("", "{\"containers\":[{\"name\":\"a\",\"image\":\"a:1\"}]}");
    struct json_doc *d = json_doc_new();
    const struct pod_status_options o = {.pod = f->pod, .observed = &f->observed, .host_ip = "1.2.3.4,fd00::4"};
    assert_int_equal(json_type(json_get(pod_status_build(&o, d), "podIP")), JSON_NULL);
    f->pod->host_network = true;
    const struct json *status = pod_status_build(&o, d);
    assert_slice_equal(json_string_at(status, "podIP"), "1.2.3.4");
    assert_true(json_equal(json_get(status, "podIPs"), json_get(status, "hostIPs")));
    json_doc_free(d);
    close_pod(f);
}

static void status_tells_it_all(void **state)
{
    (void)state;
    struct fixture *f = open_pod("", "{\"containers\":[{\"name\":\"a\",\"image\":\"a:1\",\"resources\":{\"requests\":{\"cpu\":\"100m\"}}}]}");
    f->observed.sandbox = POD_SANDBOX_READY;
    memcpy(f->observed.address, "10.0.0.5", 9);
    run_through(f, 0);
    struct json_doc *d = json_doc_new();
    struct pod_status_options o = {.pod = f->pod, .observed = &f->observed, .host_ip = "1.2.3.4",
                                   .now_ms = 1700000000000, .accepted_ms = 1600000000000};
    struct json *status = pod_status_build(&o, d);
    assert_slice_equal(json_string_at(status, "phase"), "Running");
    assert_slice_equal(json_string_at(status, "qosClass"), "Burstable");
    assert_slice_equal(json_string_at(status, "podIP"), "10.0.0.5");
    assert_slice_equal(json_string_at(status, "startTime"), "2020-09-13T12:26:40Z");
    o.previous = status;
    o.now_ms += 5000;
    struct json *again = pod_status_build(&o, d);
    assert_true(json_equal(status, again)); /* transition times stay */
    ended(f, 0, 2);
    f->observed.containers[0].reason[0] = 'C';
    again = pod_status_build(&o, d);
    struct json *c = json_element(json_get(again, "containerStatuses"), 0);
    assert_int_equal(json_int_at(c, "lastState.terminated.exitCode", -1), 2);
    assert_false(json_bool_at(c, "ready", true));
    struct json *ready = json_element(json_get(again, "conditions"), 2);
    assert_slice_equal(json_string_at(ready, "message"), "containers with unready status: [a]");
    f->observed.sandbox = POD_SANDBOX_NONE;
    const struct json *sandbox = json_element(json_get(pod_status_build(&o, d), "conditions"), 0);
    assert_slice_equal(json_string_at(sandbox, "reason"), "PodSandboxNotReady");
    assert_slice_equal(json_string_at(sandbox, "message"), "pod sandbox is not ready");
    json_doc_free(d);
    close_pod(f);
}

#define SIDECAR "{\"restartPolicy\":\"Never\",\"initContainers\":[{\"name\":\"s\",\"image\":\"a:1\",\"restartPolicy\":\"Always\"}," \
                "{\"name\":\"i\",\"image\":\"a:1\"}],\"containers\":[{\"name\":\"m\",\"image\":\"a:1\"}]}"

static void sent(struct fixture *f, size_t index)
{
    struct pod_observed_container *c = &f->observed.containers[index];
    c->term_sent = true;
    c->stop_at_ms = c->term_at_ms = f->now_ms;
}

static void sidecar_goes_on_beside_the_others(void **state)
{
    (void)state;
    struct fixture *f = open_pod("", SIDECAR);
    f->observed.sandbox = POD_SANDBOX_READY;
    run_through(f, 0);
    expect(f, POD_WAIT, 0); /* the next one waits until it has started */
    pod_observe_initialized(f->pod, &f->observed);
    run_through(f, 1);
    ended(f, 0, 0); /* a sidecar always comes back, also while another init container runs */
    run_through(f, 0);
    ended(f, 1, 0);
    assert_true(pod_init_done(f->pod, &f->observed));
    run_through(f, 2);
    assert_string_equal(pod_phase(f->pod, &f->observed), "Running");
    ended(f, 0, 3);
    assert_true(pod_init_done(f->pod, &f->observed));
    f->now_ms += POD_BACKOFF_MAX_MS;
    run_through(f, 0);
    ended(f, 2, 0); /* the work is done: the sidecar is ended gracefully, then the sandbox */
    assert_string_equal(pod_phase(f->pod, &f->observed), "Succeeded");
    struct pod_action a = next(f, false);
    assert_int_equal(a.kind, POD_SIGNAL_CONTAINER);
    assert_int_equal(a.signal, SIGTERM);
    sent(f, 0);
    expect(f, POD_WAIT, 0);
    ended(f, 0, 0);
    expect(f, POD_STOP_SANDBOX, 0);
    pod_observe_sandbox(f->pod, &f->observed);
    assert_false(pod_init_done(f->pod, &f->observed));
    close_pod(f);
}

static void sidecar_stops_last(void **state)
{
    (void)state;
    struct fixture *f = open_pod(",\"deletionTimestamp\":\"2026-01-01T00:00:00Z\",\"deletionGracePeriodSeconds\":5", SIDECAR);
    f->observed.sandbox = POD_SANDBOX_READY;
    started(f, 0);
    started(f, 2);
    struct pod_action a = next(f, false);
    assert_int_equal(a.kind, POD_SIGNAL_CONTAINER);
    assert_int_equal(a.index, 2);
    sent(f, 2);
    expect(f, POD_WAIT, 0);
    f->now_ms += 4000;
    ended(f, 2, 0);
    a = next(f, false);
    assert_int_equal(a.kind, POD_SIGNAL_CONTAINER);
    assert_int_equal(a.index, 0);
    sent(f, 0);
    a = next(f, false);
    assert_int_equal(a.kind, POD_WAIT);
    assert_int_equal(a.wait_ms, POD_TERM_MS_MIN); /* one second of the pod's is left: the least counts */
    f->now_ms += POD_TERM_MS_MIN;
    assert_int_equal(next(f, false).signal, SIGKILL);
    close_pod(f);
}

static void readiness_gates(void **state)
{
    (void)state;
    struct json_doc *d = json_doc_new();
    static const char *const statuses[] = {"False", "True"};
    for (size_t i = 0; i < 2; i++) {
        char *spec = mem_printf("{\"readinessGates\":[{\"conditionType\":\"x/y\"}],\"containers\":[{\"name\":\"a\",\"image\":\"a:1\"}]},"
                                "\"status\":{\"conditions\":[{\"type\":\"x/y\",\"status\":\"%s\"}]}", statuses[i]);
        struct fixture *f = open_pod("", spec);
        f->observed.sandbox = POD_SANDBOX_READY;
        run_through(f, 0);
        struct pod_status_options o = {.pod = f->pod, .observed = &f->observed, .host_ip = "1.2.3.4", .now_ms = 1, .accepted_ms = 1};
        struct json *conditions = json_get(pod_status_build(&o, d), "conditions");
        assert_slice_equal(json_string_at(json_element(conditions, 2), "type"), "Ready");
        assert_slice_equal(json_string_at(json_element(conditions, 2), "status"), statuses[i]);
        assert_slice_equal(json_string_at(json_element(conditions, 3), "status"), "True");
        assert_slice_equal(json_string_at(json_element(conditions, 5), "type"), "x/y");
        close_pod(f);
        mem_free(spec);
    }
    json_doc_free(d);
}

/* The API's copy of a condition of ours is not somebody else's. */
static void an_evicted_pod_says_so_once(void **state)
{
    (void)state;
    static const struct {
        const char *reason;
        size_t conditions; /* those of every pod, and DisruptionTarget */
    } rows[] = {{"Evicted", 6}, {"Terminated", 6}, {"NodeShutdown", 5}};
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct json_doc *d = json_doc_new();
        struct fixture *f = open_pod("", i == 2 ? "{\"containers\":[{\"name\":\"a\",\"image\":\"a:1\"}]}"
                                                : "{\"containers\":[{\"name\":\"a\",\"image\":\"a:1\"}]},"
                                                  "\"status\":{\"conditions\":[{\"type\":\"DisruptionTarget\",\"status\":\"True\"}]}");
        struct pod_status_options o = {.pod = f->pod, .observed = &f->observed, .host_ip = "1.2.3.4", .now_ms = 1, .accepted_ms = 1};
        f->observed.expired = true;
        f->observed.evicted[0] = 'x';
        f->observed.evicted_reason = rows[i].reason;
        struct json *status = pod_status_build(&o, d);
        assert_slice_equal(json_string_at(status, "reason"), rows[i].reason);
        assert_int_equal(json_size(json_get(status, "conditions")), rows[i].conditions);
        close_pod(f);
        json_doc_free(d);
    }
}

/* What storage drivers have mounted is taken back once nothing of the pod runs, also when the pod stays listed. */
static void volumes_of_drivers_are_released(void **state)
{
    (void)state;
    struct fixture *f = open_pod("", "{\"restartPolicy\":\"Never\",\"containers\":[{\"name\":\"a\",\"image\":\"i\"}]}");
    f->observed.sandbox = POD_SANDBOX_READY;
    f->observed.volumes_held = true;
    run_through(f, 0);
    expect(f, POD_WAIT, 0);
    ended(f, 0, 0);
    expect(f, POD_STOP_SANDBOX, 0);
    f->observed.sandbox = POD_SANDBOX_NONE;
    expect(f, POD_CLEAN, 0);
    f->observed.cleaned = true;
    expect(f, POD_RELEASE_VOLUMES, 0);
    f->observed.release_retry_at_ms = f->now_ms + 3000;
    assert_int_equal(next(f, false).wait_ms, 3000);
    f->now_ms += 3000;
    assert_int_equal(next(f, true).kind, POD_RELEASE_VOLUMES);
    f->observed.volumes_held = false;
    expect(f, POD_WAIT, 0);
    assert_int_equal(next(f, true).kind, POD_REMOVE);
    close_pod(f);
}

static void a_failed_probe_restarts_after_a_clean_exit(void **state)
{
    (void)state;
    struct fixture *f = open_pod("", "{\"restartPolicy\":\"OnFailure\",\"containers\":[{\"name\":\"a\",\"image\":\"a:1\"}]}");
    f->observed.sandbox = POD_SANDBOX_READY;
    started(f, 0);
    memcpy(f->observed.containers[0].kill_reason, POD_NOT_LIVE, sizeof POD_NOT_LIVE);
    ended(f, 0, 0);
    assert_string_equal(pod_phase(f->pod, &f->observed), "Running");
    run_through(f, 0);
    ended(f, 0, 0);
    assert_string_equal(pod_phase(f->pod, &f->observed), "Succeeded");
    close_pod(f);
}

static void a_new_image_ends_the_back_off(void **state)
{
    (void)state;
    struct fixture *f = open_pod("", "{\"containers\":[{\"name\":\"a\",\"image\":\"a:1\"}]}");
    struct fixture *changed = open_pod("", "{\"containers\":[{\"name\":\"a\",\"image\":\"a:2\"}]}");
    f->observed.sandbox = POD_SANDBOX_READY;
    for (int i = 0; i < 2; i++) {
        run_through(f, 0);
        ended(f, 0, 1);
    }
    pod_observe_images(f->pod, f->pod, &f->observed);
    expect(f, POD_WAIT, 0);
    pod_observe_images(f->pod, changed->pod, &f->observed);
    expect(f, POD_GET_IMAGE, 0);
    close_pod(changed);
    close_pod(f);
}

#define RULE(action, operator, code) "{\"action\":\"" action "\",\"exitCodes\":{\"operator\":\"" operator "\",\"values\":[" code "]}}"
#define OWN_POLICY(policy, rules) ",\"restartPolicy\":\"" policy "\",\"restartPolicyRules\":[" rules "]"

static void a_container_has_its_own_policy_and_rules(void **state)
{
    (void)state;
    static const struct {
        const char *of_pod, *own;
        int code;
        const char *phase;
    } rows[] = {
        {"Always", OWN_POLICY("Never", ""), 0, "Succeeded"},
        {"Always", OWN_POLICY("Never", ""), 1, "Failed"},
        {"Never", OWN_POLICY("Always", ""), 0, "Running"},
        {"Never", OWN_POLICY("OnFailure", ""), 1, "Running"},
        {"Never", OWN_POLICY("Never", RULE("Restart", "In", "41,42")), 42, "Running"},
        {"Never", OWN_POLICY("Never", RULE("Restart", "In", "41,42")), 1, "Failed"},
        {"Never", OWN_POLICY("Never", RULE("Restart", "NotIn", "1")), 0, "Running"},
        {"Never", OWN_POLICY("Never", RULE("Restart", "In", "2") "," RULE("RestartAllContainers", "NotIn", "0")), 2, "Running"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        char *spec = mem_printf("{\"restartPolicy\":\"%s\",\"containers\":[{\"name\":\"a\"%s}]}", rows[i].of_pod, rows[i].own);
        struct fixture *f = open_pod("", spec);
        f->observed.sandbox = POD_SANDBOX_READY;
        run_through(f, 0);
        ended(f, 0, rows[i].code);
        pod_observe_rules(f->pod, &f->observed);
        assert_string_equal(pod_phase(f->pod, &f->observed), rows[i].phase);
        expect(f, strcmp(rows[i].phase, "Running") == 0 ? POD_GET_IMAGE : POD_STOP_SANDBOX, 0);
        close_pod(f);
        mem_free(spec);
    }
}

static void all_containers_restart_in_place(void **state)
{
    (void)state;
    struct fixture *f = open_pod("", "{\"restartPolicy\":\"Never\",\"initContainers\":[{\"name\":\"i\"}],\"containers\":[{\"name\":\"a\"},"
                                     "{\"name\":\"b\"" OWN_POLICY("Never", RULE("RestartAllContainers", "In", "42")) "}]}");
    struct json_doc *d = json_doc_new();
    struct pod_status_options o = {.pod = f->pod, .observed = &f->observed, .host_ip = "1.2.3.4", .now_ms = 1, .accepted_ms = 1};
    f->observed.sandbox = POD_SANDBOX_READY;
    run_through(f, 0);
    ended(f, 0, 0);
    run_through(f, 1);
    run_through(f, 2);
    ended(f, 2, 42);
    pod_observe_rules(f->pod, &f->observed);
    expect(f, POD_SIGNAL_CONTAINER, 1);
    assert_int_equal(next(f, false).signal, SIGTERM);
    sent(f, 1);
    f->now_ms += POD_TERM_MS_MIN;
    assert_int_equal(next(f, false).signal, SIGKILL);
    ended(f, 1, 137);
    o.previous = pod_status_build(&o, d);
    assert_slice_equal(json_string_at(o.previous, "phase"), "Running");
    assert_slice_equal(json_string_at(condition_find(o.previous, "AllContainersRestarting"), "reason"), "RestartAllContainersStarted");
    expect(f, POD_RESET_ALL, 0);
    pod_observe_reset(f->pod, &f->observed);
    pod_observe_rules(f->pod, &f->observed);
    const struct json *status = pod_status_build(&o, d), *victim = json_element(json_get(status, "containerStatuses"), 0);
    assert_slice_equal(json_string_at(condition_find(status, "AllContainersRestarting"), "status"), "False");
    assert_slice_equal(json_string_at(condition_find(status, "Initialized"), "status"), "True");
    assert_slice_equal(json_string_at(victim, "state.waiting.reason"), "RestartingAllContainers");
    assert_slice_equal(json_string_at(victim, "lastState.terminated.reason"), "RestartingAllContainers");
    run_through(f, 0);
    ended(f, 0, 0);
    run_through(f, 1);
    run_through(f, 2);
    json_doc_free(d);
    close_pod(f);
}

static struct fixture *after_a_quick_exit(void)
{
    struct fixture *f = open_pod("", "{\"containers\":[{\"name\":\"a\"" OWN_POLICY("Never", RULE("RestartAllContainers", "In", "42")) "},"
                                     "{\"name\":\"b\"},{\"name\":\"c\"}]}");
    f->observed.sandbox = POD_SANDBOX_READY;
    run_through(f, 0);
    ended(f, 0, 42);
    pod_observe_rules(f->pod, &f->observed);
    return f;
}

/* Kubernetes' test "should restart all containers on regular container exit" expects a restart of the later containers. */
static void all_containers_start_before_they_restart(void **state)
{
    (void)state;
    struct fixture *f = after_a_quick_exit();
    run_through(f, 1);
    f->observed.containers[1].post_starting = true;
    expect(f, POD_WAIT, 0);
    f->observed.containers[1].post_starting = false;
    run_through(f, 2);
    expect(f, POD_SIGNAL_CONTAINER, 1);
    ended(f, 1, 137);
    expect(f, POD_SIGNAL_CONTAINER, 2);
    ended(f, 2, 137);
    expect(f, POD_RESET_ALL, 0);
    close_pod(f);
}

static void a_missing_image_does_not_hold_up_the_restart_of_all(void **state)
{
    (void)state;
    struct fixture *f = after_a_quick_exit();
    expect(f, POD_GET_IMAGE, 1);
    pod_backoff_failed(&f->observed.containers[1].image_backoff, f->now_ms, false);
    run_through(f, 2);
    expect(f, POD_SIGNAL_CONTAINER, 2);
    ended(f, 2, 137);
    expect(f, POD_RESET_ALL, 0);
    close_pod(f);
}

static void only_the_signal_of_a_sidecar_waits(void **state)
{
    (void)state;
    struct fixture *f = open_pod(",\"deletionTimestamp\":\"2026-01-01T00:00:00Z\",\"deletionGracePeriodSeconds\":15", SIDECAR);
    f->pod->containers[0].pre_stop.kind = POD_HANDLER_EXEC;
    f->observed.sandbox = POD_SANDBOX_READY;
    started(f, 0);
    started(f, 2);
    expect(f, POD_PRE_STOP, 0);
    f->observed.containers[0].pre_stop = POD_HOOK_OVER;
    f->observed.containers[0].stop_at_ms = f->now_ms;
    expect(f, POD_SIGNAL_CONTAINER, 2);
    sent(f, 2);
    expect(f, POD_WAIT, 0);
    ended(f, 2, 0);
    expect(f, POD_SIGNAL_CONTAINER, 0);
    close_pod(f);
}

static void ephemeral_containers_keep_their_indexes(void **state)
{
    (void)state;
    struct fixture *known = open_pod("", "{\"containers\":[{\"name\":\"m\"}],\"ephemeralContainers\":[{\"name\":\"a\"},{\"name\":\"b\"}]}");
    struct fixture *f = open_pod("", "{\"containers\":[{\"name\":\"m\"}],\"ephemeralContainers\":[{\"name\":\"c\"},{\"name\":\"b\"},{\"name\":\"a\"}]}");
    f->pod->unsupported = "forbidden sysctl";
    f->pod = pod_order_like(f->pod, known->pod);
    for (size_t i = 0; i < 4; i++)
        assert_int_equal(f->pod->containers[i].name[0], "mabc"[i]);
    assert_string_equal(f->pod->unsupported, "forbidden sysctl");
    close_pod(known);
    close_pod(f);
}

#define DELETED(seconds) ",\"deletionTimestamp\":\"2026-01-01T00:00:00Z\",\"deletionGracePeriodSeconds\":" #seconds

static void term_comes_first_without_a_grace_period(UNUSED void **state)
{
    for (int is_evicted = 0; is_evicted < 2; is_evicted++) {
        struct fixture *f = open_pod(is_evicted ? DELETED(600) : DELETED(0), SIDECAR);
        f->observed.sandbox = POD_SANDBOX_READY;
        f->observed.stop_by_ms = is_evicted ? f->now_ms + POD_GRACE_MS_MIN : 0;
        started(f, 0);
        started(f, 2);
        expect(f, POD_SIGNAL_CONTAINER, 2);
        assert_int_equal(next(f, false).signal, SIGTERM);
        sent(f, 2);

        assert_int_equal(next(f, false).wait_ms, 1000);
        f->now_ms += 1000;
        expect(f, POD_SIGNAL_CONTAINER, 0); /* the sidecar no longer waits for its turn */
        sent(f, 0);

        assert_int_equal(next(f, false).wait_ms, 1000);
        f->now_ms += 1000;
        expect(f, POD_SIGNAL_CONTAINER, 2);
        assert_int_equal(next(f, false).signal, SIGKILL);
        close_pod(f);
    }
}

static void fail_liveness(struct fixture *f, size_t index)
{
    started(f, index);
    memcpy(f->observed.containers[index].kill_reason, POD_NOT_LIVE, sizeof POD_NOT_LIVE);
    sent(f, index);
    ended(f, index, 0);
}

static void the_lifetime_counts_as_back_off_after_a_failed_probe(UNUSED void **state)
{
    struct fixture *f = open_pod("", "{\"containers\":[{\"name\":\"a\"}]}");
    f->observed.sandbox = POD_SANDBOX_READY;
    for (int i = 0; i < 4; i++) {
        expect(f, POD_GET_IMAGE, 0);
        f->now_ms += 30000;
        fail_liveness(f, 0);
    }
    assert_int_equal(next(f, false).wait_ms, 40000);
    close_pod(f);
}

static void an_earlier_stop_does_not_use_up_the_grace_of_a_sidecar(UNUSED void **state)
{
    struct fixture *f = open_pod(DELETED(30), SIDECAR);
    f->observed.sandbox = POD_SANDBOX_READY;
    started(f, 0);
    fail_liveness(f, 2);

    f->now_ms += 100000;
    sent(f, 0);
    assert_int_equal(next(f, false).wait_ms, 30000);
    close_pod(f);
}

static void statuses_are_sorted_and_no_restarting_container_looks_final(UNUSED void **state)
{
    struct fixture *f = open_pod("", "{\"restartPolicy\":\"OnFailure\",\"containers\":[{\"name\":\"z\"},{\"name\":\"a\"}]}");
    const struct pod_status_options o = {.pod = f->pod, .observed = &f->observed, .host_ip = "1.2.3.4"};
    struct json_doc *d = json_doc_new();
    fail_liveness(f, 1);

    const struct json *first = json_element(json_get(pod_status_build(&o, d), "containerStatuses"), 0);
    assert_slice_equal(json_string_at(first, "name"), "a");
    assert_null(json_at(first, "state.terminated"));
    assert_non_null(json_at(first, "lastState.terminated"));
    json_doc_free(d);
    close_pod(f);
}

static void an_init_container_fails_by_any_oom_kill(UNUSED void **state)
{
    struct fixture *f = open_pod("", "{\"initContainers\":[{\"name\":\"i\"}],\"containers\":[{\"name\":\"a\"}]}");
    f->observed.sandbox = POD_SANDBOX_READY;
    started(f, 0);
    pod_observe_initialized(f->pod, &f->observed);
    pod_observe_end(&f->observed.containers[0], &(struct runtime_exit){.oom_killed = true}, f->now_ms);
    expect(f, POD_GET_IMAGE, 0);
    close_pod(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_lifetime_counts_as_back_off_after_a_failed_probe),
        cmocka_unit_test(term_comes_first_without_a_grace_period),
        cmocka_unit_test(an_earlier_stop_does_not_use_up_the_grace_of_a_sidecar),
        cmocka_unit_test(statuses_are_sorted_and_no_restarting_container_looks_final),
        cmocka_unit_test(an_init_container_fails_by_any_oom_kill),
        cmocka_unit_test(a_container_has_its_own_policy_and_rules),
        cmocka_unit_test(all_containers_restart_in_place),
        cmocka_unit_test(all_containers_start_before_they_restart),
        cmocka_unit_test(a_missing_image_does_not_hold_up_the_restart_of_all),
        cmocka_unit_test(volumes_of_drivers_are_released),
        cmocka_unit_test(an_evicted_pod_says_so_once),
        cmocka_unit_test(init_then_all),
        cmocka_unit_test(crash_loop_doubles_and_resets),
        cmocka_unit_test(a_new_image_ends_the_back_off),
        cmocka_unit_test(never_and_on_failure),
        cmocka_unit_test(a_failed_probe_restarts_after_a_clean_exit),
        cmocka_unit_test(what_cannot_start_has_ended),
        cmocka_unit_test(ephemeral_containers),
        cmocka_unit_test(deletion_takes_term_then_kill),
        cmocka_unit_test(deleted_before_its_start_it_fails),
        cmocka_unit_test(lost_sandbox_is_made_anew),
        cmocka_unit_test(never_runs_no_init_container_twice),
        cmocka_unit_test(an_own_restart_policy_gets_a_new_sandbox),
        cmocka_unit_test(memory_is_kept_only_for_another_sandbox),
        cmocka_unit_test(unsupported_is_said),
        cmocka_unit_test(status_tells_it_all),
        cmocka_unit_test(a_pod_in_the_host_network_has_its_address_before_its_sandbox),
        cmocka_unit_test(sidecar_goes_on_beside_the_others),
        cmocka_unit_test(sidecar_stops_last),
        cmocka_unit_test(readiness_gates),
        cmocka_unit_test(only_the_signal_of_a_sidecar_waits),
        cmocka_unit_test(ephemeral_containers_keep_their_indexes),
    };
    return RUN_TESTS(tests);
}

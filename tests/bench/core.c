/* Processor time of the apiserver's request core alone, over an in-process store, without sockets: what a change costs
 * or saves is seen even on a busy machine, and to the instruction under valgrind --tool=callgrind.
 *   build/release/bench_core (ROUNDS=2000)      prints microseconds of processor time a request */
#include "tests/support/api/api_fixture.h"

#include <stdio.h>
#include <time.h>

static double cpu_us(void)
{
    struct timespec t;
    (void)clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t); /* this clock is always there */
    return (double)t.tv_sec * 1e6 + (double)t.tv_nsec / 1e3;
}

static void pod_body(int i, struct buf *out)
{
    buf_printf(out,
               "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"metadata\":{\"name\":\"p%06d\",\"labels\":{\"app\":\"bench\"}"
               "},\"spec\":{"
               "\"schedulerName\":\"bench\",\"containers\":[{\"name\":\"main\",\"image\":\"registry.local/team/"
               "service:1.27.3\","
               "\"ports\":[{\"containerPort\":8080}],\"resources\":{\"requests\":{\"cpu\":\"100m\",\"memory\":"
               "\"128Mi\"}},\"env\":[",
               i);
    for (int v = 0; v < 16; v++)
        buf_printf(out, "%s{\"name\":\"SETTING_%02d\",\"value\":\"a value of the length that values have %02d\"}",
                   v == 0 ? "" : ",", v, v);
    buf_append_str(out,
                   "],\"volumeMounts\":[{\"name\":\"data\",\"mountPath\":\"/data\"}],\"readinessProbe\":{\"httpGet\":{"
                   "\"path\":\"/ready\",\"port\":8080}}}],\"volumes\":[{\"name\":\"data\",\"emptyDir\":{}}]}}");
}

static void status_body(int i, struct buf *out)
{
    buf_printf(
        out,
        "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"metadata\":{\"name\":\"p%06d\"},\"status\":{\"phase\":\"Running\","
        "\"message\":\"%d\",\"conditions\":[{\"type\":\"Ready\",\"status\":\"True\"}],\"podIP\":\"10.1.2.3\"}}",
        i, i);
}

/* What becomes of a pod in tests/bench/scheduler, as controllers, scheduler and hollow nodes send it. */
static void made_body(int i, struct buf *out)
{
    buf_printf(out,
               "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"metadata\":{\"name\":\"d0-6d4b75cb6d-%05d\",\"generateName\":"
               "\"d0-6d4b75cb6d-\",\"namespace\":\"default\",\"labels\":{\"app\":\"d0\",\"pod-template-hash\":"
               "\"6d4b75cb6d\"},\"ownerReferences\":[{\"apiVersion\":\"apps/v1\",\"kind\":\"ReplicaSet\",\"name\":"
               "\"d0-6d4b75cb6d\",\"uid\":\"0b0a8f5e-3c5f-4b53-9d0c-2f6c7e1d8a11\",\"controller\":true,"
               "\"blockOwnerDeletion\":true}]},\"spec\":{\"containers\":[{\"name\":\"c\",\"image\":"
               "\"registry.example/team/app:1.2.3\",\"resources\":{\"requests\":{\"cpu\":\"100m\",\"memory\":"
               "\"128Mi\"}}}]}}",
               i);
}

static void binding_body(int i, struct buf *out)
{
    buf_printf(out,
               "{\"apiVersion\":\"v1\",\"kind\":\"Binding\",\"metadata\":{\"name\":\"d0-6d4b75cb6d-%05d\",\"namespace\":"
               "\"default\"},\"target\":{\"kind\":\"Node\",\"name\":\"hollow-%d\"}}",
               i, i % 1000);
}

static void event_body(int i, struct buf *out)
{
    buf_printf(out,
               "{\"apiVersion\":\"v1\",\"kind\":\"Event\",\"metadata\":{\"name\":\"d0-6d4b75cb6d-%05d.18a1b2c3d4e5f\","
               "\"namespace\":\"default\",\"annotations\":{\"keelson.dev/decision\":\"hollow-%d has the highest score, "
               "NodeResourcesFit 91 of 100, ImageLocality 0 of 100; 1000 of 1000 nodes fit\"}},\"involvedObject\":{\"kind\":"
               "\"Pod\",\"namespace\":\"default\",\"name\":\"d0-6d4b75cb6d-%05d\",\"apiVersion\":\"v1\"},\"reason\":"
               "\"Scheduled\",\"message\":\"Successfully assigned default/d0-6d4b75cb6d-%05d to hollow-%d\",\"type\":"
               "\"Normal\",\"count\":1,\"source\":{\"component\":\"default-scheduler\"},\"firstTimestamp\":"
               "\"2026-01-01T00:00:00Z\",\"lastTimestamp\":\"2026-01-01T00:00:00Z\"}",
               i, i % 1000, i, i, i % 1000);
}

static void running_body(int i, struct buf *out)
{
    static const char *const conditions[] = {"Initialized", "PodReadyToStartContainers", "Ready", "ContainersReady"};
    buf_append_str(out, "{\"status\":{\"phase\":\"Running\",\"conditions\":[");
    for (size_t n = 0; n < ARRAY_LEN(conditions); n++)
        buf_printf(out, "%s{\"type\":\"%s\",\"status\":\"True\",\"lastTransitionTime\":\"2026-01-01T00:00:00Z\"}",
                   n == 0 ? "" : ",", conditions[n]);
    buf_printf(out,
               "],\"hostIP\":\"198.18.0.1\",\"hostIPs\":[{\"ip\":\"198.18.0.1\"}],\"podIP\":\"100.64.%d.%d\",\"podIPs\":"
               "[{\"ip\":\"100.64.%d.%d\"}],\"startTime\":\"2026-01-01T00:00:00Z\",\"containerStatuses\":[{\"name\":\"c\","
               "\"image\":\"registry.example/team/app:1.2.3\",\"imageID\":\"registry.example/team/app:1.2.3\",\"ready\":"
               "true,\"started\":true,\"restartCount\":0,\"state\":{\"running\":{\"startedAt\":"
               "\"2026-01-01T00:00:00Z\"}}}]}}",
               i / 250, i % 250, i / 250, i % 250);
}

static void map_body(int i, struct buf *out)
{
    buf_printf(out, "{\"metadata\":{\"generateName\":\"m\"},\"data\":{\"k\":\"%d\"}}", i);
}

static void no_body(UNUSED int i, struct buf *out) { buf_append_str(out, ""); }

#define DEFAULT "/api/v1/namespaces/default/"
#define PODS DEFAULT "pods"

/* `path`: of pods, with the slash that the pod's name follows. */
static void step(struct fixture *f, const char *title, int rounds, const char *verb, const char *path,
                 void (*body)(int, struct buf *), int expected)
{
    const char *type = strcmp(verb, "PATCH") == 0 ? "application/strategic-merge-patch+json" : NULL;
    double took = 0;
    for (int i = 0; i < rounds; i++) {
        struct buf line = {0}, text = {0};
        struct client c = {.status = 0};
        if (strncmp(title, "tenant", 6) == 0)
            memcpy(c.peer.common_name, title, 6);
        buf_printf(&line, "%s " DEFAULT "%s", verb, path);
        if (line.data[line.size - 1] == '/')
            buf_printf(&line, "d0-6d4b75cb6d-%05d%s", i, strcmp(verb, "POST") == 0 ? "/binding" : "/status");
        body(i, &text);
        double before = cpu_us();
        client_send(f, &c, line.data, "application/json", type, buf_slice(&text));
        took += cpu_us() - before;
        assert_int_equal(c.status, expected);
        client_release(&c);
        buf_release(&line);
        buf_release(&text);
    }
    printf("%-12s %8.1f us\n", title, took / rounds);
}

static void run(struct fixture *f, const char *title, int rounds, const char *verb, const char *suffix, bool named,
                void (*body)(int, struct buf *), int expected)
{
    double took = 0;
    for (int i = 0; i < rounds; i++) {
        struct buf line = {0}, text = {0};
        struct client c = {.status = 0};
        buf_printf(&line, "%s " PODS, verb);
        if (named)
            buf_printf(&line, "/p%06d%s", i, suffix);
        buf_append(&text, "", 0);
        if (body != NULL)
            body(i, &text);
        double before = cpu_us();
        client_send(f, &c, line.data, "application/json", NULL, buf_slice(&text));
        took += cpu_us() - before;
        assert_int_equal(c.status, expected);
        client_release(&c);
        buf_release(&line);
        buf_release(&text);
    }
    printf("%-12s %8.1f us\n", title, took / rounds);
}

static void measure(void **state)
{
    struct fixture *f = *state;
    const char *wanted = getenv("ROUNDS");
    int rounds = wanted == NULL ? 2000 : (int)strtol(wanted, NULL, 10);
    run(f, "create", rounds, "POST", "", false, pod_body, 201);
    run(f, "status", rounds, "PUT", "/status", true, status_body, 200);
    run(f, "get", rounds, "GET", "", true, NULL, 200);
    run(f, "list", 20, "GET", "", false, NULL, 200);
    run(f, "delete", rounds, "DELETE", "?gracePeriodSeconds=0", true, NULL, 200);
    step(f, "made", rounds, "POST", "pods", made_body, 201);
    step(f, "bound", rounds, "POST", "pods/", binding_body, 201);
    step(f, "its event", rounds, "POST", "events", event_body, 201);
    step(f, "runs", rounds, "PATCH", "pods/", running_body, 200);
    assert_int_equal(ask(f, "POST /apis/rbac.authorization.k8s.io/v1/namespaces/default/rolebindings",
                         "{\"metadata\":{\"name\":\"t\"},\"subjects\":[{\"kind\":\"User\",\"name\":\"tenant\"}],"
                         "\"roleRef\":{\"kind\":\"ClusterRole\",\"name\":\"edit\"}}", NULL, NULL), 201);
    step(f, "small", rounds, "POST", "configmaps", map_body, 201);
    step(f, "tenant small", rounds, "POST", "configmaps", map_body, 201);
    step(f, "tenant get", rounds, "GET", "pods/d0-6d4b75cb6d-00000", no_body, 200);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test_setup_teardown(measure, setup, teardown)};
    return RUN_TESTS(tests);
}

/* Sends the main requests to the API server's request core, over an in-process store and without sockets.
 * tests/budgets/run counts the instructions between counting_begins and counting_ends. For each request, this prints
 * "measured NAME ROUNDS BYTES", with the sum of the rounds' peaks of heap memory. */
#define FIXTURE_JOB_WEIGHT_MIN 0
#include "tests/support/api/api_fixture.h"

#include "apiserver/request/protobuf.h"
#include "tests/cost/steps.h"

#include <stdio.h>

#define OBJECTS 100
#define LISTS 5
#define VARIABLES 16
#define PODS "/api/v1/namespaces/default/pods"
#define JSON "application/json"
#define PROTOBUF "application/vnd.kubernetes.protobuf"
#define APPLY "application/apply-patch+yaml"
#define STREAMING "?watch=1&sendInitialEvents=1&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=1"
#define RESUMING "?watch=1&resourceVersion=2&catchUp=true"
#define AS(kind) ";as=" kind ";v=v1;g=meta.k8s.io"

static int64_t held_bytes, peak_bytes;

void steps_add_bytes(int64_t bytes)
{
    held_bytes += bytes;
    peak_bytes = MAX(peak_bytes, held_bytes);
}

/* Their bodies differ, so that the compiler does not merge them. */
static volatile bool is_counting;
static __attribute__((noinline)) void counting_begins(void) { is_counting = true; }
static __attribute__((noinline)) void counting_ends(void) { is_counting = false; }

static void pod(int number, struct buf *out)
{
    buf_printf(out,
               "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"metadata\":{\"name\":\"p%d\",\"labels\":{\"app\":\"shop\"}},"
               "\"spec\":{\"containers\":[{\"name\":\"main\",\"image\":\"shop:1\",\"ports\":[{\"containerPort\":80}],"
               "\"resources\":{\"requests\":{\"cpu\":\"100m\",\"memory\":\"128Mi\"}},\"env\":[",
               number);
    for (int i = 0; i < VARIABLES; i++)
        buf_printf(out, "%s{\"name\":\"SETTING_%d\",\"value\":\"%040d\"}", i == 0 ? "" : ",", i, i);
    buf_append_str(out, "]}]}}");
}

static void pod_in_protobuf(int number, struct buf *out)
{
    struct buf json = {0};
    pod(number, &json);
    assert_true(protobuf_response(buf_slice(&json), out));
    buf_release(&json);
}

static void binding(int number, struct buf *out)
{
    buf_printf(out, "{\"metadata\":{\"name\":\"p%d\"},\"target\":{\"kind\":\"Node\",\"name\":\"node-1\"}}", number);
}

static void running(int number, struct buf *out)
{
    buf_printf(out,
               "{\"status\":{\"phase\":\"Running\",\"podIP\":\"10.1.0.%d\","
               "\"conditions\":[{\"type\":\"Ready\",\"status\":\"True\"}]}}",
               number + 1);
}

/* In their order. A request with a `suffix` names one pod in each round. */
static const struct request {
    const char *name, *line, *suffix, *accept, *type;
    void (*body)(int number, struct buf *out);
    int rounds;
} requests[] = {
    {"create", "POST " PODS, NULL, JSON, JSON, pod, OBJECTS},
    {"bind", "POST " PODS, "/binding", JSON, JSON, binding, OBJECTS},
    {"patch-status", "PATCH " PODS, "/status", JSON, "application/strategic-merge-patch+json", running, OBJECTS},
    {"apply", "PATCH " PODS, "?fieldManager=gitops", JSON, APPLY, pod, OBJECTS},
    {"apply-unchanged", "PATCH " PODS, "?fieldManager=gitops", JSON, APPLY, pod, OBJECTS},
    {"get", "GET " PODS, "", JSON, NULL, NULL, OBJECTS},
    {"get-protobuf", "GET " PODS, "", PROTOBUF, NULL, NULL, OBJECTS},
    {"list", "GET " PODS, NULL, JSON, NULL, NULL, LISTS},
    {"list-gzip", "GET " PODS, NULL, JSON, NULL, NULL, LISTS},
    {"first-protobuf", "GET " PODS, NULL, PROTOBUF, NULL, NULL, 1},
    {"list-protobuf", "GET " PODS, NULL, PROTOBUF, NULL, NULL, LISTS},
    {"list-metadata", "GET " PODS, NULL, PROTOBUF AS("PartialObjectMetadataList"), NULL, NULL, LISTS},
    {"list-table", "GET " PODS, NULL, JSON AS("Table"), NULL, NULL, LISTS},
    {"list-streaming", "GET " PODS STREAMING, NULL, PROTOBUF, NULL, NULL, LISTS},
    {"list-empty-node", "GET " PODS "?fieldSelector=spec.nodeName%3Dnode-2", NULL, JSON, NULL, NULL, LISTS},
    {"resume-node", "GET " PODS RESUMING "&fieldSelector=spec.nodeName%3Dnode-2", NULL, JSON, NULL, NULL, LISTS},
    {"delete", "DELETE " PODS, "?gracePeriodSeconds=0", JSON, NULL, NULL, OBJECTS},
    {"create-protobuf", "POST " PODS, NULL, PROTOBUF, PROTOBUF, pod_in_protobuf, OBJECTS},
};

struct prepared {
    struct buf line, body;
};

static struct prepared prepare(const struct request *r, int number)
{
    struct prepared p = {0};
    buf_append_str(&p.line, r->line);
    if (r->suffix != NULL)
        buf_printf(&p.line, "/p%d%s", number, r->suffix);
    if (r->body != NULL)
        r->body(number, &p.body);
    return p;
}

/* Returns the peak of the heap, above its size before the request. */
static int64_t send_one(struct fixture *f, const struct request *r, struct prepared *p)
{
    struct client c = {.status = 0};
    const bool watches = strstr(r->line, "?watch=") != NULL;
    if (strstr(r->name, "gzip") != NULL)
        c.headers[c.header_count++] = (struct http_header){SLICE("Accept-Encoding"), SLICE("gzip")};

    held_bytes = peak_bytes = 0;
    client_send(f, &c, p->line.data, r->accept, r->type, buf_slice(&p->body));
    const bool is_whole =
        watches ? memmem(c.answer.data, c.answer.size, "BOOKMARK", strlen("BOOKMARK")) != NULL : c.ended;
    if (!is_whole || c.status / 100 != 2)
        fail_msg("%s: %d %s", r->name, c.status, c.answer.data);

    if (watches)
        c.x.gone(&c.x);
    client_release(&c);
    buf_release(&p->line);
    buf_release(&p->body);
    return peak_bytes;
}

static void measure(void **state)
{
    direct_run_ms(&((struct fixture *)*state)->d, 10000); /* a new server prepares its OpenAPI documents */
    for (const struct request *r = requests; r < requests + ARRAY_LEN(requests); r++) {
        struct prepared prepared[OBJECTS];
        int64_t bytes = 0;
        for (int i = 0; i < r->rounds; i++)
            prepared[i] = prepare(r, i);

        counting_begins();
        for (int i = 0; i < r->rounds; i++)
            bytes += send_one(*state, r, &prepared[i]);
        counting_ends();
        printf("measured %s %d %lld\n", r->name, r->rounds, (long long)bytes);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test_setup_teardown(measure, setup, teardown)};
    return RUN_TESTS(tests);
}

/* Every row of API_LIMITS is met here: by what it is met, what the client is answered, and that /metrics counts it. The
 * last test names the rows for which none does. Those of the front (http_limits_test.c meets them) are counted by the
 * apiserver. */
#include "tests/support/api/api_fixture.h"
#include "tests/support/api/fake_node.h"

#include <malloc.h>

#include "apiserver/fields/limits.h"
#include "common/mem.h"

#include <stdlib.h>

#define MAPS "/api/v1/namespaces/default/configmaps"
#define STRATEGIC "application/strategic-merge-patch+json"

static const char *const names[LIMIT_COUNT] = {
#define X(limit, name) [limit] = name,
    API_LIMITS(X)
#undef X
};
static bool asserted[LIMIT_COUNT]; /* by any test */

/* As a client sees it. */
static int64_t hits_named(struct fixture *f, const char *name)
{
    struct client c = {.status = 0};
    char line[96];
    client_send(f, &c, "GET /metrics", NULL, NULL, SLICE(""));
    assert_int_equal(c.status, 200);
    (void)snprintf(line, sizeof line, "\napiserver_limit_hits_total{limit=\"%s\"} ", name); /* names are short */
    const char *found = strstr(c.answer.data, line);
    if (found == NULL)
        fail_msg("/metrics does not show %s", name);
    int64_t n = strtoll(found + strlen(line), NULL, 10);
    client_release(&c);
    return n;
}

static int64_t hits(struct fixture *f, enum limit which) { return hits_named(f, names[which]); }

/* `times` since the start, and no other bound with it. */
static void assert_hits(struct fixture *f, enum limit which, int64_t times)
{
    for (enum limit i = LIMIT_NONE + 1; i < LIMIT_COUNT; i++) {
        if (hits(f, i) != (i == which ? times : 0))
            fail_msg("%s was counted %lld times", names[i], (long long)hits(f, i));
    }
    asserted[which] = true;
}

static void assert_status(const struct client *c, int code, const char *reason, const char *message)
{
    struct json_doc *d = json_doc_new();
    struct json *v;
    assert_true(c->answered);
    if (c->status != code)
        fail_msg("%d, not %d: %s", c->status, code, c->answer.data);
    assert_ok(json_parse(d, buf_slice(&c->answer), &v, NULL));
    assert_slice_equal(json_string_at(v, "kind"), "Status");
    assert_int_equal(json_int_at(v, "code", 0), code);
    assert_slice_equal(json_string_at(v, "reason"), reason);
    assert_string_equal(json_string_at(v, "message").data, message);
    json_doc_free(d);
}

static void refused(struct fixture *f, const char *line, const char *type, struct slice body, int code,
                    const char *reason, const char *message)
{
    struct client c = {.status = 0};
    client_send(f, &c, line, "application/json", type, body);
    direct_run_ms(&f->d, FRESH_WAIT_MS + 100); /* as long as anything here waits */
    assert_status(&c, code, reason, message);
    client_release(&c);
}

static void put_letters(struct fixture *f, const char *line, const char *name, size_t bytes, char letter, int expected)
{
    struct buf body = {0};
    buf_printf(&body, "{\"metadata\":{\"name\":\"%s\"},\"data\":{\"a\":\"", name);
    for (size_t i = 0; i < bytes; i++)
        buf_append_char(&body, letter);
    buf_append_str(&body, "\"}}");
    assert_int_equal(ask(f, line, body.data, NULL, NULL), expected);
    buf_release(&body);
}

static void put_map(struct fixture *f, const char *name, size_t bytes)
{
    put_letters(f, "POST " MAPS, name, bytes, 'a', 201);
}

static int setup_small(void **state)
{
    struct fixture *f = NEW(struct fixture);
    direct_init(&f->d);
    struct apiserver_options o = {.store = (struct store_client *)&f->d, .requests_max = 4, .delete_collection_max = 2,
                                  .events_bytes_max = 8000000};
    assert_ok(apiserver_new(&f->d.env, &o, &f->api, NULL));
    direct_run_ms(&f->d, 3000);
    assert_true(apiserver_ready(f->api));
    *state = f;
    return 0;
}

static void front(void **state)
{
    static const enum limit limits[HTTP_LIMIT_HTTP2] = {LIMIT_BODY_BYTES,  LIMIT_HEADER_BYTES, LIMIT_HEADERS,
                                                        LIMIT_CONNECTIONS, LIMIT_TUNNELS,      LIMIT_SLOW_HEAD,
                                                        LIMIT_SLOW_BODY,   LIMIT_SLOW_READER,  LIMIT_BODY_SHARE,
                                                        LIMIT_CONNECTION_SHARE};
    struct fixture *f = *state;
    for (size_t i = 0; i < HTTP_LIMIT_HTTP2; i++) {
        api_front_limit(f->api, (enum http_server_limit)i);
        for (size_t k = 0; k < HTTP_LIMIT_HTTP2; k++)
            assert_int_equal(hits(f, limits[k]), k <= i);
        asserted[limits[i]] = true;
    }
#define X(limit, name) name,
    static const char *const http2[] = {HTTP2_LIMITS(X)};
#undef X
    for (size_t i = 0; i < HTTP2_LIMIT_COUNT; i++) {
        assert_int_equal(hits_named(f, http2[i]), 0);
        api_front_limit(f->api, (enum http_server_limit)(HTTP_LIMIT_HTTP2 + i));
        assert_int_equal(hits_named(f, http2[i]), 1);
    }
}

static void grant_everybody(struct fixture *f, const char *group)
{
    char *binding = mem_printf("{\"metadata\":{\"name\":\"%s\"},\"roleRef\":{\"kind\":\"ClusterRole\",\"name\":\"cluster-admin\"},"
                               "\"subjects\":[{\"kind\":\"Group\",\"name\":\"%s\"}]}", group, group);
    assert_int_equal(ask(f, "POST /apis/rbac.authorization.k8s.io/v1/clusterrolebindings", binding, NULL, NULL), 201);
    mem_free(binding);
}

static void send_as(struct fixture *f, struct client *c, const char *user, const char *line)
{
    (void)snprintf(c->peer.common_name, sizeof c->peer.common_name, "%s", user);
    client_send(f, c, line, NULL, NULL, SLICE(""));
}

static int status_as(struct fixture *f, const char *user, const char *line)
{
    struct client c = {.status = 0};
    send_as(f, &c, user, line);
    client_release(&c);
    return c.status;
}

/* Of four open requests the first holder gets two. Watches count like any other request. */
static void requests(void **state)
{
    static const struct {
        const char *user;
        int status;
    } watchers[] = {{"system:serviceaccount:a:one", 200}, {"system:serviceaccount:a:two", 200}, {"system:serviceaccount:a:three", 429},
                    {"jane", 200}, {"jane", 429}, {"system:serviceaccount:b:one", 200}, {"joe", 429},
                    {"", 200} /* the administrator */, {"system:kube-controller-manager", 200}};
    struct fixture *f = *state;
    struct client watches[ARRAY_LEN(watchers)] = {{.status = 0}};
    grant_everybody(f, "system:authenticated");
    for (size_t i = 0; i < ARRAY_LEN(watches); i++) {
        send_as(f, &watches[i], watchers[i].user, "GET " MAPS "?watch=1");
        assert_int_equal(watches[i].status, watchers[i].status);
    }
    assert_status(&watches[2], 429, "TooManyRequests", "Too many requests, please try again later.");
    assert_non_null(strstr(watches[2].answer.data, "\"retryAfterSeconds\":1"));
    assert_int_equal(status_as(f, "jane", "GET /livez"), 200);
    assert_int_equal(status_as(f, "jane", "GET /apis/coordination.k8s.io/v1/namespaces/default/leases/none"), 404);
    assert_int_equal(status_as(f, "jane", "GET /apis/coordination.k8s.io/v1/leases?watch=1"), 429);
    for (size_t i = 0; i < ARRAY_LEN(watches); i++) { /* their memory ends with this function */
        if (watches[i].status == 200)
            watches[i].x.gone(&watches[i].x);
        client_release(&watches[i]);
    }
    direct_run_ms(&f->d, 1);
    assert_int_equal(status_as(f, "jane", "GET " MAPS), 200);
    assert_hits(f, LIMIT_REQUESTS, 4);
}

static struct http_caller identified(struct fixture *f, const char *method, const char *user, const char *authorization)
{
    struct net_peer peer = {.organization_count = 0};
    const struct http_header header = {SLICE("Authorization"), slice_str(authorization)};
    struct http_caller caller;
    (void)snprintf(peer.common_name, sizeof peer.common_name, "%s", user);
    api_identify(f->api, &(struct http_request){.method = slice_str(method), .path = SLICE(MAPS), .headers = &header,
                                                .header_count = header.value.size > 0, .peer = *user == '\0' ? NULL : &peer}, &caller);
    return caller;
}

static void callers_are_identified_by_the_head(void **state)
{
    struct fixture *f = *state;
    const struct http_caller account = identified(f, "POST", "system:serviceaccount:a:one", "");
    assert_int_equal(account.trust, HTTP_CALLER_AUTHENTICATED);
    assert_string_equal(account.name, "system:serviceaccount:a");
    assert_int_equal(identified(f, "POST", "", "Bearer wrong").trust, HTTP_CALLER_REFUSED);
    assert_int_equal(identified(f, "POST", "", "").trust, HTTP_CALLER_REFUSED);
    grant_everybody(f, "system:unauthenticated");
    assert_int_equal(identified(f, "POST", "", "").trust, HTTP_CALLER_ANONYMOUS);
    assert_int_equal(identified(f, "GET", "", "").trust, HTTP_CALLER_REFUSED);

    /* A write whose body was dropped is never carried out, even if its caller has been allowed since. */
    struct client c = {.x = {.ops = &client_ops, .request = {.method = SLICE("DELETE"), .path = SLICE(MAPS "/kept")}}};
    put_map(f, "kept", 1);
    api_handle_head(f->api, &c.x);
    direct_run_ms(&f->d, 10);
    assert_int_equal(c.status, 429);
    assert_int_equal(ask(f, "GET " MAPS "/kept", "", NULL, NULL), 200);
    client_release(&c);
}

/* Administrators, such as who asks for the metrics, pass these two. */
static int setup_inflight(void **state)
{
    struct fixture *f = NEW(struct fixture);
    direct_init(&f->d);
    struct apiserver_options o = {.store = (struct store_client *)&f->d, .unfair = true, .reads_max = 1};
    assert_ok(apiserver_new(&f->d.env, &o, &f->api, NULL));
    direct_run_ms(&f->d, 3000);
    assert_true(apiserver_ready(f->api));
    *state = f;
    return 0;
}

static void inflight(void **state)
{
    struct fixture *f = *state;
    struct client first = {.peer = {.common_name = "jane"}}, second = {.peer = {.common_name = "joe"}};
    assert_int_equal(ask(f, "POST /apis/rbac.authorization.k8s.io/v1/clusterrolebindings",
                         "{\"metadata\":{\"name\":\"jane\"},\"roleRef\":{\"apiGroup\":\"rbac.authorization.k8s.io\",\"kind\":\"ClusterRole\","
                         "\"name\":\"view\"},\"subjects\":[{\"apiGroup\":\"rbac.authorization.k8s.io\",\"kind\":\"User\",\"name\":\"jane\"}]}",
                         NULL, NULL),
                     201);
    f->d.mute = true;
    put_map(f, "unheard-of", 1);
    client_send(f, &first, "GET " MAPS, NULL, NULL, SLICE("")); /* waits for that */
    assert_false(first.answered);
    client_send(f, &second, "GET " MAPS, NULL, NULL, SLICE(""));
    assert_status(&second, 429, "TooManyRequests", "Too many requests, please try again later.");
    assert_int_equal(status_as(f, "joe", "GET /livez"), 200);
    first.x.gone(&first.x);
    f->d.mute = false;
    direct_run_ms(&f->d, 1);
    assert_hits(f, LIMIT_FLOW, 1);
    client_release(&first);
    client_release(&second);
}

static void object_bytes(void **state)
{
    struct fixture *f = *state;
    struct buf body = {0};
    buf_append_str(
        &body,
        "{\"metadata\":{\"name\":\"p\"},\"spec\":{\"containers\":[{\"name\":\"a\",\"image\":\"b:1\",\"args\":[\"");
    for (size_t i = 0; i < OBJECT_BYTES_MAX; i++)
        buf_append_char(&body, 'a');
    buf_append_str(&body, "\"]}]}}");
    struct client c = {.status = 0};
    client_send(f, &c, "POST /api/v1/namespaces/default/pods", NULL, NULL, buf_slice(&body));
    assert_int_equal(c.status, 413);
    assert_non_null(strstr(c.answer.data, "\"reason\":\"RequestEntityTooLarge\""));
    assert_non_null(strstr(c.answer.data, "at most 1572864 can be stored"));
    assert_hits(f, LIMIT_OBJECT_BYTES, 1);
    client_release(&c);
    buf_release(&body);
}

static void patch_operations(void **state)
{
    struct fixture *f = *state;
    struct buf body = {0};
    put_map(f, "m", 1);
    for (int i = 0; i <= PATCH_OPERATIONS_MAX; i++)
        buf_printf(&body, "%c{\"op\":\"test\",\"path\":\"/kind\",\"value\":\"ConfigMap\"}", i == 0 ? '[' : ',');
    buf_append_char(&body, ']');
    refused(f, "PATCH " MAPS "/m", "application/json-patch+json", buf_slice(&body), 413, "RequestEntityTooLarge",
            "Request entity too large: The allowed maximum operations in a JSON patch is 10000, got 10001");
    assert_hits(f, LIMIT_PATCH, 1);
    buf_release(&body);
}

static void selector_bytes(void **state)
{
    struct fixture *f = *state;
    struct buf line = {0};
    static const char *const parameters[] = {"labelSelector", "fieldSelector"};
    for (size_t i = 0; i < ARRAY_LEN(parameters); i++) {
        char message[64];
        buf_reset(&line);
        buf_printf(&line, "GET " MAPS "?%s=", parameters[i]);
        for (size_t k = 0; k <= SELECTOR_BYTES_MAX; k++)
            buf_append_char(&line, 'a');
        assert_true(line.size < HTTP_SERVER_HEAD_BYTES_MAX / 4 * 3); /* a client can send that */
        (void)snprintf(message, sizeof message, "%s is longer than 8192 bytes", parameters[i]); /* fits */
        refused(f, line.data, NULL, SLICE(""), 400, "BadRequest", message);
    }
    assert_hits(f, LIMIT_SELECTOR_BYTES, 2);
    buf_release(&line);
}

/* Refused as a whole: nothing is deleted. */
static void delete_collection(void **state)
{
    struct fixture *f = *state;
    put_map(f, "a", 1);
    put_map(f, "b", 1);
    put_map(f, "c", 1);
    refused(f, "DELETE " MAPS, NULL, SLICE(""), 413, "RequestEntityTooLarge",
            "a deletecollection deletes at most 2 objects; use a narrower selector");
    assert_int_equal(ask(f, "GET " MAPS "/a", "", NULL, NULL), 200);
    assert_int_equal(ask(f, "DELETE " MAPS "?fieldSelector=metadata.name!=c", "", NULL, NULL), 200);
    assert_int_equal(ask(f, "GET " MAPS "/a", "", NULL, NULL), 404);
    assert_hits(f, LIMIT_DELETE_COLLECTION, 1);
}

static bool resumes(struct fixture *f, const char *path, int64_t revision)
{
    struct client c = {.status = 0};
    SCOPED_TEXT char *line = mem_printf("GET %s?watch=1&timeoutSeconds=1&resourceVersion=%lld", path, (long long)revision);
    client_send(f, &c, line, NULL, NULL, SLICE(""));
    direct_run_ms(&f->d, 2000);
    const bool has_events = strstr(c.answer.data, "\"code\":410") == NULL;
    client_release(&c);
    return has_events;
}

static int64_t newest_revision(struct fixture *f)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *v;
    assert_int_equal(ask(f, "GET " MAPS "?labelSelector=absent", "", d, &v), 200);
    return strtoll(json_string_at(v, "metadata.resourceVersion").data, NULL, 10);
}

/* Of 8 MB, a busy resource keeps half, and a quiet one loses nothing. */
static void watch_rings_share_their_memory(void **state)
{
    struct fixture *f = *state;
    int64_t before[8];
    put_map(f, "m", 1000000);
    const int64_t quiet = newest_revision(f);
    assert_int_equal(ask(f, "POST /api/v1/namespaces", "{\"metadata\":{\"name\":\"quiet\"}}", NULL, NULL), 201);
    for (size_t i = 0; i < ARRAY_LEN(before); i++) {
        before[i] = newest_revision(f);
        put_letters(f, "PUT " MAPS "/m", "m", 1000000, (char)('b' + i), 200);
    }
    assert_true(resumes(f, MAPS, before[5]));
    assert_false(resumes(f, MAPS, before[2]));
    assert_true(resumes(f, "/api/v1/namespaces", quiet));
}

/* A reader that takes nothing falls off the ring; who asks for what is no longer in it is told the same at once. */
static void watch_ring(void **state)
{
    struct fixture *f = *state;
    struct client slow = {.status = 0}, late = {.status = 0};
    struct json_doc *d = json_doc_new();
    struct json *v;
    assert_int_equal(ask(f, "GET " MAPS, "", d, &v), 200);
    char line[96];
    (void)snprintf(line, sizeof line, "GET " MAPS "?watch=1&resourceVersion=%s",
                   json_string_at(v, "metadata.resourceVersion").data); /* fits */
    client_send(f, &slow, line, NULL, NULL, SLICE(""));
    slow.x.pending_bytes = STREAM_WINDOW_BYTES;
    put_map(f, "m", 1);
    for (int i = 0; i <= RING_BYTES_KEPT / 1000000 + 1; i++) /* states that no object is in any more */
        put_letters(f, "PUT " MAPS "/m", "m", 1000000, (char)('a' + i), 200);
    direct_run_ms(&f->d, RING_FRESH_MS + 1000);
    put_map(f, "last", 1);
    put_map(f, "really-last", 1);
    assert_int_equal(slow.answer.size, 0);
    slow.x.pending_bytes = 0;
    slow.x.drained(&slow.x);
    assert_true(slow.ended && slow.clean);
    assert_non_null(strstr(slow.answer.data, "{\"type\":\"ERROR\",\"object\":{\"kind\":\"Status\""));
    assert_non_null(strstr(slow.answer.data, "\"message\":\"too old resource version: this watch fell behind; list "
                                             "again\",\"reason\":\"Expired\",\"code\":410}"));
    client_send(f, &late, line, NULL, NULL, SLICE(""));
    assert_true(late.ended && late.clean);
    assert_int_equal(late.status, 200);
    assert_non_null(strstr(late.answer.data, "\"message\":\"too old resource version: "));
    assert_non_null(strstr(late.answer.data, "\"reason\":\"Expired\",\"code\":410}"));
    assert_hits(f, LIMIT_WATCH_RING, 2);
    client_release(&slow);
    client_release(&late);
    json_doc_free(d);
}

static bool can_resume(struct fixture *f, int64_t revision)
{
    struct client c = {.status = 0};
    char *line = mem_printf("GET " MAPS "?watch=1&timeoutSeconds=1&resourceVersion=%lld", (long long)revision);
    client_send(f, &c, line, NULL, NULL, SLICE(""));
    direct_run_ms(&f->d, 2000);
    const bool can = strstr(c.answer.data, "\"code\":410") == NULL;
    client_release(&c);
    mem_free(line);
    return can;
}

/* After five minutes only the last hundred events are kept, however small they are. */
static void watch_ring_age(void **state)
{
    struct fixture *f = *state;
    struct json_doc *d = json_doc_new();
    int64_t revisions[150];
    for (size_t i = 0; i < ARRAY_LEN(revisions); i++) {
        struct json *v;
        assert_int_equal(ask(f, "POST " MAPS, "{\"metadata\":{\"generateName\":\"m\"}}", d, &v), 201);
        revisions[i] = strtoll(json_string_at(v, "metadata.resourceVersion").data, NULL, 10);
    }
    direct_run_ms(&f->d, 280 * 1000);
    assert_true(can_resume(f, revisions[0]));
    direct_run_ms(&f->d, 30 * 1000);
    put_map(f, "last", 1);
    assert_false(can_resume(f, revisions[0]));
    assert_true(can_resume(f, revisions[60]));
    json_doc_free(d);
}

/* Somebody else is always faster. */
static void update_attempts(void **state)
{
    struct fixture *f = *state;
    put_map(f, "m", 1);
    f->d.rivals = SIZE_MAX;
    f->d.rival_ms = 1000;
    refused(f, "PUT " MAPS "/m", NULL, SLICE("{\"metadata\":{\"name\":\"m\"},\"data\":{\"a\":\"b\"}}"), 504, "Timeout",
            "Timeout: other writes came first in each of 34 attempts to write configmaps \"m\"; try again");
    refused(f, "PATCH " MAPS "/m?timeout=3s", STRATEGIC, SLICE("{\"data\":{\"a\":\"b\"}}"), 504, "Timeout",
            "Timeout: other writes came first in each of 3 attempts to write configmaps \"m\"; try again");
    assert_hits(f, LIMIT_UPDATE_ATTEMPTS, 2);
    f->d.rivals = 33; /* the last attempt counts */
    assert_int_equal(ask(f, "PATCH " MAPS "/m", "{\"data\":{\"a\":\"b\"}}", NULL, NULL), 200);
}

size_t __sanitizer_get_current_allocated_bytes(void) __attribute__((weak)); /* NOLINT: the sanitizer's name */

static size_t heap_bytes(void)
{
    if (__sanitizer_get_current_allocated_bytes != NULL)
        return __sanitizer_get_current_allocated_bytes();
    return mallinfo2().uordblks + mallinfo2().hblkhd;
}

/* Memory stays level, and the attempts end when the client leaves. */
static void attempts_keep_nothing(void **state)
{
    struct fixture *f = *state;
    struct client c = {.status = 0};
    struct buf patch = {0};
    buf_printf(&patch, "{\"data\":{\"k\":\"v\"");
    for (int i = 0; i < 2000; i++)
        buf_printf(&patch, ",\"k%d\":\"v\"", i);
    buf_append_str(&patch, "}}");
    put_map(f, "m", 1);

    const size_t before = heap_bytes();
    f->d.rivals = 400;
    client_hand(f->api, &c, "PATCH " MAPS "/m", NULL, STRATEGIC, buf_slice(&patch));
    while (f->d.rivals > 100 && !c.answered)
        assert_true(direct_step(&f->d, UINT64_MAX));
    assert_false(c.answered);
    assert_in_range(heap_bytes(), 0, before + (8 << 20));

    c.x.gone(&c.x);
    direct_run_ms(&f->d, 100);
    assert_in_range(f->d.rivals, 99, 100);
    client_release(&c);
    buf_release(&patch);
}

static void a_deletecollection_keeps_no_trees(void **state)
{
    struct fixture *f = *state;
    struct client c = {.status = 0};
    struct buf data = {0};
    for (int i = 0; i < 2000; i++)
        buf_printf(&data, "%s\"k%d\":\"\"", i > 0 ? "," : "", i);
    for (int i = 0; i < 100; i++) {
        char *body = mem_printf("{\"metadata\":{\"name\":\"m%d\"},\"data\":{%s}}", i, data.data);
        assert_int_equal(ask(f, "POST " MAPS, body, NULL, NULL), 201);
        mem_free(body);
    }

    const size_t before = heap_bytes();
    size_t peak = before;
    client_hand(f->api, &c, "DELETE " MAPS, NULL, NULL, SLICE(""));
    while (!c.ended) {
        peak = MAX(peak, heap_bytes());
        assert_true(direct_step(&f->d, UINT64_MAX));
    }
    assert_int_equal(c.status, 200);
    assert_in_range(peak - before, 0, 16 << 20); /* all trees together take 50 MiB */

    client_release(&c);
    buf_release(&data);
}

static size_t longest_piece;

static void note_piece(struct http_exchange *x, struct bytes *chunk)
{
    longest_piece = MAX(longest_piece, chunk->size);
    on_write(x, chunk);
}

/* The cache holds the objects compressed, so their JSON may be many times its size. */
static void a_deletecollection_responds_in_pieces(void **state)
{
    static const struct http_exchange_ops ops = {.respond = on_respond, .begin = on_begin, .write = note_piece, .end = on_end};
    struct fixture *f = *state;
    struct client c = {.ops = &ops};
    struct json_doc *d = json_doc_new();
    struct json *list = NULL;
    for (int i = 0; i < 100; i++) {
        char *body = mem_printf("{\"metadata\":{\"name\":\"m%d\"},\"data\":{\"k\":\"%020000d\"}}", i, i);
        assert_int_equal(ask(f, "POST " MAPS, body, NULL, NULL), 201);
        mem_free(body);
    }

    client_hand(f->api, &c, "DELETE " MAPS "?limit=90", NULL, NULL, SLICE(""));
    while (!c.ended)
        assert_true(direct_step(&f->d, UINT64_MAX));
    assert_true(c.status == 200 && c.clean);
    assert_in_range(longest_piece, 1, RESPONSE_CHUNK_BYTES);
    assert_ok(json_parse(d, buf_slice(&c.answer), &list, NULL));
    assert_int_equal(json_size(json_get(list, "items")), 90);
    assert_int_equal(json_int_at(list, "metadata.remainingItemCount", 0), 10);
    assert_true(json_string_at(list, "metadata.continue").size > 0);

    json_doc_free(d);
    client_release(&c);
}

static void generate_attempts(void **state)
{
    struct fixture *f = *state;
    struct client c = {.status = 0};
    f->d.rivals = GENERATE_ATTEMPTS_MAX;
    client_send(f, &c, "POST " MAPS, NULL, NULL, SLICE("{\"metadata\":{\"generateName\":\"m-\"}}"));
    assert_int_equal(c.status, 409);
    assert_int_equal(f->d.rivals, 0);
    assert_non_null(strstr(c.answer.data, "\"message\":\"configmaps \\\"m-"));
    assert_non_null(strstr(c.answer.data, " already exists, the server was not able to generate a unique name for the "
                                          "object\",\"reason\":\"AlreadyExists\""));
    assert_non_null(strstr(c.answer.data, "\"retryAfterSeconds\":1"));
    assert_hits(f, LIMIT_GENERATE_ATTEMPTS, 1);
    f->d.rivals = GENERATE_ATTEMPTS_MAX - 1;
    assert_int_equal(ask(f, "POST " MAPS, "{\"metadata\":{\"generateName\":\"m-\"}}", NULL, NULL), 201);
    client_release(&c);
}

/* What lies in the future does not come; and without news from the store no cache becomes as new as the store is. */
static void fresh_wait(void **state)
{
    struct fixture *f = *state;
    char message[96];
    (void)snprintf(message, sizeof message, "Timeout: Too large resource version: 999999, current: %lld",
                   (long long)mvcc_revision(f->d.mvcc)); /* fits */
    refused(f, "GET " MAPS "?resourceVersion=999999", NULL, SLICE(""), 504, "Timeout", message);
    struct client c = {.status = 0};
    client_send(f, &c,
                "GET " MAPS "?watch=1&resourceVersion=999999&sendInitialEvents=true&resourceVersionMatch=NotOlderThan",
                "application/json", NULL, SLICE(""));
    direct_run_ms(&f->d, FRESH_WAIT_MS + 100);
    assert_true(c.status == 200 && c.ended); /* a streaming list fails inside its stream */
    assert_non_null(strstr(c.answer.data, "\"type\":\"ERROR\""));
    assert_non_null(strstr(c.answer.data, message));
    client_release(&c);
    assert_hits(f, LIMIT_FRESH_WAIT, 2);
    f->d.mute = true;
    put_map(f, "unheard-of", 1);
    refused(f, "GET " MAPS, NULL, SLICE(""), 503, "ServiceUnavailable", "the store does not respond: timed out");
    refused(f, "GET " MAPS "?watch=1", NULL, SLICE(""), 503, "ServiceUnavailable",
            "the store does not respond: timed out");
    f->d.mute = false;
    assert_hits(f, LIMIT_FRESH_WAIT, 4);
}

static void warnings(void **state)
{
    struct fixture *f = *state;
    for (int n = WARNINGS_MAX; n <= WARNINGS_MAX + 1; n++) {
        struct client c = {.status = 0};
        struct buf body = {0};
        buf_printf(&body, "{\"metadata\":{\"name\":\"m%d\"}", n);
        for (int i = 0; i < n; i++)
            buf_printf(&body, ",\"x%d\":1", i);
        buf_append_char(&body, '}');
        client_send(f, &c, "POST " MAPS "?fieldValidation=Warn", NULL, NULL, buf_slice(&body));
        assert_int_equal(c.status, 201);
        assert_int_equal(c.warning_count, WARNINGS_MAX);
        assert_string_equal(c.warnings.data, "299 - \"unknown field \\\"x0\\\"\"");
        if (n == WARNINGS_MAX)
            assert_int_equal(hits(f, LIMIT_WARNINGS), 0);
        client_release(&c);
        buf_release(&body);
    }
    assert_hits(f, LIMIT_WARNINGS, 1);
}

/* However long the names of unknown fields are: the answer's head has a bound, too. */
static void long_warnings(void **state)
{
    struct fixture *f = *state;
    struct buf body = {0};
    struct client c = {.status = 0};
    buf_append_str(&body, "{\"metadata\":{\"name\":\"m\"}");
    for (int i = 0; i < WARNINGS_MAX; i++) {
        buf_printf(&body, ",\"%c%d", i == 0 ? 'a' : 'x', i);
        for (int k = 0; k < 5000; k++)
            buf_append_str(&body, "ä");
        buf_append_str(&body, "\":1");
    }
    buf_append_char(&body, '}');
    client_send(f, &c, "POST " MAPS "?fieldValidation=Warn", NULL, NULL, buf_slice(&body));
    assert_int_equal(c.status, 201);
    assert_int_equal(c.warning_count, WARNINGS_BYTES_MAX / WARNING_CUT_BYTES + 1);
    assert_true(slice_has_prefix(buf_slice(&c.warnings), SLICE("299 - \"unknown field \\\"a0ä")));
    assert_true(c.warnings.size < WARNING_CUT_BYTES + 16 && json_utf8(buf_slice(&c.warnings)));
    assert_int_equal(hits(f, LIMIT_WARNINGS), 1);
    client_release(&c);
    buf_release(&body);
}

static void make_running_pod(struct fixture *f)
{
    assert_int_equal(ask(f, "POST /api/v1/nodes",
                         "{\"metadata\":{\"name\":\"n1\"},\"status\":{\"addresses\":[{\"type\":\"InternalIP\","
                         "\"address\":\"10.0.0.9\"}],"
                         "\"daemonEndpoints\":{\"kubeletEndpoint\":{\"Port\":10250}}}}",
                         NULL, NULL),
                     201);
    assert_int_equal(ask(f, "POST /api/v1/namespaces/default/pods",
                         "{\"metadata\":{\"name\":\"p\"},\"spec\":{\"nodeName\":\"n1\",\"containers\":[{\"name\":\"c\","
                         "\"image\":\"i:1\"}]}}",
                         NULL, NULL),
                     201);
    assert_int_equal(ask(f, "PATCH /api/v1/namespaces/default/pods/p/status",
                         "{\"status\":{\"containerStatuses\":[{\"name\":\"c\",\"state\":{\"running\":{\"startedAt\":"
                         "\"2026-01-01T00:00:00Z\"}}}]}}",
                         NULL, NULL),
                     200);
}

static void a_slow_reader_pauses_the_log(void **state)
{
    struct fixture *f = *state;
    struct fake_node node;
    struct client c = {.status = 0};
    fake_node_init(&node, f);
    make_running_pod(f);
    client_send(f, &c, "GET /api/v1/namespaces/default/pods/p/log?follow=true", NULL, NULL, SLICE(""));
    fake_node_send(&node, FAKE_NODE_CHUNKED "2\r\n1\n\r\n");
    assert_true(api_is_patient(&c.x));
    assert_false(node.is_paused);

    c.x.pending_bytes = 9 * STREAM_WINDOW_BYTES;
    fake_node_send(&node, "2\r\n2\n\r\n");
    assert_true(node.is_paused && !c.ended);
    c.x.pending_bytes = 0;
    c.x.drained(&c.x);
    assert_false(node.is_paused);

    c.x.pending_bytes = 2;
    fake_node_send(&node, "2\r\n3\n\r\n0\r\n\r\n");
    assert_true(node.conn == NULL && !c.ended); /* it keeps its share while the end is unread */
    c.x.pending_bytes = 0;
    c.x.drained(&c.x);
    assert_true(c.ended && c.clean);
    assert_string_equal(c.answer.data, "1\n2\n3\n");
    client_release(&c);
}

/* The connections that webhooks need, too. Of four, one user gets two. */
static void node_streams(void **state)
{
    static const char line[] = "GET /api/v1/namespaces/default/pods/p/log";
    struct fixture *f = *state;
    struct client logs[4] = {{.status = 0}};
    grant_everybody(f, "system:authenticated");
    for (size_t i = 0; i < ARRAY_LEN(logs); i++) { /* none is answered before the loop runs */
        memcpy(logs[i].peer.common_name, i < 3 ? "jane" : "john", 5);
        client_hand(f->api, &logs[i], line, NULL, NULL, SLICE(""));
    }
    direct_run_ms(&f->d, 10);
    for (size_t i = 0; i < ARRAY_LEN(logs); i++) {
        assert_int_equal(logs[i].status, i == 2 ? 429 : 404);
        client_release(&logs[i]);
    }
    assert_hits(f, LIMIT_NODE_STREAMS, 1);
}

#define ADMISSION "POST /apis/admissionregistration.k8s.io/v1/validatingadmissionpolic"

/* Each evaluation stays within its own limits, and the policy ignores errors. The user decides how many there are. */
static void write_budget(void **state)
{
    struct fixture *f = *state;
    struct buf body = {0};
    assert_int_equal(ask(f, ADMISSION "ies",
                         "{\"metadata\":{\"name\":\"p\"},\"spec\":{\"failurePolicy\":\"Ignore\",\"paramKind\":{\"apiVersion\":\"v1\",\"kind\":"
                         "\"ConfigMap\"},\"matchConstraints\":{\"resourceRules\":[{\"operations\":[\"*\"],\"apiGroups\":[\"\"],"
                         "\"apiVersions\":[\"*\"],\"resources\":[\"secrets\"]}]},"
                         "\"validations\":[{\"expression\":\"!object.data.a.matches('x{1000}y{1000}z{1000}')\"}]}}", NULL, NULL), 201);
    assert_int_equal(ask(f, ADMISSION "ybindings",
                         "{\"metadata\":{\"name\":\"p\"},\"spec\":{\"policyName\":\"p\",\"validationActions\":[\"Deny\"],"
                         "\"paramRef\":{\"selector\":{},\"parameterNotFoundAction\":\"Allow\"}}}", NULL, NULL), 201);
    for (int i = 0; i < 16; i++) {
        buf_append_char(&body, 'm');
        put_map(f, body.data, 1);
        if (i == 4)
            put_letters(f, "POST /api/v1/namespaces/default/secrets", "few", 400000, 'a', 201);
    }
    put_letters(f, "POST /api/v1/namespaces/default/secrets", "many", 400000, 'a', 413);
    put_letters(f, "POST /api/v1/namespaces/default/secrets", "small", 4, 'a', 201);
    assert_hits(f, LIMIT_WRITE_BUDGET, 1);
    buf_release(&body);
}

static void watched_terms(void **state)
{
    enum { TERMS = 2048, SHARE = WATCHED_TERMS_MAX / 2 / TERMS };
    struct fixture *f = *state;
    struct client *watches = mem_zalloc((SHARE + 2) * sizeof *watches);
    struct buf line = {0};
    assert_int_equal(ask(f, "POST /apis/rbac.authorization.k8s.io/v1/clusterrolebindings",
                         "{\"metadata\":{\"name\":\"all\"},\"roleRef\":{\"kind\":\"ClusterRole\",\"name\":\"view\"},"
                         "\"subjects\":[{\"kind\":\"Group\",\"name\":\"system:authenticated\"}]}", NULL, NULL), 201);
    buf_append_str(&line, "GET " MAPS "?watch=1&labelSelector=!a");
    for (int i = 1; i < TERMS + SELECTOR_TERMS_FEW; i++)
        buf_append_str(&line, ",!a");
    for (int i = 0; i < SHARE + 2; i++) {
        memcpy(watches[i].peer.common_name, i <= SHARE ? "jane" : "john", 5);
        client_send(f, &watches[i], line.data, NULL, NULL, SLICE(""));
        assert_int_equal(watches[i].status, i == SHARE ? 429 : 200);
    }
    put_map(f, "seen", 1);
    assert_non_null(strstr(watches[0].answer.data, "\"seen\""));
    for (int i = 0; i < SHARE + 2; i++) {
        if (i != SHARE)
            watches[i].x.gone(&watches[i].x);
        client_release(&watches[i]);
    }
    assert_hits(f, LIMIT_WATCHED_TERMS, 1);
    buf_release(&line);
    mem_free(watches);
}

/* The last. */
static void every_row_is_met(void **state)
{
    (void)state;
    for (enum limit i = LIMIT_NONE + 1; i < LIMIT_COUNT; i++) {
        if (!asserted[i])
            fail_msg("no test asserts the row %s of API_LIMITS", names[i]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(front, setup, teardown),
        cmocka_unit_test_setup_teardown(requests, setup_small, teardown),
        cmocka_unit_test_setup_teardown(callers_are_identified_by_the_head, setup, teardown),
        cmocka_unit_test_setup_teardown(inflight, setup_inflight, teardown),
        cmocka_unit_test_setup_teardown(object_bytes, setup, teardown),
        cmocka_unit_test_setup_teardown(patch_operations, setup, teardown),
        cmocka_unit_test_setup_teardown(selector_bytes, setup, teardown),
        cmocka_unit_test_setup_teardown(delete_collection, setup_small, teardown),
        cmocka_unit_test_setup_teardown(watch_ring, setup, teardown),
        cmocka_unit_test_setup_teardown(watch_rings_share_their_memory, setup_small, teardown),
        cmocka_unit_test_setup_teardown(watch_ring_age, setup, teardown),
        cmocka_unit_test_setup_teardown(update_attempts, setup, teardown),
        cmocka_unit_test_setup_teardown(attempts_keep_nothing, setup, teardown),
        cmocka_unit_test_setup_teardown(a_deletecollection_keeps_no_trees, setup, teardown),
        cmocka_unit_test_setup_teardown(a_deletecollection_responds_in_pieces, setup, teardown),
        cmocka_unit_test_setup_teardown(generate_attempts, setup, teardown),
        cmocka_unit_test_setup_teardown(fresh_wait, setup, teardown),
        cmocka_unit_test_setup_teardown(warnings, setup, teardown),
        cmocka_unit_test_setup_teardown(long_warnings, setup, teardown),
        cmocka_unit_test_setup_teardown(a_slow_reader_pauses_the_log, setup, teardown),
        cmocka_unit_test_setup_teardown(node_streams, setup_small, teardown),
        cmocka_unit_test_setup_teardown(write_budget, setup, teardown),
        cmocka_unit_test_setup_teardown(watched_terms, setup, teardown),
        cmocka_unit_test(every_row_is_met),
    };
    return RUN_TESTS(tests);
}

/* The limits and lifetimes of the node agent's reviews, in virtual time. tests/e2e/operations/metrics.sh has the real apiserver.
 */
#include "tests/test.h"

#include "nodeagent/server/server_auth.h"
#include "tests/support/api/direct_store.h"
#include "tests/support/api/fake_http.h"

#include <stdio.h>

struct fixture {
    struct direct d;
    struct fake_http http;
    struct kube_client *client;
    struct server_auth *auth;
    size_t reviews;
    bool down;
    const char *path; /* NULL: /metrics */
    char last_review[1024];
};

struct request {
    struct http_exchange x;
    struct http_header header;
    char value[32];
    int status;
};

/* Tokens that begin with "good" are valid, and their user may do everything. */
static int review(void *arg, const struct http_call *c, struct buf *out)
{
    struct fixture *f = arg;
    const bool good = memmem(c->body.data, c->body.size, "good", 4) != NULL;
    f->reviews++;
    (void)snprintf(f->last_review, sizeof f->last_review, "%.*s", SLICE_ARGS(c->body));
    buf_append_str(out, good ? "{\"status\":{\"authenticated\":true,\"allowed\":true,\"user\":{\"username\":\"good\"}}}"
                             : "{\"status\":{}}");
    return f->down ? 500 : 201;
}

static void on_respond(struct http_exchange *x, int status, const struct http_header *h, size_t n, struct slice body,
                       struct bytes *shared)
{
    (void)h, (void)n, (void)body, (void)shared;
    assert_int_equal(container_of(x, struct request, x)->status, 0);
    container_of(x, struct request, x)->status = status;
}

static void allowed(void *arg, struct http_exchange *x)
{
    (void)arg;
    http_respond(x, 200, NULL, 0, SLICE(""), NULL);
}

static void begin(struct fixture *f, struct request *r, const char *token, int number)
{
    static const struct http_exchange_ops ops = {.respond = on_respond};
    *r = (struct request){.x = {.ops = &ops,
                                .request = {.method = SLICE("GET"),
                                            .path = slice_str(f->path != NULL ? f->path : "/metrics"),
                                            .headers = &r->header,
                                            .header_count = 1}}};
    (void)snprintf(r->value, sizeof r->value, "Bearer %s%d", token, number);
    r->header = (struct http_header){SLICE("Authorization"), slice_str(r->value)};
    server_auth_check(f->auth, &r->x);
}

/* Returns how many reviews the request caused. */
static size_t scrape(struct fixture *f, const char *token, int number, int status)
{
    struct request r;
    const size_t before = f->reviews;
    begin(f, &r, token, number);
    for (int i = 0; i < 1000 && r.status == 0; i++)
        direct_run_ms(&f->d, 10);
    assert_int_equal(r.status, status);
    return f->reviews - before;
}

static int setup(void **state)
{
    static const char *const endpoints[] = {"http://apiserver"};
    struct fixture *f = NEW(struct fixture);
    direct_init(&f->d);
    f->http = (struct fake_http){.loop = &f->d.env.loop, .answer = review, .arg = f};
    f->d.env.http = (struct http_client){&fake_http_ops, &f->http};
    f->client = kube_client_new(
        &f->d.env, &(struct kube_client_options){.endpoints = endpoints, .endpoint_count = 1, .user_agent = "test"});
    f->auth = server_auth_new(
        &(struct server_auth_options){.env = &f->d.env, .client = f->client, .node = "n", .allowed = allowed});
    *state = f;
    return 0;
}

static void closed(void *arg) { (void)arg; }

static int teardown(void **state)
{
    struct fixture *f = *state;
    server_auth_free(f->auth);
    kube_client_close(f->client, closed, NULL);
    direct_run_ms(&f->d, 100);
    direct_release(&f->d);
    mem_free(f);
    return 0;
}

static void verdicts_expire(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(scrape(f, "good", 0, 200), 2);
    assert_int_equal(scrape(f, "bad", 0, 401), 1);
    assert_int_equal(scrape(f, "bad", 0, 401), 0);
    direct_run_ms(&f->d, 110000);
    assert_int_equal(scrape(f, "bad", 0, 401), 1);
    assert_int_equal(scrape(f, "good", 0, 200), 0);
    direct_run_ms(&f->d, 20000);
    assert_int_equal(scrape(f, "good", 0, 200), 1);
    direct_run_ms(&f->d, 300000);
    f->down = true;
    (void)scrape(f, "good", 0, 500); /* a failure grants nothing and is not cached */
    f->down = false;
    assert_int_equal(scrape(f, "good", 0, 200), 2);
}

static void wrong_tokens_evict_only_refusals(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(scrape(f, "good", 0, 200), 2);
    for (int i = 0; i <= SERVER_AUTH_CACHE_MAX; i++)
        assert_int_equal(scrape(f, "bad", i, 401), 1);
    assert_int_equal(scrape(f, "bad", 1, 401), 0);
    assert_int_equal(scrape(f, "bad", 0, 401), 1);
    assert_int_equal(scrape(f, "good", 0, 200), 0);
}

static void waiting_requests_are_limited(void **state)
{
    struct fixture *f = *state;
    struct request r[SERVER_AUTH_REVIEWS_MAX + 2];
    assert_int_equal(scrape(f, "good", 0, 200), 2);
    for (int i = 0; i <= SERVER_AUTH_REVIEWS_MAX; i++)
        begin(f, &r[i], "bad", i);
    begin(f, &r[SERVER_AUTH_REVIEWS_MAX + 1], "good", 0);
    assert_int_equal(r[SERVER_AUTH_REVIEWS_MAX].status, 429);
    assert_int_equal(r[SERVER_AUTH_REVIEWS_MAX + 1].status, 200);
    r[0].x.gone(&r[0].x);
    server_auth_free(f->auth);
    f->auth = NULL;
    direct_run_ms(&f->d, 100);
    assert_int_equal(r[0].status, 0);
    assert_int_equal(r[1].status, 503);
}

/* Each request is a GET, as the start of a WebSocket is. */
static void each_path_needs_its_verb_and_subresource(void **state)
{
    static const char *const rows[][3] = {
        {"/exec/n/p/c", "create", "proxy"},
        {"/attach/n/p/c", "create", "proxy"},
        {"/portForward/n/p", "create", "proxy"},
        {"/containerLogs/n/p/c", "get", "proxy"},
        {"/stats/summary", "get", "stats"},
        {"/logs/syslog", "get", "log"},
        {"/metrics/cadvisor", "get", "metrics"},
        {"/metricsx", "get", "proxy"},
        {"/pods", "get", "pods"},
        {"/runningpods/", "get", "pods"},
        {"/configz", "get", "configz"},
        {"/healthz", "get", "healthz"},
        {"/livez", "get", "healthz"},
        {"/readyz", "get", "healthz"},
    };
    struct fixture *f = *state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        SCOPED_TEXT char *wanted = mem_printf(
            R"({"verb":"%s","version":"v1","resource":"nodes","subresource":"%s","name":"n"})", rows[i][1], rows[i][2]);
        f->path = rows[i][0];
        direct_run_ms(&f->d, 300000); /* the cached verdicts expire */
        assert_int_equal(scrape(f, "good", 0, 200), 2);
        if (strstr(f->last_review, wanted) == NULL)
            fail_msg("%s: %s lacks %s", f->path, f->last_review, wanted);
    }
}

static const struct net_peer administrator = {
    .common_name = "admin", .organizations = {"system:masters"}, .organization_count = 1};
static const struct net_peer apiserver = {.common_name = "kube-apiserver-kubelet-client"};
static const struct net_peer user = {.common_name = "good"};

static void only_an_administrator_changes_static_pods(void **state)
{
    static const struct http_exchange_ops ops = {.respond = on_respond};
    static const struct {
        const struct net_peer *peer;
        const char *method;
        int status;
    } rows[] = {{&administrator, "POST", 200}, {&apiserver, "GET", 200}, {&apiserver, "POST", 403},
                {&user, "GET", 200},           {&user, "POST", 403},     {&user, "DELETE", 403}};
    struct fixture *f = *state;

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct request r = {
            .x = {.ops = &ops,
                  .request = {.method = slice_str(rows[i].method), .path = SLICE("/pods"), .peer = rows[i].peer}}};
        server_auth_check(f->auth, &r.x);
        direct_run_ms(&f->d, 100);
        assert_int_equal(r.status, rows[i].status);
    }
}

static bool is_exempt(const struct net_peer *peer)
{
    struct http_caller caller;
    server_auth_identify(NULL, &(struct http_request){.peer = peer}, &caller);
    return caller.trust == HTTP_CALLER_AUTHENTICATED;
}

static void only_privileged_callers_are_exempt_from_limits(UNUSED void **state)
{
    assert_true(is_exempt(&administrator));
    assert_true(is_exempt(&apiserver));
    assert_false(is_exempt(&user));
    assert_false(is_exempt(NULL));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(only_an_administrator_changes_static_pods, setup, teardown),
        cmocka_unit_test_setup_teardown(only_privileged_callers_are_exempt_from_limits, setup, teardown),
        cmocka_unit_test_setup_teardown(each_path_needs_its_verb_and_subresource, setup, teardown),
        cmocka_unit_test_setup_teardown(verdicts_expire, setup, teardown),
        cmocka_unit_test_setup_teardown(wrong_tokens_evict_only_refusals, setup, teardown),
        cmocka_unit_test_setup_teardown(waiting_requests_are_limited, setup, teardown),
    };
    return RUN_TESTS(tests);
}

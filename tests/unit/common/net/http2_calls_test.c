/* Calls that share a connection: common/http/http2/calls.h through the client's seam, against our own server. */
#include "tests/test.h"

#include "common/uv/http_server.h"
#include "common/http/http2/http2.h"
#include "common/mem.h"
#include "common/crypto/tls.h"
#include "common/uv/uv_env.h"
#include "tests/support/pki_fixture.h"

#include <stdio.h>

#define MANY 300

/* A core with four paths: /echo answers at once, /later when the test says so, /never never, /cut by ending the stream.
 */
struct fixture {
    struct uv_env *uv;
    struct env *env;
    struct pki_fixture pki;
    struct tls *server_tls, *client_tls;
    struct http_server *server;
    struct http_exchange *waiting;
    char from[64]; /* the connection that the last request came over */
    unsigned connections, requests, gone, open;
    bool closed;
    struct asked {
        struct fixture *f;
        struct http_call call;
        char url[96];
        int status;
        bool done;
    } asked[MANY];
};

static void gone(struct http_exchange *x)
{
    struct fixture *f = x->data;
    f->gone++;
    f->waiting = NULL;
    uv_env_stop(f->uv);
}

static void on_request(void *core, struct http_exchange *x)
{
    struct fixture *f = core;
    const struct slice path = x->request.path;
    x->data = f;
    x->gone = gone;
    f->requests++;
    f->connections += strcmp(x->request.remote_address, f->from) != 0;
    (void)snprintf(f->from, sizeof f->from, "%s", x->request.remote_address);
    if (slice_is(path, "/echo")) {
        struct http_header headers[] = {{SLICE("Content-Type"), SLICE("text/plain")}};
        struct buf text = {0};
        buf_printf(&text, "%.*s|%.*s|%.*s", SLICE_ARGS(x->request.method),
                   SLICE_ARGS(http_header_get(x->request.headers, x->request.header_count, "X-Test")),
                   SLICE_ARGS(x->request.body));
        http_respond(x, 201, headers, 1, buf_slice(&text), NULL);
        buf_release(&text);
        return;
    }
    if (slice_is(path, "/cut")) {
        http_begin(x, 200, NULL, 0);
        http_end(x, false);
        return;
    }
    f->waiting = x;
    uv_env_stop(f->uv);
}

static void server_closed(void *arg)
{
    struct fixture *f = arg;
    f->closed = true;
    uv_env_stop(f->uv);
}

static int setup_with(void **state, enum tls_http2 http2)
{
    struct fixture *f = NEW(struct fixture);
    struct err err;
    f->uv = uv_env_new("http2-calls-test", LOG_WARN);
    uv_env_add_http(f->uv);
    f->env = uv_env_env(f->uv);
    pki_fixture_init(&f->pki);
    struct tls *plain = pki_fixture_tls(&f->pki, "ca", "server", true);
    struct tls_options o = *tls_files(plain);
    o.http2 = http2;
    assert_ok(tls_new(&o, &f->server_tls, &err));
    tls_unref(plain);
    f->client_tls = pki_fixture_anonymous(&f->pki);
    struct http_server_options server = {
        .address = "127.0.0.1:0", .tls = f->server_tls, .on_request = on_request, .core = f};
    assert_ok(http_server_new(f->uv, &server, &f->server, &err));
    *state = f;
    return 0;
}

static int setup(void **state) { return setup_with(state, TLS_HTTP2); }
static int setup_old(void **state) { return setup_with(state, TLS_HTTP2_NEVER); }

static void stop_server(struct fixture *f)
{
    http_server_close(f->server, server_closed, f);
    f->server = NULL;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    if (f->server != NULL)
        stop_server(f);
    while (!f->closed)
        uv_env_run(f->uv, NULL, NULL);
    uv_env_free(f->uv);
    tls_unref(f->server_tls);
    tls_unref(f->client_tls);
    for (size_t i = 0; i < MANY; i++) {
        buf_release(&f->asked[i].call.response);
        buf_release(&f->asked[i].call.content_type);
    }
    pki_fixture_release(&f->pki);
    mem_free(f);
    return 0;
}

static void done(struct http_call *c, int status, const struct err *why)
{
    struct asked *a = c->data;
    assert_int_equal(status == 0, why == NULL);
    assert_false(a->done);
    a->done = true;
    a->status = status;
    a->f->open--;
    uv_env_stop(a->f->uv);
}

static struct asked *begin(struct fixture *f, size_t i, const char *method, const char *path, const char *body)
{
    static const struct http_header headers[] = {{SLICE("X-Test"), SLICE("h")}};
    struct asked *a = &f->asked[i];
    a->f = f;
    a->done = false;
    (void)snprintf(a->url, sizeof a->url, "https://127.0.0.1:%d%s", http_server_port(f->server), path);
    buf_reset(&a->call.response);
    a->call.method = method;
    a->call.url = a->url;
    a->call.headers = headers;
    a->call.header_count = 1;
    a->call.body = slice_str(body);
    a->call.tls = f->client_tls;
    a->call.shares = true;
    a->call.done = done;
    a->call.data = a;
    f->open++;
    http_call_start(&f->env->http, &a->call);
    return a;
}

static void until(struct fixture *f, const struct asked *a)
{
    while (!a->done)
        uv_env_run(f->uv, NULL, NULL);
}

static void until_waiting(struct fixture *f)
{
    while (f->waiting == NULL)
        uv_env_run(f->uv, NULL, NULL);
}

static void many_share_one_connection(void **state)
{
    struct fixture *f = *state;
    char answer[32];
    for (size_t i = 0; i < MANY; i++)
        begin(f, i, i % 2 == 0 ? "POST" : "PUT", "/echo", "same");
    while (f->open > 0)
        uv_env_run(f->uv, NULL, NULL);
    for (size_t i = 0; i < MANY; i++) {
        (void)snprintf(answer, sizeof answer, "%s|h|same", i % 2 == 0 ? "POST" : "PUT");
        assert_int_equal(f->asked[i].status, 0);
        assert_int_equal(f->asked[i].call.http_status, 201);
        assert_true(slice_is(buf_slice(&f->asked[i].call.response), answer));
        assert_true(slice_is(buf_slice(&f->asked[i].call.content_type), "text/plain"));
    }
    assert_int_equal(f->requests, MANY);
    assert_int_equal(f->connections, 1);
}

static void a_server_without_http2_is_asked_otherwise(void **state)
{
    struct fixture *f = *state;
    for (int i = 0; i < 3; i++) {
        const struct asked *a = begin(f, 0, "POST", "/echo", "x");
        until(f, a);
        assert_int_equal(a->status, 0);
        assert_true(slice_is(buf_slice(&a->call.response), "POST|h|x"));
    }
    assert_int_equal(f->requests, 3);
}

static void one_that_ends_leaves_the_others(void **state)
{
    struct fixture *f = *state;
    struct asked *canceled = begin(f, 0, "GET", "/never", "");
    until_waiting(f);
    http_call_cancel(&f->env->http, &canceled->call);
    assert_false(canceled->done); /* it follows */
    until(f, canceled);
    assert_int_equal(canceled->status, ERR_CANCELED);
    while (f->gone == 0)
        uv_env_run(f->uv, NULL, NULL);
    f->asked[1].call.body_bytes_max = 3;
    const struct asked *large = begin(f, 1, "POST", "/echo", "x"), *fits = begin(f, 2, "POST", "/echo", "x");
    until(f, large);
    until(f, fits);
    assert_int_equal(large->status, ERR_TOO_LARGE);
    assert_int_equal(fits->status, 0);
    const struct asked *cut = begin(f, 3, "POST", "/cut", "x");
    until(f, cut);
    assert_int_equal(cut->status, ERR_EOF);
    struct asked *unsent = begin(f, 4, "POST", "/never", "x");
    http_call_cancel(&f->env->http, &unsent->call);
    until(f, unsent);
    assert_int_equal(unsent->status, ERR_CANCELED);
    until(f, begin(f, 5, "POST", "/echo", "x"));
    assert_int_equal(f->requests, 5); /* none was made twice, and the one that was taken back at once not at all */
}

/* A server that says nothing may be gone without a word: whoever comes next does not wait for it, too. */
static void silence_ends_the_connection(void **state)
{
    struct fixture *f = *state;
    until(f, begin(f, 0, "POST", "/echo", "x")); /* connecting takes a slow machine longer */
    f->asked[1].call.timeout_ms = 30;
    const struct asked *late = begin(f, 1, "POST", "/never", "x");
    until(f, late);
    assert_int_equal(late->status, ERR_TIMEOUT);
    const struct asked *next = begin(f, 2, "POST", "/echo", "x");
    until(f, next);
    assert_int_equal(next->status, 0);
    assert_int_equal(f->connections, 2);
}

/* Who retires a server loses nothing: what is under way is answered, and what comes next takes another connection. */
static void a_farewell_loses_nothing(void **state)
{
    struct fixture *f = *state;
    const struct asked *under_way = begin(f, 0, "POST", "/later", "x");
    until_waiting(f);
    http_server_retire(f->server);
    for (size_t i = 1; i < 20; i++)
        begin(f, i, "POST", "/echo", "x");
    while (f->open > 1)
        uv_env_run(f->uv, NULL, NULL);
    http_respond(f->waiting, 200, NULL, 0, SLICE("late"), NULL);
    until(f, under_way);
    for (size_t i = 0; i < 20; i++)
        assert_int_equal(f->asked[i].status, 0);
    assert_int_equal(f->requests, 20);
}

static void the_end_of_a_server_is_told(void **state)
{
    struct fixture *f = *state;
    const struct asked *first = begin(f, 0, "POST", "/echo", "x");
    until(f, first);
    const struct asked *makes = begin(f, 1, "POST", "/never", "x");
    until_waiting(f);
    const struct asked *reads = begin(f, 2, "GET", "/never", "");
    stop_server(f);
    until(f, makes);
    until(f, reads);
    assert_int_equal(makes->status, ERR_EOF);     /* it may have been carried out */
    assert_int_equal(reads->status, ERR_CONNECT); /* asked again, of nobody */
}

static const struct asked *respond_with_header(struct fixture *f, size_t size)
{
    const struct asked *a = begin(f, 0, "POST", "/later", "x");
    char *value = memset(mem_alloc(size), 'v', size);
    until_waiting(f);
    http_respond(f->waiting, 200, &(struct http_header){SLICE("X"), slice_of(value, size)}, 1, SLICE("x"), NULL);
    f->waiting = NULL;
    mem_free(value);
    until(f, a);
    return a;
}

static void large_headers_arrive_or_reset_the_stream(void **state)
{
    assert_ok(respond_with_header(*state, HTTP2_HEADER_BYTES_MAX - 64)->status);
    assert_int_equal(respond_with_header(*state, (size_t)4 * HTTP2_HEADER_BYTES_MAX)->status, ERR_EOF);
}

static void ignore_connect(UNUSED void *impl, UNUSED struct net_conn *c, UNUSED const struct net_connect_options *o) {}
static void ignore_write(UNUSED struct net_conn *c, UNUSED const struct slice *parts, UNUSED size_t n) {}
static void ignore_closed(UNUSED struct http2 *h, UNUSED const struct err *why) {}
static void ignore_header(UNUSED struct http2_stream *s, UNUSED struct slice name, UNUSED struct slice value) {}
static void ignore_data(UNUSED struct http2_stream *s, UNUSED struct slice bytes) {}
static void keep_status(struct http2_stream *s, int status, UNUSED const struct err *why) { *(int *)s->data = status; }

/* The server sends SETTINGS, the status 200, `data`, and RST_STREAM with NO_ERROR, while the request is still open. */
static int status_after_reset(const struct fixture *f, struct slice data)
{
    static const struct net_ops ops = {.connect = ignore_connect, .write = ignore_write};
    int status = 1;
    struct env env = *f->env;
    struct http2 h = {.closed = ignore_closed};
    struct http2_stream s = {
        .goes_on = true, .on_header = ignore_header, .on_data = ignore_data, .done = keep_status, .data = &status};
    env.net.ops = &ops;
    http2_connect(&h, &env, &(struct net_connect_options){.tls = NULL});
    h.conn.callbacks->on_open(&h.conn);
    http2_request(&h, &s);
    h.flush.run(&h.flush);
    h.conn.callbacks->on_read(&h.conn, SLICE("\0\0\0\4\0\0\0\0\0\0\0\1\1\4\0\0\0\1\x88"));
    h.conn.callbacks->on_read(&h.conn, data);
    h.conn.callbacks->on_read(&h.conn, SLICE("\0\0\4\3\0\0\0\0\1\0\0\0\0"));
    h.conn.callbacks->on_close(&h.conn, &(struct err){.code = ERR_EOF});
    return status;
}

static void only_end_stream_completes_a_response(void **state)
{
    assert_ok(status_after_reset(*state, SLICE("\0\0\1\0\1\0\0\0\1x")));
    assert_int_equal(status_after_reset(*state, SLICE("\0\0\1\0\0\0\0\0\1x")), ERR_UNAVAILABLE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(many_share_one_connection, setup, teardown),
        cmocka_unit_test_setup_teardown(a_server_without_http2_is_asked_otherwise, setup_old, teardown),
        cmocka_unit_test_setup_teardown(one_that_ends_leaves_the_others, setup, teardown),
        cmocka_unit_test_setup_teardown(silence_ends_the_connection, setup, teardown),
        cmocka_unit_test_setup_teardown(a_farewell_loses_nothing, setup, teardown),
        cmocka_unit_test_setup_teardown(the_end_of_a_server_is_told, setup, teardown),
        cmocka_unit_test_setup_teardown(only_end_stream_completes_a_response, setup, teardown),
        cmocka_unit_test_setup_teardown(large_headers_arrive_or_reset_the_stream, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* Processor time of the way through the HTTP server alone: a client and a server in one process, over TLS and HTTP/2,
 * one small request after the other on each of four connections. Exact to the instruction under valgrind
 * --tool=callgrind
 * --toggle-collect=run_load.
 *   build/release/bench_front (ROUNDS=20000)      prints microseconds of processor time a request, both sides together
 */
#include "tests/test.h"

#include "common/uv/http_server.h"
#include "common/http/http2/http2.h"
#include "common/mem.h"
#include "common/uv/uv_env.h"
#include "tests/support/pki_fixture.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define CLIENTS 4
#define BODY_BYTES 3000

struct front_bench;
struct client {
    struct http2 http2;
    struct http2_stream stream;
    struct front_bench *b;
};

struct front_bench {
    struct uv_env *uv;
    struct client clients[CLIENTS];
    char address[32], body[BODY_BYTES];
    unsigned long open, rounds, asked, answered;
};

static void on_request(void *core, struct http_exchange *x)
{
    struct front_bench *b = core;
    char id[40];
    (void)snprintf(id, sizeof id, "%08lx-7d4c-4b75-9d0c-2f6c7e1d8a11", b->asked * 2654435761u % 4294967296u); /* fits */
    const struct http_header headers[] = {
        {SLICE("Audit-Id"), slice_str(id)},
        {SLICE("Cache-Control"), SLICE("no-cache, private")},
        {SLICE("Content-Type"), SLICE("application/json")},
        {SLICE("X-Kubernetes-Pf-Flowschema-Uid"), SLICE("0b0a8f5e-3c5f-4b53-9d0c-2f6c7e1d8a11")},
        {SLICE("X-Kubernetes-Pf-Prioritylevel-Uid"), SLICE("ce053a16-4c8e-4019-be3a-03907e572455")}};
    http_respond(x, 200, headers, ARRAY_LEN(headers), slice_of(b->body, sizeof b->body), NULL);
}

static void on_header(struct http2_stream *s, struct slice name, struct slice value)
{
    (void)s;
    (void)name;
    (void)value;
}
static void on_data(struct http2_stream *s, struct slice bytes)
{
    (void)s;
    (void)bytes;
}

static void ask(struct client *c);

static void on_done(struct http2_stream *s, int status, const struct err *why)
{
    struct client *c = container_of(s, struct client, stream);
    (void)why;
    if (status != 0)
        return; /* the end */
    c->b->answered++;
    if (c->b->asked < c->b->rounds)
        ask(c);
    else if (c->b->answered == c->b->rounds)
        uv_env_stop(c->b->uv);
}

static void ask(struct client *c)
{
    char path[80];
    (void)snprintf(path, sizeof path, "/api/v1/namespaces/bench/pods/bench-%07lu", c->b->asked++); /* fits */
    const struct http2_header headers[] = {{SLICE(":method"), SLICE("GET")},
                                           {SLICE(":scheme"), SLICE("https")},
                                           {SLICE(":path"), slice_str(path)},
                                           {SLICE(":authority"), slice_str(c->b->address)},
                                           {SLICE("accept"), SLICE("application/json")},
                                           {SLICE("user-agent"), SLICE("bench/1")}};
    c->stream = (struct http2_stream){.headers = headers,
                                      .header_count = ARRAY_LEN(headers),
                                      .on_header = on_header,
                                      .on_data = on_data,
                                      .done = on_done};
    http2_request(&c->http2, &c->stream);
}

static void on_opened(struct http2 *h)
{
    struct front_bench *b = container_of(h, struct client, http2)->b;
    if (++b->open == CLIENTS)
        uv_env_stop(b->uv);
}

static void on_closed(struct http2 *h, const struct err *why)
{
    struct front_bench *b = container_of(h, struct client, http2)->b;
    (void)why;
    if (--b->open == 0)
        uv_env_stop(b->uv);
}

static void server_closed(void *arg) { uv_env_stop(((struct front_bench *)arg)->uv); }

/* For valgrind's --toggle-collect: without the handshakes. */
__attribute__((noinline)) static void run_load(struct front_bench *b)
{
    for (int i = 0; i < CLIENTS; i++)
        ask(&b->clients[i]);
    uv_env_run(b->uv, NULL, NULL);
}

static void measure(void **state)
{
    struct front_bench *b = NEW(struct front_bench);
    struct pki_fixture pki;
    struct http_server *server;
    struct err err;
    const char *rounds = getenv("ROUNDS");
    (void)state;
    memset(b->body, 'x', sizeof b->body);
    b->rounds = rounds == NULL ? 20000 : strtoul(rounds, NULL, 10);
    b->uv = uv_env_new("bench-front", LOG_WARN);
    pki_fixture_init(&pki);
    struct tls *plain = pki_fixture_tls(&pki, "ca", "server", true), *tls,
               *own = pki_fixture_tls(&pki, "ca", "client", false);
    struct tls_options o = *tls_files(plain);
    o.http2 = TLS_HTTP2;
    assert_ok(tls_new(&o, &tls, &err));
    assert_ok(http_server_new(
        b->uv, &(struct http_server_options){.address = "127.0.0.1:0", .tls = tls, .on_request = on_request, .core = b},
        &server, &err));
    (void)snprintf(b->address, sizeof b->address, "127.0.0.1:%d", http_server_port(server)); /* fits */
    for (int i = 0; i < CLIENTS; i++) {
        b->clients[i] = (struct client){.b = b, .http2 = {.opened = on_opened, .closed = on_closed}};
        http2_connect(&b->clients[i].http2, uv_env_env(b->uv),
                      &(struct net_connect_options){.address = b->address, .tls = own, .timeout_ms = 60000});
    }
    uv_env_run(b->uv, NULL, NULL);
    const clock_t before = clock();
    run_load(b);
    printf("%.1f us\n", (double)(clock() - before) * 1e6 / CLOCKS_PER_SEC / (double)b->rounds);
    for (int i = 0; i < CLIENTS; i++)
        http2_close(&b->clients[i].http2);
    uv_env_run(b->uv, NULL, NULL);
    http_server_close(server, server_closed, b);
    uv_env_run(b->uv, NULL, NULL);
    uv_env_free(b->uv);
    tls_unref(tls);
    tls_unref(plain);
    tls_unref(own);
    pki_fixture_release(&pki);
    mem_free(b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(measure)};
    return RUN_TESTS(tests);
}

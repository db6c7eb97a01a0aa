/* Passes HTTP/2 streams to an API server's request core, in place of common/uv/http_server.c. Permitted faults: a stream
 * is reset before or after its request is executed, a watch's events are late, and a page is shorter than its limit. */
#include "common/base.h"

#include "tests/sim/cluster/http.h"

#include "apiserver/apiserver.h"
#include "common/http/http2/serving.h"
#include "tests/sim/cluster/invariants.h"
#include "tests/sim/cluster/programs.h"

#include <stdlib.h>

struct front_faults front_faults;

struct connection {
    struct net_conn net;
    struct http2_serving serving;
    struct process *process;
    bool is_open;
};

struct stream {
    struct http_exchange x;
    struct http2_exchange wire;
    struct connection *connection;
    struct arena texts;
    struct http_header headers[HTTP2_HEADERS_MAX];
    struct buf path, body;
    bool is_in_core, is_reset;

    struct list late; /* struct chunk */
    struct timer release;
};

struct chunk {
    struct list link;
    uint64_t due_us;
    struct bytes *bytes;
};

static struct stream *of_core(struct http_exchange *x) { return container_of(x, struct stream, x); }
static struct stream *of_wire(struct http2_exchange *x) { return container_of(x, struct stream, wire); }
static struct loop *loop_of(struct stream *s) { return &s->connection->process->node->env.loop; }

/* --- faults --- */

static void reset(struct stream *s)
{
    if (!s->is_reset)
        http2_exchange_reset(&s->wire);
    s->is_reset = true;
}

static bool is_lost(struct stream *s)
{
    if (front_faults.loss_permille > 0 && sim_chance(&world.sim, front_faults.loss_permille))
        reset(s);
    return s->is_reset;
}

static uint64_t lag_of(const struct stream *s)
{
    const struct front_faults *f = &front_faults;
    const struct http_request *r = &s->x.request;
    if (f->lag_us == 0 || strstr(r->query.data, "limit=") != NULL)
        return 0;

    const uint64_t hash = hash_bytes(r->path) + hash_bytes(slice_str(r->peer->uid));
    const bool is_named = f->lagging != NULL && slice_has_suffix(r->path, slice_str(f->lagging));
    return is_named || (f->lagging_hashes >> hash % 31 & 1) != 0 ? f->lag_us : 0;
}

static struct slice shorten_page(struct stream *s, struct slice query)
{
    if (world.shape->page_objects == 0 || !slice_has_prefix(query, SLICE("limit=")))
        return query;

    char *rest;
    const unsigned limit = (unsigned)strtoul(query.data + strlen("limit="), &rest, 10);
    return slice_str(arena_printf(&s->texts, "limit=%u%s", MIN(limit, world.shape->page_objects), rest));
}

/* --- responses --- */

static void chunk_free(struct chunk *c)
{
    list_remove(&c->link);
    bytes_unref(c->bytes);
    mem_free(c);
}

static void send_chunk(struct stream *s, struct bytes *bytes)
{
    if (is_lost(s))
        return;

    s->x.pending_bytes += bytes->size;
    http2_exchange_push(&s->wire, bytes);
    http2_exchange_flush(&s->wire);
}

static void release_due(struct timer *t)
{
    struct stream *s = container_of(t, struct stream, release);
    LIST_FOR_EACH(at, &s->late)
    {
        struct chunk *c = container_of(at, struct chunk, link);
        if (c->due_us > world_now() && s->is_in_core) {
            loop_timer_start(loop_of(s), t, (c->due_us - world_now()) / MS + 1);
            return;
        }
        send_chunk(s, c->bytes);
        chunk_free(c);
    }
}

/* Heartbeats are on time, as from a server whose cache lags. */
static void write_chunk(struct http_exchange *x, struct bytes *bytes)
{
    struct stream *s = of_core(x);
    const uint64_t lag_us = lag_of(s);
    const bool is_heartbeat = slice_is(bytes_slice(bytes), "\n");
    if (is_heartbeat || (lag_us == 0 && list_empty(&s->late))) {
        send_chunk(s, bytes);
        return;
    }

    struct chunk *c = NEW(struct chunk);
    c->due_us = world_now() + lag_us;
    c->bytes = bytes_ref(bytes);
    list_push_back(&s->late, &c->link);
    release_due(&s->release);
}

static void begin(struct http_exchange *x, int status, const struct http_header *headers, size_t count)
{
    char digits[DECIMAL_TEXT_SIZE];
    const struct http2_header head[] = {
        {SLICE(":status"), decimal_text(status, digits)},
        {SLICE("content-type"), http_header_get(headers, count, "Content-Type")},
    };
    http2_exchange_respond(&of_core(x)->wire, head, head[1].value.size > 0 ? 2 : 1, false);
}

/* The end is on time, because no heartbeat follows it. */
static void end(struct http_exchange *x, bool is_clean)
{
    struct stream *s = of_core(x);
    s->is_in_core = false;
    release_due(&s->release);

    if (is_clean && !s->is_reset)
        http2_exchange_end(&s->wire, NULL, 0);
    else
        reset(s);
}

static void respond(struct http_exchange *x, int status, const struct http_header *headers, size_t count,
                    struct slice body, struct bytes *shared)
{
    struct stream *s = of_core(x);
    ASSERT(s->is_in_core);
    s->is_in_core = false;
    if (is_lost(s))
        return;

    if (status == 200)
        invariants_check_download(&x->request, shared != NULL ? bytes_slice(shared) : body);

    begin(x, status, headers, count);
    if (shared != NULL)
        http2_exchange_push(&s->wire, shared);
    else
        buf_append_slice(http2_exchange_out(&s->wire), body);
    http2_exchange_end(&s->wire, NULL, 0);
}

/* --- requests --- */

static void on_header(struct http2_exchange *x, struct slice name, struct slice value)
{
    struct stream *s = of_wire(x);
    struct http_request *r = &s->x.request;

    if (slice_is(name, ":method")) {
        r->method = arena_slice(&s->texts, value);
    } else if (slice_is(name, ":path")) {
        const int rv = http_percent_decode(slice_cut(&value, '?'), false, &s->path);
        ASSERT(rv == 0);
        r->query = shorten_page(s, arena_slice(&s->texts, value));
    } else if (name.data[0] != ':') {
        ASSERT(r->header_count < ARRAY_LEN(s->headers));
        s->headers[r->header_count++] =
            (struct http_header){arena_slice(&s->texts, name), arena_slice(&s->texts, value)};
    }
}

static void on_headers_end(struct http2_exchange *x)
{
    struct stream *s = of_wire(x);
    struct http_request *r = &s->x.request;
    r->path = buf_slice(&s->path);
    r->headers = s->headers;
    r->peer = &s->connection->net.peer;
    r->remote_address = r->peer->address;
    r->secure = true;
}

static void on_data(struct http2_exchange *x, struct slice bytes)
{
    struct stream *s = of_wire(x);
    buf_append_slice(&s->body, bytes);
    http2_exchange_gathers(x, (uint32_t)s->body.size, UINT32_MAX);
}

static void on_request(struct http2_exchange *x)
{
    struct stream *s = of_wire(x);
    if (is_lost(s))
        return;

    s->x.request.body = buf_slice(&s->body);
    s->is_in_core = true;
    api_handle(s->connection->process->run.component, &s->x);
}

static void on_sent(struct http2_exchange *x)
{
    struct stream *s = of_wire(x);
    const bool was_pending = s->x.pending_bytes > 0;
    s->x.pending_bytes = 0;
    if (was_pending && s->is_in_core && s->x.drained != NULL)
        s->x.drained(&s->x);
}

static void on_gone(struct http2_exchange *x)
{
    struct stream *s = of_wire(x);
    if (s->is_in_core && s->x.gone != NULL)
        s->x.gone(&s->x);

    loop_timer_stop(loop_of(s), &s->release);
    LIST_FOR_EACH(at, &s->late) { chunk_free(container_of(at, struct chunk, link)); }
    arena_clear(&s->texts);
    buf_release(&s->path);
    buf_release(&s->body);
    mem_free(s);
}

static struct http2_exchange *on_stream(struct http2_serving *serving)
{
    static const struct http_exchange_ops core = {.respond = respond, .begin = begin, .write = write_chunk, .end = end};
    static const struct http2_exchange_ops wire = {on_header, on_headers_end, on_data, on_request, on_sent, on_gone};

    struct stream *s = NEW(struct stream);
    s->connection = container_of(serving, struct connection, serving);
    s->x.ops = &core;
    s->wire.ops = &wire;
    list_init(&s->late);
    timer_init(&s->release, release_due);
    return &s->wire;
}

/* --- connections --- */

static struct connection *of_net(struct net_conn *net) { return container_of(net, struct connection, net); }

static void on_over(struct http2_serving *s) { net_close(&s->env->net, s->conn, true); }
static void on_read(struct net_conn *net, struct slice bytes) { http2_serving_read(&of_net(net)->serving, bytes); }
static void on_drain(struct net_conn *net) { http2_serving_drained(&of_net(net)->serving); }

static void on_open(struct net_conn *net)
{
    struct connection *c = of_net(net);
    c->is_open = true;
    c->serving = (struct http2_serving){.begin = on_stream, .over = on_over};
    http2_serving_begin(&c->serving, &c->process->node->env, net);
}

static void on_close(struct net_conn *net, UNUSED const struct err *why)
{
    struct connection *c = of_net(net);
    if (c->is_open)
        http2_serving_end(&c->serving);
    mem_free(c);
}

static struct net_conn *on_accept(struct net_listener *l)
{
    static const struct net_conn_callbacks callbacks = {on_open, on_read, on_close, on_drain, NULL};
    struct connection *c = NEW(struct connection);
    c->process = l->data;
    c->net.callbacks = &callbacks;
    return &c->net;
}

void http_front_listen(struct process *apiserver)
{
    const struct net_listen_options o = {.address = TEXT("%s:" API_PORT, apiserver->host->ip), .tls = world.tls};
    struct net_listener *l = LASTING(struct net_listener);
    *l = (struct net_listener){.on_accept = on_accept, .data = apiserver};

    const int rv = net_listen(&apiserver->node->env.net, l, &o, NULL);
    ASSERT(rv == 0);
}

/* The HTTP/2 side of the HTTP server, for clients that select it with ALPN. A connection has many requests in flight.
 *
 *   reading ──▶ handed ──▶ answered (a whole response, or the start of a stream) ──▶ over
 *                 └──────────┴── the client canceled it, or the connection closed */
#include "common/base.h"

#include "common/http/http2/serving.h"
#include "common/uv/http_server_parts.h"
#include "common/mem.h"
#include "common/transition.h"

#include <stdio.h>

#define RETIRE_AFTER_MS 1000 /* between the two GOAWAY frames */
/* A client keeps its connection as long as it can. Without a limit, all clients would stay on the servers that
 * started first. */
#define LIFE_MIN_MS (15 * 60 * 1000)
#define LIFE_MORE_MS (15 * 60 * 1000) /* the random addition, so that clients do not all move at once */
#define HEAD_BYTES 480                /* size of a head's texts; a watch holds them until it ends */
#define HEADERS_FIRST 8               /* most clients send six or seven, and idle watches hold theirs */

struct h2 {
    struct connection *connection;
    struct http2_serving serving;
    struct list streams;
    uint64_t retire_ms; /* when to send the first GOAWAY or, after `retires`, the second */
    bool retires;
};

struct stream {
    struct http_exchange x;
    struct http2_exchange exchange;
    struct http_server *server;
    struct list link;
    struct arena texts;
    struct slice method;
    struct http_asked requested;
    struct http_header *headers;
    size_t header_count;
    struct buf path, body;
    struct fair_claim head; /* held by a large head */
    struct http_body_charge charge;
    enum { STREAM_READING, STREAM_HANDED, STREAM_BEGUN, STREAM_OVER } state;
    bool is_head;
    bool lacks_room;      /* for the rest of its head */
    bool is_patient;      /* its client may stop reading */
    uint64_t deadline_ms; /* for the rest of the request, or for reading some of the response; 0: none */
    size_t unsent;        /* at the last check */
};

static struct stream *of_exchange(struct http_exchange *x) { return container_of(x, struct stream, x); }
static struct stream *of_http2(struct http2_exchange *x) { return container_of(x, struct stream, exchange); }

static struct connection *connection_of(const struct stream *s)
{
    return container_of(s->exchange.serving, struct h2, serving)->connection;
}

/* --- responses --- */

/* Connection-specific headers, which HTTP/2 forbids (RFC 9113, section 8.2.2). */
static bool is_of_connections(struct slice name)
{
    static const char *const names[] = {"connection", "keep-alive", "transfer-encoding", "upgrade", "proxy-connection"};
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (http_header_is(&(struct http_header){.name = name}, names[i]))
            return true;
    return false;
}

/* Sends the first GOAWAY, or the second. */
static void send_goaway(struct h2 *h, uint64_t now_ms)
{
    h->retire_ms = h->retires ? UINT64_MAX : now_ms + RETIRE_AFTER_MS;
    h->retires = true;
    http2_serving_retire(&h->serving);
}

static void h2_retire(struct connection *c)
{
    struct h2 *h = c->speaker;
    if (!h->retires)
        send_goaway(h, clock_monotonic_ms(&c->server->env->clock));
}

static void response(struct stream *s, int status, const struct http_header *headers, size_t n, const char *length,
                     bool end)
{
    /* Warnings and the headers of a proxied response can be many. Three are added here. */
    struct http2_header few[HTTP2_HEADERS_MAX];
    struct http2_header *out = n + 3 <= ARRAY_LEN(few) ? few : mem_alloc((n + 3) * sizeof *out);
    size_t count = 0, bytes = 0;
    char code[8];
    SCOPED(buf_release) struct buf names = {0};
    (void)snprintf(code, sizeof code, "%d", status);
    out[count++] = (struct http2_header){SLICE(":status"), slice_str(code)};
    out[count++] = (struct http2_header){SLICE("date"), http_server_date(s->server)};
    if (length != NULL)
        out[count++] = (struct http2_header){SLICE("content-length"), slice_str(length)};
    for (size_t i = 0; i < n; i++)
        bytes += headers[i].name.size;
    buf_reserve(&names, bytes); /* it does not move below */
    for (size_t i = 0; i < n; i++) {
        if (slice_equal(headers[i].value, SLICE("close")) && http_header_is(&headers[i], "Connection"))
            h2_retire(connection_of(s)); /* what this header means in HTTP/2 */
        if (is_of_connections(headers[i].name) || (length != NULL && http_header_is(&headers[i], "Content-Length")))
            continue;
        char *name = names.data + names.size;
        buf_append_slice(&names, headers[i].name);
        for (size_t c = 0; c < headers[i].name.size; c++)
            name[c] = (char)(name[c] | (name[c] >= 'A' && name[c] <= 'Z' ? 0x20 : 0));
        out[count++] = (struct http2_header){{name, headers[i].name.size}, headers[i].value};
    }
    http2_exchange_respond(&s->exchange, out, count, end);
    if (out != few)
        mem_free(out);
}

static void expect_taken(struct stream *s)
{
    s->unsent = http2_exchange_unsent(&s->exchange);
    s->deadline_ms = s->is_patient ? 0 : clock_monotonic_ms(&s->server->env->clock) + s->server->options.stall_ms;
}

static void exchange_respond(struct http_exchange *x, int status, const struct http_header *headers, size_t n,
                             struct slice body, struct bytes *shared)
{
    struct stream *s = of_exchange(x);
    char length[24];
    const struct slice content = shared != NULL ? bytes_slice(shared) : body;
    const bool is_bare = s->is_head || content.size == 0;
    TRANSITION(s->state, FROM(STREAM_HANDED), STREAM_OVER);
    (void)snprintf(length, sizeof length, "%zu", content.size);
    response(s, status, headers, n, status == 204 || status == 304 ? NULL : length, is_bare);
    if (is_bare)
        return;
    if (shared != NULL)
        http2_exchange_push(&s->exchange, shared);
    else
        buf_append_slice(http2_exchange_out(&s->exchange), content);
    http2_exchange_end(&s->exchange, NULL, 0);
    expect_taken(s);
}

static void exchange_begin(struct http_exchange *x, int status, const struct http_header *headers, size_t n)
{
    struct stream *s = of_exchange(x);
    TRANSITION(s->state, FROM(STREAM_HANDED), STREAM_BEGUN);
    s->is_patient = s->server->options.is_patient != NULL && s->server->options.is_patient(x);
    response(s, status, headers, n, NULL, false);
}

static void exchange_write_all(struct http_exchange *x, struct bytes *const *parts, size_t n)
{
    struct stream *s = of_exchange(x);
    const size_t before = http2_exchange_unsent(&s->exchange);
    ASSERT(s->state == STREAM_BEGUN);
    for (size_t i = 0; i < n; i++)
        http2_exchange_push(&s->exchange, parts[i]);
    const size_t size = http2_exchange_unsent(&s->exchange) - before;
    if (size == 0)
        return;
    if (x->pending_bytes == 0)
        expect_taken(s);
    x->pending_bytes += size;
    http2_exchange_flush(&s->exchange);
}

static void exchange_write(struct http_exchange *x, struct bytes *chunk) { exchange_write_all(x, &chunk, 1); }

static void exchange_end(struct http_exchange *x, bool clean)
{
    struct stream *s = of_exchange(x);
    TRANSITION(s->state, FROM(STREAM_BEGUN), STREAM_OVER);
    if (clean)
        http2_exchange_end(&s->exchange, NULL, 0);
    else
        http2_exchange_reset(&s->exchange);
    expect_taken(s);
}

/* A stream cannot become a tunnel. Clients use HTTP/1.1 for that. */
static const struct http_exchange_ops exchange_ops = {.respond = exchange_respond,
                                                      .begin = exchange_begin,
                                                      .write = exchange_write,
                                                      .end = exchange_end,
                                                      .write_all = exchange_write_all};

/* --- requests --- */

static void drop_body(struct stream *s)
{
    buf_release(&s->body);
    http_body_discharge(connection_of(s), &s->charge);
}

static void refuse(struct stream *s, int status, const char *text)
{
    static const struct http_header headers[] = {{SLICE("Content-Type"), SLICE("application/json")},
                                                 {SLICE("Retry-After"), SLICE("1")}};
    drop_body(s);
    TRANSITION(s->state, FROM(STREAM_READING), STREAM_HANDED);
    s->deadline_ms = 0;
    exchange_respond(&s->x, status, headers, status == 429 ? 2 : 1, slice_str(text), NULL);
}

/* Fills in the request, but for its body. False: it was refused. */
static bool read_head(struct stream *s)
{
    struct connection *c = connection_of(s);
    const struct http_identity *who = http_connection_who(c);
    struct slice query = {0};
    char text[256];
    int status = 0;
    s->requested.header_bytes = s->exchange.header_bytes;
    buf_reset(&s->path);
    const char *why = http_server_refusal(s->server, &s->requested, who, &s->path, &query, text, &status);
    if (why != NULL) {
        refuse(s, status, why);
        return false;
    }
    s->is_head = slice_is(s->method, "HEAD");
    s->x.request = (struct http_request){.method = s->method,
                                         .path = buf_slice(&s->path),
                                         .query = query,
                                         .headers = s->headers,
                                         .header_count = s->header_count,
                                         .peer = who == NULL ? NULL : &who->peer,
                                         .remote_address = c->net.peer.address,
                                         .secure = true};
    return true;
}

static void hand_over(struct stream *s, void (*handle)(void *core, struct http_exchange *x))
{
    s->x.request.body = buf_slice(&s->body);
    TRANSITION(s->state, FROM(STREAM_READING), STREAM_HANDED);
    s->deadline_ms = 0;
    handle(s->server->options.core, &s->x);
}

static void identify(struct stream *s)
{
    if (http_body_charge(connection_of(s), &s->charge, &s->x.request))
        return;
    drop_body(s);
    hand_over(s, s->server->options.on_head_only);
}

static void add_header(struct stream *s, struct slice name, struct slice value)
{
    s->requested.too_many_headers = s->requested.too_many_headers || s->header_count == http_headers_max(s->server);
    if (s->requested.too_many_headers)
        return;
    const size_t n = s->header_count;
    if (n == 0 || (n >= HEADERS_FIRST && (n & (n - 1)) == 0)) /* full: the capacity doubles */
        s->headers = mem_realloc(s->headers, MAX(2 * n, (size_t)HEADERS_FIRST) * sizeof s->headers[0]);
    s->headers[s->header_count++] = (struct http_header){arena_slice(&s->texts, name), arena_slice(&s->texts, value)};
}

static void on_header(struct http2_exchange *x, struct slice name, struct slice value)
{
    struct stream *s = of_http2(x);
    s->lacks_room = s->lacks_room || !http_head_hold(connection_of(s), &s->head, x->header_bytes, s->header_count);
    if (s->lacks_room || x->header_bytes > http_head_bytes_max(s->server)) /* it will be refused for that */
        return;
    if (slice_is(name, ":method"))
        s->method = arena_slice(&s->texts, value);
    else if (slice_is(name, ":path"))
        s->requested.target = arena_slice(&s->texts, value);
    else if (slice_is(name, ":authority"))
        add_header(s, SLICE("Host"), value);
    else if (name.size > 0 && name.data[0] != ':')
        add_header(s, name, value);
}

static void on_headers_end(struct http2_exchange *x)
{
    struct stream *s = of_http2(x);
    s->deadline_ms = clock_monotonic_ms(&s->server->env->clock) + s->server->options.body_ms;
    if (!s->lacks_room && !read_head(s))
        return;
    if (s->lacks_room || !http_head_charge(connection_of(s), &s->head, &s->x.request))
        refuse(s, 429, HTTP_STATUS_BUSY);
    else
        identify(s);
}

static void on_data(struct http2_exchange *x, struct slice bytes)
{
    struct stream *s = of_http2(x);
    if (s->state != STREAM_READING)
        return;
    s->requested.body_too_large =
        s->requested.body_too_large || s->body.size + bytes.size > s->server->options.body_bytes_max;
    if (s->requested.body_too_large)
        drop_body(s);
    else if (!http_body_hold(connection_of(s), &s->charge, s->body.size + bytes.size))
        refuse(s, 429, HTTP_STATUS_BUSY);
    else
        buf_append_slice(&s->body, bytes);
    http2_exchange_gathers(x, (uint32_t)s->body.size, UINT32_MAX);
}

static void on_sent_all(struct http2_exchange *x)
{
    struct stream *s = of_http2(x);
    if (s->state != STREAM_READING || (s->requested.body_too_large && !read_head(s)))
        return;
    if (s->body.size == 0)
        drop_body(s);
    hand_over(s, s->server->options.on_request);
}

static void on_sent(struct http2_exchange *x)
{
    struct stream *s = of_http2(x);
    s->deadline_ms = 0;
    if (s->x.pending_bytes == 0)
        return;
    s->x.pending_bytes = 0;
    if (s->state == STREAM_BEGUN && s->x.drained != NULL)
        s->x.drained(&s->x);
}

static void on_gone(struct http2_exchange *x)
{
    struct stream *s = of_http2(x);
    const bool waits = s->state == STREAM_HANDED || s->state == STREAM_BEGUN;
    s->state = STREAM_OVER;
    if (waits && s->x.gone != NULL)
        s->x.gone(&s->x);
    list_remove(&s->link);
    arena_clear(&s->texts);
    mem_free(s->headers);
    fair_leave(&s->head);
    buf_release(&s->path);
    drop_body(s);
    mem_free(s);
}

/* --- connections --- */

static struct http2_exchange *on_begin(struct http2_serving *serving)
{
    static const struct http2_exchange_ops ops = {.header = on_header,
                                                  .headers_end = on_headers_end,
                                                  .data = on_data,
                                                  .sent_all = on_sent_all,
                                                  .sent = on_sent,
                                                  .gone = on_gone};
    struct h2 *c = container_of(serving, struct h2, serving);
    struct stream *s = NEW(struct stream);
    s->server = c->connection->server;
    s->x.ops = &exchange_ops;
    s->exchange.ops = &ops;
    s->texts.first = HEAD_BYTES;
    s->deadline_ms = clock_monotonic_ms(&s->server->env->clock) + s->server->options.head_ms;
    list_push_back(&c->streams, &s->link);
    return &s->exchange;
}

static void on_over(struct http2_serving *serving)
{
    struct connection *c = container_of(serving, struct h2, serving)->connection;
    net_close(&c->server->env->net, &c->net, true);
}

static void on_limit(struct http2_serving *serving, enum http2_limit which)
{
    const struct connection *c = container_of(serving, struct h2, serving)->connection;
    http_server_hit(c->server, (enum http_server_limit)(HTTP_LIMIT_HTTP2 + (unsigned)which));
}

static void on_read(struct net_conn *net, struct slice bytes)
{
    http2_serving_read(&((struct h2 *)net->data)->serving, bytes);
}
static void on_drain(struct net_conn *net) { http2_serving_drained(&((struct h2 *)net->data)->serving); }

static void on_close(struct net_conn *net, const struct err *why)
{
    struct h2 *h = net->data;
    struct connection *c = h->connection;
    (void)why;
    http2_serving_end(&h->serving);
    mem_free(h);
    http_connection_over(c);
}

static void h2_begin(struct connection *c)
{
    static const struct net_conn_callbacks callbacks = {.on_read = on_read, .on_drain = on_drain, .on_close = on_close};
    struct env *env = c->server->env;
    struct h2 *h = NEW(struct h2);
    h->connection = c;
    h->serving =
        (struct http2_serving){.begin = on_begin,
                               .over = on_over,
                               .limit = on_limit,
                               .silent_ms = HTTP_SERVER_IDLE_S * 1000 / 2,
                               .more_header_bytes = http_head_bytes_max(c->server) - HTTP_SERVER_HEAD_BYTES_MAX};
    h->retire_ms = clock_monotonic_ms(&env->clock) + LIFE_MIN_MS + random_below(&env->random, LIFE_MORE_MS);
    list_init(&h->streams);
    c->speaker = h;
    c->net.callbacks = &callbacks;
    c->net.data = h;
    http2_serving_begin(&h->serving, env, &c->net);
}

static void look_at(struct stream *s, uint64_t now_ms)
{
    if (s->state == STREAM_READING && s->charge.pending)
        identify(s);
    /* A request that stays unfinished also costs its head, and one connection may have thousands. */
    if (s->state == STREAM_READING &&
        !http_body_hold(connection_of(s), &s->charge, s->body.size + s->exchange.header_bytes + sizeof *s))
        refuse(s, 429, HTTP_STATUS_BUSY);
    const bool reads = s->state == STREAM_READING;
    if (s->deadline_ms == 0)
        return;
    if (!reads && http2_exchange_unsent(&s->exchange) < s->unsent)
        expect_taken(s);
    if (s->deadline_ms > now_ms)
        return;
    s->deadline_ms = 0;
    http_server_hit(s->server, reads ? HTTP_LIMIT_SLOW_BODY : HTTP_LIMIT_SLOW_READER);
    http2_exchange_reset(&s->exchange);
}

static void h2_look(struct connection *c, uint64_t now_ms)
{
    struct h2 *h = c->speaker;
    LIST_FOR_EACH(at, &h->streams)
    look_at(container_of(at, struct stream, link), now_ms);
    http2_serving_look(&h->serving, now_ms);
    if (h->retire_ms <= now_ms)
        send_goaway(h, now_ms);
}

static bool h2_works(const struct connection *c)
{
    const struct h2 *h = c->speaker;
    LIST_FOR_EACH(at, &h->streams)
    {
        const struct stream *s = container_of(at, struct stream, link);
        if (s->state != STREAM_BEGUN)
            return true;
    }
    return false;
}

static void h2_close(struct connection *c)
{
    http2_serving_farewell(&((struct h2 *)c->speaker)->serving);
    net_close(&c->server->env->net, &c->net, true);
}

const struct http_protocol http_2 = {
    .begin = h2_begin, .look = h2_look, .works = h2_works, .retire = h2_retire, .close = h2_close};

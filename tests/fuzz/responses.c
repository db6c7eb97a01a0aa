/* Responses of HTTP/1.1, as a pod, a webhook or a node sends them to http_dial. The first byte picks the request and
 * how the body is taken, the second the size of the pieces that arrive. The result must not depend on those pieces. */
#include "tests/fuzz/fuzz.h"

#include "common/http/http_dial.h"
#include "common/http/http_target.h"

#define BODY_MAX 256

struct run {
    struct env env;
    struct http_dial dial;
    struct http_tunnel tunnel;
    struct deferred *deferred;
    bool closing, over;
    int status;
    unsigned responses;
    struct buf head, content;
};

/* --- a loop without time, and a connection without a peer --- */

static void timer_start(void *impl, struct timer *t, uint64_t delay_ms) { (void)impl, (void)t, (void)delay_ms; }
static void timer_stop(void *impl, struct timer *t) { (void)impl, (void)t; }
static void defer(void *impl, struct deferred *d) { ((struct run *)impl)->deferred = d; }
static void undefer(void *impl, struct deferred *d) { (void)d, ((struct run *)impl)->deferred = NULL; }

static void conn_connect(void *impl, struct net_conn *c, const struct net_connect_options *o)
{
    (void)o, c->impl = impl;
}
static void conn_write(struct net_conn *c, const struct slice *parts, size_t n) { (void)c, (void)parts, (void)n; }
static void conn_pause(struct net_conn *c, bool paused) { (void)c, (void)paused; }
static void conn_close(struct net_conn *c, bool flush) { (void)flush, ((struct run *)c->impl)->closing = true; }

/* --- the caller --- */

/* The API server passes these headers on to its own client. */
static void take_head(struct http_dial *d)
{
    struct run *r = d->data;
    ASSERT(d->http_status == 101 || (d->http_status >= 200 && d->http_status <= 999));
    ASSERT(d->answer_count <= HTTP_RESPONSE_HEADERS_MAX);
    ASSERT(http_request_is_sendable(SLICE("/"), d->answer, d->answer_count));
    buf_printf(&r->head, "%d\n", d->http_status);
    for (size_t i = 0; i < d->answer_count; i++)
        buf_printf(&r->head, "%.*s: %.*s\n", SLICE_ARGS(d->answer[i].name), SLICE_ARGS(d->answer[i].value));
}

static void take_body(struct http_dial *d, struct slice bytes)
{
    buf_append_slice(&((struct run *)d->data)->content, bytes);
}
static void tunnel_read(struct http_tunnel *t, struct slice bytes)
{
    buf_append_slice(&((struct run *)t->data)->content, bytes);
}
static void tunnel_closed(struct http_tunnel *t) { ((struct run *)t->data)->over = true; }

static void responded(struct http_dial *d, int status, const struct err *why)
{
    struct run *r = d->data;
    ASSERT((status == 0) == (why == NULL));
    r->responses++;
    r->status = status;
    r->over = status != 0 || d->http_status != 101;
    if (status == 0 && r->head.size == 0)
        take_head(d);
    ASSERT(d->body.size <= BODY_MAX);
    if (status == 0)
        take_body(d, d->body);
}

static void run(struct run *r, uint8_t choice, struct slice input, size_t step)
{
    static const struct loop_ops loop = {
        .timer_start = timer_start, .timer_stop = timer_stop, .defer = defer, .undefer = undefer};
    static const struct net_ops net = {
        .connect = conn_connect, .write = conn_write, .read_pause = conn_pause, .close = conn_close};
    static const struct http_tunnel_callbacks tunnel = {.on_read = tunnel_read, .on_close = tunnel_closed};
    struct net_conn *c = &r->dial.conn;
    struct err end;
    *r = (struct run){.env = {.loop = {.ops = &loop, .impl = r}, .net = {&net, r}},
                      .tunnel = {.callbacks = &tunnel, .data = r},
                      .dial = {.env = &r->env,
                               .address = "192.0.2.1:80",
                               .method = choice & 1 ? "HEAD" : "GET",
                               .target = SLICE("/"),
                               .body_max = BODY_MAX,
                               .on_head = choice & 2 ? take_head : NULL,
                               .on_body = choice & 2 ? take_body : NULL,
                               .answered = responded,
                               .tunnel = &r->tunnel,
                               .data = r}};
    http_dial_start(&r->dial);
    c->callbacks->on_open(c);
    for (size_t at = 0; at < input.size && !r->closing; at += step) {
        c->callbacks->on_read(c, slice_of(input.data + at, MIN(step, input.size - at)));
        struct deferred *d = r->deferred;
        r->deferred = NULL;
        if (d != NULL)
            d->run(d);
    }
    (void)err_set(&end, r->closing ? ERR_CANCELED : ERR_EOF, "closed");
    c->callbacks->on_close(c, &end);
    ASSERT(r->responses == 1 && r->over);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct run whole, pieces;
    if (size < 2)
        return 0;
    const struct slice input = slice_of(data + 2, size - 2);
    run(&whole, data[0], input, size);
    run(&pieces, data[0], input, data[1] + 1u);
    ASSERT(whole.status == pieces.status);
    ASSERT(slice_equal(buf_slice(&whole.head), buf_slice(&pieces.head)));
    ASSERT(slice_equal(buf_slice(&whole.content), buf_slice(&pieces.content)));
    struct buf *const bufs[] = {&whole.head, &whole.content, &pieces.head, &pieces.content};
    for (size_t i = 0; i < ARRAY_LEN(bufs); i++)
        buf_release(bufs[i]);
    return 0;
}

void fuzz_seeds(void (*add)(void *arg, const char *name, struct slice input), void *arg)
{
    add(arg, "length", SLICE("\x00\x03HTTP/1.1 200 OK\r\nContent-Length: 3\r\nX-Tab:\ta\tb \r\n\r\nabcrest"));
    add(arg, "head", SLICE("\x01\x00HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\n"));
    add(arg, "chunks",
        SLICE("\x02\x01HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3;x=1\r\nabc\r\n0\r\nT: 1\r\n\r\n"));
    add(arg, "to-end", SLICE("\x00\x07HTTP/1.0 500\nServer: a\n\nuntil the connection ends"));
    add(arg, "interim", SLICE("\x02\x05HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 204 No Content\r\n\r\n"));
    add(arg, "upgrade", SLICE("\x00\x09HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\n\r\n\x81\x01z"));
    add(arg, "two-lengths", SLICE("\x00\x02HTTP/1.1 200 OK\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\nab"));
    add(arg, "folded", SLICE("\x00\x04HTTP/1.1 200 OK\r\nA: b\r\n c\rD: e\r\n\r\n"));
    struct buf cut = {0};
    buf_append_slice(&cut, SLICE("\x00\x00HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"));
    buf_printf(&cut, "%x\r\n%0*d\r\nnot a chunk", BODY_MAX, BODY_MAX, 0);
    add(arg, "malformed-behind-the-limit", buf_slice(&cut));
    buf_release(&cut);
}

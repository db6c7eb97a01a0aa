/* The HTTP/1.1 side of the HTTP server. A connection has one request in flight. Pipelined requests wait, and so do
 * requests of a client that has not read its earlier responses.
 *
 *   head ─▶ body ─▶ handed to the core ─▶ a whole response, or a stream ─▶ head …
 *     └───────┴▶ refused ─▶ last            └─▶ a tunnel, to the end        └─▶ last
 *
 * In the state "last" all output is written, and the connection closes when the client has read it. */
#include "common/base.h"

#include "common/http/http1.h"
#include "common/uv/http_server_parts.h"
#include "common/mem.h"
#include "common/http/pieces.h"
#include "common/transition.h"

#include <stdio.h>

#define EARLY_MAX (64 * 1024)    /* size of pipelined input; then reading pauses */
#define REQUESTS_MAX 32          /* requests per connection in one event-loop iteration */
#define UNSENT_MAX (512 * 1024)  /* buffered in the connection; beyond it responses wait */
#define WRITE_BYTES (256 * 1024) /* bytes of a stream in one write */
#define PARTS_MAX 64
#define LINGER_MS 1000             /* time of silence, after which a refused client has finished sending */
#define UNCOUNTED HTTP_LIMIT_COUNT /* a deadline without a metric */

enum state { READS_HEAD, READS_BODY, HANDED, STREAMS, TUNNELS, LAST };

struct h1 {
    struct http_exchange x;
    struct connection *connection;
    struct http1 in;
    enum state state;
    bool keeps;           /* keep the connection after this response */
    bool bare;            /* the response to a HEAD, which has no body */
    bool chunked, ended;  /* for a stream */
    bool patient;         /* the stream's client may stop reading */
    bool draining;        /* the client may still be sending; that input is discarded */
    bool silent;          /* no such input arrived between two checks */
    bool left;            /* the client has closed its side or the connection */
    uint64_t deadline_ms; /* for the client to send or receive; 0: none */
    enum http_server_limit why;
    size_t unsent; /* at the last check */

    struct buf path;
    struct fair_claim head; /* held by a large head, for as long as the parser keeps its memory */
    struct http_body_charge body;
    size_t discarded;
    struct pieces pieces; /* body of the response */

    struct buf early;
    struct deferred go_on, flush;
    bool paused;
    struct http_tunnel *tunnel;
    struct fair_claim tunnel_share;
};

static struct http_server *server_of(const struct h1 *h) { return h->connection->server; }
static struct net *net_of(const struct h1 *h) { return &server_of(h)->env->net; }
static size_t unsent(const struct h1 *h) { return h->pieces.bytes + h->connection->net.write_bytes_pending; }

static void expect_within(struct h1 *h, unsigned ms, enum http_server_limit why)
{
    h->deadline_ms = ms == 0 ? 0 : clock_monotonic_ms(&server_of(h)->env->clock) + ms;
    h->why = why;
}

static void expect_taken(struct h1 *h)
{
    h->unsent = unsent(h);
    expect_within(h, h->patient ? 0 : server_of(h)->options.stall_ms, HTTP_LIMIT_SLOW_READER);
}

static void go_on_soon(struct h1 *h) { loop_defer(&server_of(h)->env->loop, &h->go_on); }

/* --- responses --- */

/* Turns llhttp's NOT_FOUND into "404 Not Found". */
static void put_status(struct buf *out, int status)
{
    const char *name = http1_status_text(status);
    buf_printf(out, "HTTP/1.1 %d ", status);
    for (size_t i = 0; name[i] != '\0'; i++) {
        const bool small = i > 0 && name[i - 1] != '_' && name[i] != '_' && status != 200;
        buf_append_char(out, name[i] == '_' ? ' ' : small ? (char)(name[i] | 0x20) : name[i]);
    }
}

/* A line break in a value would inject headers. */
static void put_header(struct buf *out, struct slice name, struct slice value)
{
    for (size_t i = 0; i < value.size; i++)
        ASSERT(value.data[i] != '\n' && value.data[i] != '\r');
    buf_append_str(out, "\r\n");
    buf_append_slice(out, name);
    buf_append_str(out, ": ");
    buf_append_slice(out, value);
}

/* Writes into the server's buffer. `length` is the body's; NULL if the headers give it or it is unknown. */
static struct buf *put_head(struct h1 *h, int status, const struct http_header *headers, size_t n, const char *length)
{
    struct http_server *s = server_of(h);
    struct buf *out = &s->out;
    buf_reset(out);
    h->keeps = h->keeps && !s->retires;
    put_status(out, status);
    put_header(out, SLICE("Date"), http_server_date(s));
    for (size_t i = 0; i < n; i++)
        if (slice_equal(headers[i].value, SLICE("close")) && http_header_is(&headers[i], "Connection"))
            h->keeps = false;
        else if (length == NULL || !http_header_is(&headers[i], "Content-Length"))
            put_header(out, headers[i].name, headers[i].value);
    if (length != NULL)
        put_header(out, SLICE("Content-Length"), slice_str(length));
    if (h->chunked)
        put_header(out, SLICE("Transfer-Encoding"), SLICE("chunked"));
    if (status == 101)
        put_header(out, SLICE("Connection"), SLICE("Upgrade"));
    else if (!h->keeps)
        put_header(out, SLICE("Connection"), SLICE("close"));
    else if (!h->in.request.is_1_1)
        put_header(out, SLICE("Connection"), SLICE("keep-alive"));
    buf_append_str(out, "\r\n\r\n");
    return out;
}

static void send_head(struct h1 *h, int status, const struct http_header *headers, size_t n, const char *length)
{
    const struct slice part = buf_slice(put_head(h, status, headers, n, length));
    net_write(net_of(h), &h->connection->net, &part, 1);
}

/* Called when the client has received all output. */
static void taken(struct h1 *h)
{
    if (h->state == LAST && !h->draining) {
        h->connection->net.close_gently = true; /* the kernel may hold much of a long response */
        net_close(net_of(h), &h->connection->net, true);
    } else if (h->state == LAST) {
        expect_within(h, LINGER_MS, UNCOUNTED);
    } else if (h->state == READS_HEAD && !h->in.begun) {
        expect_within(h, HTTP_SERVER_IDLE_S * 1000, UNCOUNTED);
    } else if (h->why == HTTP_LIMIT_SLOW_READER) {
        expect_within(h, 0, UNCOUNTED);
    }
}

/* The core has returned the exchange. */
static void responded(struct h1 *h)
{
    TRANSITION(h->state, FROM(HANDED, STREAMS), h->keeps && !(h->left && h->early.size == 0) ? READS_HEAD : LAST);
    h->ended = h->chunked = h->bare = false;
    http1_forget_body(&h->in);
    http_body_discharge(h->connection, &h->body);
    if (unsent(h) > 0)
        expect_taken(h);
    else
        taken(h);
    if (h->state == READS_HEAD)
        http_connection_unused(h->connection);
    if (h->early.size > 0)
        go_on_soon(h);
}

/* Writes until the connection's buffer is full or the time slice ends. on_drain continues. */
static void flush(struct h1 *h)
{
    struct net_conn *net = &h->connection->net;
    for (size_t sum = 0, size = 0; h->pieces.bytes > 0 && sum + net->write_bytes_pending < UNSENT_MAX; sum += size) {
        struct slice parts[PARTS_MAX + 2];
        char head[24];
        const size_t n = pieces_gather(&h->pieces, WRITE_BYTES, parts + 1, PARTS_MAX);
        size = 0;
        for (size_t i = 1; i <= n; i++)
            size += parts[i].size;
        parts[0] = slice_of(head, (size_t)snprintf(head, sizeof head, "%zx\r\n", size)); /* fits */
        parts[n + 1] = SLICE("\r\n");
        net_write(net_of(h), net, h->chunked ? parts : parts + 1, h->chunked ? n + 2 : n);
        pieces_take(&h->pieces, size);
    }
    if (h->pieces.bytes > 0 || !h->ended)
        return;
    if (h->chunked) {
        const struct slice end = SLICE("0\r\n\r\n");
        net_write(net_of(h), net, &end, 1);
    }
    responded(h);
}

static void flush_later(struct deferred *d)
{
    struct h1 *h = container_of(d, struct h1, flush);
    if (h->state == STREAMS && !h->ended)
        flush(h);
}

static void begin(struct h1 *h, int status, const struct http_header *headers, size_t n, const char *length)
{
    const bool sized = length != NULL || http_header_get(headers, n, "Content-Length").size > 0;
    TRANSITION(h->state, FROM(HANDED), STREAMS);
    h->chunked = !sized && h->in.request.is_1_1;
    h->keeps = h->keeps && (sized || h->chunked);
    send_head(h, status, headers, n, length);
}

static void exchange_begin(struct http_exchange *x, int status, const struct http_header *headers, size_t n)
{
    struct h1 *h = container_of(x, struct h1, x);
    h->patient = server_of(h)->options.is_patient != NULL && server_of(h)->options.is_patient(x);
    begin(h, status, headers, n, NULL);
}

static void exchange_write_all(struct http_exchange *x, struct bytes *const *parts, size_t n)
{
    struct h1 *h = container_of(x, struct h1, x);
    const size_t before = h->pieces.bytes;
    ASSERT(h->state == STREAMS && !h->ended);
    for (size_t i = 0; i < n && !h->bare; i++)
        if (parts[i]->size > 0)
            pieces_push(&h->pieces, parts[i]);
    if (h->pieces.bytes == before)
        return;
    if (x->pending_bytes == 0)
        expect_taken(h);
    x->pending_bytes += h->pieces.bytes - before;
    if (h->pieces.bytes >= WRITE_BYTES)
        flush(h);
    else
        loop_defer(&server_of(h)->env->loop, &h->flush); /* with the other output of this event-loop iteration */
}

static void exchange_write(struct http_exchange *x, struct bytes *chunk) { exchange_write_all(x, &chunk, 1); }

static void exchange_end(struct http_exchange *x, bool clean)
{
    struct h1 *h = container_of(x, struct h1, x);
    ASSERT(h->state == STREAMS && !h->ended);
    h->ended = true;
    h->chunked = h->chunked && !h->bare;
    if (clean) {
        flush(h);
        return;
    }
    pieces_drop(&h->pieces);
    h->state = LAST;
    net_close(net_of(h), &h->connection->net, true); /* no last chunk, so the client sees the truncation */
}

static void exchange_respond(struct http_exchange *x, int status, const struct http_header *headers, size_t n,
                             struct slice body, struct bytes *shared)
{
    struct h1 *h = container_of(x, struct h1, x);
    const struct slice content = shared != NULL ? bytes_slice(shared) : body;
    char digits[24];
    ASSERT(h->state == HANDED);
    (void)snprintf(digits, sizeof digits, "%zu", content.size); /* fits */
    const char *length = status == 204 || status == 304 ? NULL : digits;
    if (content.size > UNSENT_MAX && !h->bare) {
        struct bytes *all = shared != NULL ? bytes_ref(shared) : bytes_new(body);
        begin(h, status, headers, n, length);
        exchange_write(x, all);
        exchange_end(x, true);
        bytes_unref(all);
        return;
    }
    const struct slice parts[] = {buf_slice(put_head(h, status, headers, n, length)), content};
    net_write(net_of(h), &h->connection->net, parts, h->bare || content.size == 0 ? 1 : 2);
    responded(h);
}

/* --- tunnels --- */

static struct h1 *of_tunnel(struct http_tunnel *t) { return t->impl; }

static void tunnel_write(struct http_tunnel *t, struct slice bytes)
{
    struct h1 *h = of_tunnel(t);
    if (h->state != TUNNELS)
        return;
    net_write(net_of(h), &h->connection->net, &bytes, 1);
    t->pending_bytes = h->connection->net.write_bytes_pending;
}

static void tunnel_pause(struct http_tunnel *t, bool paused)
{
    struct h1 *h = of_tunnel(t);
    if (h->state != TUNNELS)
        return;
    h->paused = paused;
    if (!paused && h->early.size > 0)
        go_on_soon(h);
    else
        net_read_pause(net_of(h), &h->connection->net, paused);
}

static void tunnel_close(struct http_tunnel *t, bool flush_first)
{
    struct h1 *h = of_tunnel(t);
    TRANSITION(h->state, FROM(TUNNELS, LAST), LAST);
    h->connection->net.close_gently = flush_first;
    net_close(net_of(h), &h->connection->net, flush_first);
}

static const struct http_tunnel_ops tunnel_ops = {tunnel_write, tunnel_pause, tunnel_close};

static int exchange_upgrade(struct http_exchange *x, const struct http_header *headers, size_t n, struct http_tunnel *t)
{
    struct h1 *h = container_of(x, struct h1, x);
    struct http_server *s = server_of(h);
    ASSERT(h->state == HANDED);
    if (!h->in.request.is_1_1)
        return ERR_BAD_REQUEST;
    const struct http_caller *caller = http_connection_caller(h->connection, &x->request);
    if (s->options.identify == NULL
            ? s->tunnel_count >= s->options.tunnels_max
            : !fair_take(&s->tunnel_shares, slice_str(caller->name), caller->percent, &h->tunnel_share)) {
        http_server_hit(s, HTTP_LIMIT_TUNNELS);
        return ERR_BUSY;
    }
    s->tunnel_count++;
    h->state = TUNNELS;
    h->paused = false;
    h->tunnel = t;
    t->ops = &tunnel_ops;
    t->impl = h;
    t->pending_bytes = 0;
    send_head(h, 101, headers, n, NULL);
    if (h->early.size > 0)
        go_on_soon(h);
    return 0;
}

static const struct http_exchange_ops exchange_ops = {exchange_respond, exchange_begin,   exchange_write,
                                                      exchange_end,     exchange_upgrade, exchange_write_all};

/* --- requests --- */

/* `draining`: the client is still sending, and would miss the response if the connection closed at once. */
static void refuse(struct h1 *h, int status, const char *text, bool draining)
{
    static const struct http_header headers[] = {{SLICE("Content-Type"), SLICE("application/json")},
                                                 {SLICE("Retry-After"), SLICE("1")}};
    http_connection_used(h->connection);
    TRANSITION(h->state, FROM(READS_HEAD, READS_BODY), HANDED);
    h->keeps = false;
    h->draining = draining;
    exchange_respond(&h->x, status, headers, status == 429 ? 2 : 1, slice_str(text), NULL);
}

/* Reduces the absolute form "http://host/path", which is meant for proxies, to its path (RFC 9112, section 3.2.2). */
static struct slice without_authority(struct slice target)
{
    const size_t scheme = slice_has_prefix(target, SLICE("http://"))    ? 7
                          : slice_has_prefix(target, SLICE("https://")) ? 8
                                                                        : 0;
    const char *path = scheme == 0 ? NULL : memchr(target.data + scheme, '/', target.size - scheme);
    return path == NULL ? target : slice_from(target, (size_t)(path - target.data));
}

static struct http_asked requested(const struct h1 *h)
{
    const struct http1_request *q = &h->in.request;
    return (struct http_asked){.target = without_authority(q->target),
                               .body_too_large = q->length > server_of(h)->options.body_bytes_max,
                               .too_many_headers = q->too_many_headers,
                               .line_bytes = q->line_bytes,
                               .header_bytes = q->header_bytes};
}

static void hand_over(struct h1 *h, void (*handle)(void *core, struct http_exchange *x), struct slice body)
{
    h->x = (struct http_exchange){.ops = &exchange_ops, .request = h->x.request};
    h->x.request.body = body;
    TRANSITION(h->state, FROM(READS_BODY), HANDED);
    expect_within(h, 0, UNCOUNTED);
    handle(server_of(h)->options.core, &h->x);
}

/* The rest of the body is discarded, so the connection ends with the response. `draining`: as for refuse. */
static void hand_over_head(struct h1 *h, bool draining)
{
    h->keeps = false;
    h->draining = draining;
    buf_release(&h->in.request.body);
    http_body_discharge(h->connection, &h->body);
    hand_over(h, server_of(h)->options.on_head_only, (struct slice){0});
}

/* `arrived`: the bytes after the head. A body that is complete among them costs no more memory. */
static void check_head(struct h1 *h, size_t arrived)
{
    struct http_server *s = server_of(h);
    const struct http1_request *q = &h->in.request;
    const struct http_identity *who = http_connection_who(h->connection);
    const struct http_asked a = requested(h);
    const bool expects = http_header_get(q->headers, q->header_count, "Expect").size > 0;
    char text[256];
    int status = 0;
    h->keeps = q->keeps_alive;
    h->bare = strcmp(q->method, "HEAD") == 0;
    h->patient = false;
    TRANSITION(h->state, FROM(READS_HEAD), READS_BODY);
    expect_within(h, s->options.body_ms, HTTP_LIMIT_SLOW_BODY);
    buf_reset(&h->path);
    struct http_request *r = &h->x.request;
    *r = (struct http_request){.method = slice_str(q->method),
                               .headers = q->headers,
                               .header_count = q->header_count,
                               .peer = who == NULL ? NULL : &who->peer,
                               .remote_address = h->connection->net.peer.address,
                               .secure = s->tls != NULL};
    const char *why = http_server_refusal(s, &a, who, &h->path, &r->query, text, &status);
    if (why == NULL && q->is_1_1 && http_header_get(q->headers, q->header_count, "Host").data == NULL) {
        status = 400;
        why = HTTP_STATUS_TEXT("400", "BadRequest", "missing required Host header");
    }
    r->path = buf_slice(&h->path);
    if (why == NULL && !http_head_charge(h->connection, &h->head, r)) {
        status = 429;
        why = HTTP_STATUS_BUSY;
    }
    if (why != NULL) {
        refuse(h, status, why, q->has_body && !expects);
    } else if (!q->has_body) {
        (void)http_connection_caller(h->connection, r); /* so that the connection counts as the caller's */
    } else if (!http_body_charge(h->connection, &h->body, r) && (q->length == 0 || q->length > arrived)) {
        hand_over_head(h, !expects);
    } else if (expects && q->is_1_1 && q->has_body) {
        const struct slice please = SLICE("HTTP/1.1 100 Continue\r\n\r\n");
        net_write(net_of(h), &h->connection->net, &please, 1);
    }
}

static void refuse_unread(struct h1 *h, enum http1_event error)
{
    struct http_asked a = requested(h);
    struct slice query;
    char text[256];
    int status = 400;
    const char *why = HTTP_STATUS_TEXT("400", "BadRequest", "malformed HTTP request");
    if (error == HTTP1_HEAD_TOO_LARGE || error == HTTP1_BODY_TOO_LARGE) {
        a.body_too_large = true;
        why = http_server_refusal(server_of(h), &a, NULL, &h->path, &query, text, &status);
    } else if (error == HTTP1_BAD_FRAMING) {
        why = HTTP_STATUS_TEXT("400", "BadRequest", "ambiguous or unknown framing of the request's body");
    } else if (error == HTTP1_BAD_METHOD) {
        status = 405;
        why = HTTP_STATUS_TEXT("405", "MethodNotAllowed",
                               "the server does not allow this method on the requested resource");
    }
    h->bare = false;
    refuse(h, status, why, true);
}

static bool has_room(struct h1 *h)
{
    const struct http1_request *q = &h->in.request;
    if (h->state == READS_BODY)
        return http_body_hold(h->connection, &h->body, q->body.size);
    return http_head_hold(h->connection, &h->head, q->line_bytes + q->header_bytes, q->header_count);
}

/* Parses the available bytes, and passes a complete request to the core. Returns the unused bytes. */
static struct slice read_request(struct h1 *h, struct slice bytes)
{
    while (true) {
        const bool had_begun = h->in.begun;
        const enum http1_event event = http1_read(&h->in, &bytes);
        if (!had_begun && h->in.begun) {
            http_connection_used(h->connection);
            expect_within(h, server_of(h)->options.head_ms, HTTP_LIMIT_SLOW_HEAD);
        }
        if (event <= HTTP1_WHOLE && !has_room(h))
            refuse(h, 429, HTTP_STATUS_BUSY, event != HTTP1_WHOLE);
        else if (event == HTTP1_WHOLE)
            hand_over(h, server_of(h)->options.on_request, buf_slice(&h->in.request.body));
        else if (event == HTTP1_HEAD)
            check_head(h, bytes.size);
        else if (event != HTTP1_MORE)
            refuse_unread(h, event);
        if (event != HTTP1_HEAD || h->state != READS_BODY)
            return h->state == LAST ? (struct slice){0} : bytes;
    }
}

static bool may_read(const struct h1 *h)
{
    return h->state == READS_BODY || (h->state == READS_HEAD && h->connection->net.write_bytes_pending < UNSENT_MAX);
}

static void take(struct h1 *h, struct slice bytes)
{
    for (unsigned i = 0; i < REQUESTS_MAX && bytes.size > 0 && may_read(h); i++)
        bytes = read_request(h, bytes);
    if (h->state == TUNNELS && !h->paused && bytes.size > 0) {
        h->tunnel->callbacks->on_read(h->tunnel, bytes);
        return;
    }
    if (h->state == LAST) {
        h->discarded += bytes.size;
        return;
    }
    buf_append_slice(&h->early, bytes);
    if (bytes.size > 0 && may_read(h))
        go_on_soon(h);
}

/* Continues with pipelined input. */
static void go_on(struct deferred *d)
{
    struct h1 *h = container_of(d, struct h1, go_on);
    struct buf early = h->early;
    if (h->state == TUNNELS && h->paused)
        return;
    h->early = (struct buf){0};
    take(h, buf_slice(&early));
    buf_release(&early);
    const bool pause = h->early.size > EARLY_MAX;
    if (h->state != TUNNELS)
        h->paused = pause;
    net_read_pause(net_of(h), &h->connection->net, h->paused);
}

/* --- the connection --- */

static void on_read(struct net_conn *net, struct slice bytes)
{
    struct h1 *h = net->data;
    if (h->state == LAST) {
        h->discarded += bytes.size;
        if (h->discarded > HTTP_SERVER_DISCARD_BYTES)
            net_close(net_of(h), net, false);
        else if (h->draining)
            expect_within(h, LINGER_MS, UNCOUNTED);
        h->silent = false;
        return;
    }
    if (h->early.size == 0) {
        take(h, bytes);
        return;
    }
    buf_append_slice(&h->early, bytes);
    if (h->early.size > EARLY_MAX && !h->paused) {
        h->paused = h->state != TUNNELS;
        net_read_pause(net_of(h), net, true);
    }
}

static void on_drain(struct net_conn *net)
{
    struct h1 *h = net->data;
    if (h->state == TUNNELS) {
        h->tunnel->pending_bytes = 0;
        if (h->tunnel->callbacks->on_drain != NULL)
            h->tunnel->callbacks->on_drain(h->tunnel);
        return;
    }
    if (h->pieces.bytes > 0) {
        flush(h);
        return;
    }
    taken(h);
    if (h->early.size > 0)
        go_on_soon(h);
    if (h->state != STREAMS || h->x.pending_bytes == 0)
        return;
    h->x.pending_bytes = 0;
    if (h->x.drained != NULL)
        h->x.drained(&h->x);
}

/* The client has closed its side or the whole connection; only a write would show which. A pending response gets a
 * moment more, because most are about to be sent. */
static void on_client_end(struct net_conn *net)
{
    struct h1 *h = net->data;
    const bool streams_on = h->state == STREAMS && !h->ended;
    h->left = true;
    h->draining = false;
    if (h->state == HANDED)
        expect_within(h, LINGER_MS, UNCOUNTED);
    else if (unsent(h) == 0 || streams_on || h->state == TUNNELS)
        net_close(net_of(h), net, false);
    else if (h->state != STREAMS && h->early.size == 0)
        h->state = LAST;
}

static void on_close(struct net_conn *net, const struct err *why)
{
    struct h1 *h = net->data;
    struct connection *c = h->connection;
    (void)why;
    if ((h->state == HANDED || (h->state == STREAMS && !h->ended)) && h->x.gone != NULL)
        h->x.gone(&h->x);
    if (h->tunnel != NULL) {
        c->server->tunnel_count--;
        h->tunnel->callbacks->on_close(h->tunnel);
    }
    fair_leave(&h->tunnel_share);
    fair_leave(&h->head);
    http_body_discharge(c, &h->body);
    loop_undefer(&c->server->env->loop, &h->go_on);
    loop_undefer(&c->server->env->loop, &h->flush);
    pieces_drop(&h->pieces);
    buf_release(&h->path);
    http1_release(&h->in);
    buf_release(&h->early);
    mem_free(h);
    http_connection_over(c);
}

static void h1_begin(struct connection *c)
{
    static const struct net_conn_callbacks callbacks = {
        .on_read = on_read, .on_drain = on_drain, .on_end = on_client_end, .on_close = on_close};
    struct h1 *h = NEW(struct h1);
    h->connection = c;
    c->speaker = h;
    c->net.callbacks = &callbacks;
    c->net.data = h;
    deferred_init(&h->go_on, go_on);
    deferred_init(&h->flush, flush_later);
    http1_init(&h->in, &(struct http1_limits){http_head_bytes_max(c->server), http_headers_max(c->server),
                                              c->server->options.body_bytes_max});
    expect_within(h, c->server->options.head_ms, HTTP_LIMIT_SLOW_HEAD);
}

static void h1_look(struct connection *c, uint64_t now_ms)
{
    struct h1 *h = c->speaker;
    if (h->state == READS_BODY && h->body.pending && !http_body_charge(c, &h->body, &h->x.request))
        hand_over_head(h, true);
    if (h->head.amount > 0 && h->state == READS_HEAD && !h->in.begun) {
        http1_forget_head(&h->in);
        fair_leave(&h->head);
    }
    if (h->deadline_ms == 0)
        return;
    if (h->why == HTTP_LIMIT_SLOW_READER && unsent(h) < h->unsent)
        expect_taken(h);
    h->unsent = unsent(h);
    if (h->deadline_ms > now_ms)
        return;
    if (h->state == LAST && h->draining &&
        !h->silent) { /* the loop may have been busy: input is read before the next check */
        h->silent = true;
        return;
    }
    h->deadline_ms = 0;
    if (h->why != UNCOUNTED)
        http_server_hit(c->server, h->why);
    net_close(net_of(h), &c->net, false);
}

static bool h1_works(const struct connection *c)
{
    const struct h1 *h = c->speaker;
    return h->state == HANDED || h->state == READS_BODY ||
           (unsent(h) > 0 && (h->state != STREAMS || h->ended) && h->state != TUNNELS);
}

static void h1_close(struct connection *c)
{
    c->net.close_gently = false;
    net_close(&c->server->env->net, &c->net, true);
}

const struct http_protocol http_1 = {.begin = h1_begin, .look = h1_look, .works = h1_works, .close = h1_close};

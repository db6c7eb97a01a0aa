/* HTTP calls over shared HTTP/2 connections; see calls.h. */
#include "common/base.h"
#include "common/http/http2/calls.h"

#include <stdio.h>

#include "common/buf.h"
#include "common/http/connect_timeouts.h"
#include "common/http/http2/http2.h"
#include "common/http/http2/stream_limits.h"
#include "common/env/http_client.h"
#include "common/map.h"
#include "common/mem.h"
#include "common/crypto/tls.h"

#define ADDRESS_MAX NET_ADDRESS_MAX
#define FIRST_PING_MS 1000 /* after a connection has begun to drain */
#define PING_MS 15000
#define IDLE_MS_MAX 110000 /* servers close connections that are idle for two minutes */
#define OLD_MS 60000       /* then HTTP/2 is tried again: the server may have been upgraded */
#define CONNECTIONS_MAX 16 /* that take calls for one server; further calls wait for a stream */
#define REFUSALS_MAX 3     /* for one call */
/* A stream that is canceled after this much silence is taken to have missed a heartbeat (common/kube/heartbeat.h). */
#define SILENT_MS 10000
/* A long response puts at most so much in front of a short one. */
#define RESPONSE_WINDOW_BYTES (256 * 1024)
/* A response that begins so late has no such limit, because each window may cost another slow round trip. */
#define DISTANT_MS 500

struct http2_calls {
    struct env *env;
    void (*elsewhere)(void *arg, struct http_call *c);
    void *arg;
    struct map servers; /* by struct server_key */
    struct list calls;
    struct connect_timeouts timeouts;
    struct buf names; /* scratch: header names in lower case */
    bool freed;       /* but its connections are still closing */
};

struct server_key {
    struct tls *tls;
    char address[ADDRESS_MAX];
};

struct server {
    struct http2_calls *all;
    struct server_key key;
    struct list connections; /* the oldest first */
    size_t users;            /* calls and connections */
    uint32_t streams_max;    /* for each connection, as last announced */
    uint64_t old_until_ms;   /* HTTP/1.1 is used until then; 0: HTTP/2 is assumed */
};

struct connection {
    struct http2 http2;
    struct server *server;
    enum connection_state { CONNECTION_TAKING, CONNECTION_DRAINING, CONNECTION_CLOSING } state;
    struct list calls;
    size_t call_count;
    uint64_t began_ms, used_ms;
    struct timer idle, ping;
    unsigned tls_changes; /* change count of its credentials, when it was opened */
    unsigned received;    /* counts receptions, except those of streams: heartbeats do not prove that requests work */
    bool opened, responded;
    struct list link;
};

struct shared_call {
    struct http2_calls *all;
    struct http_call *call;
    struct server *server;
    struct connection *connection; /* NULL: it is ending */
    struct http2_stream stream;
    struct timer limit, silence;
    uint64_t received_ms; /* its last reception, or its start */
    struct deferred over; /* ends it with `ending` */
    int ending;
    unsigned received; /* its connection's count when it was sent */
    unsigned refusals;
    bool again;               /* this is a retry, and the first attempt may have been executed */
    struct list link, member; /* member: in its connection's `calls` */
};

static uint64_t now_of(const struct http2_calls *all) { return clock_monotonic_ms(&all->env->clock); }

/* --- servers and connections --- */

/* Splits "https://HOST:PORT/path". False if the port is missing or the host is too long. */
static bool address_of(const char *url, char ret[ADDRESS_MAX], struct slice *ret_path)
{
    struct slice rest = slice_str(url);
    if (!slice_has_prefix(rest, SLICE("https://")))
        return false;
    rest = slice_from(rest, strlen("https://"));
    const size_t size = strcspn(rest.data, "/?#");
    if (size >= ADDRESS_MAX || size == 0 || memchr(rest.data, ':', size) == NULL || rest.data[size - 1] == ']')
        return false;
    memcpy(ret, rest.data, size);
    ret[size] = '\0';
    *ret_path = slice_from(rest, size);
    return ret_path->size > 0 && ret_path->data[0] == '/';
}

static struct slice key_bytes(const struct server_key *key)
{
    return slice_of(key, offsetof(struct server_key, address) + strlen(key->address));
}

static struct server *server_of(struct http2_calls *all, const struct server_key *key)
{
    struct server *s = map_get(&all->servers, key_bytes(key));
    if (s != NULL)
        return s;
    s = NEW(struct server);
    *s = (struct server){.all = all, .key = *key, .streams_max = UINT32_MAX};
    (void)tls_ref(key->tls); /* returns its argument */
    list_init(&s->connections);
    map_put_borrowed(&all->servers, key_bytes(&s->key), s);
    return s;
}

static void server_free(struct server *s)
{
    map_remove(&s->all->servers, key_bytes(&s->key));
    tls_unref(s->key.tls);
    mem_free(s);
}

/* A server without HTTP/2 is remembered. */
static void server_leave(struct server *s)
{
    if (--s->users == 0 && (s->old_until_ms == 0 || s->all->freed))
        server_free(s);
}

static void free_at_last(struct http2_calls *all)
{
    if (!all->freed || all->servers.size > 0)
        return;
    map_release(&all->servers);
    buf_release(&all->names);
    mem_free(all);
}

/* It takes no more calls, and closes after its last one. */
static void connection_drain(struct connection *c)
{
    if (c->state == CONNECTION_CLOSING)
        return;
    loop_timer_stop(&c->server->all->env->loop, &c->idle);
    c->state = c->call_count == 0 ? CONNECTION_CLOSING : CONNECTION_DRAINING;
    if (c->state == CONNECTION_CLOSING)
        http2_close(&c->http2);
    else if (!timer_armed(&c->ping))
        loop_timer_start(&c->server->all->env->loop, &c->ping, FIRST_PING_MS);
}

static void ping(struct timer *t)
{
    struct connection *c = container_of(t, struct connection, ping);
    if (c->state == CONNECTION_CLOSING)
        return;

    if (!c->opened || http2_ping(&c->http2)) {
        loop_timer_start(&c->server->all->env->loop, t, PING_MS);
    } else {
        c->state = CONNECTION_CLOSING;
        http2_close(&c->http2);
    }
}

static void check_idle(struct timer *t)
{
    struct connection *c = container_of(t, struct connection, idle);
    const uint64_t idle_ms = c->call_count > 0 ? 0 : now_of(c->server->all) - c->used_ms;
    if (idle_ms >= IDLE_MS_MAX)
        connection_drain(c);
    else
        loop_timer_start(&c->server->all->env->loop, t, IDLE_MS_MAX - idle_ms);
}

static void on_opened(struct http2 *h)
{
    struct connection *c = h->data;
    struct http2_calls *all = c->server->all;
    c->opened = true;
    connect_timeouts_opened(&all->timeouts, c->server->key.address, now_of(all) - c->began_ms, now_of(all));
}

static void on_closed(struct http2 *h, const struct err *why)
{
    struct connection *c = h->data;
    struct http2_calls *all = c->server->all;
    if (!c->opened && why->code == ERR_TIMEOUT)
        connect_timeouts_expired(&all->timeouts, c->server->key.address, h->conn.peer.address[0] != '\0', now_of(all));
    ASSERT(c->call_count == 0);
    loop_timer_stop(&all->env->loop, &c->idle);
    loop_timer_stop(&all->env->loop, &c->ping);
    list_remove(&c->link);
    server_leave(c->server);
    mem_free(c);
    free_at_last(all);
}

static struct connection *connection_new(struct server *s)
{
    struct connection *c = NEW(struct connection);
    const unsigned timeout_ms = connect_timeouts_get(&s->all->timeouts, s->key.address, now_of(s->all));
    c->began_ms = now_of(s->all);
    c->server = s;
    c->tls_changes = tls_own(s->key.tls).changes;
    c->http2 = (struct http2){.opened = on_opened, .closed = on_closed, .data = c};
    list_init(&c->calls);
    timer_init(&c->idle, check_idle);
    timer_init(&c->ping, ping);
    loop_timer_start(&s->all->env->loop, &c->idle, IDLE_MS_MAX);
    s->users++;
    list_push_back(&s->connections, &c->link);
    http2_connect_limited(
        &c->http2, s->all->env,
        &(struct net_connect_options){.address = s->key.address, .tls = s->key.tls, .timeout_ms = timeout_ms},
        RESPONSE_WINDOW_BYTES);
    return c;
}

/* The oldest connection with a free stream, so that the others become idle. A call that waited for a stream could wait
 * for watches, which last minutes. */
static struct connection *connection_of(struct server *s)
{
    struct connection *least_used = NULL;
    size_t full = 0;
    LIST_FOR_EACH(node, &s->connections)
    {
        struct connection *c = container_of(node, struct connection, link);
        if (c->state == CONNECTION_TAKING && (!http2_takes(&c->http2) || c->tls_changes != tls_own(s->key.tls).changes))
            connection_drain(c);
        if (c->state != CONNECTION_TAKING)
            continue;
        if (c->call_count < s->streams_max)
            return c;
        full++;
        if (least_used == NULL || c->call_count < least_used->call_count)
            least_used = c;
    }
    return full < CONNECTIONS_MAX ? connection_new(s) : least_used;
}

static void note_streams_max(struct connection *c) { c->server->streams_max = MAX(http2_streams_max(&c->http2), 1u); }

/* --- calls --- */

static bool is_stream(const struct shared_call *s) { return s->call->on_data != NULL; }

static void stop_timers(struct shared_call *s)
{
    loop_timer_stop(&s->all->env->loop, &s->limit);
    loop_timer_stop(&s->all->env->loop, &s->silence);
}

/* The call is already detached from its connection. */
static void call_free(struct shared_call *s)
{
    struct server *server = s->server;
    stop_timers(s);
    loop_undefer(&s->all->env->loop, &s->over);
    list_remove(&s->link);
    s->call->impl = NULL;
    s->call->shared = false;
    mem_free(s);
    server_leave(server);
}

static void call_end(struct shared_call *s, int status, const char *reason)
{
    struct http_call *c = s->call;
    struct err err;
    if (status != 0)
        (void)err_set(&err, status, "%s %s: %s", c->method, c->url, reason);
    call_free(s);
    c->done(c, status, status == 0 ? NULL : &err);
}

static void leave_connection(struct shared_call *s)
{
    struct connection *c = s->connection;
    s->connection = NULL;
    list_remove(&s->member);
    c->call_count--;
    c->used_ms = now_of(s->all);
    if (c->state == CONNECTION_DRAINING)
        connection_drain(c);
}

static void withdraw(struct shared_call *s)
{
    if (s->connection == NULL)
        return;
    http2_cancel(&s->connection->http2, &s->stream);
    leave_connection(s);
}

static void run_over(struct deferred *d)
{
    struct shared_call *s = container_of(d, struct shared_call, over);
    call_end(s, s->ending, s->ending == ERR_CANCELED ? "canceled" : "a newer connection has replaced its connection");
}

static void end_soon(struct shared_call *s, int status)
{
    s->ending = status;
    withdraw(s);
    stop_timers(s);
    loop_defer(&s->all->env->loop, &s->over);
}

static void too_long(struct timer *t)
{
    struct shared_call *s = container_of(t, struct shared_call, limit);
    if (s->connection->opened && s->connection->received == s->received)
        connection_drain(s->connection); /* the server seems dead: the next call reconnects */
    withdraw(s);
    call_end(s, ERR_TIMEOUT, "timed out waiting for the response");
}

static void check_silence(struct timer *t)
{
    struct shared_call *s = container_of(t, struct shared_call, silence);
    const uint64_t silent_ms = now_of(s->all) - s->received_ms;
    if (silent_ms < s->call->silence_ms) {
        loop_timer_start(&s->all->env->loop, t, s->call->silence_ms - silent_ms);
        return;
    }
    if (is_stream(s) || s->connection->received == s->received)
        connection_drain(s->connection);
    withdraw(s);
    call_end(s, ERR_TIMEOUT, "timed out waiting for data");
}

/* Otherwise watches would keep a draining connection open for minutes, or wait on a dead one. */
static void end_old_streams(struct server *server)
{
    LIST_FOR_EACH(node, &server->connections)
    {
        struct connection *c = container_of(node, struct connection, link);
        if (c->state != CONNECTION_DRAINING)
            continue;
        LIST_FOR_EACH(at, &c->calls)
        {
            struct shared_call *s = container_of(at, struct shared_call, member);
            if (is_stream(s) && s->call->http_status == 200)
                end_soon(s, ERR_BUSY);
        }
    }
}

static void note_received(struct shared_call *s)
{
    s->connection->responded = true;
    s->connection->received += !is_stream(s);
    if (is_stream(s) || s->call->silence_ms != 0)
        s->received_ms = now_of(s->all);
}

static void take_status(struct shared_call *s, struct slice digits)
{
    struct http_call *c = s->call;
    c->used_http2 = true;
    c->http_status = 0;
    for (size_t i = 0; i < digits.size && i < 3; i++)
        c->http_status = c->http_status * 10 + (digits.data[i] - '0');
    note_streams_max(s->connection);
    if (c->http_status / 100 == 2 && s->connection->state == CONNECTION_TAKING)
        end_old_streams(s->server);
}

static void on_header(struct http2_stream *stream, struct slice name, struct slice value)
{
    struct shared_call *s = stream->data;
    if (slice_is(name, ":status")) {
        if (!is_stream(s) && now_of(s->all) - s->received_ms >= DISTANT_MS)
            http2_lift_limit(&s->connection->http2, stream);
        note_received(s);
        take_status(s, value);
    } else if (slice_is(name, "content-type")) {
        buf_reset(&s->call->content_type);
        buf_append_slice(&s->call->content_type, value);
    }
}

static void on_data(struct http2_stream *stream, struct slice bytes)
{
    struct shared_call *s = stream->data;
    struct http_call *c = s->call;
    note_received(s);
    if (is_stream(s)) {
        c->on_data(c, bytes);
    } else if (c->response.size + bytes.size <= (c->body_bytes_max != 0 ? c->body_bytes_max : HTTP_BODY_MAX)) {
        buf_append_slice(&c->response, bytes);
    } else {
        withdraw(s);
        call_end(s, ERR_TOO_LARGE, "the response is too large");
    }
}

static void send(struct shared_call *s);

static void pass_elsewhere(struct shared_call *s)
{
    struct http2_calls *all = s->all;
    struct http_call *c = s->call;
    s->server->old_until_ms = now_of(all) + OLD_MS;
    call_free(s);
    all->elsewhere(all->arg, c);
}

/* A connection survives the reset of a stream, and a refusal that its limit on streams explains. */
static bool survives(struct connection *c, int status)
{
    if (status == ERR_BUSY && c->http2.open)
        note_streams_max(c);
    return c->http2.open && (status != ERR_BUSY || c->call_count > c->server->streams_max);
}

static void on_done(struct http2_stream *stream, int status, const struct err *why)
{
    struct shared_call *s = stream->data;
    const struct http_call *c = s->call;
    struct connection *from = s->connection;
    const bool makes = strcmp(c->method, "POST") == 0 || strcmp(c->method, "PATCH") == 0;
    const bool is_refused = status == ERR_BUSY && c->http_status == 0;
    const bool is_unsent = is_refused || (!from->opened && status != ERR_TLS && status != ERR_TIMEOUT);
    if (!survives(from, status))
        connection_drain(from);
    leave_connection(s); /* `from` is freed later */
    if (from->http2.refused) {
        pass_elsewhere(s);
    } else if (status == 0) {
        call_end(s, 0, NULL);
    } else if (is_refused && ++s->refusals < REFUSALS_MAX) {
        send(s);
    } else if (is_unsent && !s->again) {
        call_end(s, ERR_CONNECT, why->message);
    } else if (!from->opened) {
        call_end(s, status, why->message);
    } else if (from->responded && !s->again && !makes && c->http_status == 0) {
        s->again = true;
        send(s);
    } else {
        call_end(s, ERR_EOF, from->responded ? "the connection closed before the response was complete" : why->message);
    }
}

static size_t add_header(struct buf *names, struct http2_header *out, size_t n, struct slice name, struct slice value)
{
    const size_t begin = names->size;
    ASSERT(n < HTTP2_HEADERS_MAX);
    for (size_t i = 0; i < name.size; i++)
        names->data[names->size++] =
            (char)(name.data[i] >= 'A' && name.data[i] <= 'Z' ? name.data[i] + 'a' - 'A' : name.data[i]);
    out[n] = (struct http2_header){slice_of(names->data + begin, name.size), value};
    return n + 1;
}

static void send(struct shared_call *s)
{
    const struct http_call *c = s->call;
    struct buf *names = &s->all->names;
    struct http2_header headers[HTTP2_HEADERS_MAX];
    char address[ADDRESS_MAX], size[24];
    struct slice path;
    size_t n = 0, bytes = 64;
    (void)address_of(c->url, address, &path); /* validated when the call started */
    for (size_t i = 0; i < c->header_count; i++)
        bytes += c->headers[i].name.size;
    buf_reset(names);
    buf_reserve(names, bytes); /* the buffer does not move after this */
    n = add_header(names, headers, n, SLICE(":method"), slice_str(c->method));
    n = add_header(names, headers, n, SLICE(":scheme"), SLICE("https"));
    n = add_header(names, headers, n, SLICE(":authority"), slice_str(address));
    n = add_header(names, headers, n, SLICE(":path"), slice_of(path.data, strcspn(path.data, "#")));
    bool is_last = false;
    for (size_t i = 0; i < c->header_count; i++) {
        if (http_header_is(&c->headers[i], "Connection")) /* which HTTP/2 forbids */
            is_last |= http_token_listed(c->headers[i].value, "close");
        else
            n = add_header(names, headers, n, c->headers[i].name, c->headers[i].value);
    }
    if (c->body.size > 0) {
        const int digits = snprintf(size, sizeof size, "%zu", c->body.size);
        n = add_header(names, headers, n, SLICE("content-length"), slice_of(size, (size_t)digits));
    }
    s->connection = connection_of(s->server);
    s->connection->call_count++;
    list_push_back(&s->connection->calls, &s->member);
    s->received = s->connection->received;
    s->stream = (struct http2_stream){.headers = headers,
                                      .header_count = n,
                                      .body = c->body,
                                      .on_header = on_header,
                                      .on_data = on_data,
                                      .done = on_done,
                                      .data = s};
    http2_request(&s->connection->http2, &s->stream);
    if (is_last)
        connection_drain(s->connection);
}

bool http2_calls_start(struct http2_calls *all, struct http_call *c)
{
    struct server_key key = {.tls = c->tls};
    struct slice path;
    if (!c->shares || c->tls == NULL || !address_of(c->url, key.address, &path))
        return false;
    struct server *server = server_of(all, &key);
    const uint64_t now_ms = now_of(all);
    if (server->old_until_ms > now_ms)
        return false;
    server->old_until_ms = 0;
    server->users++;
    struct shared_call *s = NEW(struct shared_call);
    s->all = all;
    s->call = c;
    s->server = server;
    s->received_ms = now_ms;
    timer_init(&s->limit, too_long);
    timer_init(&s->silence, check_silence);
    deferred_init(&s->over, run_over);
    list_push_back(&all->calls, &s->link);
    c->impl = s;
    c->shared = true;
    c->http_status = 0;
    if (c->timeout_ms != 0)
        loop_timer_start(&all->env->loop, &s->limit, c->timeout_ms);
    if (c->silence_ms != 0)
        loop_timer_start(&all->env->loop, &s->silence, c->silence_ms);
    send(s);
    return true;
}

void http2_calls_cancel(struct http_call *c)
{
    struct shared_call *s = c->impl;
    if (s->connection != NULL && s->connection->opened && is_stream(s) && now_of(s->all) - s->received_ms >= SILENT_MS)
        connection_drain(s->connection);
    end_soon(s, ERR_CANCELED);
}

struct http2_calls *http2_calls_new(struct env *env, void (*elsewhere)(void *arg, struct http_call *c), void *arg)
{
    struct http2_calls *all = NEW(struct http2_calls);
    *all = (struct http2_calls){.env = env, .elsewhere = elsewhere, .arg = arg};
    list_init(&all->calls);
    return all;
}

void http2_calls_free(struct http2_calls *all)
{
    const struct map_entry *e;
    LIST_FOR_EACH(node, &all->calls)
    {
        struct shared_call *s = container_of(node, struct shared_call, link);
        withdraw(s);
        call_free(s);
    }
    for (size_t i = 0; (e = map_next(&all->servers, &i)) != NULL;) {
        struct server *s = e->value;
        LIST_FOR_EACH(node, &s->connections)
        connection_drain(container_of(node, struct connection, link));
        if (s->users == 0)
            server_free(s);
    }
    all->freed = true;
    free_at_last(all);
}

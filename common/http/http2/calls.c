/* HTTP calls over shared HTTP/2 connections; see calls.h. */
#include "common/base.h"
#include "common/http/http2/calls.h"

#include <stdio.h>

#include "common/buf.h"
#include "common/http/http2/http2.h"
#include "common/env/http_client.h"
#include "common/mem.h"
#include "common/crypto/tls.h"

#define ADDRESS_MAX NET_ADDRESS_MAX
#define CONNECT_TIMEOUT_MS 3000
#define IDLE_MS_MAX 110000 /* servers close connections that are idle for two minutes */
#define OLD_MS 60000       /* then HTTP/2 is tried again: the server may have been upgraded */

struct http2_calls {
    struct env *env;
    void (*elsewhere)(void *arg, struct http_call *c);
    void *arg;
    struct list servers, calls, connections;
    struct buf names; /* scratch: header names in lower case */
    bool freed;       /* but its connections are still closing */
};

struct server {
    struct http2_calls *all;
    char address[ADDRESS_MAX];
    struct tls *tls;
    struct connection *current; /* NULL: the next call opens one */
    size_t users;               /* calls and connections */
    uint64_t old_until_ms;      /* HTTP/1.1 is used until then; 0: HTTP/2 is assumed */
    struct list link;
};

struct connection {
    struct http2 http2;
    struct server *server;
    size_t calls;
    uint64_t used_ms;
    unsigned tls_changes; /* change count of its credentials, when it was opened */
    unsigned received;    /* counts receptions from the server */
    bool closing;
    struct list link;
};

struct shared_call {
    struct http2_calls *all;
    struct http_call *call;
    struct server *server;
    struct connection *connection; /* NULL: it is ending */
    struct http2_stream stream;
    struct timer limit;
    struct deferred over; /* it was canceled */
    unsigned received;    /* its connection's count when it was sent */
    bool again;           /* this is a retry */
    struct list link;
};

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

static struct server *server_of(struct http2_calls *all, const char *address, struct tls *tls)
{
    LIST_FOR_EACH(node, &all->servers)
    {
        struct server *s = container_of(node, struct server, link);
        if (s->tls == tls && strcmp(s->address, address) == 0)
            return s;
    }
    struct server *s = NEW(struct server);
    s->all = all;
    s->tls = tls_ref(tls);
    memcpy(s->address, address, ADDRESS_MAX);
    list_push_back(&all->servers, &s->link);
    return s;
}

static void server_free(struct server *s)
{
    list_remove(&s->link);
    tls_unref(s->tls);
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
    if (!all->freed || !list_empty(&all->connections))
        return;
    buf_release(&all->names);
    mem_free(all);
}

static void connection_leave(struct connection *c)
{
    if (c->server->current == c)
        c->server->current = NULL;
    if (c->calls == 0 && !c->closing) {
        c->closing = true;
        http2_close(&c->http2);
    }
}

static void on_closed(struct http2 *h, const struct err *why)
{
    struct connection *c = h->data;
    struct http2_calls *all = c->server->all;
    (void)why; /* every call has received it */
    ASSERT(c->calls == 0);
    if (c->server->current == c)
        c->server->current = NULL;
    list_remove(&c->link);
    server_leave(c->server);
    mem_free(c);
    free_at_last(all);
}

static struct connection *connection_new(struct server *s)
{
    struct connection *c = NEW(struct connection);
    c->server = s;
    c->tls_changes = tls_own(s->tls).changes;
    c->http2.closed = on_closed;
    c->http2.data = c;
    s->current = c;
    s->users++;
    list_push_back(&s->all->connections, &c->link);
    http2_connect(
        &c->http2, s->all->env,
        &(struct net_connect_options){.address = s->address, .tls = s->tls, .timeout_ms = CONNECT_TIMEOUT_MS});
    return c;
}

static struct connection *connection_of(struct server *s, uint64_t now_ms)
{
    struct connection *c = s->current;
    if (c != NULL && (!http2_takes(&c->http2) || c->tls_changes != tls_own(s->tls).changes ||
                      (c->calls == 0 && now_ms - c->used_ms >= IDLE_MS_MAX)))
        connection_leave(c);
    c = s->current != NULL ? s->current : connection_new(s);
    c->used_ms = now_ms;
    return c;
}

/* --- calls --- */

/* The call is already detached from its connection. */
static void call_free(struct shared_call *s)
{
    struct server *server = s->server;
    loop_timer_stop(&s->all->env->loop, &s->limit);
    loop_undefer(&s->all->env->loop, &s->over);
    list_remove(&s->link);
    s->call->impl = NULL;
    s->call->shared = false;
    mem_free(s);
    server_leave(server);
}

static void call_end(struct shared_call *s, int status, const struct err *why)
{
    struct http_call *c = s->call;
    struct err err;
    if (status != 0)
        (void)err_set(&err, status, "%s %s: %s", c->method, c->url, why->message);
    call_free(s);
    c->done(c, status, status == 0 ? NULL : &err);
}

static void leave_connection(struct shared_call *s)
{
    struct connection *c = s->connection;
    s->connection = NULL;
    c->calls--;
    if (c->server->current != c)
        connection_leave(c);
}

static void withdraw(struct shared_call *s)
{
    if (s->connection == NULL)
        return;
    http2_cancel(&s->connection->http2, &s->stream);
    leave_connection(s);
}

static void too_long(struct timer *t)
{
    struct shared_call *s = container_of(t, struct shared_call, limit);
    struct connection *c = s->connection;
    if (c->received == s->received && c->server->current == c)
        c->server->current = NULL; /* the server seems dead: the next call reconnects */
    withdraw(s);
    call_end(s, ERR_TIMEOUT, &(struct err){.message = "timed out waiting for the response"});
}

static void run_over(struct deferred *d)
{
    call_end(container_of(d, struct shared_call, over), ERR_CANCELED, &(struct err){.message = "canceled"});
}

static void on_header(struct http2_stream *stream, struct slice name, struct slice value)
{
    struct shared_call *s = stream->data;
    struct http_call *c = s->call;
    s->connection->received++;
    if (slice_is(name, ":status")) {
        c->used_http2 = true;
        c->http_status = 0;
        for (size_t i = 0; i < value.size && i < 3; i++)
            c->http_status = c->http_status * 10 + (value.data[i] - '0');
    } else if (slice_is(name, "content-type")) {
        buf_reset(&c->content_type);
        buf_append_slice(&c->content_type, value);
    }
}

static void on_data(struct http2_stream *stream, struct slice bytes)
{
    struct shared_call *s = stream->data;
    struct http_call *c = s->call;
    s->connection->received++;
    if (c->response.size + bytes.size <= (c->body_bytes_max != 0 ? c->body_bytes_max : HTTP_BODY_MAX)) {
        buf_append_slice(&c->response, bytes);
        return;
    }
    withdraw(s);
    call_end(s, ERR_TOO_LARGE, &(struct err){.message = "the response is too large"});
}

static void send(struct shared_call *s);

static void on_done(struct http2_stream *stream, int status, const struct err *why)
{
    struct shared_call *s = stream->data;
    struct http_call *c = s->call;
    struct connection *from = s->connection;
    const uint64_t now_ms = clock_monotonic_ms(&s->all->env->clock);
    const bool makes = strcmp(c->method, "POST") == 0 || strcmp(c->method, "PATCH") == 0, refused = from->http2.refused;
    from->used_ms = now_ms;
    if (status != 0 && from->server->current == from)
        from->server->current = NULL; /* it is closing, or the server takes no more streams */
    const bool kept = from->received > 0;
    leave_connection(s);
    if (refused) {
        struct http2_calls *all = s->all;
        s->server->old_until_ms = now_ms + OLD_MS;
        call_free(s);
        all->elsewhere(all->arg, c);
    } else if (status != 0 && !s->again && (status == ERR_BUSY || (kept && !makes && c->http_status == 0))) {
        s->again = true;
        send(s);
    } else if (status == 0 || !kept) {
        call_end(s, status, why); /* the response, or the connection's error */
    } else {
        call_end(s, ERR_EOF, &(struct err){.message = "the connection closed before the response was complete"});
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
    for (size_t i = 0; i < c->header_count; i++)
        n = add_header(names, headers, n, c->headers[i].name, c->headers[i].value);
    if (c->body.size > 0) {
        const int digits = snprintf(size, sizeof size, "%zu", c->body.size);
        n = add_header(names, headers, n, SLICE("content-length"), slice_of(size, (size_t)digits));
    }
    s->connection = connection_of(s->server, clock_monotonic_ms(&s->all->env->clock));
    s->connection->calls++;
    s->received = s->connection->received;
    s->stream = (struct http2_stream){.headers = headers,
                                      .header_count = n,
                                      .body = c->body,
                                      .on_header = on_header,
                                      .on_data = on_data,
                                      .done = on_done,
                                      .data = s};
    http2_request(&s->connection->http2, &s->stream);
}

bool http2_calls_start(struct http2_calls *all, struct http_call *c)
{
    char address[ADDRESS_MAX];
    struct slice path;
    if (!c->shares || c->tls == NULL || !address_of(c->url, address, &path))
        return false;
    ASSERT(c->on_data == NULL && c->silence_ms == 0);
    struct server *server = server_of(all, address, c->tls);
    if (server->old_until_ms > clock_monotonic_ms(&all->env->clock))
        return false;
    server->old_until_ms = 0;
    server->users++;
    struct shared_call *s = NEW(struct shared_call);
    s->all = all;
    s->call = c;
    s->server = server;
    timer_init(&s->limit, too_long);
    deferred_init(&s->over, run_over);
    list_push_back(&all->calls, &s->link);
    c->impl = s;
    c->shared = true;
    c->http_status = 0;
    if (c->timeout_ms != 0)
        loop_timer_start(&all->env->loop, &s->limit, c->timeout_ms);
    send(s);
    return true;
}

void http2_calls_cancel(struct http_call *c)
{
    struct shared_call *s = c->impl;
    if (s->connection == NULL) /* canceled already */
        return;
    withdraw(s);
    loop_timer_stop(&s->all->env->loop, &s->limit);
    loop_defer(&s->all->env->loop, &s->over);
}

struct http2_calls *http2_calls_new(struct env *env, void (*elsewhere)(void *arg, struct http_call *c), void *arg)
{
    struct http2_calls *all = NEW(struct http2_calls);
    *all = (struct http2_calls){.env = env, .elsewhere = elsewhere, .arg = arg};
    list_init(&all->servers);
    list_init(&all->calls);
    list_init(&all->connections);
    return all;
}

void http2_calls_free(struct http2_calls *all)
{
    LIST_FOR_EACH(node, &all->calls)
    {
        struct shared_call *s = container_of(node, struct shared_call, link);
        withdraw(s);
        call_free(s);
    }
    LIST_FOR_EACH(node, &all->connections)
    connection_leave(container_of(node, struct connection, link));
    LIST_FOR_EACH(node, &all->servers)
    {
        struct server *s = container_of(node, struct server, link);
        if (s->users == 0)
            server_free(s);
    }
    all->freed = true;
    free_at_last(all);
}

/* A pool of HTTP/1.1 connections; see http_pool.h. */
#include "common/base.h"

#include "common/encoding/base64.h"
#include "common/http/connect_timeouts.h"
#include "common/http/http_response.h"
#include "common/http/http_route.h"
#include "common/http/http_target.h"
#include "common/ip.h"
#include "common/map.h"
#include "common/mem.h"
#include "common/crypto/tls.h"
#include "common/transition.h"
#include "common/uv/http_pool.h"
#include "common/uv/uv_lookup.h"
#include "common/uv/uv_net.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#define CONNECTIONS_MAX 4096 /* each watch needs one, and there may be a thousand custom resources */
/* A handshake costs each side a millisecond, so only a few run at once. One that takes longer than OPENING_MS stops
 * counting, because its server may be down. */
#define OPENING_MAX 6
#define OPENING_MS 250
#define OPENING_MS_MAX 60000
/* A call that may take PATIENT_CALL_MS gets a longer handshake. Behind a reverse tunnel or the API load balancer, the
 * handshake also waits for their own connection. */
#define PATIENT_CALL_MS 30000
#define PATIENT_HANDSHAKE_MS 15000
#define IDLE_MS_MAX 110000                     /* servers close connections that are idle for two minutes */
#define RESPONSE_RESERVE_MAX (8 * 1024 * 1024) /* a larger Content-Length is not preallocated */
#define ADDRESSES_MS_MAX 30000                 /* how long a DNS result is cached */
#define REASON_MAX 160
#define CLOSED_EARLY "the connection closed before the response was complete"

struct http_pool {
    struct uv_resolver *resolver;
    struct env *env;
    struct map servers;                /* see key_of */
    struct list backlog;               /* servers with waiting requests */
    struct list idle;                  /* connections, the longest idle first */
    struct list connections, requests; /* all */
    size_t connection_count, opening;
    uint64_t sequence; /* numbers requests and connections */
    struct deferred open;
    struct connect_timeouts timeouts;
    struct buf head, key;   /* scratch */
    struct tls *system_tls; /* trusts the system's CAs, whose loading takes 50 ms; NULL: not needed yet */
};

struct server {
    struct http_pool *pool;
    char *key;
    size_t key_size;
    char *host;         /* must be in its certificate */
    char *dialed;       /* the host, its proxy, or the call's `address` */
    uint16_t port;      /* the port at `dialed` */
    struct buf connect; /* the CONNECT request for the proxy; empty: there is no proxy */
    bool is_named;      /* `dialed` is a DNS name, which is resolved periodically */
    char addresses[UV_LOOKUP_IPS_MAX][NET_ADDRESS_MAX];
    size_t address_count, address; /* address: the one to use; earlier ones were unreachable */
    uint64_t looked_up_ms;
    struct uv_lookup lookup;
    struct tls *tls;     /* NULL: plain */
    struct list idle;    /* connections, the most recently used first */
    struct list waiting; /* requests */
    size_t waiting_count, opening;
    size_t users; /* its connections and other references */
    struct list backlog;
};

/* A call in flight. */
struct request {
    struct http_pool *pool;
    struct server *server;
    struct http_call *call;
    struct connection *connection; /* NULL: it waits, or is ending */
    struct list queue, member;     /* queue: in its server's `waiting` */
    struct timer limit, silence;
    uint64_t number, received_ms;
    bool sent;            /* sent once without a response: it may have been executed */
    struct deferred over; /* ends a canceled or refused request */
    struct err *refused;  /* why it could not start; NULL: it started */
};

/* Freed when the network has closed it, which may be after the pool is freed. */
struct connection {
    struct http_pool *pool;
    struct server *server;
    struct request *request; /* NULL: idle, or not open */
    struct list member;      /* in the pool's list */
    struct list idle;        /* in its server's `idle` */
    struct list age;         /* in the pool's `idle` */
    struct net_conn net;
    size_t address; /* an index into its server's addresses */
    enum connection_state {
        CONNECTION_CONNECTING,
        CONNECTION_TUNNELING,
        CONNECTION_HANDSHAKING,
        CONNECTION_OPEN,
        CONNECTION_CLOSED
    } state;
    struct tls *tls;      /* a reference; NULL: plain */
    unsigned tls_changes; /* change count of its credentials, when it was opened */
    struct timer opening;
    unsigned opening_ms; /* its timeout */
    uint64_t began_ms;
    bool counted; /* counted in `opening` */
    uint64_t number, idle_since_ms;
    unsigned served; /* requests so far */
    struct http_response response;
};

/* --- choosing a server --- */

static bool is_ip(const char *host)
{
    struct sockaddr_in6 address;
    return uv_ip4_addr(host, 0, (struct sockaddr_in *)&address) == 0 || uv_ip6_addr(host, 0, &address) == 0;
}

static void address_add(struct server *s, const char *ip)
{
    ip_host_port(slice_str(ip), s->port, s->addresses[s->address_count++], NET_ADDRESS_MAX);
}

bool http_pool_host_is_ip(const struct http_call *c)
{
    struct http_target t;
    return http_target_parse(c->url, &t) && is_ip(t.host);
}

/* Calls share connections if they have the same host and the same TLS settings. */
static struct slice key_of(struct http_pool *pool, const struct http_call *c, const struct http_target *t)
{
    buf_reset(&pool->key);
    buf_append(&pool->key, (const char *)&c->tls, sizeof c->tls);
    buf_append_char(&pool->key, (char)('0' + t->secure + 2 * c->unverified + 4 * c->external));
    buf_append_slice(&pool->key, t->authority);
    if (c->address != NULL)
        buf_printf(&pool->key, " %s", c->address);
    if (c->tls == NULL && t->secure)
        buf_printf(&pool->key, " %.*s", SLICE_ARGS(c->authorities));
    return buf_slice(&pool->key);
}

static int credentials_take(struct http_pool *pool, struct server *s, const struct http_call *c, struct err *reterr)
{
    const struct tls_options options = {.verify = c->unverified ? TLS_VERIFY_NONE : TLS_VERIFY_PEER,
                                        .authorities = c->authorities,
                                        .system_authorities = !c->unverified && c->authorities.size == 0};
    if (c->tls == NULL && !options.system_authorities)
        return tls_new(&options, &s->tls, reterr);
    const int rv = c->tls == NULL && pool->system_tls == NULL ? tls_new(&options, &pool->system_tls, reterr) : 0;
    if (rv == 0)
        s->tls = tls_ref(c->tls != NULL ? c->tls : pool->system_tls);
    return rv;
}

static const char *variable(const char *name, const char *other)
{
    const char *value = getenv(name);
    value = value != NULL && *value != '\0' ? value : getenv(other);
    return value != NULL ? value : "";
}

static void print_user(const char *header, struct slice user, struct buf *out);

/* Decides where the connections of a new server go. */
static int route_take(struct server *s, const struct http_call *c, const struct http_target *t, struct err *reterr)
{
    const char *proxy = c->external && c->address == NULL && t->secure ? variable("HTTPS_PROXY", "https_proxy") : "";
    const bool proxied = *proxy != '\0' && !http_route_is_direct(t, slice_str(variable("NO_PROXY", "no_proxy")));
    const char *via = proxied ? proxy : c->address;
    SCOPED_TEXT char *url = via == NULL ? NULL : mem_printf("%s%s", strstr(via, "://") == NULL ? "http://" : "", via);
    struct http_target dialed = *t;
    if (url != NULL && (!http_target_parse(url, &dialed) || dialed.secure))
        return err_set(reterr, ERR_BAD_REQUEST, "%s",
                       proxied ? "HTTPS_PROXY must be an http:// URL" : "invalid address");
    if (proxied) {
        char to[HTTP_HOST_MAX + 8];
        ip_host_port(slice_str(t->host), t->port, to, sizeof to);
        buf_printf(&s->connect, "CONNECT %s HTTP/1.1\r\nHost: %s\r\n", to, to);
        if (dialed.user.size > 0)
            print_user("Proxy-Authorization", dialed.user, &s->connect);
        buf_append_str(&s->connect, "\r\n");
    }
    s->dialed = mem_strdup(dialed.host);
    s->port = dialed.port;
    s->is_named = !is_ip(s->dialed);
    if (!s->is_named)
        address_add(s, s->dialed);
    return 0;
}

static void server_free(struct server *s)
{
    tls_unref(s->tls);
    buf_release(&s->connect);
    mem_free(s->key);
    mem_free(s->host);
    mem_free(s->dialed);
    mem_free(s);
}

static int server_of(struct http_pool *pool, const struct http_call *c, struct server **ret, struct err *reterr)
{
    struct http_target t;
    if (!http_request_is_sendable(slice_str(c->url), c->headers, c->header_count))
        return err_set(reterr, ERR_BAD_REQUEST, "%s: invalid space or control character in the URL or a header",
                       c->method);
    if (!http_target_parse(c->url, &t))
        return err_set(reterr, ERR_BAD_REQUEST, "%s %s: invalid URL", c->method, c->url);
    const struct slice key = key_of(pool, c, &t);
    *ret = map_get(&pool->servers, key);
    if (*ret != NULL)
        return 0;
    struct server *s = NEW(struct server);
    int rv = t.secure ? credentials_take(pool, s, c, reterr) : 0;
    if (rv == 0)
        rv = route_take(s, c, &t, reterr);
    if (rv != 0) {
        server_free(s);
        return err_wrap(reterr, rv, "%s %s", c->method, c->url);
    }
    s->pool = pool;
    s->key = mem_slice_dup(key);
    s->key_size = key.size;
    s->host = mem_strdup(t.host);
    list_init(&s->idle);
    list_init(&s->waiting);
    list_init(&s->backlog);
    map_put(&pool->servers, key, s);
    *ret = s;
    return 0;
}

static void server_leave(struct server *s)
{
    if (s->users > 0 || s->waiting_count > 0)
        return;
    map_remove(&s->pool->servers, slice_of(s->key, s->key_size));
    server_free(s);
}

/* --- requests --- */

static void queue_leave(struct request *r)
{
    struct server *s = r->server;
    if (list_empty(&r->queue))
        return;
    list_remove(&r->queue);
    if (--s->waiting_count == 0)
        list_remove(&s->backlog);
}

static void queue_join(struct request *r, bool first)
{
    struct server *s = r->server;
    if (first)
        list_push_front(&s->waiting, &r->queue);
    else
        list_push_back(&s->waiting, &r->queue);
    if (s->waiting_count++ == 0)
        list_push_back(&s->pool->backlog, &s->backlog);
    loop_defer(&s->pool->env->loop, &s->pool->open);
}

static void request_free(struct request *r)
{
    struct loop *loop = &r->pool->env->loop;
    loop_timer_stop(loop, &r->limit);
    loop_timer_stop(loop, &r->silence);
    loop_undefer(loop, &r->over);
    list_remove(&r->member);
    r->call->impl = NULL;
    mem_free(r->refused);
    mem_free(r);
}

/* The request is already detached from its connection and its queue. */
static void request_end(struct request *r, int status, const struct err *why)
{
    struct http_call *c = r->call;
    request_free(r);
    c->done(c, status, why);
}

static void connection_close(struct connection *conn);

static void request_leave(struct request *r)
{
    struct connection *conn = r->connection;
    struct server *s = r->server;
    r->connection = NULL;
    if (conn != NULL) {
        conn->request = NULL;
        connection_close(conn); /* the response may still arrive */
    } else if (!list_empty(&r->queue)) {
        queue_leave(r);
        server_leave(s);
    }
}

static void request_fail(struct request *r, int status, const char *reason)
{
    struct err why;
    (void)err_set(&why, status, "%s %s: %s", r->call->method, r->call->url, reason);
    request_leave(r);
    request_end(r, status, &why);
}

static void request_timed_out(struct timer *t)
{
    request_fail(container_of(t, struct request, limit), ERR_TIMEOUT, "timed out waiting for the response");
}

static void check_silence(struct timer *t)
{
    struct request *r = container_of(t, struct request, silence);
    const uint64_t now_ms = clock_monotonic_ms(&r->pool->env->clock), until_ms = r->received_ms + r->call->silence_ms;
    if (now_ms < until_ms)
        loop_timer_start(&r->pool->env->loop, t, until_ms - now_ms);
    else
        request_fail(r, ERR_TIMEOUT, "timed out waiting for data");
}

static void end_deferred(struct deferred *d)
{
    struct request *r = container_of(d, struct request, over);
    if (r->refused == NULL) {
        request_fail(r, ERR_CANCELED, "canceled");
        return;
    }
    const struct err why = *r->refused;
    request_end(r, why.code, &why);
}

/* --- connections --- */

static void stop_counting(struct connection *conn)
{
    if (!conn->counted)
        return;
    conn->counted = false;
    conn->server->opening--;
    if (conn->pool->opening-- == OPENING_MAX && !list_empty(&conn->pool->backlog))
        loop_defer(&conn->pool->env->loop, &conn->pool->open);
}

static void connection_close(struct connection *conn)
{
    struct server *s = conn->server;
    if (conn->state == CONNECTION_CLOSED)
        return;
    stop_counting(conn);
    conn->state = CONNECTION_CLOSED;
    loop_timer_stop(&conn->pool->env->loop, &conn->opening);
    list_remove(&conn->member);
    list_remove(&conn->idle);
    list_remove(&conn->age);
    net_close(&conn->pool->env->net, &conn->net, false);
    conn->pool->connection_count--;
    s->users--;
    if (!list_empty(&conn->pool->backlog))
        loop_defer(&conn->pool->env->loop, &conn->pool->open);
    server_leave(s);
}

static bool has_header(const struct http_call *c, const char *name)
{
    return http_header_get(c->headers, c->header_count, name).data != NULL;
}

static void print_user(const char *header, struct slice user, struct buf *out)
{
    SCOPED(buf_release) struct buf plain = {0};
    if (http_percent_decode(user, false, &plain) == 0) { /* malformed credentials are not sent */
        buf_printf(out, "%s: Basic ", header);
        base64_append(out, buf_slice(&plain));
        buf_append_str(out, "\r\n");
    }
}

static void print_request(const struct http_call *c, const struct http_target *t, struct buf *out)
{
    const bool sends_length = c->body.size > 0 || (strcmp(c->method, "GET") != 0 && strcmp(c->method, "DELETE") != 0 &&
                                                   strcmp(c->method, "HEAD") != 0);
    buf_append_str(out, c->method);
    buf_append_str(out, t->path.size > 0 && t->path.data[0] == '/' ? " " : " /");
    buf_append_slice(out, t->path);
    buf_append_str(out, " HTTP/1.1\r\n");
    if (!has_header(c, "Host")) {
        buf_append_str(out, "Host: ");
        buf_append_slice(out, t->authority);
        buf_append_str(out, "\r\n");
    }
    if (t->user.size > 0 && !has_header(c, "Authorization"))
        print_user("Authorization", t->user, out);
    for (size_t i = 0; i < c->header_count; i++) {
        buf_append_slice(out, c->headers[i].name);
        buf_append_str(out, ": ");
        buf_append_slice(out, c->headers[i].value);
        buf_append_str(out, "\r\n");
    }
    if (sends_length)
        buf_printf(out, "Content-Length: %zu\r\n", c->body.size);
    buf_append_str(out, "\r\n");
}

/* Runs no callback. */
static void connection_take(struct connection *conn, struct request *r)
{
    const struct http_call *c = r->call;
    struct buf *head = &conn->pool->head;
    struct http_target t;
    (void)http_target_parse(c->url, &t); /* validated when the call started */
    queue_leave(r);
    list_remove(&conn->idle);
    list_remove(&conn->age);
    uv_net_keep_loop(&conn->net, true);
    conn->request = r;
    r->connection = conn;
    conn->served++;
    http_response_start(&conn->response, c->method);
    buf_reset(head);
    print_request(c, &t, head);
    net_write(&conn->pool->env->net, &conn->net, (struct slice[]){buf_slice(head), c->body}, c->body.size > 0 ? 2 : 1);
}

static bool is_fresh(const struct connection *conn)
{
    return clock_monotonic_ms(&conn->pool->env->clock) - conn->idle_since_ms < IDLE_MS_MAX &&
           (conn->tls == NULL || tls_own(conn->tls).changes == conn->tls_changes);
}

/* Assigns waiting requests to idle connections. Runs no callback. */
static void serve(struct server *s)
{
    while (!list_empty(&s->waiting) && !list_empty(&s->idle)) {
        struct connection *conn = LIST_FIRST(&s->idle, struct connection, idle);
        if (is_fresh(conn))
            connection_take(conn, LIST_FIRST(&s->waiting, struct request, queue));
        else
            connection_close(conn); /* a request is waiting, so the server is not freed */
    }
}

static void connection_set_idle(struct connection *conn)
{
    conn->idle_since_ms = clock_monotonic_ms(&conn->pool->env->clock);
    list_push_front(&conn->server->idle, &conn->idle);
    list_push_back(&conn->pool->idle, &conn->age);
    uv_net_keep_loop(&conn->net, false);
    serve(conn->server);
}

/* --- opening --- */

/* Fails the requests that were waiting when the failed attempt began. Later requests get their own attempt. */
static void fail_waiting(struct server *s, uint64_t number, int status, const char *reason)
{
    struct request *r;
    s->users++;
    while ((r = LIST_FIRST(&s->waiting, struct request, queue)) != NULL && r->number < number)
        request_fail(r, r->sent ? ERR_EOF : status, reason);
    s->users--;
    server_leave(s);
}

/* Moves on to the next address of a DNS name. False if none is left. */
static bool has_another(struct server *s, size_t tried)
{
    if (!s->is_named)
        return false;
    if (tried == s->address && ++s->address >= s->address_count) {
        s->address = s->address_count = 0; /* forces a new lookup */
        return false;
    }
    loop_defer(&s->pool->env->loop, &s->pool->open);
    return true;
}

static void opening_failed(struct connection *conn, int status, const char *reason)
{
    if (conn->state != CONNECTION_CONNECTING || !has_another(conn->server, conn->address))
        fail_waiting(conn->server, conn->number, status, reason);
    connection_close(conn);
}

static void opened(struct connection *conn)
{
    const uint64_t now_ms = clock_monotonic_ms(&conn->pool->env->clock);
    connect_timeouts_opened(&conn->pool->timeouts, conn->server->addresses[conn->address], now_ms - conn->began_ms,
                            now_ms);
    stop_counting(conn);
    TRANSITION(conn->state, FROM(CONNECTION_CONNECTING, CONNECTION_HANDSHAKING), CONNECTION_OPEN);
    loop_timer_stop(&conn->pool->env->loop, &conn->opening);
    connection_set_idle(conn);
}

static void handshake_begin(struct connection *conn)
{
    TRANSITION(conn->state, FROM(CONNECTION_CONNECTING, CONNECTION_TUNNELING), CONNECTION_HANDSHAKING);
    conn->tls = tls_ref(conn->server->tls);
    conn->tls_changes = tls_own(conn->tls).changes;
    uv_net_start_tls(&conn->net, conn->tls, conn->server->host);
}

/* Takes the proxy's response to CONNECT. Nothing follows it, because a TLS client speaks first. */
static void take_tunnel(struct connection *conn, struct slice bytes)
{
    const struct http_response *response = &conn->response;
    char reason[REASON_MAX];
    if (http_response_head(&conn->response, &bytes) != 0) {
        opening_failed(conn, ERR_CONNECT, "proxyconnect: the response is not HTTP");
    } else if (response->has_head && response->status == 200) {
        handshake_begin(conn);
    } else if (response->has_head) {
        (void)snprintf(reason, sizeof reason, "proxyconnect: the proxy responded with status %d",
                       response->status); /* fits */
        opening_failed(conn, ERR_CONNECT, reason);
    }
}

/* Called when TCP is connected, and again after a TLS handshake. */
static void on_open(struct net_conn *net)
{
    struct connection *conn = net->data;
    const struct slice connect = buf_slice(&conn->server->connect);
    if (conn->server->tls == NULL || conn->state == CONNECTION_HANDSHAKING) {
        opened(conn);
    } else if (connect.size == 0) {
        handshake_begin(conn);
    } else {
        TRANSITION(conn->state, FROM(CONNECTION_CONNECTING), CONNECTION_TUNNELING);
        http_response_start(&conn->response, "CONNECT");
        net_write(&conn->pool->env->net, net, &connect, 1);
    }
}

/* A call that is limited only by silence rather tries another server, and gets more time in its next attempt. */
static bool has_patient_call(const struct server *s)
{
    const struct request *first = LIST_FIRST(&s->waiting, struct request, queue);
    if (first == NULL)
        return false;
    return first->call->timeout_ms == 0 ? first->call->silence_ms == 0 : first->call->timeout_ms >= PATIENT_CALL_MS;
}

/* A webhook has no other server, so its attempt lasts as long as its call. Only a name's next address is a reason to
 * give up sooner. */
static bool is_awaited_by_webhook(const struct connection *conn)
{
    const struct server *s = conn->server;
    const struct request *first = LIST_FIRST(&s->waiting, struct request, queue);
    if (first == NULL || first->number > conn->number || !first->call->external || first->call->timeout_ms == 0)
        return false;
    return conn->state != CONNECTION_CONNECTING || conn->address + 1 >= s->address_count;
}

static void opening_timer_fired(struct timer *t)
{
    struct connection *conn = container_of(t, struct connection, opening);
    if (conn->counted) {
        stop_counting(conn);
        loop_timer_start(&conn->pool->env->loop, t, conn->opening_ms - OPENING_MS);
    } else if (is_awaited_by_webhook(conn)) {
        loop_timer_start(&conn->pool->env->loop, t, CONNECT_TIMEOUT_MS);
    } else if (conn->state == CONNECTION_HANDSHAKING && conn->opening_ms < PATIENT_HANDSHAKE_MS &&
               has_patient_call(conn->server)) {
        loop_timer_start(&conn->pool->env->loop, t, PATIENT_HANDSHAKE_MS - conn->opening_ms);
        conn->opening_ms = PATIENT_HANDSHAKE_MS;
    } else {
        connect_timeouts_expired(&conn->pool->timeouts, conn->server->addresses[conn->address],
                                 conn->state != CONNECTION_CONNECTING, clock_monotonic_ms(&conn->pool->env->clock));
        opening_failed(conn, ERR_TIMEOUT, "timed out while connecting");
    }
}

static void on_read(struct net_conn *net, struct slice bytes);
static void on_end(struct net_conn *net);
static void on_close(struct net_conn *net, const struct err *why);

/* Only calls that are limited by their progress get more time. Probes must fail as quickly every time. */
static unsigned opening_timeout_ms(struct server *s, uint64_t now_ms)
{
    const struct request *first = LIST_FIRST(&s->waiting, struct request, queue);
    if (first == NULL || first->call->silence_ms == 0)
        return CONNECT_TIMEOUT_MS;
    return connect_timeouts_get(&s->pool->timeouts, s->addresses[s->address], now_ms);
}

static void connection_open(struct server *s)
{
    static const struct net_conn_callbacks callbacks = {
        .on_open = on_open, .on_read = on_read, .on_end = on_end, .on_close = on_close};
    struct http_pool *pool = s->pool;
    struct connection *conn = NEW(struct connection);
    conn->pool = pool;
    conn->server = s;
    conn->address = s->address;
    conn->number = ++pool->sequence;
    conn->began_ms = clock_monotonic_ms(&pool->env->clock);
    conn->opening_ms = opening_timeout_ms(s, conn->began_ms);
    conn->counted = true;
    conn->net.callbacks = &callbacks;
    conn->net.data = conn;
    list_push_back(&pool->connections, &conn->member);
    list_init(&conn->idle);
    list_init(&conn->age);
    timer_init(&conn->opening, opening_timer_fired);
    pool->connection_count++;
    pool->opening++;
    s->users++;
    s->opening++;
    loop_timer_start(&pool->env->loop, &conn->opening, OPENING_MS);
    net_connect(&pool->env->net, &conn->net,
                &(struct net_connect_options){.address = s->addresses[s->address],
                                              .timeout_ms = OPENING_MS_MAX, /* the timer above comes first */
                                              .patient = true});
}

static void looked_up(struct uv_lookup *lookup, const struct uv_ips *ips, const struct err *why)
{
    struct server *s = container_of(lookup, struct server, lookup);
    s->looked_up_ms = clock_monotonic_ms(&s->pool->env->clock);
    s->address = s->address_count = 0;
    for (size_t i = 0; why == NULL && i < ips->count; i++)
        address_add(s, ips->all[i]);
    if (why == NULL)
        loop_defer(&s->pool->env->loop, &s->pool->open);
    else
        fail_waiting(s, ++s->pool->sequence, why->code, why->message);
    s->users--;
    server_leave(s);
}

/* True if the server's address is known. Otherwise a lookup is in progress. */
static bool is_found(struct server *s)
{
    struct err why;
    if (!s->is_named ||
        (s->address_count > 0 && clock_monotonic_ms(&s->pool->env->clock) - s->looked_up_ms < ADDRESSES_MS_MAX))
        return true;
    if (s->lookup.query != NULL)
        return false;
    s->lookup.done = looked_up;
    s->users++;
    if (uv_lookup_start(s->pool->resolver, &s->lookup, s->dialed, &why) != 0)
        looked_up(&s->lookup, NULL, &why);
    return false;
}

/* Opens one more connection for each server with waiting requests. The rest follow in the next event-loop iteration. */
static void open_some(struct deferred *d)
{
    struct http_pool *pool = container_of(d, struct http_pool, open);
    size_t left = 0;
    LIST_FOR_EACH(node, &pool->backlog)
    left++;
    for (; left > 0 && pool->opening < OPENING_MAX && !list_empty(&pool->backlog); left--) {
        struct server *s = LIST_FIRST(&pool->backlog, struct server, backlog);
        list_remove(&s->backlog);
        list_push_back(&pool->backlog, &s->backlog);
        if (s->opening >= s->waiting_count || !is_found(s))
            continue;
        if (pool->connection_count >= CONNECTIONS_MAX && !list_empty(&pool->idle))
            connection_close(LIST_FIRST(&pool->idle, struct connection, age));
        if (pool->connection_count >= CONNECTIONS_MAX)
            return; /* until one is closed */
        connection_open(s);
        loop_defer(&pool->env->loop, &pool->open);
    }
}

/* --- responses --- */

/* The response is complete. */
static void response_complete(struct connection *conn, bool more)
{
    struct request *r = conn->request;
    const bool sent = conn->net.write_bytes_pending == 0;
    const bool last =
        http_token_listed(http_header_get(r->call->headers, r->call->header_count, "Connection"), "close");
    conn->request = NULL;
    r->connection = NULL;
    if (sent && !more && !last && conn->response.keeps_alive)
        connection_set_idle(conn);
    else
        connection_close(conn);
    request_end(r, 0, NULL);
}

/* The connection has closed, which completes or fails its response. */
static void hung_up(struct connection *conn, const char *reason)
{
    struct request *r = conn->request;
    if (conn->state != CONNECTION_OPEN) {
        opening_failed(conn, ERR_CONNECT, reason);
    } else if (r == NULL) {
        connection_close(conn);
    } else if (conn->response.framing == HTTP_BODY_TO_END) {
        response_complete(conn, false);
    } else if (conn->served > 1 && !conn->response.begun && strcmp(r->call->method, "POST") != 0 &&
               strcmp(r->call->method, "PATCH") != 0) {
        /* The server had closed the reused connection, or was about to. POST and PATCH are not retried, because they
         * are not idempotent. */
        r->sent = true;
        r->connection = NULL;
        conn->request = NULL;
        queue_join(r, true);
        connection_close(conn);
    } else {
        request_fail(r, ERR_EOF, reason);
    }
}

static void head_deliver(const struct http_response *response, struct http_call *c)
{
    c->http_status = response->status;
    buf_reset(&c->content_type);
    buf_append_slice(&c->content_type, http_header_get(response->headers, response->header_count, "Content-Type"));
    if (c->location != NULL) {
        buf_reset(c->location);
        buf_append_slice(c->location, http_header_get(response->headers, response->header_count, "Location"));
    }
}

/* May end the call. */
static void deliver(struct request *r, const struct http_response *body, struct slice piece)
{
    struct http_call *c = r->call;
    if (c->on_data != NULL) {
        c->on_data(c, piece);
        return;
    }
    if (c->response.size + piece.size > (c->body_bytes_max != 0 ? c->body_bytes_max : HTTP_BODY_MAX)) {
        request_fail(r, ERR_TOO_LARGE, "the response is too large");
        return;
    }
    if (c->response.size == 0 && body->framing == HTTP_BODY_LENGTH && body->left <= RESPONSE_RESERVE_MAX)
        buf_reserve(&c->response, piece.size + (size_t)body->left); /* avoids a copy at each doubling */
    buf_append_slice(&c->response, piece);
}

static void take(struct connection *conn, struct slice bytes)
{
    struct http_response *response = &conn->response;
    struct slice piece;
    int rv = 0;
    if (conn->request->call->silence_ms != 0)
        conn->request->received_ms = clock_monotonic_ms(&conn->pool->env->clock);
    if (!response->has_head) {
        rv = http_response_head(response, &bytes);
        if (rv == 0 && response->has_head)
            head_deliver(response, conn->request->call);
    }
    while (rv == 0 && conn->request != NULL && !response->done && bytes.size > 0) {
        rv = http_response_body(response, &bytes, &piece);
        if (rv == 0 && piece.size > 0)
            deliver(conn->request, response, piece);
    }
    if (rv != 0)
        request_fail(conn->request, ERR_IO, "the response is not valid HTTP");
    else if (conn->request != NULL && response->done)
        response_complete(conn, bytes.size > 0);
}

static void on_read(struct net_conn *net, struct slice bytes)
{
    struct connection *conn = net->data;
    if (conn->state == CONNECTION_TUNNELING)
        take_tunnel(conn, bytes);
    else if (conn->request != NULL)
        take(conn, bytes);
    else
        connection_close(conn); /* unsolicited bytes */
}

static void on_end(struct net_conn *net) { hung_up(net->data, CLOSED_EARLY); }

/* Words a socket error as Go does, such as "connect: connection refused", because probes show it in Events. */
static void socket_failed(struct connection *conn, const struct err *why)
{
    const char *colon = strrchr(why->message, ':');
    const struct slice cause = slice_trim(slice_str(colon != NULL ? colon + 1 : why->message));
    const char *prefix = conn->state == CONNECTION_CONNECTING ? "connect: " : "";
    SCOPED_TEXT char *reason = mem_printf("%s%.*s", prefix, SLICE_ARGS(cause));
    char *first = reason + strlen(prefix);
    *first = (char)tolower((unsigned char)*first);
    hung_up(conn, reason);
}

static void on_close(struct net_conn *net, const struct err *why)
{
    struct connection *conn = net->data;
    if (conn->state == CONNECTION_HANDSHAKING && why->code == ERR_TLS)
        opening_failed(conn, ERR_TLS, why->message);
    else if (conn->state == CONNECTION_OPEN && why->code == ERR_TLS)
        hung_up(conn, why->message);
    else if (conn->state != CONNECTION_CLOSED)
        socket_failed(conn, why);
    http_response_release(&conn->response);
    tls_unref(conn->tls);
    mem_free(conn);
}

/* --- calls --- */

void http_pool_start(struct http_pool *pool, struct http_call *c)
{
    struct err why;
    struct request *r = NEW(struct request);
    r->pool = pool;
    r->call = c;
    if (server_of(pool, c, &r->server, &why) != 0)
        r->refused = mem_dup(&why, sizeof why);
    r->number = ++pool->sequence;
    list_init(&r->queue);
    list_push_back(&pool->requests, &r->member);
    timer_init(&r->limit, request_timed_out);
    timer_init(&r->silence, check_silence);
    deferred_init(&r->over, end_deferred);
    c->impl = r;
    c->http_status = 0;
    if (r->refused != NULL) {
        loop_defer(&pool->env->loop, &r->over);
        return;
    }
    if (c->timeout_ms != 0)
        loop_timer_start(&pool->env->loop, &r->limit, c->timeout_ms);
    if (c->silence_ms != 0) {
        r->received_ms = clock_monotonic_ms(&pool->env->clock);
        loop_timer_start(&pool->env->loop, &r->silence, c->silence_ms);
    }
    queue_join(r, false);
    serve(r->server);
}

void http_pool_cancel(struct http_call *c)
{
    struct request *r = c->impl;
    if (r == NULL)
        return;
    request_leave(r);
    loop_timer_stop(&r->pool->env->loop, &r->limit);
    loop_timer_stop(&r->pool->env->loop, &r->silence);
    loop_defer(&r->pool->env->loop, &r->over);
}

struct http_pool *http_pool_new(struct uv_env *uv)
{
    struct http_pool *pool = NEW(struct http_pool);
    pool->resolver = uv_net_resolver(uv_env_net(uv));
    pool->env = uv_env_env(uv);
    list_init(&pool->backlog);
    list_init(&pool->idle);
    list_init(&pool->connections);
    list_init(&pool->requests);
    deferred_init(&pool->open, open_some);
    return pool;
}

void http_pool_free(struct http_pool *pool)
{
    LIST_FOR_EACH(node, &pool->requests)
    {
        struct request *r = container_of(node, struct request, member);
        request_leave(r);
        request_free(r);
    }
    LIST_FOR_EACH(node, &pool->connections)
    connection_close(container_of(node, struct connection, member));
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&pool->servers, &i)) != NULL;) { /* the remaining servers wait for DNS */
        struct server *s = e->value;
        uv_lookup_cancel(&s->lookup);
        s->users--;
        server_leave(s);
    }
    loop_undefer(&pool->env->loop, &pool->open);
    map_release(&pool->servers);
    buf_release(&pool->head);
    buf_release(&pool->key);
    tls_unref(pool->system_tls);
    mem_free(pool);
}

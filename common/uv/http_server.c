#include "common/base.h"

#include "common/uv/http_server_parts.h"
#include "common/env/beat.h"
#include "common/ledger.h"
#include "common/mem.h"
#include "common/siblings.h"
#include "common/crypto/tls.h"
#include "common/uv/uv_inherit.h"
#include "common/uv/uv_net.h"

#include <errno.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#define HTTP_SERVER_BODY_MAX (3 * 1024 * 1024)
#define HTTP_SERVER_CONNECTIONS_MAX 16384
#define HTTP_SERVER_TUNNELS_MAX 1024
#define HTTP_SERVER_OWN_FILES 256 /* of the process' descriptors: for files, for connections that it makes itself */
#define HTTP_SERVER_FULL_TOLD_MS 60000 /* at most one line in so long */
#define HTTP_SERVER_LOOK_MS 1000       /* for deadlines that have passed */
#define HTTP_SERVER_NEW_MS 5000        /* for a connection's first request during a shutdown, as in Go's server */

void http_server_hit(const struct http_server *s, enum http_server_limit which)
{
    if (s->options.on_limit != NULL)
        s->options.on_limit(s->options.core, which);
}

/* --- clients --- */

static void identify_proxy(struct connection *c, struct http_identity *who)
{
    const struct tls *proxies = c->server->options.proxies;
    struct net_peer proxy = {.common_name = ""};
    if (proxies == NULL || uv_net_client(&c->net, proxies, &proxy) != 0)
        return;
    who->status = 0;
    memcpy(who->proxy, proxy.common_name, sizeof who->proxy);
    who->peer.proxy = who->proxy;
}

const struct http_identity *http_connection_who(struct connection *c)
{
    struct net_peer peer = {.common_name = ""};
    if (c->judged)
        return c->who;
    c->judged = true;
    const int status = uv_net_client(&c->net, c->server->tls, &peer);
    if (status == ERR_NOT_FOUND)
        return NULL;
    c->who = NEW(struct http_identity);
    c->who->status = status;
    c->who->peer = peer;
    identify_proxy(c, c->who);
    return c->who;
}

bool http_server_is_full(const struct http_server *s)
{
    return s->connection_count + ledger_used_elsewhere(s->connection_board) >= s->options.connections_max;
}

/* Nobody is accepted while there are as many connections as there may be. So the last place is kept free as long as
 * somebody is connected who asks nothing: clients open a connection again when they need one. A caller that has
 * more than half of all connections loses one even before that, and one with more than a sixteenth after it. */
void http_server_make_room(struct http_server *s)
{
    struct connection *longest = LIST_FIRST(&s->unused, struct connection, unused);
    const uint64_t now_ms = clock_monotonic_ms(&s->env->clock);
    if (!http_server_is_full(s))
        return;
    http_server_hit(s, HTTP_LIMIT_CONNECTIONS);
    if (s->full_told_ms == 0 || now_ms - s->full_told_ms >= HTTP_SERVER_FULL_TOLD_MS) {
        log_warn(s->env->log, "connection limit reached", "connections=%zu open_files_max=%zu port=%d",
                 s->connection_count + ledger_used_elsewhere(s->connection_board), uv_env_files_max(s->uv), s->port);
        s->full_told_ms = now_ms;
    }
    if (http_server_evict(s, s->options.connections_max / (longest == NULL ? 16 : 2)) || longest == NULL)
        return;
    http_connection_used(longest);
    net_close(&s->env->net, &longest->net, true);
}

void http_connection_unused(struct connection *c)
{
    list_push_back(&c->server->unused, &c->unused);
    http_server_make_room(c->server);
}

void http_connection_used(struct connection *c) { list_remove(&c->unused); }

/* --- what requests and answers of all protocols have in common --- */

struct slice http_server_date(struct http_server *s)
{
    const time_t now = (time_t)(clock_wall_ms(&s->env->clock) / 1000);
    struct tm parts;
    if (now != s->dated || s->date[0] == '\0')
        (void)strftime(s->date, sizeof s->date, "%a, %d %b %Y %H:%M:%S GMT", gmtime_r(&now, &parts)); /* it fits */
    s->dated = now;
    return slice_str(s->date);
}

static const char *refuse_head(struct http_server *s, bool line, char text[256], int *ret_status)
{
    http_server_hit(s, HTTP_LIMIT_HEADER_BYTES);
    *ret_status = line ? 414 : 431;
    (void)snprintf(text, 256,
                   line ? HTTP_STATUS_TEXT("414", "BadRequest", "request URI too long: limit is %zu bytes")
                        : HTTP_STATUS_TEXT("431", "BadRequest", "request header fields too large: limit is %zu bytes"),
                   line ? (size_t)HTTP_SERVER_HEAD_BYTES_MAX : http_head_bytes_max(s)); /* fits, like all of these */
    return text;
}

const char *http_server_refusal(struct http_server *s, const struct http_asked *asked, const struct http_identity *who,
                                struct buf *path, struct slice *ret_query, char text[256], int *ret_status)
{
    if (asked->line_bytes + asked->header_bytes > http_head_bytes_max(s))
        return refuse_head(s, asked->line_bytes > asked->header_bytes, text, ret_status);
    if (asked->target.size > HTTP_SERVER_HEAD_BYTES_MAX)
        return refuse_head(s, true, text, ret_status);
    if (asked->body_too_large) {
        http_server_hit(s, HTTP_LIMIT_BODY_BYTES);
        *ret_status = 413;
        (void)snprintf(text, 256,
                       HTTP_STATUS_TEXT("413", "RequestEntityTooLarge", "Request entity too large: limit is %zu"),
                       s->options.body_bytes_max);
        return text;
    }
    if (asked->too_many_headers) { /* left out, one of them might have been the one that says who asks */
        http_server_hit(s, HTTP_LIMIT_HEADERS);
        *ret_status = 431;
        (void)snprintf(text, 256, HTTP_STATUS_TEXT("431", "BadRequest", "too many headers: limit is %zu"),
                       http_headers_max(s));
        return text;
    }
    if (who != NULL && who->status != 0) {
        *ret_status = 401;
        return HTTP_STATUS_TEXT("401", "Unauthorized", "Unauthorized");
    }
    struct slice query = asked->target, raw_path = slice_cut(&query, '?');
    *ret_query = query;
    if (raw_path.size > 0 && raw_path.data[0] == '/' && http_percent_decode(raw_path, false, path) == 0)
        return NULL;
    *ret_status = 400;
    return HTTP_STATUS_TEXT("400", "BadRequest", "malformed request path");
}

/* --- the server --- */

static void look(struct timer *t)
{
    struct http_server *s = container_of(t, struct http_server, look);
    const uint64_t now_ms = clock_monotonic_ms(&s->env->clock);
    const unsigned shortest = MIN(s->options.head_ms, MIN(s->options.body_ms, s->options.stall_ms));
    LIST_FOR_EACH(at, &s->connections)
    {
        struct connection *c = container_of(at, struct connection, link);
        if (c->protocol != NULL)
            c->protocol->look(c, now_ms);
    }
    if (s->connection_board != NULL) /* the process that took the last place may have nothing to close */
        http_server_make_room(s);
    http_server_accept(s); /* descriptors may be there again */
    loop_timer_start(&s->env->loop, t, beat_delay_ms(&s->env->clock, MIN(shortest, (unsigned)HTTP_SERVER_LOOK_MS), 0));
}

static void set_options(struct http_server *s, const struct http_server_options *o)
{
    const size_t files_max = uv_env_files_max(s->uv);
    struct http_server_options *mine = &s->options;
    *mine = *o;
    mine->body_bytes_max = o->body_bytes_max == 0 ? HTTP_SERVER_BODY_MAX : o->body_bytes_max;
    mine->connections_max = MIN(o->connections_max == 0 ? HTTP_SERVER_CONNECTIONS_MAX : o->connections_max,
                                files_max - MIN(files_max / 2, (size_t)HTTP_SERVER_OWN_FILES));
    mine->tunnels_max = o->tunnels_max == 0 ? HTTP_SERVER_TUNNELS_MAX : o->tunnels_max;
    s->connection_shares.capacity = mine->connections_max;
    s->tunnel_shares.capacity = mine->tunnels_max;
    s->body_shares.capacity = o->bodies_bytes_max == 0 ? HTTP_SERVER_BODIES_BYTES : o->bodies_bytes_max;
    s->trusted_body_shares.capacity = s->body_shares.capacity;
    s->connection_board = siblings_board(o->siblings, "connections");
    s->connection_shares.board = siblings_board(o->siblings, "connection shares");
    s->tunnel_shares.board = siblings_board(o->siblings, "tunnels");
    s->body_shares.board = siblings_board(o->siblings, "bodies");
    s->trusted_body_shares.board = siblings_board(o->siblings, "trusted bodies");
    mine->head_ms = o->head_ms == 0 ? HTTP_SERVER_HEAD_S * 1000 : o->head_ms;
    mine->body_ms = o->body_ms == 0 ? HTTP_SERVER_BODY_S * 1000 : o->body_ms;
    mine->stall_ms = o->stall_ms == 0 ? HTTP_SERVER_STALL_S * 1000 : o->stall_ms;
}

int http_server_new(struct uv_env *uv, const struct http_server_options *o, struct http_server **ret,
                    struct err *reterr)
{
    struct http_server *s = NEW(struct http_server);
    s->uv = uv;
    s->env = uv_env_env(uv);
    set_options(s, o);
    list_init(&s->connections);
    list_init(&s->unused);
    timer_init(&s->look, look);
    const int fd = s->listen_fd = o->address == NULL ? -1 : uv_listener_open(o->address, o->shared, &s->port, reterr);
    if (fd < 0 && o->address != NULL) {
        mem_free(s);
        return fd;
    }
    if (o->tls != NULL) {
        s->tls = tls_ref(o->tls);
        tls_ask_also(s->tls, o->proxies);
    }
    (void)uv_idle_init(uv_env_loop(uv), &s->end); /* cannot fail */
    if (s->listen_fd >= 0)
        (void)uv_poll_init(uv_env_loop(uv), &s->accepting, s->listen_fd); /* fails only for what is no socket */
    s->handles_open = s->listen_fd >= 0 ? 2 : 1;
    s->accepting.data = s->end.data = s;
    http_server_accept(s);
    look(&s->look);
    *ret = s;
    return 0;
}

int http_server_port(const struct http_server *s) { return s->port; }

void http_server_retire(struct http_server *s)
{
    s->retires = true;
    LIST_FOR_EACH(at, &s->connections)
    {
        struct connection *c = container_of(at, struct connection, link);
        if (c->protocol != NULL && c->protocol->retire != NULL)
            c->protocol->retire(c);
    }
}

bool http_server_works(const struct http_server *s)
{
    const uint64_t now_ms = clock_monotonic_ms(&s->env->clock);
    LIST_FOR_EACH(at, &s->connections)
    {
        const struct connection *c = container_of(at, struct connection, link);
        const bool is_new = !c->judged && now_ms - c->accepted_ms < HTTP_SERVER_NEW_MS;
        if (is_new || (c->protocol != NULL && c->protocol->works(c)))
            return true;
    }
    return false;
}

void http_server_settle(struct http_server *s)
{
    if (!s->closing || s->handles_open > 0 || !list_empty(&s->connections))
        return;
    void (*closed)(void *arg) = s->closed;
    void *arg = s->closed_arg;
    tls_unref(s->tls);
    buf_release(&s->out);
    mem_free(s);
    closed(arg);
}

static void handle_closed(uv_handle_t *handle)
{
    struct http_server *s = handle->data;
    s->handles_open--;
    http_server_settle(s);
}

void http_server_close(struct http_server *s, void (*closed)(void *arg), void *arg)
{
    s->closing = true;
    s->closed = closed;
    s->closed_arg = arg;
    loop_timer_stop(&s->env->loop, &s->look);
    LIST_FOR_EACH(at, &s->connections)
    {
        struct connection *c = container_of(at, struct connection, link);
        if (c->protocol != NULL)
            c->protocol->close(c);
        else
            net_close(&s->env->net, &c->net, false);
    }
    uv_close((uv_handle_t *)&s->end, handle_closed);
    if (s->listen_fd < 0)
        return;
    uv_close((uv_handle_t *)&s->accepting, handle_closed);
    (void)close(s->listen_fd); /* nothing was written to it */
}

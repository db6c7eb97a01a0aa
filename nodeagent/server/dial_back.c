/* Opens reverse tunnels; see dial_back.h.
 *
 *   connection:  to the agent's port ──▶ to the master ──(101)──▶ spliced ──(the port closes)──▶ marked as ended
 *                      └────────────────────────┴──────────▶ freed ◀──(the master closes)──┴──────────┘ */
#include "common/base.h"
#include "nodeagent/server/dial_back.h"

#include "common/backoff.h"
#include "common/closing.h"
#include "common/crypto/tls.h"
#include "common/http/http_dial.h"
#include "common/http/net_tunnel.h"
#include "common/http/splice.h"
#include "common/http/tunnel_frames.h"
#include "common/kube/client/client.h"
#include "common/kube/path.h"
#include "common/kube/reverse_tunnel.h"
#include "common/mem.h"

#include <inttypes.h>

#define CONNECTIONS_MAX 1024
#define UPGRADE_MS 30000 /* three round trips, also on a congested link */
#define RETRY_MIN_MS 100
#define RETRY_MAX_MS 5000
#define UNSERVED_MS 60000 /* an older API server, or one of Kubernetes, has no such stream */

struct dial_back {
    struct env *env;
    struct kube_client *client;
    struct tls *tls;
    char *path, *listen;
    struct kube_stream stream;
    bool streaming;
    struct timer retry;
    unsigned retry_ms;
    uint64_t started_ms;
    struct list connections;
    size_t connection_count;
    struct deferred over;
    struct closing close;
};

struct connection {
    struct dial_back *of;
    struct list link;
    char *master, *path;
    struct splice splice; /* near: the master; far: the agent's port */
    struct net_tunnel port;
    struct http_dial dial;
    bool dialing;
};

static void settle(struct dial_back *b)
{
    if (b->close.begun && !b->streaming && b->connection_count == 0)
        loop_defer(&b->env->loop, &b->over);
}

/* --- connections --- */

static void connection_settle(struct splice *s)
{
    struct connection *c = container_of(s, struct connection, splice);
    struct dial_back *b = c->of;
    if (c->dialing || splice_is_open(s))
        return;
    list_remove(&c->link);
    b->connection_count--;
    mem_free(c->master);
    mem_free(c->path);
    mem_free(c);
    settle(b);
}

static void on_answered(struct http_dial *d, int status, const struct err *why)
{
    struct connection *c = container_of(d, struct connection, dial);
    c->dialing = false;
    if (status == 0 && d->http_status == 101) {
        splice_open(&c->splice.near);
        return;
    }
    if (status != ERR_CANCELED)
        log_warn(d->env->log, "cannot open a reverse tunnel", "master=%s status=%d why=\"%s\"", c->master,
                 d->http_status, status != 0 ? why->message : "the API server refused it");
    splice_abort(&c->splice);
    connection_settle(&c->splice);
}

static void on_port_open(struct net_conn *conn)
{
    static const struct http_header headers[] = {{SLICE("Connection"), SLICE("Upgrade")},
                                                 {SLICE("Upgrade"), SLICE(REVERSE_TUNNEL_PROTOCOL)},
                                                 {SLICE("User-Agent"), SLICE("keelson-nodeagent")},
                                                 {SLICE("Content-Length"), SLICE("0")}};
    struct connection *c = container_of(conn, struct connection, port.conn);
    c->dial = (struct http_dial){.env = c->of->env,
                                 .address = c->master,
                                 .tls = c->of->tls,
                                 .method = "POST",
                                 .target = slice_str(c->path),
                                 .headers = headers,
                                 .header_count = ARRAY_LEN(headers),
                                 .timeout_ms = UPGRADE_MS,
                                 .answered = on_answered,
                                 .tunnel = &c->splice.near.tunnel};
    c->dialing = true;
    http_dial_start(&c->dial);
}

static void on_port_read(struct net_conn *conn, struct slice bytes)
{
    char head[TUNNEL_FRAME_HEAD_BYTES];
    ASSERT(bytes.size > 0 && bytes.size <= UINT32_MAX);
    net_tunnel_on_read(conn, tunnel_frame_head((uint32_t)bytes.size, head));
    net_tunnel_on_read(conn, bytes);
}

static void on_port_close(struct net_conn *conn, const struct err *why)
{
    struct connection *c = container_of(conn, struct connection, port.conn);
    struct splice_side *master = &c->splice.near;
    char head[TUNNEL_FRAME_HEAD_BYTES];
    if (c->dialing)
        http_dial_cancel(&c->dial);
    if (!master->open || master->closing) {
        net_tunnel_on_close(conn, why);
        return;
    }
    c->splice.far.open = false;
    http_tunnel_write(&master->tunnel, tunnel_frame_head(0, head));
    http_tunnel_pause(&master->tunnel, false); /* or its close would go unnoticed */
}

static void connection_open(struct dial_back *b, struct slice master, int64_t id)
{
    static const struct net_conn_callbacks callbacks = {on_port_open, on_port_read, on_port_close, net_tunnel_on_drain,
                                                        NULL};
    struct connection *c = NEW(struct connection);
    c->of = b;
    c->master = mem_slice_dup(master);
    c->path = mem_printf("%s/%" PRId64, b->path, id);
    list_push_back(&b->connections, &c->link);
    b->connection_count++;
    splice_init(&c->splice, connection_settle);
    net_tunnel_init(&c->port, &b->env->net, &c->splice.far.tunnel, &callbacks);
    splice_open(&c->splice.far);
    net_connect(&b->env->net, &c->port.conn, &(struct net_connect_options){.address = b->listen, .patient = true});
}

/* --- the stream of dial requests --- */

static void on_event(struct kube_stream *s, struct slice type, struct slice object)
{
    struct dial_back *b = container_of(s, struct dial_back, stream);
    if (!slice_is(type, REVERSE_TUNNEL_DIAL))
        return;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *request = NULL;
    const int rv = json_parse(d, object, &request, NULL);
    const struct slice master = rv == 0 ? json_string_at(request, "master") : SLICE("");
    if (master.size == 0 || master.size >= NET_ADDRESS_MAX || slice_has_prefix(master, SLICE("unix:")))
        log_warn(b->env->log, "received an invalid request for a reverse tunnel", "bytes=%zu", object.size);
    else if (b->connection_count == CONNECTIONS_MAX)
        log_warn(b->env->log, "too many reverse tunnels are open", "limit=%d", CONNECTIONS_MAX);
    else
        connection_open(b, master, json_int_at(request, "id", 0));
}

static void on_stream_closed(struct kube_stream *s, int status, const struct err *why)
{
    struct dial_back *b = container_of(s, struct dial_back, stream);
    b->streaming = false;
    if (b->close.begun) {
        settle(b);
        return;
    }
    if (status != 0)
        log_debug(b->env->log, "the stream of requests for reverse tunnels ended", "why=\"%s\"", why->message);
    if (clock_monotonic_ms(&b->env->clock) - b->started_ms >= RETRY_MAX_MS)
        b->retry_ms = RETRY_MIN_MS;
    const bool is_unserved = status == ERR_FORBIDDEN || status == ERR_NOT_FOUND;
    loop_timer_start(&b->env->loop, &b->retry, is_unserved ? UNSERVED_MS : b->retry_ms);
    b->retry_ms = backoff_next_ms(b->retry_ms, 0, RETRY_MAX_MS);
}

static void start_stream(struct timer *t)
{
    struct dial_back *b = container_of(t, struct dial_back, retry);
    b->streaming = true;
    b->started_ms = clock_monotonic_ms(&b->env->clock);
    b->stream = (struct kube_stream){.on_event = on_event, .closed = on_stream_closed};
    kube_watch(b->client, &b->stream, b->path);
}

static void dial_back_free(struct deferred *d)
{
    struct dial_back *b = container_of(d, struct dial_back, over);
    tls_unref(b->tls);
    mem_free(b->path);
    mem_free(b->listen);
    closing_free(b->close, b);
}

struct dial_back *dial_back_new(const struct dial_back_options *o)
{
    struct dial_back *b = NEW(struct dial_back);
    b->env = kube_client_env(o->client);
    b->client = o->client;
    b->tls = o->tls == NULL ? NULL : tls_ref(o->tls);
    b->path = kube_path(REVERSE_TUNNEL_PATH "%s", o->node);
    b->listen = mem_strdup(o->listen);
    b->retry_ms = RETRY_MIN_MS;
    list_init(&b->connections);
    timer_init(&b->retry, start_stream);
    deferred_init(&b->over, dial_back_free);
    start_stream(&b->retry);
    return b;
}

void dial_back_close(struct dial_back *b, void (*closed)(void *arg), void *arg)
{
    if (b == NULL) {
        closed(arg);
        return;
    }
    closing_begin(&b->close, closed, arg);
    loop_timer_stop(&b->env->loop, &b->retry);
    if (b->streaming)
        kube_watch_stop(b->client, &b->stream);
    LIST_FOR_EACH(at, &b->connections)
    {
        struct connection *c = container_of(at, struct connection, link);
        if (c->dialing)
            http_dial_cancel(&c->dial);
        splice_abort(&c->splice);
    }
    settle(b);
}

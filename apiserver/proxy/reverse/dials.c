/* Turns connections to a loopback port into connections that a node opens. Each node in use has such an entrance, so
 * the HTTP clients need nothing but its address, and their pool never mixes two nodes with the same IP address.
 *
 *   dial:  waiting: it listens, and writes its request ──(a relay connects)──▶ spliced ──▶ freed
 *             └──(the client gives up, or the node does not connect)──────────────────────▲ */
#include "common/base.h"

#include "apiserver/proxy/reverse/parts.h"
#include "common/hex.h"
#include "common/http/net_tunnel.h"
#include "common/http/splice.h"
#include "common/http/tunnel_frames.h"
#include "common/transition.h"

#include <stdio.h>

#define ENTRANCES_MAX 8192
#define ENTRANCE_IDLE_MS 60000
#define WORKS_MS (60 * 60 * 1000) /* then a direct connection is tried again */
#define DIALS_MAX 1024
#define REPEAT_MS 1000 /* the node may have been between two streams */
#define WRITES_MAX 10

struct entrance {
    struct reverse_tunnels *of;
    struct net_listener listener;
    struct list dials;
    struct timer idle;
    uint64_t works_until_ms;
    bool closed; /* its listener */
    char node[];
};

struct dial {
    struct entrance *entrance;
    struct list link;
    enum dial_state { DIAL_WAITING, DIAL_SPLICED, DIAL_FAILED } state;
    struct splice splice; /* near: the HTTP client of this process; far: the relay */
    struct net_tunnel client, relay;
    struct tunnel_frames frames;
    struct net_listener listener;
    bool listens; /* until the listener's on_close */
    struct timer repeat;
    unsigned writes;
    char secret[2 * DIAL_SECRET_BYTES + 1];
};

static struct env *env_of(const struct entrance *e) { return e->of->api->env; }

static uint64_t now_of(const struct entrance *e) { return clock_monotonic_ms(&env_of(e)->clock); }

static int listen_locally(struct env *env, struct net_listener *l, struct err *reterr)
{
    return net_listen(&env->net, l, &(struct net_listen_options){.address = DIAL_HOST ":0", .patient = true}, reterr);
}

static void entrance_settle(struct entrance *e)
{
    if (!e->closed || !list_empty(&e->dials))
        return;
    api_op_end(e->of->api);
    mem_free(e);
}

/* --- dials --- */

static void dial_settle(struct dial *d)
{
    struct entrance *e = d->entrance;
    if (d->listens || splice_is_open(&d->splice))
        return;
    list_remove(&d->link);
    e->of->dial_count--;
    mem_free(d);
    entrance_settle(e);
}

static void stop_waiting(struct dial *d, enum dial_state next)
{
    struct entrance *e = d->entrance;
    TRANSITION(d->state, FROM(DIAL_WAITING), next);
    loop_timer_stop(&env_of(e)->loop, &d->repeat);
    net_listener_close(&env_of(e)->net, &d->listener);
    if (next == DIAL_FAILED)
        e->works_until_ms = 0;
    else if (e->works_until_ms <= now_of(e))
        e->works_until_ms = now_of(e) + WORKS_MS;
}

static void on_spliced_closed(struct splice *s)
{
    struct dial *d = container_of(s, struct dial, splice);
    if (d->state == DIAL_WAITING)
        stop_waiting(d, DIAL_FAILED);
    dial_settle(d);
}

static void on_dial_listener_closed(struct net_listener *l)
{
    struct dial *d = container_of(l, struct dial, listener);
    d->listens = false;
    dial_settle(d);
}

static void on_relay_open(struct net_conn *c)
{
    struct dial *d = container_of(c, struct dial, relay.conn);
    http_tunnel_write(&d->splice.far.tunnel, slice_str(d->secret));
    http_tunnel_pause(&d->splice.near.tunnel, false);
}

static void on_relay_read(struct net_conn *c, struct slice bytes)
{
    struct dial *d = container_of(c, struct dial, relay.conn);
    for (struct slice piece; (piece = tunnel_frames_next(&d->frames, &bytes)).size > 0;)
        net_tunnel_on_read(c, piece);
    if (d->frames.ended)
        splice_shut(&d->splice.far);
}

static struct net_conn *on_relay(struct net_listener *l)
{
    static const struct net_conn_callbacks callbacks = {on_relay_open, on_relay_read, net_tunnel_on_close,
                                                        net_tunnel_on_drain, NULL};
    struct dial *d = container_of(l, struct dial, listener);
    if (d->state != DIAL_WAITING)
        return NULL;
    stop_waiting(d, DIAL_SPLICED);
    net_tunnel_init(&d->relay, &env_of(d->entrance)->net, &d->splice.far.tunnel, &callbacks);
    splice_open(&d->splice.far);
    return &d->relay.conn;
}

static void on_written(struct apiserver *a, struct store_call *call, int status, const struct err *why)
{
    (void)call;
    if (status != 0)
        log_warn(a->env->log, "cannot ask a node for a reverse tunnel", "why=\"%s\"",
                 why == NULL ? err_text(status) : why->message);
}

static void write_request(struct dial *d)
{
    struct apiserver *a = d->entrance->of->api;
    SCOPED(buf_release) struct buf value = {0};
    dial_request_print(&(struct dial_request){.node = slice_str(d->entrance->node),
                                              .master = slice_str(a->advertise),
                                              .port = (unsigned)net_listener_port(&a->env->net, &d->listener),
                                              .secret = slice_str(d->secret),
                                              .wall_ms = clock_wall_ms(&a->env->clock)},
                       &value);
    struct kv_op put = {.kind = KV_OP_PUT, .put = {.key = SLICE(DIAL_KEY), .value = buf_slice(&value)}};
    struct store_call *call = &own_op(a, on_written)->call;
    call->purpose = STORE_FOR_UPKEEP; /* logs and exec must reach the node while the store is full */
    store_txn(a->store, call, &(struct kv_txn){.success = &put, .success_count = 1}, STORE_TIMEOUT_MS);
}

static void on_repeat(struct timer *t)
{
    struct dial *d = container_of(t, struct dial, repeat);
    if (d->writes++ == WRITES_MAX) {
        splice_abort(&d->splice);
        return;
    }
    write_request(d);
    loop_timer_start(&env_of(d->entrance)->loop, t, REPEAT_MS);
}

/* The client's first bytes wait in the kernel for the relay. */
static void on_client_open(struct net_conn *c)
{
    struct dial *d = container_of(c, struct dial, client.conn);
    http_tunnel_pause(&d->splice.near.tunnel, true);
    on_repeat(&d->repeat);
}

static struct net_conn *on_client(struct net_listener *l)
{
    static const struct net_conn_callbacks callbacks = {on_client_open, net_tunnel_on_read, net_tunnel_on_close,
                                                        net_tunnel_on_drain, NULL};
    struct entrance *e = container_of(l, struct entrance, listener);
    struct env *env = env_of(e);
    struct dial *d = NEW(struct dial);
    uint8_t secret[DIAL_SECRET_BYTES];
    d->listener = (struct net_listener){.on_accept = on_relay, .on_close = on_dial_listener_closed};
    if (e->of->dial_count == DIALS_MAX || listen_locally(env, &d->listener, NULL) != 0) {
        mem_free(d);
        return NULL; /* the client's request fails */
    }
    d->entrance = e;
    d->listens = true;
    list_push_back(&e->dials, &d->link);
    e->of->dial_count++;
    random_fill(&env->random, secret, sizeof secret);
    hex_print(secret, sizeof secret, d->secret);
    timer_init(&d->repeat, on_repeat);
    splice_init(&d->splice, on_spliced_closed);
    net_tunnel_init(&d->client, &env->net, &d->splice.near.tunnel, &callbacks);
    splice_open(&d->splice.near);
    return &d->client.conn;
}

/* --- entrances --- */

static void on_entrance_closed(struct net_listener *l)
{
    struct entrance *e = container_of(l, struct entrance, listener);
    e->closed = true;
    entrance_settle(e);
}

static void entrance_close(struct entrance *e)
{
    map_remove(&e->of->entrances, slice_str(e->node));
    loop_timer_stop(&env_of(e)->loop, &e->idle);
    net_listener_close(&env_of(e)->net, &e->listener);
}

/* The port must not go to another node's entrance while the HTTP client keeps a connection to it. */
static void on_idle(struct timer *t)
{
    struct entrance *e = container_of(t, struct entrance, idle);
    if (list_empty(&e->dials) && e->works_until_ms <= now_of(e))
        entrance_close(e);
    else
        loop_timer_start(&env_of(e)->loop, t, ENTRANCE_IDLE_MS);
}

static int entrance_new(struct reverse_tunnels *t, const char *node, struct entrance **ret, struct err *reterr)
{
    if (t->entrances.size == ENTRANCES_MAX)
        return err_set(reterr, ERR_BUSY, "the reverse tunnels of %d other nodes are in use", ENTRANCES_MAX);
    struct entrance *e = mem_zalloc(sizeof *e + strlen(node) + 1);
    e->listener = (struct net_listener){.on_accept = on_client, .on_close = on_entrance_closed};
    const int rv = listen_locally(t->api->env, &e->listener, reterr);
    if (rv != 0) {
        mem_free(e);
        return rv;
    }
    e->of = t;
    memcpy(e->node, node, strlen(node) + 1);
    list_init(&e->dials);
    timer_init(&e->idle, on_idle);
    map_put_borrowed(&t->entrances, slice_str(e->node), e);
    t->api->ops_open++;
    *ret = e;
    return 0;
}

int entrance_open(struct reverse_tunnels *t, const char *node, char ret_address[NET_ADDRESS_MAX], struct err *reterr)
{
    struct apiserver *a = t->api;
    if (a->closing)
        return err_set(reterr, ERR_UNAVAILABLE, "the apiserver is shutting down");
    if (a->advertise == NULL || a->kubelet_tls == NULL)
        return err_set(reterr, ERR_UNAVAILABLE, "the API server needs --advertise and --kubelet-cert");
    struct entrance *e = map_get(&t->entrances, slice_str(node));
    const int rv = e != NULL ? 0 : entrance_new(t, node, &e, reterr);
    if (rv != 0)
        return rv;
    loop_timer_start(&a->env->loop, &e->idle, ENTRANCE_IDLE_MS);
    (void)snprintf(ret_address, NET_ADDRESS_MAX, DIAL_HOST ":%d", net_listener_port(&a->env->net, &e->listener));
    return 0;
}

bool entrance_works(const struct reverse_tunnels *t, const char *node)
{
    const struct entrance *e = map_get(&t->entrances, slice_str(node));
    return e != NULL && e->works_until_ms > now_of(e);
}

void entrances_stop(struct reverse_tunnels *t)
{
    const struct map_entry *entry;
    for (size_t i = 0; (entry = map_next(&t->entrances, &i)) != NULL;) {
        struct entrance *e = entry->value;
        entrance_close(e);
        LIST_FOR_EACH(at, &e->dials)
        {
            struct dial *d = container_of(at, struct dial, link);
            if (d->state == DIAL_WAITING)
                stop_waiting(d, DIAL_FAILED);
            splice_abort(&d->splice);
        }
    }
}

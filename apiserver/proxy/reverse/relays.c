/* Joins a connection that a node has opened to the process of this API server that asked for it.
 *
 *   the dial request is read ──(it is this node's)──▶ upgraded ──(that process sends the secret)──▶ spliced
 *
 * The node chooses only the ID. None of its bytes are passed on before the secret has arrived. */
#include "common/base.h"

#include "apiserver/proxy/reverse/parts.h"
#include "common/decimal.h"
#include "common/http/net_tunnel.h"
#include "common/http/splice.h"
#include "common/kube/reverse_tunnel.h"

#include <stdio.h>

#define REQUEST_AGE_MS_MAX 30000

struct relay {
    struct apiserver *api;
    struct list link;
    struct splice splice; /* near: the node; far: the process */
    struct net_tunnel process;
    char secret[2 * DIAL_SECRET_BYTES];
    size_t secret_read;
};

static void relay_free(struct splice *s)
{
    struct relay *y = container_of(s, struct relay, splice);
    list_remove(&y->link);
    api_op_end(y->api);
    mem_free(y);
}

static void on_open(struct net_conn *c) { (void)c; } /* the process speaks first */

static void on_read(struct net_conn *c, struct slice bytes)
{
    struct relay *y = container_of(c, struct relay, process.conn);
    const size_t size = MIN(bytes.size, sizeof y->secret - y->secret_read);
    if (memcmp(bytes.data, y->secret + y->secret_read, size) != 0) {
        splice_shut(&y->splice.far);
        return;
    }
    y->secret_read += size;
    if (size > 0 && y->secret_read == sizeof y->secret && y->splice.near.open && !y->splice.near.closing)
        http_tunnel_pause(&y->splice.near.tunnel, false);
    if (bytes.size > size)
        net_tunnel_on_read(c, slice_from(bytes, size));
}

static void relay_open(struct api_request *r, const struct dial_request *q)
{
    static const struct net_conn_callbacks callbacks = {on_open, on_read, net_tunnel_on_close, net_tunnel_on_drain,
                                                        NULL};
    static const struct http_header upgrade = {SLICE("Upgrade"), SLICE(REVERSE_TUNNEL_PROTOCOL)};
    struct apiserver *a = r->api;
    struct relay *y = NEW(struct relay);
    char address[NET_ADDRESS_MAX];
    splice_init(&y->splice, relay_free);
    const int rv = request_upgrade(r, &upgrade, 1, &y->splice.near.tunnel);
    if (rv != 0) {
        mem_free(y);
        request_fail_with(r, rv, "the connection cannot be upgraded: %s",
                          rv == ERR_BUSY ? "too many upgraded connections are open" : "the request needs HTTP/1.1");
        return;
    }
    y->api = a;
    a->ops_open++;
    list_push_back(&a->reverse_tunnels->relays, &y->link);
    memcpy(y->secret, q->secret.data, sizeof y->secret);
    net_tunnel_init(&y->process, &a->env->net, &y->splice.far.tunnel, &callbacks);
    splice_open(&y->splice.near);
    splice_open(&y->splice.far);
    http_tunnel_pause(&y->splice.near.tunnel, true);
    (void)snprintf(address, sizeof address, DIAL_HOST ":%u", q->port); /* fits */
    net_connect(&a->env->net, &y->process.conn, &(struct net_connect_options){.address = address, .patient = true});
}

static bool is_awaited(struct api_request *r, const struct kv *kv, struct dial_request *ret)
{
    struct apiserver *a = r->api;
    struct slice id;
    const struct slice node = reverse_tunnel_node(r->x->request.path, &id);
    return kv->mod_revision == decimal_parse(id, INT64_MAX) && dial_request_parse(r->doc, kv->value, ret) &&
           slice_equal(ret->node, node) && a->advertise != NULL && slice_is(ret->master, a->advertise) &&
           ret->wall_ms > clock_wall_ms(&a->env->clock) - REQUEST_AGE_MS_MAX;
}

static void on_request_read(struct api_request *r, struct store_call *call, int status, const struct err *why)
{
    struct dial_request q;
    if (status != 0 && status != ERR_COMPACTED && status != ERR_FUTURE_REVISION)
        request_fail_store(r, status, why);
    else if (status != 0 || call->range.kv_count == 0 || !is_awaited(r, &call->range.kvs[0], &q))
        request_fail_with(r, ERR_NOT_FOUND, "this API server awaits no connection of this node with this ID");
    else
        relay_open(r, &q);
}

void relay_begin(struct api_request *r, struct slice id)
{
    const struct kv_range range = {.span = {.key = SLICE(DIAL_KEY)}, .revision = decimal_parse(id, INT64_MAX)};
    if (range.revision <= 0 || !slice_is(http_upgrade_wanted(&r->x->request), REVERSE_TUNNEL_PROTOCOL))
        request_fail_with(r, ERR_BAD_REQUEST,
                          "a reverse tunnel needs the header Upgrade: " REVERSE_TUNNEL_PROTOCOL ", and a numeric ID");
    else
        store_range(r->api->store, &request_op(r, on_request_read)->call, &range, STORE_TIMEOUT_MS);
}

void relays_stop(struct reverse_tunnels *t)
{
    LIST_FOR_EACH(at, &t->relays)
    splice_abort(&container_of(at, struct relay, link)->splice);
}

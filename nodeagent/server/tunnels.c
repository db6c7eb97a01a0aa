/* Tunnels to this node's pods. Each has these states:
 *
 *   connecting ──(the pod accepts)──▶ spliced ──(both sides have closed)──▶ freed
 *       └──(the pod refuses: 502; or the client has left)───────────────────▲ */
#include "common/base.h"
#include "nodeagent/server/tunnels.h"

#include "common/http/http_gateway.h"
#include "common/http/net_tunnel.h"
#include "common/http/splice.h"
#include "common/ip.h"
#include "common/mem.h"
#include "nodeagent/node/agent.h"
#include "nodeagent/server/respond.h"

#include <stdlib.h>

#define CONNECT_MS 2500 /* shorter than the API server's limit, so that it learns the cause */

struct tunnels {
    struct nodeagent *agent;
    struct list all;
    struct fair_pool shares;     /* by the pod's namespace */
    void (*closed)(void *agent); /* NULL: the agent is not closing */
};

struct tunnel {
    struct tunnels *of;
    struct list link;
    struct fair_claim share;
    struct http_exchange *exchange; /* NULL: it has its response, or the client has left */
    struct net_tunnel pod;
    struct splice splice;
};

static struct net *net_of(const struct tunnel *t) { return &t->of->agent->env->net; }

static void finish_closing(struct tunnels *all)
{
    const struct tunnels last = *all;
    if (all->closed == NULL || !list_empty(&all->all))
        return;
    mem_free(all);
    last.agent->tunnels = NULL;
    last.closed(last.agent);
}

static void tunnel_free(struct splice *s)
{
    struct tunnel *t = container_of(s, struct tunnel, splice);
    struct tunnels *all = t->of;
    list_remove(&t->link);
    fair_leave(&t->share);
    mem_free(t);
    finish_closing(all);
}

/* --- the connection to the pod, as one side of the splice --- */

static void on_open(struct net_conn *c)
{
    struct tunnel *t = container_of(c, struct tunnel, pod.conn);
    struct http_exchange *x = t->exchange;
    const struct http_header upgrade = {SLICE("Upgrade"), SLICE(HTTP_GATEWAY_PROTOCOL)};
    t->exchange = NULL;
    x->gone = NULL;
    const int rv = http_upgrade(x, &upgrade, 1, &t->splice.near.tunnel);
    if (rv == 0) {
        splice_open(&t->splice.near);
        return;
    }
    server_respond(x, err_http(rv), "the connection cannot be upgraded\n");
    splice_shut(&t->splice.far);
}

static void on_close(struct net_conn *c, const struct err *why)
{
    struct tunnel *t = container_of(c, struct tunnel, pod.conn);
    if (t->exchange != NULL) {
        t->exchange->gone = NULL;
        server_respond(t->exchange, 502, why->message);
    }
    net_tunnel_on_close(c, why);
}

static void on_gone(struct http_exchange *x)
{
    struct tunnel *t = x->data;
    t->exchange = NULL;
    splice_shut(&t->splice.far);
}

/* --- requests --- */

static void tunnel_begin(struct tunnels *all, struct http_exchange *x, struct slice namespace, const char *address)
{
    static const struct net_conn_callbacks callbacks = {on_open, net_tunnel_on_read, on_close, net_tunnel_on_drain,
                                                        NULL};
    struct tunnel *t = NEW(struct tunnel);
    if (!fair_take(&all->shares, namespace, FAIR_HALF, &t->share)) {
        mem_free(t);
        server_respond(x, 429, "too many tunnels to pods of this namespace on this node\n");
        return;
    }
    t->of = all;
    t->exchange = x;
    list_push_back(&all->all, &t->link);
    splice_init(&t->splice, tunnel_free);
    net_tunnel_init(&t->pod, net_of(t), &t->splice.far.tunnel, &callbacks);
    splice_open(&t->splice.far);
    x->data = t;
    x->gone = on_gone;
    net_connect(net_of(t), &t->pod.conn,
                &(struct net_connect_options){.address = address, .timeout_ms = CONNECT_MS, .patient = true});
}

static bool has_address(const char *addresses, const struct ip *wanted)
{
    struct ip one;
    for (struct slice rest = slice_str(addresses); rest.size > 0;)
        if (ip_read(slice_cut(&rest, ','), &one) && ip_order(&one, wanted) == 0)
            return true;
    return false;
}

/* The runtime's addresses count, not those of the status, which others can write. */
static const struct pod *pod_at(const struct nodeagent *a, const struct ip *address)
{
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&a->workers, &i)) != NULL;) {
        const struct pod *p = pod_worker_pod(e->value);
        if (p != NULL && !p->host_network && has_address(pod_worker_addresses(e->value), address))
            return p;
    }
    return NULL;
}

/* Parses "10.0.0.1:443" or "[fd00::1]:443". */
static bool destination_read(const char *text, struct ip *ret)
{
    const char *colon = strrchr(text, ':');
    char *end;
    if (colon == NULL)
        return false;
    const size_t brackets = text[0] == '[' && colon[-1] == ']';
    const unsigned long port = strtoul(colon + 1, &end, 10);
    return *end == '\0' && port > 0 && port <= UINT16_MAX &&
           ip_read(slice_of(text + brackets, (size_t)(colon - text) - 2 * brackets), ret);
}

void tunnels_serve(struct nodeagent *a, struct http_exchange *x, struct slice destination)
{
    SCOPED_TEXT char *address = mem_slice_dup(destination);
    const struct pod *p;
    struct ip ip;
    if (a->tunnels == NULL) {
        a->tunnels = NEW(struct tunnels);
        *a->tunnels = (struct tunnels){.agent = a, .shares.capacity = AGENT_STREAMS_MAX};
        list_init(&a->tunnels->all);
    }
    if (!slice_is(http_upgrade_wanted(&x->request), HTTP_GATEWAY_PROTOCOL) || !destination_read(address, &ip))
        server_respond(x, 400,
                       "a tunnel needs the header Upgrade: " HTTP_GATEWAY_PROTOCOL ", and IP:PORT in its path\n");
    else if ((p = pod_at(a, &ip)) == NULL)
        server_respond(x, 404, "no pod of this node has this address\n");
    else
        tunnel_begin(a->tunnels, x, slice_str(p->namespace), address);
}

void tunnels_close(struct nodeagent *a, void (*closed)(void *agent))
{
    if (a->tunnels == NULL) {
        closed(a);
        return;
    }
    a->tunnels->closed = closed;
    LIST_FOR_EACH(at, &a->tunnels->all)
    {
        struct splice *s = &container_of(at, struct tunnel, link)->splice;
        if (s->near.open && !s->near.closing)
            splice_shut(&s->near);
        if (s->far.open)
            splice_shut(&s->far);
    }
    finish_closing(a->tunnels);
}

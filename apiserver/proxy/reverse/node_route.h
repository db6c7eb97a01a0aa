/* How a request reaches a node agent: directly, through a reverse tunnel, or by one after the other has failed. The
 * Node's annotation says which are allowed. The tunnel goes first if it has replaced a direct connection recently. */
#ifndef APISERVER_PROXY_REVERSE_NODE_ROUTE_H
#define APISERVER_PROXY_REVERSE_NODE_ROUTE_H

#include "apiserver/proxy/pod_target.h"
#include "common/base.h"

struct http_dial;

/* Zero-initialized is a direct route without an alternative. */
struct node_route {
    char node[POD_TARGET_NAME_MAX];
    char agent[POD_TARGET_ADDRESS_MAX], ip[POD_TARGET_ADDRESS_MAX];
    char entrance[NET_ADDRESS_MAX];
    bool tunnels, has_alternative;
    struct err failure; /* describes all attempts so far */
};

/* `agent` is the "host:port" of the node's agent. It fails only if the node requires a tunnel that cannot be opened. */
int node_route_begin(struct apiserver *a, struct node_route *route, struct slice node, const char *agent,
                     struct err *reterr);
/* Notes the failure of an attempt. True: `route` has changed, and the caller tries again. `may_repeat` is false if the
 * agent may have acted on the request. */
bool node_route_failed(struct apiserver *a, struct node_route *route, bool may_repeat, int status,
                       const struct err *why);

/* These point a request at the current route, which must outlive it. */
void node_route_apply(const struct apiserver *a, const struct node_route *route, struct http_call *call);
void node_route_apply_dial(const struct node_route *route, struct http_dial *dial);
bool node_route_dial_was_sent(const struct http_dial *dial); /* false: its TLS handshake did not complete */

#endif

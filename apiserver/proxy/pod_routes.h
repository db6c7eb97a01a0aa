/* For an API server without routes to pods: the node agent through which each recently chosen pod address is reached.
 * Whoever chooses a pod for a webhook, an aggregated server or a proxy notes it here, and the network asks when it
 * connects (uv_net_use_gateways). */
#ifndef APISERVER_PROXY_POD_ROUTES_H
#define APISERVER_PROXY_POD_ROUTES_H

#include "common/base.h"
#include "common/map.h"

struct apiserver;

/* Zero-initialised is empty. */
struct pod_routes {
    struct map agents; /* a pod's IP:PORT → its node agent's; the least recently noted first */
};

/* Does nothing if the API server has routes to pods. An empty or unknown `node` means a direct connection. */
void pod_routes_note(const struct apiserver *a, const char *address, struct slice node);
const char *pod_routes_find(const struct pod_routes *r, const char *address); /* NULL: connect directly */
void pod_routes_release(struct pod_routes *r);

#endif

/* POST /tunnel/IP:PORT relays a TCP connection to a pod of this node, for API servers that have no routes to pods
 * (common/http/http_gateway.h). The connection comes from the node, like a probe. */
#ifndef NODEAGENT_SERVER_TUNNELS_H
#define NODEAGENT_SERVER_TUNNELS_H

#include "common/base.h"

struct http_exchange;
struct nodeagent;

void tunnels_serve(struct nodeagent *a, struct http_exchange *x, struct slice destination);
void tunnels_close(struct nodeagent *a, void (*closed)(void *agent));

#endif

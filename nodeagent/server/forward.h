/* Port forwarding; server.c calls it. For each connection, kubectl opens a pair of SPDY streams: one for data and
 * one for errors. The agent connects them to a port on the pod's localhost. The Python and JavaScript clients use a
 * pair of WebSocket channels for each port of the query instead. */
#ifndef NODEAGENT_SERVER_FORWARD_H
#define NODEAGENT_SERVER_FORWARD_H

#include "nodeagent/node/agent.h"

/* Serves GET or POST /portForward/{namespace}/{pod}. `rest` is the path after "/portForward/". */
void forward_serve(struct nodeagent *a, struct http_exchange *x, struct slice rest);
/* Ends every client; `closed` runs after the last one, and inside the call only if there is none. */
void forward_close(struct nodeagent *a, void (*closed)(void *agent));

#endif

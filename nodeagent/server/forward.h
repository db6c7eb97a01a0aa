/* kubectl port-forward: for each connection that it accepts, the client opens a pair of SPDY streams, one for the bytes
 * and one on which it hears why it did not work. The other end is a port of the pod, on the pod's own localhost.
 * The Python and JavaScript clients use a pair of WebSocket channels for each port of the query instead. */
#ifndef NODEAGENT_SERVER_FORWARD_H
#define NODEAGENT_SERVER_FORWARD_H

#include "nodeagent/node/agent.h"

/* GET or POST /portForward/{namespace}/{pod}; `rest` begins behind "/portForward/". Answers x. */
void forward_serve(struct nodeagent *a, struct http_exchange *x, struct slice rest);
/* Ends every client; `closed` runs after the last one, and inside the call only if there is none. */
void forward_close(struct nodeagent *a, void (*closed)(void *agent));

#endif

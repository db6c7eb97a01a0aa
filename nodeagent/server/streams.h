/* exec and attach over WebSocket, as kubectl speaks it: subprotocols v5.channel.k8s.io and v4.channel.k8s.io. Each message
 * is one byte of channel and its bytes; the error channel ends with a Status object. */
#ifndef NODEAGENT_STREAMS_H
#define NODEAGENT_STREAMS_H

#include "nodeagent/node/agent.h"

/* GET or POST /exec/{namespace}/{pod}/{container}?command=…, /attach/…; `rest` begins behind "/exec/". Answers x. */
void streams_serve(struct nodeagent *a, struct http_exchange *x, struct slice rest, bool attach);
/* Sends every client an error. Call it before their connections close, which a SPDY client takes for success. */
void streams_interrupt(struct nodeagent *a);
/* Ends every session; `closed` runs after the last one, and inside the call only if there is none. */
void streams_close(struct nodeagent *a, void (*closed)(void *agent));

#endif

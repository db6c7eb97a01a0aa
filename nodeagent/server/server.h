/* The request handler of the agent's HTTPS port. main.c passes it to the HTTP server. */
#ifndef NODEAGENT_SERVER_SERVER_H
#define NODEAGENT_SERVER_SERVER_H

#include "common/base.h"
#include "common/env/http.h"

struct nodeagent;

bool nodeagent_ready(const struct nodeagent *a); /* the list of this node's pods is complete */

/* Serves /healthz, /livez and /readyz, by default to any client. Authorized clients also get /pods, logs, streams and metrics.
 * POST /pods adds a static pod, and DELETE /pods/NAMESPACE/NAME removes it. */
void nodeagent_handle(void *agent, struct http_exchange *x);

void agent_server_close(struct nodeagent *a); /* closes every log stream */

#endif

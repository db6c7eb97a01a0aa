/* Serves the usage of containers and pods as Prometheus text under cAdvisor's metric names, which dashboards and
 * alerts use. server.c calls it. */
#ifndef NODEAGENT_SERVER_CADVISOR_H
#define NODEAGENT_SERVER_CADVISOR_H

#include "common/env/http.h"

struct nodeagent;

/* Reads a few files of each running container's cgroup, in time slices, and responds. The HTTP server must be closed
 * before the agent, which ends a scrape in progress. */
void cadvisor_serve(struct nodeagent *a, struct http_exchange *x);

#endif

/* Serves /stats/summary and /metrics/resource from the figures of stats.c and disk_stats.c. server.c calls it. */
#ifndef NODEAGENT_SERVER_STATS_SUMMARY_H
#define NODEAGENT_SERVER_STATS_SUMMARY_H

#include "common/env/http.h"

struct nodeagent;

enum stats_summary_form { STATS_RESOURCE_METRICS, STATS_CPU_AND_MEMORY, STATS_WHOLE_SUMMARY };

/* Reads the pods' cgroups in time slices, and responds. The HTTP server must be closed before the agent, which ends a
 * request in progress. */
void stats_summary_serve(struct nodeagent *a, struct http_exchange *x, enum stats_summary_form form);

#endif

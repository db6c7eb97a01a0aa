/* The kubelet's counters of pod starts and container exits. The pod worker calls them. `m` may be NULL. */
#ifndef NODEAGENT_WORKER_POD_METRICS_H
#define NODEAGENT_WORKER_POD_METRICS_H

#include "common/metrics.h"
#include "nodeagent/worker/pod_status.h"

void pod_metrics_sandbox_tried(struct metrics *m, const struct pod *p, bool has_failed);
void pod_metrics_container_not_started(struct metrics *m, const struct pod *p); /* at its first attempt */
void pod_metrics_container_ended(struct metrics *m, const struct pod_container *c, const struct runtime_exit *exit);

#endif

/* Records the results of starts, signals and probes in what is observed of a pod's containers.
 * It is a part of the pod worker (worker.h). */
#ifndef NODEAGENT_WORKER_WORKER_CONTAINERS_H
#define NODEAGENT_WORKER_WORKER_CONTAINERS_H

#include "common/base.h"
#include "nodeagent/worker/pod_sync.h"

struct pod_worker;

void worker_containers_must_stop(struct pod_worker *w, size_t index, const char *reason, int64_t grace_ms);
void worker_containers_set_reason(struct pod_observed_container *c, const char *reason, const char *message);
void worker_containers_started(struct pod_worker *w, int status, const struct err *why);
void worker_containers_signalled(struct pod_worker *w, int status, const struct err *why);
uint64_t worker_containers_show_backoff(struct pod_worker *w);
void worker_containers_init_probes(struct pod_worker *w);

#endif

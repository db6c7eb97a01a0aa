/* Handles the start and the stop of a pod's sandbox.
 * It is a part of the pod worker (worker.h). */
#ifndef NODEAGENT_WORKER_WORKER_SANDBOX_H
#define NODEAGENT_WORKER_WORKER_SANDBOX_H

#include "common/base.h"
#include "common/err.h"

struct pod_worker;

void worker_sandbox_started(struct pod_worker *w, int status, const struct err *why);
void worker_sandbox_stopped(struct pod_worker *w, int status, const struct err *why);
bool worker_sandbox_waits_for_network(struct pod_worker *w);
void worker_sandbox_fetched(struct pod_worker *w);

#endif

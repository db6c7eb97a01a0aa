/* Drives the in-place resize of a pod. Its state is struct pod_resize_state.
 * It is a part of the pod worker (worker.h). */
#ifndef NODEAGENT_WORKER_WORKER_RESIZE_H
#define NODEAGENT_WORKER_WORKER_RESIZE_H

#include "common/base.h"
#include "nodeagent/worker/pod_sync.h"

struct pod_worker;

void worker_resize_limits_done(struct pod_worker *w, int status, const struct err *why);
void worker_resize_container_done(struct pod_worker *w, int status, const struct err *why);
uint64_t worker_resize_follow(struct pod_worker *w, bool is_new);
void worker_resize_adopt_container(struct pod_worker *w, struct pod_observed_container *c);
void worker_resize_adopt(struct pod_worker *w);

#endif

/* Runs the postStart and preStop hooks of a pod's containers.
 * It is a part of the pod worker (worker.h). */
#ifndef NODEAGENT_WORKER_WORKER_HOOKS_H
#define NODEAGENT_WORKER_WORKER_HOOKS_H

#include "common/base.h"

struct pod_worker;

struct worker_hooks {
    struct worker_hook *list; /* one for each container; NULL before the first hook */
};

/* A file marks a postStart hook from before its container's start until it begins. So the next agent runs a hook that
 * this one has not begun, has seen fail, or has canceled at its exit. */
void worker_hooks_mark_pending(const struct pod_worker *w, size_t index);
void worker_hooks_post_start(struct pod_worker *w, size_t index); /* after that start */
void worker_hooks_adopt(struct pod_worker *w);

void worker_hooks_pre_stop(struct pod_worker *w, size_t index);
bool worker_hooks_idle(const struct pod_worker *w);
void worker_hooks_cancel(struct pod_worker *w);

#endif

/* Records the outcome of a finished pod, and tracks the release of its memory and files.
 * It is a part of the pod worker (worker.h). */
#ifndef NODEAGENT_WORKER_WORKER_CLEANUP_H
#define NODEAGENT_WORKER_WORKER_CLEANUP_H

#include "common/base.h"
#include "common/err.h"

struct pod_worker;

struct worker_cleanup {
    bool has_final_record;     /* the outcome is on disk with the status */
    uint64_t freeing_since_ms; /* POD_NEVER until the pod is over */
    uint64_t freed_at_ms;
};

int worker_cleanup_record(struct pod_worker *w, struct err *reterr);
void worker_cleanup_done(struct pod_worker *w, int status, const struct err *why);
void worker_cleanup_observe(struct pod_worker *w);
bool worker_cleanup_is_complete(const struct pod_worker *w);

#endif

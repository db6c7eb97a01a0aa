/* Adopts the sandbox and the containers that an earlier agent has left.
 * It is a part of the pod worker (worker.h). */
#ifndef NODEAGENT_WORKER_WORKER_FOUND_H
#define NODEAGENT_WORKER_WORKER_FOUND_H

#include "common/base.h"
#include "nodeagent/worker/pod_sync.h"

struct pod_worker;

struct worker_found {
    struct worker_attempt *attempts; /* they are kept until the pod arrives */
    size_t count;
    bool has_sandbox, is_ready;
    bool is_stub; /* the worker's pod is that of worker_found_stub */
    enum pod_qos qos;
    char *namespace, *name;
};

void worker_found_ended(struct pod_worker *w, const char *container, unsigned attempt, const struct runtime_exit *exit);
void worker_found_adopt(struct pod_worker *w, struct pod *p);
struct pod *worker_found_stub(struct pod_worker *w);
void worker_found_release(struct pod_worker *w);

#endif

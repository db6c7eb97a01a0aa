/* Fetches the API objects that a pod's next action needs.
 * It is a part of the pod worker (worker.h). */
#ifndef NODEAGENT_WORKER_WORKER_DATA_H
#define NODEAGENT_WORKER_WORKER_DATA_H

#include "common/base.h"
#include "nodeagent/pod/pod_data.h"

struct pod_worker;

struct worker_data {
    struct pod_data *fetched; /* NULL before the first fetch */
    struct pod_fetch fetch;
    bool fetching;
    uint64_t fresh_until_ms; /* data for which a new pod had to wait also serves its first container until then */
};

void worker_data_drop_services(const struct pod_worker *w, struct pod_data *d);
void worker_data_fetch(struct pod_worker *w);

#endif

/* The metrics of work queues, with the names and buckets of Kubernetes' own components. */
#ifndef COMMON_KUBE_CLIENT_WORKQUEUE_METRICS_H
#define COMMON_KUBE_CLIENT_WORKQUEUE_METRICS_H

#include "common/base.h"
#include "common/buf.h"

#define DURATION_BUCKETS 10 /* from 10 ns to 10 s, in factors of ten */

struct durations {
    uint64_t up_to[DURATION_BUCKETS], count, sum_ns;
};

struct workqueue_stats {
    uint64_t adds, retries;
    struct durations queued, worked;  /* from ready to handed out, and from there to `done` */
    uint64_t active, active_since_ns; /* keys in progress, and the sum of their start times */
    size_t depth;                     /* keys that are ready */
};

struct named_queue {
    const char *name;
    const struct workqueue_stats *stats;
};

void durations_add(struct durations *d, uint64_t ns);
void workqueue_metrics(const struct named_queue *queues, size_t count, uint64_t now_ns, struct buf *out);

#endif

/* What queues tell in /metrics, under the names and with the buckets of Kubernetes' own components. */
#ifndef COMMON_KUBE_CLIENT_WORKQUEUE_METRICS_H
#define COMMON_KUBE_CLIENT_WORKQUEUE_METRICS_H

#include "common/base.h"
#include "common/buf.h"

#define DURATION_BUCKETS 10 /* 10 ns, ten times as much with each, 10 s */

struct durations {
    uint64_t up_to[DURATION_BUCKETS], count, sum_ns;
};

struct workqueue_stats {
    uint64_t adds, retries;
    struct durations queued, worked;  /* from ready to handed out, and from there to `done` */
    uint64_t active, active_since_ns; /* keys that are handed out, and the sum of the times when they were */
    size_t depth;                     /* keys that could be handed out */
};

struct named_queue {
    const char *name;
    const struct workqueue_stats *stats;
};

void durations_add(struct durations *d, uint64_t ns);
void workqueue_metrics(const struct named_queue *queues, size_t count, uint64_t now_ns, struct buf *out);

#endif

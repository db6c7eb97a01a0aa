/* Counts and times the runtime's operations, under a kubelet's metric names. Both runtimes use it. */
#ifndef NODEAGENT_RUNTIME_RUNTIME_COUNTS_H
#define NODEAGENT_RUNTIME_RUNTIME_COUNTS_H

#include "common/base.h"
#include "common/metrics.h"
#include "nodeagent/runtime/runtime.h"

struct runtime_counts {
    struct metrics *metrics;
    struct metric *cgroup_create, *cgroup_update;
    struct runtime_count {
        struct metric *total, *errors, *seconds;
    } verbs[RUNTIME_CONTAINER_EXEC + 1];
};

void runtime_counts_init(struct runtime_counts *c);
void runtime_counts_release(struct runtime_counts *c);
void runtime_counts_add(struct runtime_counts *c, enum runtime_verb verb, int status, uint64_t ns);
/* Appends the metrics, and the numbers of running sandboxes and containers. */
void runtime_counts_print(const struct runtime_counts *c, size_t pods, size_t containers, struct buf *out);

#endif

/* Chooses the victims that must be evicted for a pod to fit: as few and as unimportant pods of lower priority as
 * possible, on the node where that costs least. Pure: the snapshot is unchanged on return. */
#ifndef SCHEDULER_CYCLE_PREEMPTION_H
#define SCHEDULER_CYCLE_PREEMPTION_H

#include "common/base.h"
#include "scheduler/cycle/cycle.h"

struct preemption {
    const struct node_info *node; /* NULL: no eviction would help */
    struct placed_pod **victims;  /* in the cycle's memory */
    size_t count;
    int64_t violations; /* disruption budget violations */
};
typedef void preemption_each_fn(void *arg, const struct preemption *candidate);

/* For a cycle without a feasible node. `each` gets every candidate, and may be NULL. */
void preemption_find(struct cycle *c, struct preemption *ret, preemption_each_fn *each, void *arg);
/* Chooses the best of the candidates that extenders kept (extender.h) and that still exist. */
void preemption_among(struct cycle *c, const struct json *nodes, struct preemption *ret);
/* The same for one node. */
void preemption_on(struct cycle *c, const struct node_info *node, struct preemption *ret);

#endif

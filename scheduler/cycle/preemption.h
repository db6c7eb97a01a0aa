/* Who has to go so that a pod fits: pods of a lower priority, as few and as unimportant as will do, on the node where
 * that hurts least. Pure: the snapshot is as before when it returns. */
#ifndef SCHEDULER_CYCLE_PREEMPTION_H
#define SCHEDULER_CYCLE_PREEMPTION_H

#include "common/base.h"
#include "scheduler/cycle/cycle.h"

struct preemption {
    const struct node_info *node; /* NULL: nobody's going would help */
    struct placed_pod **victims;  /* in the cycle's memory */
    size_t count;
    int64_t violations; /* of disruption budgets */
};
typedef void preemption_each_fn(void *arg, const struct preemption *candidate);

/* Of a cycle whose filters left no node standing. `each` gets all candidates; NULL: nobody wants them. */
void preemption_find(struct cycle *c, struct preemption *ret, preemption_each_fn *each, void *arg);
/* The best of those that extenders left (extender.h), as far as they are still there. */
void preemption_among(struct cycle *c, const struct json *nodes, struct preemption *ret);
/* The same of one node. */
void preemption_on(struct cycle *c, const struct node_info *node, struct preemption *ret);

#endif

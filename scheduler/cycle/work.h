/* The budget of one scheduling cycle, which is in the pod's pod_info. It grows with the cluster, so that it limits
 * only products of the pod's lists with nodes, pods or devices.
 *
 * Work whose results are cached continues in the next cycle: the node-only plugins and the search for devices. If
 * PreFilter exceeds the budget, the pod is unschedulable. Preemption and explanations use what they have by then. */
#ifndef SCHEDULER_CYCLE_WORK_H
#define SCHEDULER_CYCLE_WORK_H

#include "common/base.h"
#include "scheduler/cycle/snapshot.h"

#define CYCLE_WORK (20 * WORK_PER_MS) /* in an empty cluster */

void cycle_work_begin(const struct snapshot *s, struct pod_info *pod);
size_t cycle_work_spent(const struct pod_info *pod);
/* What counting an ordinary pod's neighbours takes. Preemption does that for each victim, and pays only the excess. */
size_t cycle_work_ordinary(const struct snapshot *s);

/* These return false if the budget is exceeded. */
bool cycle_spend_on_node(struct pod_info *pod, const struct node_info *node); /* for the node-only plugins */
bool cycle_spend_on_tree(struct pod_info *pod, const struct object *o);       /* for parsing it; takes NULL */
bool cycle_spend_on_column(struct pod_info *pod, const struct snapshot *s);   /* for a count in each topology domain */

#endif

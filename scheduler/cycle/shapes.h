/* What nodes are to pods that ask the same of them, as all pods of a template do. The plugins whose answer depends on
 * the node, on what is taken of it, and on the pod's spec (plugin.h: of_node) are asked about a node once for all such
 * pods, and again when the node has changed or another pod has come to it or gone. So a pod of a known template costs
 * what has changed since the last one, not a look at every node. */
#ifndef SCHEDULER_CYCLE_SHAPES_H
#define SCHEDULER_CYCLE_SHAPES_H

#include "common/base.h"

#define SHAPES_MAX 64
#define SHAPE_RATES_MAX 4 /* plugins that are of_node and whose rates have to be scaled */
#define VERDICT_UNKNOWN 255

struct pod_info;
struct snapshot;

struct shape {
    uint64_t hash, last_use;
    uint8_t
        *verdicts;  /* by slot: 0: the node may do; VERDICT_UNKNOWN; else 1 + the place of the plugin that refuses it */
    int32_t *score; /* by slot: the weighted sum of rates that are scores as they are */
    int32_t *rates[SHAPE_RATES_MAX]; /* by slot, of the other plugins in their order */
    bool rated[SHAPE_RATES_MAX];     /* some node ever had another rate than 0 */
    uint32_t slots;
};

/* Zero-initialised is empty. */
struct shapes {
    struct shape all[SHAPES_MAX];
    uint64_t uses;
};

/* With a verdict for each slot of the table; good until the next call. */
const struct shape *shapes_of(struct snapshot *s, const struct pod_info *pod);
void shapes_forget(struct shapes *all, uint32_t slot); /* the node or what is taken of it is not as it was */
void shapes_release(struct shapes *all);

#endif

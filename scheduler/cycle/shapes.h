/* Caches plugin results for pods with the same requirements (a "shape"), such as the pods of one template. Some
 * plugins depend only on the node, its usage and the pod's spec (of_node in plugin.h). They run once for each shape
 * and node, and again when the node or its pods change. Scheduling a pod of a known shape thus visits only the
 * changed nodes. cycle.c calls it. */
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
    uint8_t *verdicts; /* by slot: 0: feasible; VERDICT_UNKNOWN; else 1 + the place of the refusing plugin */
    int32_t *score;    /* by slot: the weighted sum of the rates that need no scaling */
    int32_t *rates[SHAPE_RATES_MAX]; /* by slot, of the other plugins in their order */
    bool rated[SHAPE_RATES_MAX];     /* some node has had a rate other than 0 */
    uint32_t slots;
};

/* Zero-initialised is empty. */
struct shapes {
    struct shape all[SHAPES_MAX];
    uint64_t uses;
};

/* Returns the shape with a verdict for every slot. Valid until the next call. NULL: the pod's budget is spent. */
const struct shape *shapes_of(struct snapshot *s, struct pod_info *pod);
void shapes_forget(struct shapes *all, uint32_t slot); /* the node or its usage has changed */
void shapes_release(struct shapes *all);

#endif

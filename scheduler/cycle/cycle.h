/* One scheduling cycle: runs each plugin over all nodes at once. framework.c calls it. Pure: it only reads the
 * snapshot. A plugin's "place" is its index in the table of plugins. */
#ifndef SCHEDULER_CYCLE_CYCLE_H
#define SCHEDULER_CYCLE_CYCLE_H

#include "common/base.h"
#include "common/mem.h"
#include "scheduler/cycle/profile.h"
#include "scheduler/cycle/snapshot.h"
#include "scheduler/cycle/work.h"

#define LEADERS_MAX 4
#define VERDICT_ABSENT 254 /* the slot has no node */

struct plugin;

struct span { /* a range of slots */
    uint32_t begin, end;
};

/* A scoring plugin's raw rates for all nodes, and how they are scaled to scores. */
struct rated {
    const int32_t *rates; /* by slot; NULL: the rates need no scaling, or no node has any */
    int64_t less, times, by;
    int32_t weight;
    bool reversed; /* less is better */
    bool inexact;  /* it divides first, in floating point, and so rounds like kube-scheduler */
};

struct cycle {
    struct snapshot *snapshot;
    const struct table *table;
    struct pod_info *pod;
    uint8_t *verdicts;        /* by slot: 0: feasible; else VERDICT_ABSENT, or 1 + the place of the refusing plugin */
    void *state[PLUGINS_MAX]; /* one for each plugin, by its place */
    bool skips[PLUGINS_MAX];  /* it has nothing to filter for this pod */
    bool anew;                /* set by cycle_fits_uncached: extenders see the victims later */
    const char *obstacle;     /* why no node can fit, whatever its state; NULL: it depends on the nodes */
    const struct plugin *obstacle_of;
    struct rated *rated;           /* one for each plugin, by its place; once there are scores */
    uint32_t leaders[LEADERS_MAX]; /* slots of the highest scores, the highest first */
    size_t leader_count;           /* below LEADERS_MAX: no other node is feasible */
    size_t trial_work;             /* what preemption has cost, including the part that the budget is not charged for */
    struct arena memory;           /* for this struct's arrays and for plugins */
};

/* Runs PreFilter and Filter of all plugins. True if a node is feasible. Call cycle_release in either case, before the snapshot changes: until then it hides the nominated pods of lower priority. */
bool cycle_filter(struct cycle *c, struct snapshot *s, struct pod_info *pod);
/* The best feasible node; `random` breaks ties. NULL if there is none. */
const struct node_info *cycle_best(struct cycle *c, uint64_t random);
/* The sum of scores by slot, in the cycle's memory. */
const int32_t *cycle_scores(struct cycle *c);
/* The score that the plugin at `place` gave a feasible node. */
int32_t cycle_score_by(struct cycle *c, size_t place, const struct node_info *node);
/* The reasons why a node was refused, such as "Insufficient cpu". Their number is 0 for a feasible node. */
#define WHY_MAX 16
size_t cycle_why(struct cycle *c, const struct node_info *node, const char *ret[WHY_MAX]);
bool cycle_stands(const struct cycle *c, const struct node_info *node);
const struct plugin *cycle_refused_by(const struct cycle *c, const struct node_info *node); /* NULL: feasible */
/* Does the plugin at that place refuse the node? */
bool cycle_refuses(struct cycle *c, size_t place, const struct node_info *node);
const struct plugin *cycle_refused_at(const struct cycle *c, uint32_t slot); /* the same; also NULL for an empty slot */
bool cycle_eviction_helps(struct cycle *c, uint32_t slot); /* the node is refused because of its pods */
/* True if the pod fits on the node after pods were added or removed since the cycle began. */
bool cycle_fits_uncached(struct cycle *c, const struct node_info *node);
bool cycle_minds_pods(const struct cycle *c); /* true if cycle_fits_uncached must recount the pod's neighbours */
void cycle_release(struct cycle *c);

#endif

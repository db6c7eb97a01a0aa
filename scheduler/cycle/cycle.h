/* One look for a node, plugin by plugin over all nodes at once. Pure: it reads the snapshot as it stands. */
#ifndef SCHEDULER_CYCLE_CYCLE_H
#define SCHEDULER_CYCLE_CYCLE_H

#include "common/base.h"
#include "common/mem.h"
#include "scheduler/cycle/profile.h"
#include "scheduler/cycle/snapshot.h"

#define LEADERS_MAX 4
#define VERDICT_ABSENT 254 /* the slot has no node */

struct plugin;

struct span { /* of slots */
    uint32_t begin, end;
};

/* What a plugin that rates found out about all nodes, and how that becomes scores. */
struct rated {
    const int32_t *rates; /* by slot; NULL: its rates are scores as they are, or no node has any */
    int64_t less, times, by;
    int32_t weight;
    bool reversed; /* less is better */
};

struct cycle {
    struct snapshot *snapshot;
    const struct table *table;
    struct pod_info *pod;
    uint8_t *
        verdicts; /* by slot: 0: the node stands; else VERDICT_ABSENT, or 1 + the place of the plugin that refused it */
    void *state[PLUGINS_MAX]; /* of each plugin, by its place */
    bool skips[PLUGINS_MAX];  /* it has nothing to filter for this pod */
    bool anew;                /* asked by cycle_fits_anew: who is to go is the extenders' business later */
    const char *obstacle;     /* no node will do, whatever they are like; NULL: it depends on them */
    const struct plugin *obstacle_of;
    struct rated *rated;           /* of each plugin, by its place; once there are scores */
    uint32_t leaders[LEADERS_MAX]; /* slots of the highest scores, the highest first */
    size_t leader_count;           /* fewer than LEADERS_MAX: no other node stands */
    struct arena memory;           /* of all this, and for plugins */
};

/* PreFilter and Filter of all plugins. True: some node stands. Ends with cycle_release in either case. */
bool cycle_filter(struct cycle *c, struct snapshot *s, struct pod_info *pod);
/* The best node of those that stand; `random` decides among equals. NULL: none stands. */
const struct node_info *cycle_best(struct cycle *c, uint64_t random);
/* The sum of scores by slot, in the cycle's memory. */
const int32_t *cycle_scores(struct cycle *c);
/* What the plugin at that place gave a node that stands. */
int32_t cycle_score_by(struct cycle *c, size_t place, const struct node_info *node);
/* Why a node was refused: "Insufficient cpu"; their number, 0: it stands. */
#define WHY_MAX 16
size_t cycle_why(struct cycle *c, const struct node_info *node, const char *ret[WHY_MAX]);
bool cycle_stands(const struct cycle *c, const struct node_info *node);
const struct plugin *cycle_refused_by(const struct cycle *c, const struct node_info *node); /* NULL: it stands */
/* Does the plugin at that place refuse the node? */
bool cycle_refuses(struct cycle *c, size_t place, const struct node_info *node);
const struct plugin *cycle_refused_at(const struct cycle *c, uint32_t slot); /* the same; NULL also: there is no node */
/* Would the node take the pod now that other pods are there than when the cycle began? */
bool cycle_fits_anew(struct cycle *c, const struct node_info *node);
bool cycle_minds_pods(const struct cycle *c); /* asking that counts the pod's neighbours each time */
void cycle_release(struct cycle *c);

#endif

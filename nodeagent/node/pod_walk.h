/* Visits the agent's pods in time slices, because reading files for every pod of a full node takes too long for one
 * event-loop iteration. The agent's statistics call it. */
#ifndef NODEAGENT_NODE_POD_WALK_H
#define NODEAGENT_NODE_POD_WALK_H

#include "common/buf.h"
#include "common/env/env.h"

struct nodeagent;
struct pod_worker;

/* The caller embeds it, sets the first group of fields and zeroes the rest. */
struct pod_walk {
    struct nodeagent *agent;
    /* Called for each worker that existed at the start and still does. It must not stop the walk. */
    void (*visit)(struct pod_walk *walk, const struct pod_worker *w);
    /* Called after the last pod, once per iteration until it calls pod_walk_stop. After that it may free the walk. */
    void (*finish)(struct pod_walk *walk);

    struct timer timer;
    struct buf uids; /* each followed by a newline */
    struct slice unvisited;
};

void pod_walk_start(struct pod_walk *walk); /* no callback runs within this call */
void pod_walk_stop(struct pod_walk *walk);  /* only after a start; no callback follows */

#endif

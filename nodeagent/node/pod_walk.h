/* Visits the agent's pods in time slices, because reading files for every pod of a full node takes longer than one
 * event-loop iteration may. The agent's statistics call it. */
#ifndef NODEAGENT_NODE_POD_WALK_H
#define NODEAGENT_NODE_POD_WALK_H

#include "common/buf.h"
#include "common/env/env.h"

struct nodeagent;
struct pod_worker;

/* Embedded by the caller; zero-initialised but for the first part. */
struct pod_walk {
    struct nodeagent *agent;
    /* For each worker that existed at the start and still does. It must not stop the walk. */
    void (*visit)(struct pod_walk *walk, const struct pod_worker *w);
    /* After the last pod, once in each iteration until it calls pod_walk_stop. It may free the walk then. */
    void (*finish)(struct pod_walk *walk);

    struct timer timer;
    struct buf uids; /* each followed by a newline */
    struct slice unvisited;
};

void pod_walk_start(struct pod_walk *walk); /* no callback runs within this call */
void pod_walk_stop(struct pod_walk *walk);  /* of a walk that was started; no callback follows */

#endif

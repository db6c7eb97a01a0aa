/* The usage of the node agent's process and of the runtime's processes, which have no cgroups of their own. stats.c
 * reports them as system containers. */
#ifndef NODEAGENT_NODE_PROCESS_USAGE_H
#define NODEAGENT_NODE_PROCESS_USAGE_H

#include "common/map.h"
#include "nodeagent/node/usage.h"

struct nodeagent;

/* Keeps the counters from falling when a process exits. Zeroed: nothing was read yet. */
struct process_counters {
    struct map last;            /* process ID → its last struct usage_reading */
    struct usage_reading total; /* sum over all processes so far */
};

/* False: the usage is not known. */
bool process_usage_of_agent(struct usage_reading *ret);
bool process_usage_of_runtime(struct process_counters *c, const struct nodeagent *a, struct usage_reading *ret);
void process_counters_release(struct process_counters *c);

#endif

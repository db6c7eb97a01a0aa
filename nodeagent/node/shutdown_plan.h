/* The order and grace periods in which pods terminate when the host shuts down. Pure. options.c parses the plan, and
 * shutdown.c follows it. */
#ifndef NODEAGENT_NODE_SHUTDOWN_PLAN_H
#define NODEAGENT_NODE_SHUTDOWN_PLAN_H

#include "common/base.h"
#include "common/err.h"
#include "nodeagent/pod/pod_spec.h"

#define SHUTDOWN_GROUPS_MAX 16
#define SHUTDOWN_CRITICAL 2000000000 /* the priority of system-cluster-critical, the lower system class */

struct shutdown_plan {
    struct shutdown_group {
        int64_t priority; /* the lowest priority in the group */
        unsigned grace_ms;
    } groups[SHUTDOWN_GROUPS_MAX]; /* in the order of termination */
    size_t count;                  /* 0: no flag is set */
};

/* Either `grace_ms` is the total, of which the last `critical_ms` are for critical pods, or `by_priority` lists the
 * groups, as in "0=60s,100000=10s". ERR_BAD_REQUEST names the flag. */
int shutdown_plan_parse(unsigned grace_ms, unsigned critical_ms, const char *by_priority, struct shutdown_plan *ret,
                        struct err *reterr);
uint64_t shutdown_plan_ms(const struct shutdown_plan *plan); /* sum over all groups together */
size_t shutdown_group_of(const struct shutdown_plan *plan, const struct pod *p);

#endif

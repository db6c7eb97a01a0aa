/* In which order, and how fast, pods end when the machine shuts down. Pure. */
#ifndef NODEAGENT_NODE_SHUTDOWN_PLAN_H
#define NODEAGENT_NODE_SHUTDOWN_PLAN_H

#include "common/base.h"
#include "common/err.h"
#include "nodeagent/pod/pod_spec.h"

#define SHUTDOWN_GROUPS_MAX 16
#define SHUTDOWN_CRITICAL 2000000000 /* the priority of system-cluster-critical, the lesser of the two */

struct shutdown_plan {
    struct shutdown_group {
        int64_t priority; /* the least of its pods */
        unsigned grace_ms;
    } groups[SHUTDOWN_GROUPS_MAX]; /* they end one after the other */
    size_t count;                  /* 0: nobody waits for pods */
};

/* All pods have `grace_ms`, the last `critical_ms` of them the critical ones; or `by_priority` says it all, as in
 * "0=60s,100000=10s". ERR_BAD_REQUEST names the flag. */
int shutdown_plan_parse(unsigned grace_ms, unsigned critical_ms, const char *by_priority, struct shutdown_plan *ret,
                        struct err *reterr);
uint64_t shutdown_plan_ms(const struct shutdown_plan *plan); /* of all groups together */
size_t shutdown_group_of(const struct shutdown_plan *plan, const struct pod *p);

#endif

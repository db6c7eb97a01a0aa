/* The safety invariants. Each sees one write, with the state of all objects at its revision. */
#ifndef TESTS_SIM_CLUSTER_INVARIANTS_H
#define TESTS_SIM_CLUSTER_INVARIANTS_H

#include "tests/sim/cluster/objects.h"

struct http_request;

struct invariant {
    const char *name;
    const char *kind; /* of the written object; NULL: any */
    bool (*applies)(const struct object_write *w);
    const char *(*check)(const struct object_write *w); /* returns what is wrong with the object, or NULL */
};

/* Each ends with {0}. */
extern const struct invariant deletion_invariants[], capacity_invariants[], holder_invariants[], workload_invariants[],
    lease_invariants[];

const struct invariant *invariant_at(size_t index); /* NULL: there are no more */
void invariants_check(const struct object_write *w);
void invariants_check_start(const char *pod_uid); /* a node is about to start its container */
void invariants_check_heartbeats(void);           /* every second */

/* check_traffic.c */
void invariants_check_abort(const struct process *p); /* it drops an open connection with its unsent data */
void invariants_check_download(const struct http_request *r, struct slice body); /* the response has the status 200 */

/* Why the pod does not fit on the node beside the pods of at least that priority, or NULL. */
const char *capacity_refusal(const struct record *pod, const struct record *node, int64_t priority_min);

#endif

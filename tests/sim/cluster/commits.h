/* Observes each revision when the first member of the store applies it, and has the invariants checked. */
#ifndef TESTS_SIM_CLUSTER_COMMITS_H
#define TESTS_SIM_CLUSTER_COMMITS_H

#include "tests/sim/cluster/world.h"

struct commit {
    const char *title; /* of an object that it wrote */
    int64_t revision;
    uint64_t at_us;
};

struct commit commits_last_write(void); /* apart from Leases */

/* The sum of commits_hash over the keys that an archive must have at that revision. */
uint64_t commits_archived_sum(int64_t revision);
uint64_t commits_hash(const struct kv *kv); /* 0 for other keys */
int64_t commits_last_archived(void);

#endif

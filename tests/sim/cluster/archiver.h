/* Each master's archiver, and the check of its archive. */
#ifndef TESTS_SIM_CLUSTER_ARCHIVER_H
#define TESTS_SIM_CLUSTER_ARCHIVER_H

#include "tests/sim/cluster/world.h"

void archiver_start(struct process *p);
void archiver_lose_power(struct host *h);
bool archiver_has_reached(const struct host *h, int64_t revision);
void archiver_check(const struct host *h); /* the archive equals the store's history */

#endif

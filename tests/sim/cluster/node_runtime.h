/* The containers of the simulated nodes. */
#ifndef TESTS_SIM_CLUSTER_NODE_RUNTIME_H
#define TESTS_SIM_CLUSTER_NODE_RUNTIME_H

#include "tests/sim/cluster/world.h"

bool node_runtime_runs(const char *pod_uid);
void node_runtime_lose_power(struct host *h);
void node_runtime_kill(struct host *h, unsigned which); /* one of its containers */

#endif

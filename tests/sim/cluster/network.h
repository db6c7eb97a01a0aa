/* TCP connections over links with a delay and a rate. */
#ifndef TESTS_SIM_CLUSTER_NETWORK_H
#define TESTS_SIM_CLUSTER_NETWORK_H

#include "tests/sim/cluster/world.h"

struct net network_of(struct process *p);
bool network_is_cut(const struct host *from, const struct host *to);
void network_abandon(struct process *p); /* it has died, and gets no more callbacks */
void network_reset(struct process *p);   /* both ends of its connections get a reset */

#endif

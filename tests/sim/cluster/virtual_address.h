/* The virtual address: the product's holder on each master, the masters' address tables, and each host's neighbor
 * cache. Two masters that have the address at the same time are a violation. */
#ifndef TESTS_SIM_CLUSTER_VIRTUAL_ADDRESS_H
#define TESTS_SIM_CLUSTER_VIRTUAL_ADDRESS_H

#include "tests/sim/cluster/world.h"

#define VIRTUAL_IP "192.0.2.100"

void virtual_address_start(struct process *keeper);
void virtual_address_lose_power(const struct host *h);

bool virtual_address_is_on(const struct host *h);
bool virtual_address_is_held(void);
/* The master that accepts a packet which this host sends to the address now. NULL: the packet is lost. */
struct host *virtual_address_route(const struct host *from);

#endif

/* Histories in which a minority of the masters is sick, while clients write through each master, a node's load
 * balancer and the virtual address. The longest outage of each is recorded, and one above its limit is a violation. */
#ifndef TESTS_SIM_CLUSTER_OUTAGES_H
#define TESTS_SIM_CLUSTER_OUTAGES_H

#include "tests/sim/cluster/world.h"

#define OUTAGES_REST_US (25 * SECOND) /* after each fault; longer than all limits */

void outages_script_draw(struct script *s, uint64_t seed);
void outages_start_probes(void);
void outages_report(const struct outcome *longest);

#endif

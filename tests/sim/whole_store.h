/* A raftstore of one member as its program has it, etcd's front included, on the simulation's network, disk and clock.
 * Its clients are the simulation's hosts, none of which is on loopback. */
#ifndef TESTS_SIM_WHOLE_STORE_H
#define TESTS_SIM_WHOLE_STORE_H

#include "common/base.h"
#include "raftstore/raftstore.h"
#include "tests/sim/sim.h"

#define WHOLE_ADDRESS "sim:1000" /* of the first node */

struct whole_store {
    struct sim *sim;
    struct env env;
    struct net_ops net_ops;
    struct raftstore *store;
};

struct sim *whole_sim_new(void); /* with one node, which is up and runs nothing */
void whole_sim_run(struct sim *s, uint64_t ms);
void whole_sim_free(struct sim *s); /* every connection is closed */

void whole_store_start(struct whole_store *w, struct sim *s, bool plain_etcd_clients); /* it is ready then */
void whole_store_stop(struct whole_store *w);
/* A request to the client port's HTTP, from that address: a POST if it has a body. Returns the status, or 0 if none has
 * come after a while; the client leaves then. */
int whole_store_ask(struct whole_store *w, const char *from, struct slice path, struct slice body, struct buf *answer);

#endif

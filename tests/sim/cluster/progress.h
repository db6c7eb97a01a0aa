/* Compares the store's state with what the users have asked for. */
#ifndef TESTS_SIM_CLUSTER_PROGRESS_H
#define TESTS_SIM_CLUSTER_PROGRESS_H

#include "tests/sim/cluster/objects.h"

struct shortfall {
    const struct record *record; /* NULL: the cluster is in the wanted state */
    const char *what;
};

struct shortfall progress_shortfall(void); /* of the newest object that has one */

#endif

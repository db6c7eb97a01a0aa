/* Compares the cluster's ranges with the networks of this host. init, join, restore, config and doctor call it. */
#ifndef TOOLS_KEELSON_INSTALL_RANGES_H
#define TOOLS_KEELSON_INSTALL_RANGES_H

#include "common/base.h"
#include "tools/keelson/settings/plan.h"

enum overlap {
    OVERLAP_NONE,
    OVERLAP_AROUND, /* a larger network may leave a range unused, or another pod network the hosts' part of it */
    OVERLAP_WITHIN, /* an address of this host is in a range */
};

/* Returns the worst overlap, and describes it in `why`. */
enum overlap ranges_overlap_host(const struct cluster *c, struct err *why);
/* For a host that enters an existing cluster, whose ranges are fixed: refuses OVERLAP_WITHIN, and warns of the other. */
int ranges_admit_host(const struct cluster *c, struct err *reterr);

#endif

/* The networks of all pods, of one family or both, and how large a node's part of each is. */
#ifndef CONTROLLERS_FRAMEWORK_POD_NETWORKS_H
#define CONTROLLERS_FRAMEWORK_POD_NETWORKS_H

#include "common/base.h"
#include "common/err.h"
#include "common/ip.h"

#define POD_NETWORKS "10.244.0.0/16" /* where nobody says others */

struct pod_networks {
    struct {
        struct ip_range all;
        unsigned node_bits; /* that all addresses of a node's pods begin with */
    } list[IP_FAMILIES];
    size_t count;
};

/* Of a node's part; 0: not said. `bits` is for who has one network only. */
struct pod_network_sizes {
    int64_t bits, family_bits[IP_FAMILIES];
};

/* "10.244.0.0/16,fd00:10:244::/48", in either order: nodes get theirs in that order. ERR_BAD_REQUEST names the flag. */
int pod_networks_parse(const char *text, const struct pod_network_sizes *sizes, struct pod_networks *ret,
                       struct err *reterr);

#endif

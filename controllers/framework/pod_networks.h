/* The cluster's pod CIDRs, single-stack or dual-stack, and the size of each node's subnet. node_ipam.c allocates
 * from them. */
#ifndef CONTROLLERS_FRAMEWORK_POD_NETWORKS_H
#define CONTROLLERS_FRAMEWORK_POD_NETWORKS_H

#include "common/base.h"
#include "common/err.h"
#include "common/ip.h"

#define POD_NETWORKS "10.244.0.0/16" /* the default */

struct pod_networks {
    struct {
        struct ip_range all;
        unsigned node_bits; /* the prefix length of a node's pod CIDR */
    } list[IP_FAMILIES];
    size_t count;
    const char *excluded; /* the Services' CIDRs, separated by commas; borrowed; may be NULL */
};

/* Prefix lengths of a node's pod CIDR; 0: unset. `bits` is only for single-stack clusters. */
struct pod_network_sizes {
    int64_t bits, family_bits[IP_FAMILIES];
};

/* Parses "10.244.0.0/16,fd00:10:244::/48". Either order is allowed, and nodes get their CIDRs in that order.
 * ERR_BAD_REQUEST names the flag. */
int pod_networks_parse(const char *text, const struct pod_network_sizes *sizes, struct pod_networks *ret,
                       struct err *reterr);

#endif

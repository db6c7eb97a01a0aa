/* The CIDRs of cluster IPs: one, or one for each IP family. The first is the default for a Service. The allocation
 * hooks use them. Pure. */
#ifndef APISERVER_SERVICE_NETWORKS_H
#define APISERVER_SERVICE_NETWORKS_H

#include "apiserver/fields/kind.h"
#include "common/base.h"
#include "common/err.h"
#include "common/ip.h"

#define SERVICE_NETWORKS "10.96.0.0/16" /* the default */

struct service_network {
    struct ip_range all;
    char text[IP_NETWORK_TEXT_MAX];
    struct claim_range range; /* of the keys of its addresses */
};

struct service_networks {
    struct service_network list[IP_FAMILIES];
    size_t count;
};

/* Parses "10.96.0.0/16,fd00:10:96::/112", in either order. ERR_BAD_REQUEST with the reason. */
int service_networks_parse(const char *text, struct service_networks *ret, struct err *reterr);

const struct service_network *service_network_of(const struct service_networks *n, enum ip_family f); /* NULL: none */
/* The number of usable addresses. The first address, and for IPv4 the last, are excluded. */
uint32_t service_network_size(const struct service_network *n);
void service_network_address(const struct service_network *n, uint32_t at, char text[IP_TEXT_MAX]);
bool service_network_has(const struct service_network *n, const struct ip *address);

#endif

/* The CIDRs of cluster IPs. The flag gives one, or one for each IP family, and the first is the default for a Service.
 * ServiceCIDRs add more of those families. The range of node ports is kept with them. The allocation hooks use them. Pure. */
#ifndef APISERVER_SERVICE_NETWORKS_H
#define APISERVER_SERVICE_NETWORKS_H

#include "apiserver/fields/kind.h"
#include "common/base.h"
#include "common/err.h"
#include "common/ip.h"
#include "common/kube/node_ports.h"

#define SERVICE_NETWORKS "10.96.0.0/16" /* the default */

struct service_network {
    struct ip_range all;
    char text[IP_NETWORK_TEXT_MAX];
    struct claim_range range; /* the store keys of its addresses */
    bool closed;              /* its ServiceCIDR is being deleted, so no Service gets a new address from it */
};

struct service_networks {
    struct service_network list[IP_FAMILIES];
    size_t count;
    struct service_network *more; /* the ranges of ServiceCIDRs; owned */
    size_t more_count;
    struct node_ports ports;
    struct claim_range port_keys;
};

/* Parses "10.96.0.0/16,fd00:10:96::/112", in either order. ERR_BAD_REQUEST with the reason. */
int service_networks_parse(const char *text, struct service_networks *ret, struct err *reterr);
int service_networks_set_ports(struct service_networks *n, const char *range, struct err *reterr); /* ERR_BAD_REQUEST */

/* Replaces `more` by the ranges of an array of ServiceCIDRs. NULL frees them. */
void service_networks_extend(struct service_networks *n, const struct json *service_cidrs);
/* The flag's ranges, then the others. NULL: past the end. */
const struct service_network *service_networks_at(const struct service_networks *n, size_t at);
bool service_networks_have(const struct service_networks *n, const struct ip *address);
bool service_networks_offer(const struct service_networks *n,
                            const struct ip *address); /* in a range that is not closed */

const struct service_network *service_network_of(const struct service_networks *n, enum ip_family f); /* NULL: none */
/* The number of addresses that are chosen from, at most 2^24. The first address, and for IPv4 the last, are excluded. */
uint32_t service_network_size(const struct service_network *n);
void service_network_address(const struct service_network *n, uint32_t at, char text[IP_TEXT_MAX]);
bool service_network_has(const struct service_network *n, const struct ip *address);

#define IP_MANAGED_BY "ipaddress.kubernetes.io/managed-by"
#define IP_ALLOCATOR "ipallocator.k8s.io"
#define ADDRESS_KEYS "serviceips/"
#define PORT_KEYS "servicenodeports/"

struct service_address {
    struct slice address, namespace, name;
};
/* Appends the IPAddress of a cluster IP: as it is stored, or with `uid` NULL as the body of a create. */
void ip_address_print(const struct service_address *a, const char *uid, int64_t wall_us, struct buf *out);

#endif

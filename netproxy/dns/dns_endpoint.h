/* Makes this node an endpoint of the Service kube-dns once an EndpointSlice names it. Such a node responds at its own
 * address, but only to the cluster. Pods' queries may arrive with their node's address, so it needs the addresses of
 * all Nodes. netproxy.c owns it. */
#ifndef NETPROXY_DNS_DNS_ENDPOINT_H
#define NETPROXY_DNS_DNS_ENDPOINT_H

#include "common/base.h"
#include "common/ip.h"
#include "common/kube/object.h"
#include "common/map.h"

struct dns_endpoint;

/* Pure. Finds this node's address in the slices of the Service kube-dns. */
bool dns_endpoint_find(const struct json *const *slices, size_t count, const char *node_name, char ret[IP_TEXT_MAX]);

/* `nodes` has the Nodes that are known so far. `changed` reports that an address now belongs to a Node, or no longer
 * does. Only dns_endpoint_repeat reports those of `nodes`. */
struct dns_endpoint *dns_endpoint_new(const struct map *nodes,
                                      void (*changed)(void *arg, struct slice address, bool is_node), void *arg);
void dns_endpoint_node_changed(struct dns_endpoint *e, const struct object *old, const struct object *new);
void dns_endpoint_repeat(const struct dns_endpoint *e); /* reports all addresses */
void dns_endpoint_free(struct dns_endpoint *e);

#endif

/* The nodes that run the ingress controller: their addresses for the status of Ingresses, and the order in which
 * they write it. Pure. ingress.c calls this. */
#ifndef NETPROXY_INGRESS_STATUS_NODES_H
#define NETPROXY_INGRESS_STATUS_NODES_H

#include "common/base.h"
#include "common/buf.h"
#include "common/map.h"

void nodes_reduce(struct slice json, struct buf *out); /* keeps the fields that are needed */
struct object;
bool nodes_same(const struct object *old, const struct object *new); /* equal for nodes_addresses */
/* `nodes` is name → struct object *. Appends status.loadBalancer.ingress with the Ready nodes, sorted by name. If
 * none is Ready it uses all, because an unreachable address is better than a missing one. `*ret_rank` is the number
 * of these nodes before `name`. */
void nodes_addresses(const struct map *nodes, const char *name, struct buf *out, size_t *ret_rank);
/* The same nodes, as gateway_input has them. */
void nodes_endpoints(const struct map *nodes, struct buf *out);

#endif

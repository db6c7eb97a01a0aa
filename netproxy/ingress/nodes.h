/* The nodes that take requests from outside: where Ingresses are reached, and who of them tells the API. Pure. */
#ifndef NETPROXY_INGRESS_NODES_H
#define NETPROXY_INGRESS_NODES_H

#include "common/base.h"
#include "common/buf.h"
#include "common/map.h"

void nodes_digest(struct slice json, struct buf *out); /* what of a Node is kept */
struct object;
bool nodes_same(const struct object *old, const struct object *new); /* for what follows */
/* `nodes`: name → struct object *. Appends status.loadBalancer.ingress of the Ready ones, by name; if there are none of
 * all, as an address that does not answer now is better than one that is forgotten. `*ret_rank`: how many of them come
 * before `name`. */
void nodes_addresses(const struct map *nodes, const char *name, struct buf *out, size_t *ret_rank);

#endif

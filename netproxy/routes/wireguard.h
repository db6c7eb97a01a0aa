/* The commands that manage the WireGuard device and its peers. A node creates its private key with the device, and no
 * file ever holds it. The public key is an annotation of its Node. Pure. routes.c calls this. */
#ifndef NETPROXY_ROUTES_WIREGUARD_H
#define NETPROXY_ROUTES_WIREGUARD_H

#include "common/base.h"
#include "common/kube/host_names.h"
#include "netproxy/routes/route_table.h"

#define WIREGUARD_ANNOTATION HOST_WIREGUARD_ANNOTATION

/* Adds the commands that print the keys for route_table_read. They must follow those of route_table_query. */
void wireguard_query(struct commands *out);

/* Adds the commands that correct the device and its peers, if they differ. They must precede those of
 * route_table_difference. */
void wireguard_difference(const struct route_self *self, const struct route_table *has,
                          const struct route_table *wanted, struct commands *out);

#endif

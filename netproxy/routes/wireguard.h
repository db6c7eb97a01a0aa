/* Pure: WireGuard's device and the keys of other nodes, as scripts for sh around the lines of route_table.h. A node makes its
 * key with the device, where it stays: no file has it. The public one is in an annotation of its Node. */
#ifndef NETPROXY_ROUTES_WIREGUARD_H
#define NETPROXY_ROUTES_WIREGUARD_H

#include "common/base.h"
#include "common/kube/host_names.h"
#include "netproxy/routes/route_table.h"

#define WIREGUARD_ANNOTATION HOST_WIREGUARD_ANNOTATION

/* `lines`: of route_table_query. Prints what route_table_read reads. */
void wireguard_ask(struct slice lines, struct buf *out);

/* `lines`: of route_table_difference. Nothing when nothing differs. */
void wireguard_change(const struct route_self *self, const struct route_table *has, const struct route_table *wanted,
                      struct slice lines, struct buf *out);

#endif

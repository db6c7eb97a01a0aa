/* Pure: WireGuard's device and the keys of other nodes, as scripts for sh around the lines of ways.h. A node makes its
 * key with the device, where it stays: no file has it. The public one is in an annotation of its Node. */
#ifndef NETPROXY_ROUTES_WIREGUARD_H
#define NETPROXY_ROUTES_WIREGUARD_H

#include "common/base.h"
#include "common/kube/host_names.h"
#include "netproxy/routes/ways.h"

#define WIREGUARD_ANNOTATION HOST_WIREGUARD_ANNOTATION

/* `lines`: of ways_ask. Prints what ways_read reads. */
void wireguard_ask(struct slice lines, struct buf *out);

/* `lines`: of ways_difference. Nothing when nothing differs. */
void wireguard_change(const struct ways_self *self, const struct ways *has, const struct ways *wanted,
                      struct slice lines, struct buf *out);

#endif

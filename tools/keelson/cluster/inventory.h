/* Prints the inventory that the fault scripts read (jepsen/README.md), without I/O. `keelson chaos` calls it.
 * Names and addresses come from the cluster, where nodes choose their own, so each is validated. Everything else is
 * percent-encoded. */
#ifndef TOOLS_KEELSON_CLUSTER_INVENTORY_H
#define TOOLS_KEELSON_CLUSTER_INVENTORY_H

#include "common/encoding/json.h"
#include "tools/keelson/cluster/members.h"

/* How this master reaches the other installed hosts. Any field may be NULL. */
struct inventory_access {
    const char *user;      /* other than root: commands run under sudo */
    const char *options;   /* arguments of ssh, separated by spaces */
    const char *directory; /* keelson's directory on a host, with {host} for its name; NULL: as on this one */
};

void inventory_of_local(const struct cluster *c, struct buf *out); /* a cluster of keelson up */
/* `nodes` holds the items of a NodeList. ERR_INVALID names a host that cannot be listed. */
int inventory_of_hosts(const struct cluster *c, const struct members_state *masters, const struct json *nodes,
                       const struct inventory_access *access, struct buf *out, struct err *reterr);

#endif

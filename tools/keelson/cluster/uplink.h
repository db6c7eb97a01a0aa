/* Connects a cluster of `keelson up` to its machine's networks: IP forwarding, masquerading, exceptions in the
 * machine's firewall, and DNS where the machine's resolver is on loopback. network_make and network_remove call it. */
#ifndef TOOLS_KEELSON_CLUSTER_UPLINK_H
#define TOOLS_KEELSON_CLUSTER_UPLINK_H

#include "common/base.h"
#include "tools/keelson/settings/plan.h"

/* Whether the cluster needs a DNS relay on this machine, and can have one. Warns if it needs one and cannot. */
bool uplink_wants_dns_relay(void);
/* Idempotent. The bridge and the members' namespaces must exist. A failure is a warning: the cluster works without. */
void uplink_open(const struct cluster *c);
/* Deletes the cluster's bridge too: the last bridge on the machine restores the forwarding settings. */
void uplink_close(const struct cluster *c);

#endif

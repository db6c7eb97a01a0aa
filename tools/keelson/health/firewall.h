/* Finds which of the cluster's traffic a host firewall blocks, from its listing and without I/O, for keelson doctor.
 * It follows no jumps. A port counts as open if any rule could accept it, so a firewall that works is never
 * reported. */
#ifndef TOOLS_KEELSON_HEALTH_FIREWALL_H
#define TOOLS_KEELSON_HEALTH_FIREWALL_H

#include "common/base.h"

/* `listing` is the output of `iptables-save -t filter`, or of `nft list table`. `pods` is the network of all pods. */
bool firewall_blocks_port(struct slice listing, const char *pods, const char *protocol, unsigned port, bool from_pods);
bool firewall_blocks_forwarding(struct slice listing, const char *pods);

/* Whether a file for `nft -f` has iptables rules of release 1.2.0 that nft does not restore: those of CNI's portmap, or
 * netproxy's rule for the connection mark. */
bool firewall_has_former_rules(struct slice ruleset);

#endif

/* Prints the active rules for the ipvs mode as a shell script. Each Service address is added to the device
 * kube-ipvs0, so that the kernel accepts its packets, and each port is a virtual server. iptables does the filtering
 * and masquerading. Pure. iptables.c calls this. */
#ifndef NETPROXY_SERVICES_IPVS_RULES_H
#define NETPROXY_SERVICES_IPVS_RULES_H

#include "common/base.h"
#include "common/buf.h"
#include "common/map.h"
#include "netproxy/services/rule_table.h"

#define IPVS_DEVICE "kube-ipvs0"

/* Set the strings and zero the rest. */
struct ipvs_rules {
    const char *cidr, *node_ip; /* the pod CIDR, and the address of node ports; borrowed */
    const char *scheduler;      /* as in ipvsadm, such as "rr"; borrowed */
    bool hides_pods;
    const struct map *balancer_ips; /* see iptables_hide_host; borrowed */
    const struct map *abandoned;    /* real servers that must not drain (api_failover.h); borrowed; may be NULL */
    struct map servers;             /* "-t 10.96.0.1:443" → its options and real servers, a line each */
    struct map addresses;           /* those assigned to the device */
};

/* Appends the changes of servers and addresses, and the complete iptables tables. It assumes that the kernel accepts
 * them. */
void ipvs_rules_write(struct ipvs_rules *r, const struct rule_table *b, struct buf *out);
/* Before the first write: records the state of an earlier netproxy, from `ipvsadm -S -n` and lines such as "address
 * 10.96.0.1". */
void ipvs_rules_adopt(struct ipvs_rules *r, struct slice lines);
void ipvs_rules_release(struct ipvs_rules *r);

#endif

/* Pure: the rules in force for the ipvs mode, as a script for sh. Each address of a Service is one of the device
 * kube-ipvs0, so that the kernel takes its packets, and each port there is a virtual server. iptables decides who may
 * ask, and whose answers have to come back here. */
#ifndef NETPROXY_SERVICES_IPVS_RULES_H
#define NETPROXY_SERVICES_IPVS_RULES_H

#include "common/base.h"
#include "common/buf.h"
#include "common/map.h"
#include "netproxy/services/book.h"

#define IPVS_DEVICE "kube-ipvs0"

/* Zero-initialised but for the texts it knows of nothing in the kernel. */
struct ipvs_rules {
    const char *cidr, *node_ip; /* of the pods; where node ports answer. Borrowed */
    const char *scheduler;      /* "rr", as ipvsadm names it. Borrowed */
    bool hides_pods;
    struct map servers;   /* "-t 10.96.0.1:443" → its options and real servers, a line each */
    struct map addresses; /* of the device */
};

/* Only what changed of servers and addresses; the tables whole. The kernel has it all then. */
void ipvs_rules_write(struct ipvs_rules *r, const struct book *b, struct buf *out);
/* Before the first rules: what an earlier proxy has left, as `ipvsadm -S -n` tells it, and lines "address 10.96.0.1".
 */
void ipvs_rules_left(struct ipvs_rules *r, struct slice lines);
void ipvs_rules_release(struct ipvs_rules *r);

#endif

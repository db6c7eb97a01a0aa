/* The node's own name servers: those of --dns-upstream, or else those of resolv.conf, which DHCP or a VPN may change
 * at any time. netproxy.c owns it. */
#ifndef NETPROXY_DNS_DNS_UPSTREAMS_H
#define NETPROXY_DNS_DNS_UPSTREAMS_H

#include "common/base.h"
#include "netproxy/dns/dns.h"

struct dns_upstreams {
    const char *path; /* borrowed; NULL: the servers are fixed */
    struct dns_servers servers;
};

/* `path` may be NULL or empty. Fails if the file cannot be read, or `list` does not parse. */
int dns_upstreams_init(struct dns_upstreams *u, const char *path, struct slice list, struct err *reterr);
/* Returns whether the servers have changed. They stay while the file has none, as it may be half written. */
bool dns_upstreams_refresh(struct dns_upstreams *u);

#endif

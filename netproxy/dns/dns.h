/* The node's DNS server: names of the cluster from a zone (dns_zone.h), everything else from the node's own servers.
 * UDP and TCP on one address. */
#ifndef NETPROXY_DNS_H
#define NETPROXY_DNS_H

#include "common/base.h"
#include "common/env/env.h"
#include "netproxy/dns/dns_zone.h"

#define DNS_UPSTREAMS_MAX 3
#define DNS_UPSTREAM_WAIT_MS 1000 /* before a query is sent again, to the next server; earlier ones may still respond */
#define DNS_FORWARD_WAIT_MS 4800  /* for all of them: clients give up after 5 s */
#define DNS_FORWARDS_MAX 1000     /* questions under way elsewhere; beyond it clients are told to try again */
#define DNS_GROUP_FORWARDS_MAX 750 /* of those, with one set of servers: a dead one must not stop the others */
#define DNS_CLIENTS_MAX 500       /* TCP connections */
#define DNS_CLIENT_IDLE_MS 10000

struct dns;

struct dns_options {
    const char *listen;                       /* "10.96.0.10:53" */
    const char *domain;                       /* "cluster.local"; outlives it */
    const char *upstreams[DNS_UPSTREAMS_MAX]; /* "10.0.0.2:53"; NULL: none */
};

int dns_new(struct env *env, const struct dns_options *o, struct dns **ret, struct err *reterr);
/* Also listens at an address that outsiders can reach. There it responds only to `pods` and to the addresses of dns_allow.
 * It may be called again after an error. */
int dns_serve_cluster(struct dns *d, const char *listen, const struct ip_range *pods, struct err *reterr);
void dns_allow(struct dns *d, const struct ip *address, bool allowed);
/* Borrowed until `d` is closed; it may change between questions. Before it is set names of the cluster fail. */
void dns_set_zone(struct dns *d, struct dns_zone *zone);

struct dns_servers {
    char addresses[DNS_UPSTREAMS_MAX][64];
    size_t count;
};

struct dns_forwarding {
    struct map stubs;             /* domain → struct dns_servers *, owned: where its names go. The longest match counts */
    struct dns_servers upstreams; /* for all other names; none: those of dns_options */
};

/* Copies it, and empties the cache. Queries in flight go on with their servers. */
void dns_set_forwarding(struct dns *d, const struct dns_forwarding *forwarding);
void dns_set_upstreams(struct dns *d, const struct dns_servers *servers); /* likewise, for those of dns_options */
void dns_forwarding_release(struct dns_forwarding *f);

void dns_metrics(const struct dns *d, struct buf *out);
void dns_close(struct dns *d, void (*closed)(void *arg), void *arg);

/* The "nameserver" lines of a resolv.conf, as "10.0.0.2:53" or "[fd00::2]:53", into `ret`: how many there are. Those of one link
 * alone are left out. */
size_t dns_upstreams_read(struct slice text, char ret[DNS_UPSTREAMS_MAX][64]);
/* "10.0.0.2", "10.0.0.3:5353" or "[fd00::2]:53", into the form with a port. */
bool dns_server_parse(struct slice text, char ret[64]);
/* "10.0.0.2,10.0.0.3:5353,[fd00::2]:53" into `ret`. ERR_BAD_REQUEST names what does not parse. */
int dns_upstreams_parse(struct slice list, char ret[DNS_UPSTREAMS_MAX][64], size_t *ret_count, struct err *reterr);

#endif

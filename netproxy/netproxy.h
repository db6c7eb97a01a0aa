/* The component, one per node: Services into packet rules, and the node's cluster DNS. */
#ifndef NETPROXY_NETPROXY_H
#define NETPROXY_NETPROXY_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/kube/client/client.h"
#include "netproxy/dns/dns_upstreams.h"
#include "netproxy/services/conntrack_limits.h"

struct http_exchange;
struct netproxy;
struct nft_holder;
struct uv_env;

#define NETPROXY_SETTLE_MS 50      /* at most one transaction in this time: changes that come together are one */
#define NETPROXY_RETRY_MIN_MS 1000 /* after the kernel refused */
#define NETPROXY_RETRY_MAX_MS 30000

struct netproxy_options {
    struct kube_client *client; /* outlives it */
    struct uv_env *uv;          /* for servers */
    const struct nft_holder *holder; /* NULL: the guard tables are locked only while it runs */
    const char *node_name;
    const char *cluster_cidr;   /* "10.244.0.0/16", "fd00:10:244::/48", or both with ',' */
    const char *cluster_domain; /* "cluster.local" */
    const char *dns_address;    /* "10.96.0.10" or "fd00:10:96::a", made an address of this machine; "" : no DNS */
    unsigned dns_port;
    bool frees_dns_port; /* it listens on DNS_ENDPOINT_PORT, even if no other program has dns_port yet */
    struct dns_upstreams upstreams;
    const char *mode;           /* "nftables", "iptables", "ipvs" or "userspace": what has the rules of services */
    const char *node_ip;        /* its own address; userspace and ipvs need it */
    const char *ipvs_scheduler; /* "rr" */
    const char *pod_network;    /* "auto", "routes", "vxlan" or "wireguard": how pods of other nodes are reached; "": not its task */
    const char *master_ip;      /* of a master without pods: only the routes to pods are kept. NULL on a node */
    bool masquerade;            /* what pods send out of the pod network gets the node's address; pod_network implies it */
    bool open_firewall;         /* let pod traffic through the host's iptables firewall (firewall.h) */
    struct conntrack_limits conntrack;
    unsigned disabled, returning; /* sets of enum part: those of other programs; those that were so until now */
    bool is_provisional;          /* Services and policies wait for netproxy_confirm, because `disabled` may be outdated */
    bool covers_node;             /* egress policies apply to the pod's own node */
    /* Each is called at most once, and may be NULL. */
    void (*has_dns_address)(void *arg);
    void (*is_dns_endpoint)(void *arg, const char *address); /* this node's, in the Service kube-dns */
    void *arg;
};

/* Texts are copied. ERR_BAD_REQUEST for what does not parse. */
int netproxy_new(struct env *env, const struct netproxy_options *o, struct netproxy **ret, struct err *reterr);
void netproxy_confirm(struct netproxy *n, bool covers_node);
bool netproxy_ready(const struct netproxy *n); /* the rules in the kernel are those of a complete list */
void netproxy_waits(const struct netproxy *n, struct buf *out); /* appends why it is not */
struct policy_gate_key;
/* Takes a question of common/kube/policy_gate.h. */
void netproxy_ask(struct netproxy *n, struct http_exchange *x, const struct policy_gate_key *signer);
bool netproxy_has_rules(const struct netproxy *n); /* ready, whatever the DNS server does */
/* True if load balancers should stop using the node. The first call begins to follow the Node; until it is known: false. */
bool netproxy_node_is_leaving(struct netproxy *n);
int64_t netproxy_updated_ms(const struct netproxy *n); /* wall time at which the kernel last took rules; 0: never */
void netproxy_metrics(const struct netproxy *n, struct buf *out);
/* The rules stay in the kernel. */
void netproxy_close(struct netproxy *n, void (*closed)(void *arg), void *arg);

/* Deletes the nftables tables, and the chains of firewall_remove. */
void netproxy_cleanup_rules(struct env *env, void (*done)(void *arg), void *arg);
/* For sh: takes away all that proxies make on a machine and leave there when they end, except those
 * rules. What is not there is passed over. */
void netproxy_cleanup_script(const char *dns_address, const char *dns_address6, struct buf *out);

#endif

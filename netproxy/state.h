/* The state of a netproxy, which netproxy.c and repairs.c share. */
#ifndef NETPROXY_STATE_H
#define NETPROXY_STATE_H

#include "common/base.h"
#include "common/closing.h"
#include "common/ip.h"
#include "common/mem.h"
#include "netproxy/handover.h"
#include "netproxy/netproxy.h"
#include "netproxy/routes/routes.h"
#include "netproxy/services/backend.h"
#include "netproxy/services/changed_services.h"
#include "netproxy/services/node_balancer.h"
#include "netproxy/services/rule_table.h"
#include "netproxy/services/warnings.h"

enum netproxy_state { NETPROXY_PREPARING, NETPROXY_SERVING, NETPROXY_CLOSING };

/* The rules of one IP family. */
struct stack {
    enum ip_family family;
    struct rule_table book;
    struct backend *backend;
    struct handover handover;
};

struct netproxy {
    struct env *env;
    struct kube_client *client;
    char *node_name, *cidr, *cidr6, *domain, *dns_address; /* cidr, cidr6: of a family that pods have, else NULL */
    char *former_dns_address; /* with its prefix length, if the DNS is disabled; else NULL */
    unsigned disabled, returning;
    bool is_provisional, covers_node;
    char dns_own[NET_ADDRESS_MAX], dns_listen[NET_ADDRESS_MAX]; /* what clients use; where it listens */
    struct dns_upstreams upstreams;
    enum netproxy_state state;
    struct host_settings *settings; /* NULL: a master without pods */
    struct route_changes *links;
    struct nft_keeper *keeper;          /* writes all nftables tables */
    struct service_ranges *ranges;      /* NULL: another Service proxy runs */
    uint64_t inspected_ms;              /* when the host's links and settings last were */
    struct dns_probe *dns_probe;        /* NULL: no DNS, or another Service proxy may divert the host's queries */
    struct timer settle, again;         /* again: a failed preparation */
    struct timer forget;                /* connections that lead past what changed */
    struct informer *services, *slices; /* slices: NULL without DNS and Service proxy */
    struct informer *nodes;             /* all, for the routes or the DNS endpoint; NULL: neither exists */
    struct informer *node;              /* only its own, if that was needed before `nodes`; else NULL */
    bool needs_node;                    /* a Service needs its zone or addresses, or a health check its state */
    bool node_is_leaving;               /* it is being deleted, or the cluster autoscaler is about to */
    bool awaits_nodes;                  /* so `unsynced` counts `nodes` */
    char *node_zone;                    /* that the node says; NULL: none */
    unsigned unsynced, open;            /* open: informers and the server */
    struct changed_services watched;
    struct stack stacks[IP_FAMILIES]; /* one for each family that pods have, IPv4 first */
    size_t stack_count;
    bool has_new_addresses;    /* announcer_added has changed since the last commit began */
    struct mem_pool pool;      /* for documents */
    struct iptables *iptables; /* has the rules of IPv4 if `by_iptables`; else it only takes away what it had */
    bool by_iptables, committing, others_removed;
    char *node_ip, *ipvs_scheduler; /* NULL unless the proxy mode needs them */
    struct relays *relays;          /* NULL: it is not the userspace mode */
    struct api_failover *failover;  /* NULL until the API is watched */
    struct dns_process *dns;        /* NULL: none, or it waits to be started again */
    unsigned dns_port, dns_served;  /* the port that clients use; the one that it listens on */
    unsigned dns_preferred;         /* the one that it tries first */
    struct err dns_trouble;
    struct dns_config *dns_config;     /* NULL: no DNS */
    struct dns_endpoint *dns_endpoint; /* NULL: this node has not been one */
    char dns_endpoint_address[IP_TEXT_MAX], dns_endpoint_listen[NET_ADDRESS_MAX];
    struct firewall *firewall; /* NULL: the host's firewall is left alone */
    bool opens_firewall;
    struct timer inspect; /* have other programs changed the host's network? */
    bool inspects_again;  /* a repair has failed */
    uint64_t repairs;
    struct announcer *announcer;
    struct node_balancer node_balancer;
    struct enforcer *enforcer; /* NULL: disabled, or not confirmed yet */
    struct warnings warnings;
    struct health_ports *health_ports;
    struct uv_env *uv;
    enum route_mode route_mode;
    bool masquerades;
    bool routes_only; /* a master without pods */
    char *cluster_cidr;
    struct routes *routes; /* NULL: somebody else keeps them */
    bool applied;
    struct err last; /* why the kernel refused, or the machine could not be prepared */
    unsigned retry_ms;
    uint64_t syncs, synced_ms;
    int64_t updated_ms;
    void (*has_dns_address)(void *arg);
    void (*is_dns_endpoint)(void *arg, const char *address);
    void *arg;
    struct closing close;
};

void netproxy_start_update(struct netproxy *n);
struct backend *netproxy_dns_backend(const struct netproxy *n);
int netproxy_redirect_dns(struct netproxy *n, struct err *reterr);
void netproxy_follow_resolv_conf(struct netproxy *n);

#endif

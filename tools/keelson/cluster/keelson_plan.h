/* The launcher's parts. A cluster lives in one folder; everything about it that does not change while it runs is
 * planned purely (keelson_plan.c) and kept in cluster.json. */
#ifndef TOOLS_KEELSON_PLAN_H
#define TOOLS_KEELSON_PLAN_H

#include "common/base.h"
#include "common/encoding/base64.h"
#include "common/buf.h"
#include "common/err.h"
#include "common/ip.h"

#define KEELSON_MASTERS_MAX 5
#define KEELSON_NODES_MAX 64
#define KEELSON_MEMBERS_MAX (KEELSON_MASTERS_MAX + KEELSON_NODES_MAX + 1)
#define KEELSON_DNS_ADDRESS "10.96.0.10"     /* the Service kube-system/kube-dns, answered by every node's netproxy */
#define KEELSON_DNS_ADDRESS6 "fd00:10:96::a" /* the same where there is IPv6 alone */
#define KEELSON_PROCESSES_MAX 5              /* of one member */
#define KEELSON_ARGS_MAX 64
#define KEELSON_PORTS 6 /* of a master without an address of its own, from its port_base on */

enum member_kind { MEMBER_MASTER, MEMBER_NODE, MEMBER_BALANCE, MEMBER_WITNESS };

struct member {
    enum member_kind kind;
    unsigned number;    /* from 1 */
    char name[32];      /* "master-1" */
    char address[64];   /* "172.30.7.11", or "fd00:172:30:7::11" */
    char store_id[17];  /* of masters: 16 hex digits */
    unsigned port_base; /* without root: first of its ports; else 0 */
};

struct inherited;

#define KEELSON_DRAINING_FILE "%s/pids/resting" /* in a cluster's folder: names the apiserver that is about to end */

struct cluster {
    char directory[512];       /* absolute */
    char programs[512];        /* folder of the binaries */
    char images[512];          /* OCI layout with the demo images */
    char tag[8];               /* six hex digits from the folder's name */
    char id[33];               /* of the store */
    char store_roles[1024];    /* more --roles of the store, for clients that are no part of the cluster; "" for none */
    char store_arguments[256]; /* more words of the stores' command lines, spaces between them; "" for none */
    char apiserver_arguments[4096];             /* the same of the apiservers */
    char ingress_arguments[1024];               /* the same of each node's ingress */
    bool networked;                             /* own network namespaces; else loopback ports */
    unsigned subnet;                            /* x of 172.30.x.0/24 */
    struct member members[KEELSON_MEMBERS_MAX]; /* masters, nodes, balance */
    size_t member_count;
    unsigned masters, nodes;
    bool kept;           /* what ends by itself is started again */
    bool balances;       /* Services of type LoadBalancer get addresses of its network */
    bool static_masters; /* their programs run in pods of the masters' own node agents (keelson_static.c) */
    bool dns_relay;      /* the machine's DNS server is on loopback, and members reach it through a relay */
    bool ingress;        /* its nodes take requests for Ingresses */
    bool exists;         /* it has run before: a store whose folder is empty has lost it. Only an installed host's is in
                            cluster.json */
    /* Of a host that keelson init or join installed: its members are "master", "node" and "balance" alone, at the usual
     * ports; those of other hosts stand in folders of theirs. */
    bool installed;
    bool dual_stack;          /* Services and pods have addresses of IPv6, too; of an installed host: a master knows */
    bool ipv6;                /* there is no IPv4: neither members nor pods nor Services have an address of it */
    bool units;               /* systemd runs its processes (keelson_units.c) */
    bool own_identities;      /* netproxy and ingress have their own certificates (keelson_identities.h); not stored */
    bool witness;             /* the host runs a witness of the store, and no more; set before plan_host */
    char host[64];            /* what its Node and its store are called */
    char public_name[256];    /* a DNS name of the masters; "" for none */
    char virtual_address[64]; /* which one of the masters has (keelson_address.h); "" for none */
    char apiservers[512];     /* HOST:PORT,… as far as known when it joined: keelson balance finds others */
    char stores[512];         /* client addresses of the store that its own joined; "": it began the cluster */
    char pod_cidr[64];        /* of its node */
    char pod_network[16];     /* how pods of other hosts are reached, the same on all: netproxy --pod-network */
    unsigned certificate_s;   /* how long new certificates are valid */
    unsigned backup_s;        /* between two backups; 0: none */
    char backup_command[512]; /* which copies one elsewhere: {} stands for its file; "" for none */
    const struct inherited
        *inherited;      /* keelson_ephemeral.c: what its processes inherit, and with whom they end; else NULL */
    int balancer_socket; /* keelson_upgrade_balance.c: which the next relay listens on; 0: it makes its own */
};

#define KEELSON_POD_NETWORK "10.244.0.0/16"
#define KEELSON_SERVICE_NETWORK "10.96.0.0/16"
/* Of clusters with both IP families. */
#define KEELSON_POD_NETWORKS KEELSON_POD_NETWORK ",fd00:10:244::/48"
#define KEELSON_SERVICE_NETWORKS KEELSON_SERVICE_NETWORK "," KEELSON_SERVICE_NETWORK6
/* Of clusters with IPv6 alone. */
#define KEELSON_POD_NETWORK6 "fd00:10:244::/48"
#define KEELSON_SERVICE_NETWORK6 "fd00:10:96::/112"
#define KEELSON_INGRESS_LABEL "keelson.io/ingress" /* of Nodes whose hosts have one */
#define KEELSON_MASTER_ROLE                                                                                            \
    "node-role.kubernetes.io/control-plane" /* label and taint of masters that run pods of theirs */
#define KEELSON_HAPROXY "/usr/sbin/haproxy"
#define KEELSON_DNSMASQ "/usr/sbin/dnsmasq"
#define KEELSON_DNS_RELAY_PORT 10053         /* not 53, which a resolver of the machine may hold on all addresses */
#define KEELSON_STATE_DIR "/var/lib/keelson" /* of an installed host */

struct process_plan {
    const char *name; /* "apiserver" */
    char *argv[KEELSON_ARGS_MAX];
    size_t argc;
};

void plan_tag(const char *directory, char tag[8]);
/* The first free x at or after one derived from `tag`, where `routes` is the text of the machine's routes and
 * addresses, of both families. ERR_NO_SPACE when all are taken. */
int plan_subnet(const char *tag, struct slice routes, unsigned *ret, struct err *reterr);
/* Fills members and addresses; `ids` gives random numbers for store identities, one per master and two for the cluster.
 */
int plan_members(struct cluster *c, unsigned masters, unsigned nodes, const uint64_t *ids, struct err *reterr);
void plan_host(struct cluster *c, bool master, bool node, const char *address,
               uint64_t store_id);                                         /* of an installed host */
const struct member *plan_find(const struct cluster *c, const char *name); /* NULL when there is none */
const char *plan_title(const struct cluster *c, const struct member *m);   /* what others call it */
/* The processes of a member, in the order of their start; release each with plan_release. */
size_t plan_processes(const struct cluster *c, const struct member *m, struct process_plan ret[KEELSON_PROCESSES_MAX]);
void plan_release(struct process_plan *p);
/* What a master consists of, whoever runs it. */
size_t plan_master(const struct cluster *c, const struct member *m, struct process_plan ret[KEELSON_PROCESSES_MAX]);
bool plan_has_node(const struct cluster *c, const struct member *m); /* does it run pods? */
/* Is this an installed master without pods, whose netproxy keeps only the routes to pods? */
bool plan_routes_only(const struct cluster *c);
unsigned plan_pod_subnet(const struct member *m); /* x of 10.244.x.0/24, which they are in */
void plan_netns(const struct cluster *c, const struct member *m, char *text, size_t size);
void plan_veth(const struct cluster *c, const struct member *m, char *text, size_t size);
void plan_bridge(const struct cluster *c, char *text, size_t size);
/* Of IPv6, on this machine's network of the cluster; `m` NULL: the machine itself. */
void plan_address6(const struct cluster *c, const struct member *m, char *text, size_t size);
void plan_pods6(const struct member *m, char *text, size_t size); /* a node's network of pods there */
const char *plan_dns_address(const struct cluster *c);
void plan_cgroup(const struct cluster *c, const struct member *m, char *text, size_t size); /* m NULL: of all */
void plan_endpoint(const struct cluster *c, char *text, size_t size); /* "host:port" people and kubeconfig use */
void plan_public_endpoint(const struct cluster *c, char *text,
                          size_t size);                                   /* "host:port" for who is on another host */
void plan_store_address(const struct member *m, char *text, size_t size); /* for clients of a master's store */
void plan_api_address(const struct member *m, char *text, size_t size);   /* of a master's apiserver */
void plan_print(const struct cluster *c, struct buf *out);                /* cluster.json */
int plan_parse(struct slice text, struct cluster *c, struct err *reterr); /* ERR_CORRUPT */
void plan_ca_line(struct slice ca, struct buf *out);                      /* its line in a kubeconfig */
void plan_rsctl_env(const struct cluster *c, struct buf *out);

#endif

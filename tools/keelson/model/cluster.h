/* The description of a cluster, which all parts of `keelson` share. A cluster has one directory. Everything that
 * does not change while it runs is computed without I/O (cluster.c) and stored in cluster.json. */
#ifndef TOOLS_KEELSON_MODEL_CLUSTER_H
#define TOOLS_KEELSON_MODEL_CLUSTER_H

#include "common/base.h"
#include "common/err.h"
#include "common/ip.h"

#define KEELSON_MASTERS_MAX 5
#define KEELSON_NODES_MAX 64
#define KEELSON_MEMBERS_MAX (KEELSON_MASTERS_MAX + KEELSON_NODES_MAX + 1)
#define KEELSON_PORTS 6 /* consecutive ports from port_base, of a master without its own address */
#define PORT_BALANCE_HEALTH 10241
#define PORT_KEEPER_HEALTH 10242

enum port { PORT_API, PORT_PEER, PORT_CLIENT, PORT_STORE_HTTP, PORT_CONTROLLERS, PORT_SCHEDULER };
enum member_kind { MEMBER_MASTER, MEMBER_NODE, MEMBER_BALANCE, MEMBER_WITNESS };

struct member {
    enum member_kind kind;
    unsigned number;    /* from 1 */
    char name[32];      /* "master-1" */
    char address[64];   /* "172.30.7.11", or "fd00:172:30:7::11" */
    char store_id[17];  /* for masters: 16 hex digits */
    unsigned port_base; /* without root: its first port; otherwise 0 */
};

struct inherited;

#define KEELSON_DRAINING_FILE                                                                                          \
    "%s/pids/resting" /* in the cluster's directory: names the apiserver that is about to stop */

/* What only a cluster of keelson up has. */
struct local_cluster {
    bool networked;         /* members have network namespaces; otherwise loopback ports */
    unsigned subnet;        /* x of 172.30.x.0/24 */
    bool balances;          /* Services of type LoadBalancer get addresses from its subnet */
    bool static_masters;    /* the masters' programs run as static pods (cluster/static.c) */
    bool dns_relay;         /* the machine's DNS server is on loopback, and members reach it through a relay */
    char store_roles[1024]; /* extra --roles of the store, for clients outside the cluster; may be "" */
    /* Only an ephemeral cluster has the rest, which is not stored. */
    const struct inherited *inherited; /* cluster/inherit.h */
    bool is_copy;                      /* it copies another cluster, which it must not contact */
    unsigned simulated;                /* the number of simulated nodes that it adds */
};

/* What only a host of keelson init or join has. Its members are "master", "node", "witness" and "balance", at the
 * default ports. Other hosts describe their members in their own directories. */
struct installed_host {
    char name[64];        /* its Node and its store member have it */
    bool units;           /* systemd runs its processes (cluster/units.c) */
    bool witness;         /* it runs only a witness of the store; set it before plan_host */
    bool trial;           /* a restored copy beside an original that may be alive (upgrade/trial.h) */
    char apiservers[512]; /* HOST:PORT,… known when it joined; keelson balance discovers others */
    char stores[512];     /* client addresses of the store that it joined; "": it created the cluster */
    char pod_cidr[64];    /* its node's pod range */
    unsigned generation;  /* this master's version of the published settings (install/cluster_settings.h) */
};

struct cluster {
    char directory[512];                        /* absolute */
    char programs[512];                         /* directory of the binaries */
    char images[512];                           /* OCI layout with the demo images */
    char tag[8];                                /* six hex digits, hashed from the directory's path */
    char id[33];                                /* the store's cluster ID */
    struct member members[KEELSON_MEMBERS_MAX]; /* masters, nodes, balance */
    size_t member_count;
    unsigned masters, nodes;
    bool kept;           /* the supervisor restarts processes that exit */
    bool ingress;        /* its nodes serve Ingresses */
    bool exists;         /* it has run before, so an empty store has lost its data; stored only for an installed host */
    bool ipv6;           /* IPv6-only: members, pods and Services have no IPv4 addresses */
    bool own_identities; /* netproxy and ingress have their own certificates (install/identities.h); not stored */
    bool has_encryption_key; /* the apiserver can decrypt; this is set before `encrypt_secrets` and stays after it */

    bool installed; /* `host` applies, and `local` is zero; otherwise the reverse */
    struct installed_host host;
    struct local_cluster local;

    /* The settings. settings.c has a row for each, and settings.h describes lists. "" and false are the defaults. */
    char cluster_cidr[96], service_cidr[96], domain[200], pod_network[16], node_ports[16];
    char public_name[256], virtual_address[64], certificate_names[2048], listen_addresses[256];
    char audit[16], node_grace[24], pod_toleration[24];
    char labels[2048], taints[1024], runtime_handlers[1024], default_runtime_handler[64];
    char mirrors[2048], insecure_registries[1024], http_proxy[512], https_proxy[512], no_proxy[1024];
    char store_arguments[256], apiserver_arguments[4096], controllers_arguments[2048], scheduler_arguments[1024];
    char nodeagent_arguments[4096], netproxy_arguments[1024], ingress_arguments[1024];
    char backup_command[512], archive_keep[24], archive_every[24], archive_size[24];
    unsigned certificate_s, backup_s;
    bool dual_stack, encrypt_secrets, prune_manifests, node_load_balancer, ingress_nginx, gateway_api;
    bool disable_dns, disable_service_proxy, disable_network_policy;
    bool no_archive_copy, no_archive_differences, no_default_apparmor, policies_spare_node;
};

/* The roles of this machine. An installed host is a master, a witness or only a node. */
static inline bool cluster_has_master(const struct cluster *c) { return c->masters > 0; }
static inline bool cluster_has_store(const struct cluster *c) { return c->masters > 0 || c->host.witness; }

#define CERTIFICATE_S_DEFAULT (365 * 86400)
#define BACKUP_S_DEFAULT (6 * 3600)
#define POD_NETWORK_DEFAULT "auto"
#define POD_NETWORK_IPV6 "routes"
#define KEELSON_DOMAIN "cluster.local"
/* Generated from the settings (state/generated.h), in the cluster's directory. */
#define KEELSON_ENCRYPTION_FILE "%s/pki/encryption.json"
#define KEELSON_AUDIT_POLICY_FILE "%s/data/audit-policy.json"
#define KEELSON_REGISTRIES_FILE "%s/data/registries.conf"
#define KEELSON_ARCHIVE_DIR "%s/backups/archive"
#define KEELSON_ARCHIVE_KEY_FILE "%s/pki/archive.key" /* the API servers' key for it */
#define KEELSON_ADOPTED_FILE "data/nodes"             /* the names of a copy's Nodes, which are simulated */
#define KEELSON_SIMULATED_PREFIX "simulated"
#define KEELSON_SIMULATED_MAX 5000
#define KEELSON_MASTER_ROLE                                                                                            \
    "node-role.kubernetes.io/control-plane" /* label and taint of masters that run as static pods */
#define KEELSON_DNSMASQ "/usr/sbin/dnsmasq"
#define KEELSON_DNS_RELAY_PORT 10053         /* not 53, which a resolver of the machine may hold on all addresses */
#define KEELSON_STATE_DIR "/var/lib/keelson" /* on an installed host */

enum range_kind { RANGE_PODS, RANGE_SERVICES };
/* The offsets of two Services in the range: default/kubernetes, and kube-system/kube-dns, which every netproxy serves. */
enum service_offset { SERVICE_API = 1, SERVICE_DNS = 10 };
#define RANGES_TEXT_MAX (2 * IP_NETWORK_TEXT_MAX)

void plan_tag(const char *directory, char tag[8]);
/* Finds the first free x of 172.30.x.0/24, starting at one derived from `tag`. `routes` is the text of the machine's
 * IPv4 and IPv6 routes and addresses. ERR_NO_SPACE: all are in use. */
int plan_subnet(const char *tag, struct slice routes, unsigned *ret, struct err *reterr);
/* Fills members and addresses; `ids` gives random numbers for store identities, one per master and two for the cluster.
 */
int plan_members(struct cluster *c, unsigned masters, unsigned nodes, const uint64_t *ids, struct err *reterr);
void plan_host(struct cluster *c, bool master, bool node, const char *address,
               uint64_t store_id);                                         /* plans an installed host */
const struct member *plan_find(const struct cluster *c, const char *name); /* NULL when there is none */
const char *plan_title(const struct cluster *c,
                       const struct member *m);                      /* the member's name in the API and the store */
bool plan_has_node(const struct cluster *c, const struct member *m); /* true if it runs pods */
bool plan_simulates_nodes(const struct cluster *c); /* true if it has nodes on loopback, which run no containers */
/* True for an installed master without pods, whose netproxy only maintains the routes to pods. */
bool plan_routes_only(const struct cluster *c);
/* True for one on another project's network, whose API server reaches pods through the node agents. */
bool plan_tunnels_to_pods(const struct cluster *c);
bool plan_has_address_pool(const struct cluster *c); /* for load balancers, in the controllers' arguments */
unsigned plan_pod_subnet(const struct member *m);    /* x of its pods' subnet 10.244.x.0/24 */
void plan_netns(const struct cluster *c, const struct member *m, char *text, size_t size);
void plan_veth(const struct cluster *c, const struct member *m, char *text, size_t size);
void plan_bridge(const struct cluster *c, char *text, size_t size);
/* The IPv6 address of a member of `keelson up`, or of the machine itself if `m` is NULL. */
void plan_address6(const struct cluster *c, const struct member *m, char *text, size_t size);
void plan_pods6(const struct member *m, char *text, size_t size); /* the IPv6 subnet of a node's pods */
/* The configured range of that IP family, or the default. */
struct ip_range plan_range(const struct cluster *c, enum range_kind kind, enum ip_family family);
static inline bool ranges_overlap(const struct ip_range *a, const struct ip_range *b)
{
    return ip_range_has(a, &b->first) || ip_range_has(b, &a->first);
}
bool plan_has_family(const struct cluster *c, enum ip_family family);
/* Prints the ranges of the cluster's IP families, separated by a comma. These two functions return `text`. */
const char *plan_ranges(const struct cluster *c, enum range_kind kind, char text[RANGES_TEXT_MAX]);
const char *plan_service_address(const struct cluster *c, enum service_offset which, char text[IP_TEXT_MAX]);
const char *plan_domain(const struct cluster *c);
void plan_cgroup(const struct cluster *c, const struct member *m, char *text,
                 size_t size); /* m NULL: the parent of all members' cgroups */
unsigned member_port(const struct member *m, enum port which);
void plan_endpoint(const struct cluster *c, char *text, size_t size); /* "host:port" of the API on this machine */
void plan_public_endpoint(const struct cluster *c, char *text,
                          size_t size);                                   /* "host:port" of the API for other hosts */
void plan_store_address(const struct member *m, char *text, size_t size); /* client address of a master's store */
void plan_peer_address(const struct member *m, char *text, size_t size);  /* its address for other members */
void plan_api_address(const struct member *m, char *text, size_t size);   /* address of a master's apiserver */
/* The plain listener of a process, or "". It is passed as HEALTH_ADDRESS_VARIABLE, and the systemd units repeat it. */
void plan_health_address(const struct cluster *c, const struct member *m, const char *process, char *text, size_t size);

#endif

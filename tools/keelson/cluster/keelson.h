/* The launcher's parts. A cluster lives in one folder; everything about it that does not change while it runs is
 * planned purely (keelson_plan.c) and kept in cluster.json. */
#ifndef TOOLS_KEELSON_H
#define TOOLS_KEELSON_H

#include "common/base.h"
#include "common/encoding/base64.h"
#include "common/buf.h"
#include "common/err.h"
#include "common/process/flags.h"
#include "common/ip.h"

struct tls;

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

struct handed;

#define KEELSON_RESTING "%s/pids/resting" /* in a cluster's folder: names the apiserver that is about to end */

struct cluster {
    char folder[512];          /* absolute */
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
    const struct handed
        *handed;      /* keelson_ephemeral.c: what its processes inherit, and with whom they end; else NULL */
    int relay_socket; /* keelson_relay.c: which the next relay listens on; 0: it makes its own */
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

/* --- keelson_plan.c: pure --- */
void plan_tag(const char *folder, char tag[8]);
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
void plan_authority(struct slice ca, struct buf *out);                    /* its line in a kubeconfig */
void plan_rsctl_env(const struct cluster *c, struct buf *out);

/* --- keelson_host.c: processes, namespaces, files --- */
enum process_state { PROCESS_STOPPED, PROCESS_RUNNING, PROCESS_DIED };
int host_run(struct err *reterr, const char *program,
             ...); /* waits; arguments end with NULL; ERR_IO with its last words */
int host_output(struct buf *out, struct err *reterr, const char *program, ...);
int file_write(const char *path, struct slice content, unsigned mode, struct err *reterr);
int file_read(const char *path, struct buf *out, struct err *reterr);
int folder_make(const char *path, unsigned mode, struct err *reterr);
/* With all that is in it, as far as that goes, and nothing of another file system. Absent is as good. */
void folder_remove(const char *path);
int random_bytes(void *ret, size_t size, struct err *reterr);
int cluster_load(const char *folder, struct cluster *ret, struct err *reterr); /* ERR_NOT_FOUND: no cluster there */
bool cluster_has_identities(const struct cluster *c);     /* reads `own_identities` from the files in pki/ */
int cluster_lock(const char *folder, struct err *reterr); /* until the process ends; waits a little for another one */
int cluster_try_lock(const char *folder);                 /* until the descriptor is closed; -1: not now */
int network_make(const struct cluster *c, struct err *reterr);
void network_remove(const struct cluster *c);
int process_start(const struct cluster *c, const struct member *m, const struct process_plan *p, struct err *reterr);
enum process_state process_state(const struct cluster *c, const struct member *m, const char *process, int *ret_pid);
unsigned restarts_add(const struct cluster *c, const struct member *m,
                      const char *process); /* one more; how many now */
unsigned restarts_of(const struct cluster *c, const struct member *m,
                     const char *process); /* by itself, since the cluster was made */
void process_forget(const struct cluster *c, const struct member *m, const char *process);
/* Ends the processes of a member; everything of it, containers included, when `all`. Waits for their end, at most 10 s,
 * then KILL. ERR_TIMEOUT names what does not end. */
int member_end(const struct cluster *c, const struct member *m, int signal, bool all, struct err *reterr);
int member_start(const struct cluster *c, const struct member *m, struct err *reterr); /* what does not run yet */
/* One process of a member, as `keelson stop` would. */
int process_end(const struct cluster *c, const struct member *m, const char *process, struct err *reterr);
/* They exit once their requests are complete. Those of the user `spared_uid` stay; -1: none does. */
void haproxies_end(const struct cluster *c, const struct member *m, long spared_uid);
void cgroups_remove(const struct cluster *c);
/* What of the cluster is still there, one line each; empty when nothing is. */
void leftovers(const struct cluster *c, struct buf *out);
const char *log_place(const struct cluster *c, char *text, size_t size); /* where people read what processes say */
void log_tail(const struct cluster *c, const struct member *m, const char *process, unsigned lines, struct buf *out);

/* --- keelson_static.c: masters as static pods --- */
int static_write(const struct cluster *c, const struct member *m,
                 struct err *reterr); /* manifests and folders of a master */
int static_label(const struct cluster *c,
                 struct err *reterr); /* their Nodes, with the role that nodes cannot give themselves */
int static_possible(const struct cluster *c, struct err *reterr);

/* --- keelson_units.c: the processes of an installed host as units of systemd --- */
bool units_wanted(const char *folder); /* systemd runs this machine, and the units are there for the usual folder */
enum process_state unit_state(const char *process, int *ret_pid, unsigned *ret_restarts); /* ret_…: may be NULL */
int unit_start(const char *process, struct err *reterr);
int unit_end(const char *process, bool kill, struct err *reterr);
void unit_log(const char *process, unsigned lines, struct buf *out);

/* --- keelson_pki.c: the files in pki/ --- */
int certificates_make(const struct cluster *c,
                      struct err *reterr); /* authorities, and what they sign for all members */
int certificates_issue(const struct cluster *c, struct err *reterr); /* the latter alone: the authorities are there */
int front_proxy_make(const struct cluster *c, struct err *reterr);   /* where a cluster was made without */

/* --- keelson_up.c: what installed hosts begin with, too --- */
int folder_take(const char *folder, struct cluster *c, struct err *reterr); /* made when it is missing */
int folders_make(const struct cluster *c, struct err *reterr);
int programs_find(struct cluster *c, struct err *reterr);
int images_find(struct cluster *c, struct err *reterr);
int files_make(const struct cluster *c, struct err *reterr); /* admin.kubeconfig, rsctl.env, and cluster.json at last */
int kubeconfig_make(const struct cluster *c, struct err *reterr); /* admin.kubeconfig alone */
int cluster_save(const struct cluster *c, struct err *reterr);    /* cluster.json */

/* --- keelson_ephemeral.c: a control plane that lives as long as this process --- */
#define KEELSON_EPHEMERAL_USAGE "up --ephemeral [--kubeconfig FILE]"
/* Returns when it has ended and nothing of it is left: 0 when somebody wanted the end. `kubeconfig`: a file to make
 * that leads to its kubeconfig; may be NULL. */
int ephemeral_up(struct cluster *c, const char *kubeconfig, struct err *reterr);
void handed_take(const struct handed *h, const char *process); /* by a child, last before it becomes its program */
void sockets_hand(const int *fds,
                  size_t count); /* listening ones, to the program that this process becomes (common/uv/uv_inherit.h) */

/* --- keelson_wait.c --- */
void dns_service_print(const struct cluster *c, struct buf *out); /* JSON of the Service kube-dns */
int wait_ready(const struct cluster *c, struct err *reterr);      /* until the API answers and every node is Ready */

/* --- keelson_leaders.c: who leads, by name; "" when nobody says so within two seconds --- */
struct leaders {
    char store[32], controllers[64], scheduler[64];
};
void leaders_find(const struct cluster *c, struct leaders *ret);
/* The client `name` that trusts `ca`. NULL: the files cannot be read, and nobody can be asked. */
struct tls *cluster_identity(const struct cluster *c, const char *ca, const char *name, struct err *reterr);

/* --- keelson_stored.c: lines about stored objects that nothing has acted on yet, or only long after they were stored
 * --- */
void stored_idle(const struct cluster *c, struct buf *out);

/* --- verbs, one file each: exit codes --- */
#define KEELSON_FLAGS_MAX 32 /* of a verb */

/* What a verb says of itself instead of being carried out: for help, manual page and completion. */
struct keelson_told {
    const char *text; /* what stands above its flags */
    struct buf help;
    struct flag flags[KEELSON_FLAGS_MAX]; /* without targets */
};
struct keelson_args {
    int argc;
    char **argv;               /* argv[0] is the verb */
    struct keelson_told *told; /* NULL: do it */
};
/* A row without a name is the heading of those that follow; the last one has no text either. */
struct keelson_verb {
    const char *name;
    int (*run)(struct keelson_args a);
    const char *usage, *about, *example;
};
extern const struct keelson_verb keelson_verbs[];
void verb_tell(const struct keelson_verb *v, struct keelson_told *ret); /* help is the caller's to release */
/* Each verb reads its flags by this, before it does anything. */
int take_flags(struct keelson_args a, const struct flag *flags, struct flags_result *ret, struct err *reterr);
int keelson_up(struct keelson_args a);
#define KEELSON_DOWN_USAGE "down [--delete-volumes] [--dir .cluster]"
int keelson_down(struct keelson_args a);
int keelson_status(struct keelson_args a);
int keelson_start(struct keelson_args a);
int keelson_stop(struct keelson_args a);
int keelson_kill(struct keelson_args a);
#define KEELSON_WHY_USAGE "why pod/NAME [-n NAMESPACE] [--dir .cluster]"
int keelson_why(struct keelson_args a);
#define KEELSON_INIT_USAGE "init [--name k8s.example.com] [--virtual-address IP] [--address IP] [--pods]"
int keelson_init(struct keelson_args a);
#define KEELSON_JOIN_USAGE "join https://HOST:6443 --token TOKEN --ca-hash sha256:… [--master|--witness] [--address IP]"
int keelson_join(struct keelson_args a);
#define KEELSON_TOKEN_USAGE "token [--master] [--valid 24h]"
int keelson_token(struct keelson_args a);
#define KEELSON_MASTER_USAGE "master list | remove NAME"
int keelson_master(struct keelson_args a);
int members_print(const struct cluster *c); /* who the masters are; exit code */
#define KEELSON_NODE_USAGE "node drain NAME | resume NAME"
int keelson_node(struct keelson_args a);
#define KEELSON_INGRESS_USAGE "ingress on | off"
int keelson_ingress(struct keelson_args a);
#define KEELSON_DOCTOR_USAGE "doctor"
int keelson_doctor(struct keelson_args a);
#define KEELSON_LOGS_USAGE "logs PROCESS [-f] [-n 100]"
int keelson_logs(struct keelson_args a);
#define KEELSON_IMAGE_USAGE "image import FILE | list | remove IMAGE"
int keelson_image(struct keelson_args a);
#define KEELSON_UPGRADE_USAGE "upgrade [--to FOLDER]"
int keelson_upgrade(struct keelson_args a);
#define KEELSON_RUN_USAGE "run PROCESS [--prepare|--finish] [--dir DIR]"
int keelson_run(struct keelson_args a);
#define KEELSON_ENVTEST_USAGE "envtest etcd|kube-apiserver FLAGS…"
int keelson_envtest(struct keelson_args a);
int keelson_balance(struct keelson_args a);
int keelson_keep(struct keelson_args a);
#define KEELSON_COMPLETION_USAGE "completion bash|zsh"
int keelson_completion(struct keelson_args a);

int complain(const struct err *err);   /* "keelson: …" on standard error, unless its code is 0; 1 */
const char *cluster_folder(void);      /* of the cluster that this host is installed in; else ".cluster" */
int complain_usage(const char *usage); /* 2 */
/* Takes a verb's flags, of which --dir sets `*folder`, and its one argument (ret_argument NULL: it has none), and loads
 * the cluster. Exit code; < 0: go on. */
int cluster_open(struct keelson_args a, const struct flag *flags, const char *usage, const char *const *folder,
                 struct cluster *ret, const char **ret_argument);
/* The same for a verb without flags of its own. */
int cluster_args(struct keelson_args a, const char *usage, struct cluster *ret, const char **ret_argument);

#endif

/* A Pod as this node needs it: decoded once per change from the API object, pure. What the agent does not carry out yet
 * is named in `unsupported` and answered with an event and a waiting reason, never ignored. */
#ifndef NODEAGENT_POD_SPEC_H
#define NODEAGENT_POD_SPEC_H

#include "common/base.h"
#include "common/err.h"
#include "common/encoding/json.h"
#include "common/mem.h"

#define POD_CONTAINERS_MAX 64 /* of one pod, init containers included */

enum pod_restart { POD_RESTART_ALWAYS, POD_RESTART_ON_FAILURE, POD_RESTART_NEVER };
enum pod_pull { POD_PULL_ALWAYS, POD_PULL_IF_NOT_PRESENT, POD_PULL_NEVER };
enum pod_qos { POD_QOS_GUARANTEED, POD_QOS_BURSTABLE, POD_QOS_BEST_EFFORT };
enum pod_volume_kind {
    POD_VOLUME_UNSUPPORTED,
    POD_VOLUME_EMPTY_DIR,
    POD_VOLUME_HOST_PATH,
    POD_VOLUME_LOCAL, /* of a PersistentVolume only: a folder or disk that somebody has set aside */
    POD_VOLUME_NFS,
    POD_VOLUME_CSI, /* of a storage driver (csi.h) */
    POD_VOLUME_FILES,
    POD_VOLUME_IMAGE,
    POD_VOLUME_CLAIM, /* what it really is stands behind its claim (volume_claim.h) */
};

enum pod_handler_kind { POD_HANDLER_NONE, POD_HANDLER_EXEC, POD_HANDLER_HTTP, POD_HANDLER_TCP, POD_HANDLER_GRPC, POD_HANDLER_SLEEP };
enum pod_probe_kind { POD_PROBE_STARTUP, POD_PROBE_LIVENESS, POD_PROBE_READINESS, POD_PROBE_COUNT };

/* What a probe or a lifecycle hook does. */
struct pod_handler {
    enum pod_handler_kind kind;
    const char **command;     /* of exec, NULL-terminated */
    bool https;
    const char *host, *path;  /* host NULL: the pod's address */
    int port;                 /* 0: names no port of the container */
    const struct json *headers;
    const char *service;      /* of gRPC's health protocol; "": the server */
    unsigned sleep_s;
};

struct pod_probe {
    struct pod_handler handler;
    unsigned delay_s, period_s, timeout_s, success_threshold, failure_threshold;
    int64_t grace_ms; /* -1: the pod's */
};

enum pod_env_from { POD_ENV_VALUE, POD_ENV_FIELD, POD_ENV_RESOURCE, POD_ENV_CONFIG_MAP, POD_ENV_SECRET, POD_ENV_FILE };

/* "limits.cpu" of a container, in units of `divisor`. */
struct pod_resource_field {
    const char *container, *resource; /* container NULL: the one that asks */
    struct slice divisor;
};

struct pod_env {
    const char *name;
    enum pod_env_from from;
    const char *value;        /* before expansion */
    const char *field;        /* "status.podIP" */
    struct pod_resource_field resource;
    const char *object, *key; /* of a ConfigMap or Secret; of a file, `object` is its volume */
    const char *path;         /* of a file, in that volume */
    bool optional;
};

struct pod_env_all { /* one of envFrom */
    const char *prefix, *object;
    bool secret, optional;
};

enum pod_source_kind {
    POD_SOURCE_CONFIG_MAP,
    POD_SOURCE_SECRET,
    POD_SOURCE_DOWNWARD,
    POD_SOURCE_TOKEN,
    POD_SOURCE_TRUST_BUNDLE,
    POD_SOURCE_CERTIFICATE,
};

/* Where files of a volume come from. */
struct pod_source {
    enum pod_source_kind kind;
    const struct json *spec;   /* as the API has it */
    const char *object;        /* name of the ConfigMap, Secret or ClusterTrustBundle; "": it has none */
    bool optional;
    const struct json *items;  /* as the API has them; NULL: every key */
    const char *path, *audience; /* of a token; audience NULL: the API's */
    int64_t expiration_s;
};

struct pod_volume {
    const char *name;
    enum pod_volume_kind kind;
    const char *path;      /* of the node; of an nfs volume: SERVER:PATH; the name of an image */
    enum pod_pull pull;    /* of an image */
    const char *path_type; /* hostPath type, "" when none */
    const char *options;   /* to mount it with, with ','; NULL: it is not mounted */
    const char *fs_type;   /* of a local volume that is a block device; "": the default */
    bool is_mounted, is_device; /* a container names it in volumeMounts; in volumeDevices */
    const struct json *spec; /* of a csi volume: the PersistentVolume's, or the pod's own volume */
    const char *spec_name;   /* and its name; also of any other PersistentVolume */
    size_t first_user;     /* the index of the first container that names it, or 0 */
    bool is_new;           /* the sandbox runs without it, and an ephemeral container waits; the worker sets this */
    bool is_withheld;      /* it would be new, but another pod has its ReadWriteOncePod claim; the worker sets this */
    bool is_shared;        /* another pod had it first, so fsGroup leaves it alone; the worker sets this */
    int64_t shared_group;  /* that pod's fsGroup, or 0 */
    bool is_block;         /* containers get the disk itself */
    bool is_provisioned;   /* a folder that is made for its claim, once */
    const char *volumes_id; /* and HOST_VOLUMES_ID_ANNOTATION of its PersistentVolume; NULL: none */
    const char *claim;     /* name of the PersistentVolumeClaim */
    bool is_projected;
    bool ephemeral;        /* the claim is made for this pod */
    bool read_only;        /* for every container */
    bool is_config_map;    /* of the type configMap, not projected */
    bool in_memory;        /* emptyDir with medium Memory or huge pages */
    const char *huge_medium; /* "HugePages" or "HugePages-2Mi"; NULL: another */
    int64_t size_limit_bytes; /* of an emptyDir in memory; -1: none */
    struct pod_source *sources;
    size_t source_count;
    unsigned default_mode; /* of files; of a hostPath folder that is made */
    const char *what;      /* of an unsupported one: the key of its source */
};

/* mountPropagation: what is mounted later is seen by nobody else, by the container, or by both. */
enum pod_propagation { POD_MOUNTS_PRIVATE, POD_MOUNTS_FROM_NODE, POD_MOUNTS_SHARED };

/* recursiveReadOnly: whether mounts below a read-only one are read-only, too. */
enum pod_recursive { POD_RECURSIVE_NEVER, POD_RECURSIVE_IF_POSSIBLE, POD_RECURSIVE_ALWAYS };

struct pod_mount {
    const char *volume, *path, *sub_path; /* path: as pod_path_clean gives it */
    const char *given_path;
    bool read_only, expand; /* expand: sub_path is a subPathExpr */
    enum pod_propagation propagation;
    enum pod_recursive recursive;
};

struct pod_device {
    const char *volume, *path;
};

/* A port of the node that leads to one of the pod. */
struct pod_host_port {
    int host_port, container_port;
    const char *protocol, *host_ip; /* "tcp"; "" is every address */
};

struct pod_sysctl {
    const char *name, *value; /* the name with dots, however the pod writes it */
};

/* What a container or a whole pod asks for and may use. */
struct pod_resources {
    int64_t cpu_request_milli, cpu_limit_milli;       /* -1: none */
    int64_t memory_request_bytes, memory_limit_bytes; /* -1: none */
    const struct json *tree;                          /* as the API has them; NULL: nothing is said */
};

struct pod_container {
    const struct pod *pod;
    const char *name, *image;
    bool init, sidecar; /* sidecar: an init container that goes on beside the others */
    bool ephemeral;     /* put into the running pod by somebody who looks at it: starts once, and counts for nothing */
    const char *target; /* of an ephemeral one: whose processes it sees; NULL: only its own */
    const char *unsupported; /* of an ephemeral one: as of the pod */
    enum pod_pull pull;
    const char **command, **args; /* NULL-terminated; NULL when absent */
    enum pod_restart restart;         /* its own policy, or else the pod's */
    const struct json *restart_rules; /* restartPolicyRules; NULL: none */
    const char *working_dir;
    const char *message_path; /* where it may leave its last words */
    bool message_from_log;    /* where it left none and failed, the end of its log is told */
    struct pod_env *env;
    size_t env_count;
    struct pod_env_all *env_all;
    size_t env_all_count;
    struct pod_mount *mounts;
    size_t mount_count;
    struct pod_device *devices;
    size_t device_count;
    struct pod_resources wanted, has;                   /* they differ while it is resized (pod_resize.h) */
    bool resize_restarts_cpu, resize_restarts_memory;   /* resizePolicy: it is started anew when that changes */
    int64_t run_as_user, run_as_group;                  /* -1: the image's */
    const struct json *groups;                          /* supplemental ones, an array; NULL: none */
    bool read_only_root, privileged, no_new_privileges;
    bool non_root;                                      /* must not run as user 0 */
    bool has_stdin, stdin_once, tty;
    bool unmasked_proc;                                 /* procMount: Unmasked */
    bool seccomp;                                       /* the runtime's default profile */
    bool seccomp_unset;                                 /* it leaves the profile to the node */
    const char *seccomp_file;                           /* one of the node's, below its folder of them; NULL: none */
    const char *apparmor;                               /* a profile that the kernel has, "": the runtime's own; NULL: none */
    bool apparmor_unconfined;                           /* it also refuses the profile that a runtime gives to all */
    bool selinux;                                       /* it wants a label */
    const char **capabilities_add, **capabilities_drop; /* NULL-terminated; NULL when absent */
    struct pod_probe probes[POD_PROBE_COUNT];
    struct pod_handler post_start, pre_stop;
};

struct pod {
    const char *namespace, *name, *uid, *hostname, *node_name, *service_account;
    const char *runtime_class; /* NULL: the default handler */
    const char *subdomain;     /* of its host name; NULL: none */
    int64_t generation;        /* 0: none, as of a static pod or from an API server before 1.33 */
    struct pod_resources wanted, has; /* spec.resources; as those of a container */
    int64_t overhead_cpu_milli, overhead_memory_bytes; /* of its runtime class; 0: none */
    enum pod_restart restart;
    enum pod_qos qos;
    int64_t grace_ms; /* from TERM to KILL: the deletion's where there is one, else the spec's */
    int64_t deadline_ms; /* activeDeadlineSeconds; -1: none */
    bool is_static; /* of a manifest: the API shows another pod in its place (static_pods.h) */
    bool deleting, host_network, host_pid, host_ipc, share_pid, service_links;
    bool own_users;                /* hostUsers: false */
    int64_t fs_group;              /* owns the pod's own volumes, and is a group of its processes; -1: none */
    bool strict_groups;            /* supplementalGroupsPolicy Strict */
    struct pod_sysctl *sysctls;
    size_t sysctl_count;
    const struct json *gates;      /* readinessGates */
    struct pod_host_port *ports;
    size_t port_count;
    const char **pull_secrets; /* names */
    size_t pull_secret_count;
    bool has_files; /* a volume whose files are made from API objects */
    bool wants_devices; /* it has ResourceClaims, or extended resources that a device plugin may provide */
    bool has_sources; /* a volume that may be missing, which is found out before the pod gets its sandbox */
    struct pod_container *containers; /* init containers first, ephemeral ones last: more of those may come */
    size_t container_count, init_count;
    size_t own_count; /* without the ephemeral ones */
    struct pod_volume *volumes;
    size_t volume_count;
    const char *unsupported; /* why it cannot run here as asked, for people; NULL when it can */
    const char *unserved;    /* what it asks for and will run without; NULL when nothing */
    const struct json *tree; /* the whole object, in `doc` */
    struct json_doc *doc;
    struct arena arena;
};

/* ERR_INVALID names the field. Free with pod_free. */
int pod_parse(struct slice object_json, struct pod **ret, struct err *reterr);
void pod_free(struct pod *p); /* NULL is fine */
/* The API allows any order of ephemeral containers, but the agent knows containers by index. Takes `p`, and returns the
 * same pod with those of `known` at their indexes. */
struct pod *pod_order_like(struct pod *p, const struct pod *known);

/* Where a volume is, from a volume of a pod or the spec of a PersistentVolume, whose texts `ret` then has. False, and nothing
 * changed: it is of another type. */
bool pod_volume_source(const struct json *from, struct arena *arena, struct pod_volume *ret);

/* From an object with `requests` and `limits`, which has to outlive it. */
struct pod_resources pod_resources_read(const struct json *resources);

/* The ephemeral-storage of its "requests" or "limits", in bytes; -1: none. */
int64_t pod_resources_storage(const struct pod_resources *r, const char *kind);

bool pod_path_descends(const char *path); /* relative, and no part of it is ".." */
/* The absolute path without ".", ".." and repeated or trailing slashes. A relative one begins at the root. */
const char *pod_path_clean(struct arena *arena, struct slice path);
const char *pod_sysctl_name(struct arena *arena, struct slice given); /* with dots as separators */
const char *pod_qos_text(enum pod_qos qos);
const char *pod_probe_text(enum pod_probe_kind kind); /* "Liveness" */

/* "$(NAME)" becomes its value where `lookup` knows it and stays as it is where not; "$$" becomes "$". */
char *pod_expand(struct arena *arena, const char *text, const char *(*lookup)(void *arg, struct slice name), void *arg);

#endif

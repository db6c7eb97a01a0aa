/* The node agent's configuration. options.c fills it from the flags, and nodeagent_new passes it to the parts. */
#ifndef NODEAGENT_NODE_AGENT_OPTIONS_H
#define NODEAGENT_NODE_AGENT_OPTIONS_H

#include "common/base.h"
#include "nodeagent/node/eviction.h"
#include "nodeagent/node/report.h"
#include "nodeagent/node/shutdown_plan.h"
#include "nodeagent/runtime/runtime.h"

struct tls;

struct nodeagent_options {
    const char *name, *node_ip;
    const char *const *endpoints; /* URLs of the API servers */
    size_t endpoint_count;
    struct tls *tls;        /* for the API servers; a reference is taken */
    struct tls *server_tls; /* credentials of the agent's port, for metrics; a reference is taken; may be NULL */
    const char *root;       /* absolute; created if it is missing */
    unsigned pods_max, status_every_ms;
    bool has_cloud_provider, seccomp_default;
    const char *provider_id;
    bool requests_pod_cidr;      /* see report_facts */
    const char *labels, *taints; /* for a new Node, in the format of report_mark; NULL: none */
    const char *volumes_folder;  /* for local-path volumes; absolute; NULL: ROOT/volumes */
    const char *pod_cidr, *images, *runtime, *cgroup_root, *pause_image, *cni_plugins, *cni_conf_dir, *self;
    const char *cni_builtin_dir;  /* see netns_options */
    const char *cluster_dns;      /* NULL: none */
    const char *reverse_tunnel;   /* a value of REVERSE_TUNNEL_ANNOTATION; NULL: the Node has none */
    const char *listen;           /* "host:port" of the agent's server, for reverse tunnels */
    const char *netproxy_address; /* serves /readyz; NULL or "": it is not monitored */
    const char *cluster_domain;   /* NULL: "cluster.local" */
    const char *resolv_conf;      /* the file that pods inherit DNS settings from; "": none; NULL: the host's */
    int64_t pod_pids_max;         /* processes and threads of one pod; 0 or less: unlimited */
    const char *runtime_handlers; /* see runtime_handlers.h */
    const char *default_handler;  /* for pods without a RuntimeClass; NULL: the runtime's own default */
    bool guards_health;           /* /healthz, /livez and /readyz need credentials */
    bool serves_system_logs;      /* at /logs/ */
    const char *runtime_endpoint; /* socket of a CRI runtime; NULL: the built-in runtime */
    const char *image_endpoint;   /* socket of the CRI image service; NULL: runtime_endpoint */
    unsigned runtime_request_ms;  /* timeout of a runtime operation, except pulls and exec */
    bool insecure_registry;
    const char *registries_conf;                      /* outlives the agent; NULL: the host's */
    const char *provider_config, *provider_directory; /* for image credential providers; NULL: none */
    unsigned gc_high_percent, gc_low_percent;         /* disk usage at which image collection starts and stops */
    const char *manifests, *manifest_url;             /* sources of static pods (static_pods.h) */
    unsigned manifests_every_ms, manifest_url_every_ms;
    struct node_reservation reserved;
    struct runtime_policy policy;
    bool fails_with_swap;          /* the agent does not start on a host with swap */
    const char *unsafe_sysctls;    /* see pod_support.h */
    const char *configz;           /* the response to /configz; NULL: none */
    struct eviction eviction;      /* thresholds of node-pressure eviction */
    int64_t eviction_grace_ms;     /* maximum grace period of a pod that a soft threshold evicts */
    struct shutdown_plan shutdown; /* the stages of a graceful node shutdown */
    unsigned tunnel_bytes;         /* for host_pod_mtu; 0: pods get the default MTU */
    int machine_mounts;            /* from host_machine_mounts; 0: no container can propagate mounts to the host */
    unsigned port;                 /* the agent's port, for the Node object */
};

#endif

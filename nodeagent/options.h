/* The agent's command line. */
#ifndef NODEAGENT_OPTIONS_H
#define NODEAGENT_OPTIONS_H

#include "common/base.h"
#include "common/buf.h"
#include "common/crypto/tls_policy.h"
#include "common/err.h"
#include "common/kube/client/client.h"
#include "common/kube/flags/kube_flags.h"
#include "nodeagent/nodeagent.h"

struct options {
    const char *name, *node_ip, *apiservers, *ca, *cert, *key, *listen, *listen_http, *server_cert, *server_key, *root, *pod_cidr;
    const char *netproxy_address, *reverse_tunnel;
    const char *images, *runtime, *cgroup_root, *pause_image, *cni_plugins, *cni_conf_dir, *log_level, *cluster_dns, *cluster_domain;
    const char *cni_builtin_dir; /* main.c sets it */
    const char *runtime_endpoint, *image_endpoint; /* paths, once parsed */
    const char *volumes_folder, *labels, *taints;
    const char *manifests, *config, *manifest_url;
    const char *eviction_hard, *eviction_soft, *eviction_soft_grace;
    const char *resolv_conf, *runtime_handlers, *default_handler;
    bool serves_system_logs, guards_health;
    const char *provider_config, *provider_directory;
    bool requests_pod_cidr, shares_disk;
    int64_t pod_pids_max;
    int64_t eviction_grace_s, tunnel_bytes, pods_max;
    unsigned eviction_transition_ms;
    struct eviction eviction; /* what these say */
    unsigned shutdown_ms, shutdown_critical_ms;
    const char *shutdown_by_priority;
    struct shutdown_plan shutdown; /* what these say */
    const char *system_reserved, *kube_reserved;
    struct node_reservation reserved;
    unsigned manifests_every_ms, manifest_url_every_ms, runtime_request_ms;
    bool insecure_registry;
    const char *registries_conf;
    int64_t gc_high_percent, gc_low_percent;
    enum log_level level;
    char *endpoints[KUBE_ENDPOINTS_MAX];
    size_t endpoint_count;
    const char *unsafe_sysctls, *swap_behavior, *image_verification;
    bool fails_with_swap;
    struct arena arena;  /* of the values from a KubeletConfiguration */
    const char *ignored; /* its settings that have no effect, for a warning; NULL: none */
    struct buf configz;
    struct kube_flags given;
    struct tls_policy tls_policy;
    const char *cloud_provider, *provider_id;
    unsigned status_every_ms;
    bool seccomp_default, apparmor_default;
    const char *log_size;
    int64_t log_bytes_max, log_files;
};

/* 0, 1 when help was asked for and printed, ERR_BAD_REQUEST naming the flag. */
int agent_options_parse(int argc, char **argv, char *(*lookup)(const char *name), struct options *ret, struct err *reterr);
struct nodeagent_options agent_options_component(const struct options *o, struct tls *tls, const char *self);
void agent_options_release(struct options *o);

#endif

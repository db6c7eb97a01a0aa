/* The node agent as a component: takes the pods bound to its node from the API, runs them, reports. */
#ifndef NODEAGENT_NODEAGENT_H
#define NODEAGENT_NODEAGENT_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/err.h"
#include "common/env/http.h"
#include "nodeagent/node/eviction.h"
#include "nodeagent/node/report.h"
#include "nodeagent/node/shutdown_plan.h"

struct nodeagent;
struct tls;

struct nodeagent_options {
    const char *name, *node_ip;
    const char *const *endpoints; /* of the apiservers */
    size_t endpoint_count;
    struct tls *tls;              /* towards them; a reference is taken */
    struct tls *server_tls;       /* of its own port, for metrics; a reference is taken; may be NULL */
    const char *root;             /* absolute; made when missing */
    unsigned pods_max;
    const char *labels, *taints;  /* of a new Node, as report_mark takes them; NULL: none */
    const char *volumes_folder;   /* of volumes that are made for claims, absolute; NULL: `volumes` below root */
    const char *pod_cidr, *images, *runtime, *cgroup_root, *pause_image, *cni_plugins, *cni_conf_dir, *self;
    const char *cluster_dns, *cluster_domain; /* NULL: none, "cluster.local" */
    const char *resolv_conf; /* the file that pods inherit DNS settings from; "": none; NULL: the machine's */
    int64_t pod_pids_max;    /* processes and threads of one pod; 0 or less: unlimited */
    const char *runtime_endpoint, *image_endpoint; /* sockets of a CRI runtime that the machine has; NULL: the agent runs
                                                      containers itself; the same one */
    unsigned runtime_request_ms; /* the longest that a runtime may take for one step, pulls and commands left out */
    bool insecure_registry;
    const char *provider_config, *provider_directory; /* of image credential providers; NULL: none */
    unsigned gc_high_percent, gc_low_percent; /* of the disk: unused images go from the one to the other */
    const char *manifests, *manifest_url; /* pods of a folder, and of a URL (static_pods.h) */
    unsigned manifests_every_ms, manifest_url_every_ms;
    struct report_amounts reserved;
    struct eviction eviction;     /* when pods are ended because too little is left */
    int64_t eviction_grace_ms;    /* the longest that a soft threshold gives a pod */
    struct shutdown_plan shutdown; /* how pods end when the machine does */
    unsigned tunnel_bytes;        /* of host_pod_mtu; 0: pods' interfaces are as the machine makes them */
    int machine_mounts;           /* of host_machine_mounts; 0: no container can share them */
    unsigned port;                /* where nodeagent_handle is served, for the Node object */
};

/* Texts are copied. ERR_PERMISSION, ERR_NOT_FOUND, ERR_CORRUPT, ERR_IO: about root or images; the message names it. */
int nodeagent_new(struct env *env, const struct nodeagent_options *o, struct nodeagent **ret, struct err *reterr);
/* Stops reporting and looking; containers run on. */
void nodeagent_close(struct nodeagent *a, void (*closed)(void *arg), void *arg);

bool nodeagent_ready(const struct nodeagent *a); /* the pods of this node are known */

/* GET /healthz /livez /readyz, and with a client certificate of the apiserver /pods and
 * /containerLogs/NAMESPACE/POD/CONTAINER; POST /pods takes the manifest of a static pod, DELETE /pods/NAMESPACE/NAME takes it back. */
void nodeagent_handle(void *agent, struct http_exchange *x);

#endif

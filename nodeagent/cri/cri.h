/* Implements runtime.h with a CRI v1 service such as containerd, on its unix socket. agent_runtime.c creates it.
 * It adds these files to those of runtime_work.h:
 *
 *   ROOT/run/UID/sandbox/id, pid             the sandbox's ID, and its first process
 *
 * Containers are watched through their processes. If the runtime reports no process ID, it is polled every second.
 * The runtime may be down at any time. Containers then keep running, and operations are retried. */
#ifndef NODEAGENT_CRI_CRI_H
#define NODEAGENT_CRI_CRI_H

#include "common/base.h"
#include "common/env/env.h"
#include "nodeagent/runtime/netns.h"
#include "nodeagent/pod/resources.h"
#include "nodeagent/runtime/runtime.h"

struct credential_providers;
struct runtime_cri;

struct runtime_cri_options {
    const char *root;                      /* absolute */
    const char *self;                      /* the agent's executable, for helpers (host.h) */
    const char *endpoint, *image_endpoint; /* paths of unix sockets */
    const char *cgroup_root;               /* "keelson-1a2b/node-1" */
    const char *default_handler;           /* for pods without a RuntimeClass; NULL: the runtime's own default */
    const char *node, *node_ip;
    const char *cluster_dns, *cluster_domain; /* NULL: no DNS, and "cluster.local" */
    const char *resolv_conf;                  /* this and the next two as in nodeagent_options */
    int64_t pod_pids_max;
    struct node_reservation reserved;
    struct runtime_policy policy;
    const struct netns_options *network;      /* for cni_config.h */
    unsigned gc_high_percent, gc_low_percent; /* usage of the image filesystem (image_collect.h) */
    unsigned request_ms;                      /* timeout of a request, except pulls and exec */
    struct credential_providers *providers;   /* outlives the runtime; NULL: none */
    struct runtime_events events;
    void (*changed)(void *arg); /* the state below has changed; gets events.arg */
};

/* Texts are copied; `env` outlives it. */
int runtime_cri_new(struct env *env, const struct runtime_cri_options *o, struct runtime *ret,
                    struct runtime_cri **ret_cri, struct err *reterr);
/* Call it after the last `done`. Containers keep running. `closed` never runs inside the call. */
void runtime_cri_close(struct runtime_cri *r, void (*closed)(void *arg), void *arg);

/* The reason why pods cannot start, or NULL. */
const char *runtime_cri_problem(const struct runtime_cri *r);
const char *runtime_cri_network_problem(const struct runtime_cri *r); /* the same, if hostNetwork pods can */
const char *runtime_cri_cgroup_root(const struct runtime_cri *r);     /* for cgroup.h; `changed` reports a new one */
const char *runtime_cri_version(const struct runtime_cri *r);         /* "containerd://1.6.20"; "": not known yet */
struct json *runtime_cri_images(const struct runtime_cri *r, struct json_doc *d, size_t max); /* as image_store_list */
struct json *runtime_cri_handlers(const struct runtime_cri *r, struct json_doc *d); /* Node.status.runtimeHandlers */
const char *runtime_cri_image_directory(const struct runtime_cri *r); /* on the image filesystem; NULL: not known yet */
int runtime_cri_process(const struct runtime_cri *r);                 /* its process ID; 0: not known */
void runtime_cri_collect_images(struct runtime_cri *r);               /* schedules the removal of all unused images */
bool runtime_cri_is_collecting(const struct runtime_cri *r);          /* that removal has not ended */
struct image_users;
void runtime_cri_set_image_users(struct runtime_cri *r, const struct image_users *pods); /* their images stay */
/* The usage of a container's writable layer. `container` NULL: the sum for the pod. */
struct runtime_layer_usage runtime_cri_layers(struct runtime_cri *r, const char *uid, const char *container);
/* The last reported usage of a container without a process of its own on this host. Each call asks for newer figures. */
struct runtime_usage runtime_cri_usage(struct runtime_cri *r, const char *uid, const char *container);
void runtime_cri_metrics(const struct runtime_cri *r, struct buf *out); /* as runtime_oci_metrics */

#endif

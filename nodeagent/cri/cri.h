/* The runtime over a service that the machine already has, containerd for one: CRI v1 on its unix socket. Beside what
 * runtime_work.h has:
 *
 *   ROOT/run/UID/sandbox/id, pid             the runtime's sandbox, and its first process
 *
 * What runs is known by its processes; a container whose process the runtime does not tell is asked for every second.
 * The runtime may be down at any time: containers go on, and what was to be done is tried again. */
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
    const char *self;                      /* this program, for its helpers (host.h) */
    const char *endpoint, *image_endpoint; /* paths of unix sockets */
    const char *cgroup_root;               /* "keelson-1a2b/node-1" */
    const char *node, *node_ip;
    const char *cluster_dns, *cluster_domain; /* NULL: none, "cluster.local" */
    const char *resolv_conf;                  /* this and the next two as in nodeagent_options */
    int64_t pod_pids_max;
    struct node_amounts reserved;
    const struct netns_options *network;      /* of pods, where the runtime has no network of its own */
    unsigned gc_high_percent, gc_low_percent; /* of the images' disk (image_collect.h) */
    unsigned request_ms;                      /* how long it may take to answer; pulls and commands may take longer */
    struct credential_providers *providers;   /* outlives the runtime; NULL: none */
    struct runtime_events events;
    void (*changed)(void *arg); /* `arg` of events: what the calls below tell has changed */
};

/* Texts are copied; `env` outlives it. */
int runtime_cri_new(struct env *env, const struct runtime_cri_options *o, struct runtime *ret,
                    struct runtime_cri **ret_cri, struct err *reterr);
/* After the last `done`; containers run on. `closed` is not called within the call. */
void runtime_cri_close(struct runtime_cri *r, void (*closed)(void *arg), void *arg);

/* Why no pod starts; NULL: they do. */
const char *runtime_cri_trouble(const struct runtime_cri *r);
const char *runtime_cri_version(const struct runtime_cri *r); /* "containerd://1.6.20"; "": it was not reached yet */
struct json *runtime_cri_images(const struct runtime_cri *r, struct json_doc *d, size_t max); /* as image_store_list */
void runtime_cri_make_room(struct runtime_cri *r); /* looks soon whether images have to go */
/* What containers have written into their own files, in bytes; `container` NULL: all of the pod's. Of a few seconds
 * ago. */
uint64_t runtime_cri_layers(struct runtime_cri *r, const char *uid, const char *container);
void runtime_cri_metrics(const struct runtime_cri *r, struct buf *out); /* as runtime_oci_metrics */

#endif

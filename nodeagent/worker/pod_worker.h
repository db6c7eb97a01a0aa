/* One worker per pod uid: feeds pod_sync with what is wanted and what is, and carries its actions out one at a time. */
#ifndef NODEAGENT_POD_WORKER_H
#define NODEAGENT_POD_WORKER_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/kube/client/client.h"
#include "common/metrics.h"
#include "nodeagent/device/devices.h"
#include "nodeagent/volume/csi.h"
#include "nodeagent/worker/events.h"
#include "nodeagent/worker/pod_sync.h"
#include "nodeagent/runtime/runtime.h"

struct credential_providers;
struct object;
struct pod_keys;
struct pod_worker;

struct pod_worker_options {
    struct env *env;
    struct runtime *runtime;
    struct kube_client *client;
    struct events *events;
    struct csi *csi; /* NULL: no storage drivers */
    struct devices *devices;
    bool seccomp_default; /* containers without a profile get RuntimeDefault */
    const struct credential_providers *providers; /* NULL: none */
    struct shared_objects *objects;
    struct pod_keys *keys;
    struct map *services; /* see pod_data.h */
    struct metric *action_seconds; /* of each runtime action of a pod; may be NULL */
    struct metric *start_seconds;  /* from the arrival of a new pod until it runs; may be NULL */
    struct metrics *metrics;       /* as in runtime_call */
    const char *boot_id;
    const char *host_ip;
    const char *root; /* the agent's directory */
    /* Its pod keeps only logs, and the API has its final status. True: this call has freed the worker. */
    bool (*retire)(void *arg, struct pod_worker *w);
    void (*forgotten)(void *arg, struct pod_worker *w); /* nothing is left: free it, in this call or later */
    const struct pod_worker *(*claim_user)(void *arg, const struct pod *p, const struct pod_volume *volume); /* of another pod here, or NULL */
    enum pod_resize (*resize_judge)(void *arg, const struct pod_resize_rival *own, char *why); /* as pod_resize_decide */
    void (*sandbox_tried)(void *arg, const struct pod *p, const struct err *why); /* why it did not start; NULL: it did */
    const char *(*network_problem)(void *arg); /* why no pod may join the pod network now, or NULL; may be NULL */
    const char *(*netproxy_url)(void *arg); /* of its /readyz; NULL: the node has no netproxy */
    void (*ended)(void *arg); /* of a pod that the node does not keep: pod_worker_is_ending may be false now */
    void (*changed)(void *arg, const char *uid); /* the result of pod_worker_object may differ now; may be NULL */
    void *arg;
}; /* must outlive the workers */

struct pod_worker *pod_worker_new(const struct pod_worker_options *o, const char *uid);
const char *pod_worker_uid(const struct pod_worker *w);
/* False if the worker has neither a pod nor a recovered sandbox. */
bool pod_worker_name(const struct pod_worker *w, const char **ret_namespace, const char **ret_name);

void pod_worker_found(struct pod_worker *w, const struct runtime_found *f); /* before the first update or gone */
void pod_worker_update(struct pod_worker *w, struct pod *p);                /* takes `p` */
void pod_worker_mirrored(struct pod_worker *w, const char *uid);            /* of a static pod: the API's in its place */
void pod_worker_mirror_changed(struct pod_worker *w, const struct object *mirror); /* each version of that; `w` may be NULL */
void pod_worker_gone(struct pod_worker *w);                                 /* the API has no such pod */
void pod_worker_retry(struct pod_worker *w); /* the runtime serves again: what it did not do is tried now */
void pod_worker_devices_changed(struct pod_worker *w); /* their health, or whether they can be had */
void pod_worker_ended(struct pod_worker *w, const char *container, unsigned attempt, const struct runtime_exit *exit);

/* The pod fails, and ends within `grace_ms` or its own grace period, whichever is shorter. `reason`, a literal, is its status's. */
void pod_worker_end(struct pod_worker *w, const char *reason, const char *why, int64_t grace_ms);
/* The same for an eviction. `annotations` are for its Event; NULL: the pod is over its own limit. */
void pod_worker_evict(struct pod_worker *w, const char *why, int64_t grace_ms, const struct json *annotations);
/* Its containers stop within the same time, but the pod does not fail. After the next boot its restart policy applies. */
void pod_worker_halt(struct pod_worker *w, int64_t grace_ms);

struct pod_resize_rival pod_worker_rival(const struct pod_worker *w);
bool pod_worker_has_sandbox(const struct pod_worker *w);
const char *pod_worker_addresses(const struct pod_worker *w); /* of its running sandbox (host/addresses.h), or "" */
bool pod_worker_needs_image(const struct pod_worker *w, const char *id); /* a container has used it, and the pod may go on */
bool pod_worker_is_over(const struct pod_worker *w);          /* Succeeded, Failed, or about to be */
bool pod_worker_is_being_evicted(const struct pod_worker *w); /* and still has something of the node */
bool pod_worker_is_ending(const struct pod_worker *w);        /* the same, or the API is just being told; also if it is halted */
bool pod_worker_is_halting(const struct pod_worker *w);       /* it is halted, and a container still runs */
/* Since when (monotonic) the pod has been giving back its memory and disk space; POD_NEVER: it is not doing that. */
uint64_t pod_worker_freeing_since_ms(const struct pod_worker *w);

/* Does nothing new from now on; `closed` when no call of it is open. Containers run on. */
void pod_worker_close(struct pod_worker *w, void (*closed)(void *arg), void *arg);
void pod_worker_free(struct pod_worker *w); /* forgotten or closed */

/* For the log server: the current pod, NULL before the first update; attempts of a container, 0 when unknown. */
const struct pod *pod_worker_pod(const struct pod_worker *w);
/* The pod with the status that the node knows now. NULL: the worker has no pod, or the pod is gone. */
struct json *pod_worker_object(struct pod_worker *w, struct json_doc *d);
const struct pod_data *pod_worker_data(const struct pod_worker *w); /* NULL before the first fetch */
void pod_worker_print_probes(const struct pod_worker *w, struct buf *out); /* as probes_print_counts */
unsigned pod_worker_attempts(const struct pod_worker *w, const char *container);
unsigned pod_worker_last_attempts(const struct pod_worker *w, const char *container); /* as pod_status_last_attempts */
bool pod_worker_runs(const struct pod_worker *w, const char *container);
const char *pod_worker_container_id(const struct pod_worker *w, const char *container); /* "": it has not started yet */
int64_t pod_worker_start_time_ms(const struct pod_worker *w); /* wall: status.startTime */
int64_t pod_worker_started_ms(const struct pod_worker *w, const char *container); /* wall; of one that runs */
bool pod_worker_uses(const struct pod_worker *w, const struct pod *other, const struct pod_volume *volume); /* now; see volumes_has_claim */

#endif

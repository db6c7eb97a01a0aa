/* The work that the built-in and the CRI runtime share: a pod's directory, its files in /etc, its volumes, and the
 * records of its containers' attempts.
 *
 *   ROOT/run/UID/pod.json                    the sandbox: namespace, name, UID, QoS class, address
 *   ROOT/run/UID/containers/NAME/ATTEMPT/    an attempt: meta.json, started, exit, the termination message
 *   ROOT/run/UID/volumes/NAME/               emptyDir volumes
 *   ROOT/logs/pods/NS_POD_UID/NAME/ATTEMPT.log */
#ifndef NODEAGENT_RUNTIME_RUNTIME_WORK_H
#define NODEAGENT_RUNTIME_RUNTIME_WORK_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/mem.h"
#include "nodeagent/runtime/binds.h"
#include "nodeagent/host/host.h"
#include "nodeagent/pod/resources.h"
#include "nodeagent/runtime/runtime.h"
#include "nodeagent/runtime/runtime_counts.h"
#include "nodeagent/volume/volume_check.h"

#define RUNTIME_STOP_TIMEOUT_MS 15000          /* from SIGKILL to the exit of a pod's containers */
#define RUNTIME_STATE_BYTES_MAX 65536          /* maximum size of a state file */
#define RUNTIME_MESSAGE_FILE "termination-log" /* in an attempt's directory: the termination message */

/* The node's settings that a runtime needs. It owns the strings. */
struct runtime_place {
    struct env *env;
    char *root, *self, *node_ip, *cluster_dns, *cluster_domain, *resolv_conf;
    int64_t pod_pids_max;
    int64_t log_bytes_max;
    int log_files;
    struct host_facts facts;
    struct runtime_features features;
    bool shares_images;               /* see runtime_policy */
    bool shims_expose;                /* a container's shim calls host_expose, which saves the start of a helper */
    struct node_reservation reserved; /* not available to pods */
    /* Returns a process in the mount namespace that has the pod's tmpfs and private mounts; 0: there is none yet. */
    int (*mounts_of)(const struct runtime_place *p, const char *uid);
};

struct runtime_place_options {
    const char *root, *self, *node_ip, *cluster_dns, *cluster_domain, *resolv_conf;
    int64_t pod_pids_max;
    struct node_reservation reserved;
    struct runtime_policy policy;
};
int runtime_place_init(struct runtime_place *p, struct env *env, const struct runtime_place_options *o,
                       struct err *reterr);
void runtime_place_release(struct runtime_place *p);

/* Embedded in a runtime's call. */
struct runtime_work {
    const struct runtime_place *place;
    struct runtime_call *request;
    struct arena arena;
    struct proc_run run; /* one process at a time */
    const char *argv[36];
    struct err err;     /* cause of the last failure */
    bool canceled;      /* by the caller */
    struct list link;   /* in the runtime's calls */
    struct timer timer; /* fails a SANDBOX_STOP whose containers do not exit; other verbs may initialise it again */
    uint64_t began_ns;
    void (*helped)(struct runtime_work *w, int status); /* private from here on */
    void (*finished)(struct runtime_work *w, int status);
    uint64_t helper_began_ns;
    struct slice output; /* the helper's, during `helped` */
    size_t next_volume;
    const char *awaited;   /* the path or server that the helper waits for, or NULL */
    struct timer patience; /* until the next Event about that */
    struct volume_check check;
    struct json_doc *found_doc;
    struct json *found; /* as in struct binds */
    void (*checked)(struct runtime_work *w, int status);
    struct runtime_counts *counts;
    void (*free_call)(struct runtime_work *w);
    struct deferred completion;
    int status;
};
/* Begins a call: the caller has set `place` and `request`, and links it. `free_call` frees the struct that embeds `w`. */
void runtime_work_begin(struct runtime_work *w, struct runtime_counts *counts,
                        void (*free_call)(struct runtime_work *w));
/* Completes the request in the next iteration of the loop. `run.output` stays valid during its `done`. */
void runtime_work_finish(struct runtime_work *w, int status);

const struct pod_container *runtime_work_container(const struct runtime_work *w);
char *runtime_work_pod_directory(struct runtime_work *w, const char *below); /* "/etc" */
char *runtime_work_attempt_directory(struct runtime_work *w, unsigned attempt);
/* Returns ROOT/logs/pods/NS_POD_UID/NAME. The caller frees it. */
char *runtime_log_directory(const char *root, const char *namespace, const char *name, const char *uid,
                            const char *container);
char *runtime_seccomp_path(const char *root,
                           const struct pod_container *c); /* the caller frees it; NULL: no profile file */
struct slice runtime_words(const struct buf *text);        /* without trailing whitespace */

/* The path through which this process reaches a pod's tmpfs (host_linux_memory.c), while the pod has mounts.
 * Everything that may hold secrets is stored there, never on disk. */
char *runtime_memory_of(const struct runtime_place *p, const char *uid, struct arena *arena);

struct environment_facts runtime_work_facts(const struct runtime_work *w);
struct slice runtime_work_credentials(struct runtime_work *w); /* the keyring for the pod's pulls */
void runtime_work_pull_failed(struct runtime_work *w); /* adds to w->err which credentials of the node were ignored */

/* The hostname that the pod's containers see. With hostNetwork it is the node's. */
const char *runtime_work_hostname(struct runtime_work *w);

/* Errors are in w->err. */
int runtime_work_hostname_check(struct runtime_work *w);
/* Before a resize of the request's container, whose cgroup is `name` in the pod's: see cgroup_memory_check. */
int runtime_work_resize_check(struct runtime_work *w, const char *cgroup_root, const char *name);
int runtime_work_cgroup_make(struct runtime_work *w, const char *cgroup_root);  /* the pod's */
int runtime_work_cgroup_limit(struct runtime_work *w, const char *cgroup_root); /* for RUNTIME_POD_LIMITS */
int runtime_work_pod_write(struct runtime_work *w, const char *address);        /* pod.json */
int runtime_work_etc_write(struct runtime_work *w); /* the pod's files in /etc; the request has the pod's address */

/* Runs a helper of host.h. `w->argv` has `n` arguments, of which the first names the helper. */
void runtime_work_help(struct runtime_work *w, size_t n, void (*then)(struct runtime_work *w, int status));
/* Puts the first arguments of the helper `remove` into `w->argv`, and returns the next index. */
size_t runtime_work_remove_arguments(struct runtime_work *w);
/* Removes paths in a helper process, because they may hold many files. `paths` ends with NULL. */
void runtime_work_remove(struct runtime_work *w, const char *const *paths,
                         void (*then)(struct runtime_work *w, int status));
void runtime_work_pod_remove(struct runtime_work *w,
                             void (*then)(struct runtime_work *w, int status)); /* its directory and its logs */

/* Before the pod has mounts, this only checks that its volumes are available. */
int runtime_work_volumes_put(struct runtime_work *w);
/* The whole of a RUNTIME_VOLUMES_WRITE for a pod that has mounts. It also sets up the volumes with `is_new`. */
void runtime_work_volumes_refresh(struct runtime_work *w);
/* After runtime_work_volumes_put: checks the volumes' paths and runs their slow work in helper processes, and
 * exposes them (kubelet_pod.h). */
void runtime_work_volumes_finish(struct runtime_work *w, void (*then)(struct runtime_work *w, int status));

/* Prepares the request's attempt. It removes the remains of a failed start of this attempt, and everything of the
 * attempt before the previous one. Then it checks the paths of the container's volumes. */
void runtime_work_attempt_begin(struct runtime_work *w, void (*then)(struct runtime_work *w, int status));
/* Builds the container's mounts. The caller sets `directory`, `image` and `own_users` of `b`. */
int runtime_work_binds(struct runtime_work *w, struct binds *b);
/* The record of an attempt for later agents. `log_file` is set if the end of the log may become the termination
 * message. */
struct runtime_attempt {
    const char *directory, *id, *image_id, *log_file;
    const char *runtime; /* prefix of the ID; NULL: the OCI runtime's name */
    int stop_signal;     /* from its image; 0: SIGTERM, or the runtime knows it */
};
int runtime_work_attempt_note(struct runtime_work *w, const struct runtime_attempt *a);
/* The signal that asks the attempt in `directory` to stop. */
int runtime_work_stop_signal(const char *directory);
/* Records an attempt that failed to start like one that exited, with w->err as the reason. */
int runtime_work_attempt_unstarted(struct runtime_work *w, const char *directory);

/* --- private to runtime_work.c and runtime_checks.c --- */

struct volumes runtime_work_volumes(struct runtime_work *w);
/* Runs the whole command in `w->argv` for the volume before `w->next_volume`, with Events while that takes long. Only
 * a walk over all files has no timeout. */
void runtime_work_help_volume(struct runtime_work *w, size_t n, const char *path, unsigned timeout_ms,
                              void (*then)(struct runtime_work *w, int status));
/* Unless `status` is an error, checks the volumes that are to be set up, or those of the request's container. Then it
 * calls `w->checked`. */
void runtime_work_check(struct runtime_work *w, int status);

#endif

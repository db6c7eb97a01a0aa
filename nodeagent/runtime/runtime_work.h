/* What a runtime does for a pod besides its containers, whoever runs those: the pod's folder, its files under /etc, its
 * volumes, and what containers left of their attempts.
 *
 *   ROOT/run/UID/pod.json                    what the sandbox is: namespace, name, uid, qos, address
 *   ROOT/run/UID/containers/NAME/ATTEMPT/    what is kept of an attempt: meta.json, started, exit, its last words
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
#include "nodeagent/volume/volumes.h"

#define RUNTIME_STATE_BYTES_MAX 65536          /* of a file in which we keep what we know */
#define RUNTIME_MESSAGE_FILE "termination-log" /* in an attempt's folder: its last words */

/* The node as a runtime knows it. Texts are its own. */
struct runtime_place {
    struct env *env;
    char *root, *self, *node_ip, *cluster_dns, *cluster_domain, *resolv_conf;
    int64_t pod_pids_max;
    struct host_facts facts;
    struct runtime_features features;
    struct node_amounts reserved; /* of the node, not for pods */
    /* A process that has the mounts of the pod: its memory, and what is mounted for it alone. 0: there are none yet. */
    int (*mounts_of)(const struct runtime_place *p, const char *uid);
};

struct runtime_place_options {
    const char *root, *self, *node_ip, *cluster_dns, *cluster_domain, *resolv_conf;
    int64_t pod_pids_max;
    struct node_amounts reserved;
};
int runtime_place_init(struct runtime_place *p, struct env *env, const struct runtime_place_options *o,
                       struct err *reterr);
void runtime_place_release(struct runtime_place *p);

/* Embedded in a runtime's own call. */
struct runtime_work {
    const struct runtime_place *place;
    struct runtime_call *request;
    struct arena arena;
    struct proc_run run; /* one process at a time */
    const char *argv[36];
    struct err err;                                     /* of what failed last */
    bool canceled;                                      /* by the caller */
    void (*helped)(struct runtime_work *w, int status); /* what follows is of runtime_work.c */
    void (*finished)(struct runtime_work *w, int status);
    size_t next_volume;
};
void runtime_work_release(struct runtime_work *w);

const struct pod_container *runtime_work_container(const struct runtime_work *w);
char *runtime_work_pod_folder(struct runtime_work *w, const char *below); /* "/etc" */
char *runtime_work_attempt_folder(struct runtime_work *w, unsigned attempt);
/* ROOT/logs/pods/NS_POD_UID/NAME, terminated, of the caller. */
char *runtime_log_folder(const char *root, const char *namespace, const char *name, const char *uid,
                         const char *container);
char *runtime_seccomp_path(const char *root, const struct pod_container *c); /* NULL: it names no file; the caller's */
struct slice runtime_words(const struct buf *text);                          /* without what is blank at its end */
int runtime_json_write(const char *path, struct json *object, struct err *reterr);

/* The folder that a pod has in memory (host_linux_memory.c), as this process reaches it while the pod has mounts. What
 * may hold secrets is there and nowhere on disk. */
char *runtime_memory_of(const struct runtime_place *p, const char *uid, struct arena *arena);

struct environment_facts runtime_work_facts(const struct runtime_work *w);
struct slice runtime_work_credentials(struct runtime_work *w); /* what the pod's images may be pulled with */
void runtime_work_pull_failed(struct runtime_work *w); /* adds to w->err which credentials of the node were ignored */

/* The host name that the pod's containers see: in the node's network, the node's. */
const char *runtime_work_hostname(struct runtime_work *w);

/* Errors are in w->err. */
int runtime_work_hostname_check(struct runtime_work *w);
int runtime_work_pod_write(struct runtime_work *w, const char *address); /* pod.json */
int runtime_work_etc_write(
    struct runtime_work *w); /* what every container sees under /etc; the request has the address */

/* `w->argv` has `n` words, the first of which is a helper of host.h. */
void runtime_work_help(struct runtime_work *w, size_t n, void (*then)(struct runtime_work *w, int status));
/* What containers left may be many files: a process of its own removes it. `paths` ends with NULL. */
void runtime_work_remove(struct runtime_work *w, const char *const *paths, const char *cgroup,
                         void (*then)(struct runtime_work *w, int status));
void runtime_work_pod_remove(struct runtime_work *w,
                             void (*then)(struct runtime_work *w, int status)); /* its folder, its logs */

/* Before the pod has mounts it is only found out whether its volumes can be had. */
int runtime_work_volumes_put(struct runtime_work *w);
/* Then what may take long. */
void runtime_work_volumes_finish(struct runtime_work *w, void (*then)(struct runtime_work *w, int status));

/* Makes room for the request's attempt: what it left where it failed before goes, and of the one before the last
 * everything. */
void runtime_work_attempt_begin(struct runtime_work *w, void (*then)(struct runtime_work *w, int status));
/* What the container gets mounted; `b` has `folder`, `image` and `own_users`, and gets the rest. */
int runtime_work_binds(struct runtime_work *w, struct binds *b);
/* The attempt as later agents find it. `log_file` is noted where the end of the log may be its last words. */
struct runtime_attempt {
    const char *folder, *id, *image_id, *log_file;
    const char *runtime; /* whose id it is; NULL: the runtime program's */
    int stop_signal;     /* of its image; 0: SIGTERM, or the runtime knows it */
};
int runtime_work_attempt_note(struct runtime_work *w, const struct runtime_attempt *a);
/* The signal that asks the attempt in `folder` to stop. */
int runtime_work_stop_signal(const char *folder);
/* One that could not be started is kept like one that has ended: w->err says why. */
int runtime_work_attempt_unstarted(struct runtime_work *w, const char *folder);

#endif

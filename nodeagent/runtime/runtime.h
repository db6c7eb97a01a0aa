/* What the pod workers ask of a container runtime. The real one is runtime_oci.c; tests put their own in its place.
 *
 * A call is embedded in the caller's memory; `done` runs exactly once, never inside the call. The `pod` must stay as it
 * is until then. One call per pod at a time; EXEC alone may run beside others, and needs `pod` only during the call. */
#ifndef NODEAGENT_RUNTIME_H
#define NODEAGENT_RUNTIME_H

#include "common/base.h"
#include "common/err.h"
#include "nodeagent/host/addresses.h"
#include "nodeagent/image/image_ref.h"
#include "nodeagent/pod/pod_data.h"
#include "nodeagent/pod/pod_spec.h"
#include "common/metrics.h"

#define RUNTIME_UNSTARTED_CODE 128
#define RUNTIME_ATTEMPTS_MAX 1000000
/* A container's user is reported as its status has it, {"uid", "gid", "supplementalGroups"}; "": unknown, or longer than this. */
#define RUNTIME_USER_MAX 256
#define RUNTIME_MESSAGE_MAX 4096 /* bytes of a container's last words that are kept */

struct runtime_exit {
    int code, signal;
    bool oom_killed; /* the kernel killed one of its processes for want of memory */
    bool unknown;    /* its shim was gone: the code is made up (137) */
    bool unstarted;  /* it could not be started: the code is made up (128), the message says why */
    bool reset;      /* RestartAllContainers has removed it: the code is made up (137) */
    int64_t finished_ms;
    char message[RUNTIME_MESSAGE_MAX + 1]; /* what it left at terminationMessagePath, as UTF-8; "": nothing */
};

enum runtime_verb {
    RUNTIME_SANDBOX_START,   /* → address */
    RUNTIME_VOLUMES_WRITE,   /* can the pod's volumes be had? With a sandbox: their files, from `data`; containers see the change */
    RUNTIME_SANDBOX_STOP,    /* everything in it is killed; address and cgroup are given back; logs and exits stay */
    RUNTIME_POD_CLEAN,       /* after SANDBOX_STOP: writable layers and volumes; logs and exits stay */
    RUNTIME_POD_REMOVE,      /* after SANDBOX_STOP: state, volumes and logs */
    RUNTIME_IMAGE,           /* → image_id, pulled; status as image.h */
    RUNTIME_CONTAINER_START, /* attempt `attempt` of container `index` → container_id, started_ms */
    RUNTIME_CONTAINER_RESIZE, /* its cgroup gets what the container has by now */
    RUNTIME_POD_LIMITS,       /* what all of them may use together; with `raises_only`, no limit is lowered */
    RUNTIME_CONTAINER_SIGNAL, /* `signal` to its first process, for SIGTERM its image's stop signal; gone already is fine; ERR_TIMEOUT: it may not have got it */
    RUNTIME_CONTAINER_EXEC,   /* `command` beside it → exit_code, output; ERR_TIMEOUT: it was killed after timeout_ms;
                                 ERR_CONNECT: the runtime is down, and nobody knows how it went */
};

#define RUNTIME_OUTPUT_MAX 10240

struct runtime_call {
    enum runtime_verb verb;
    const struct pod *pod;
    size_t index;      /* of the container in pod->containers */
    unsigned attempt;  /* from 0 */
    int signal;
    /* Of SANDBOX_STOP, if another sandbox follows: emptyDir volumes in memory stay, and so does the pod's cgroup, which
     * their pages are charged to. A SANDBOX_STOP without it must precede POD_CLEAN and POD_REMOVE. */
    bool keeps_memory;
    bool trims_logs;  /* of POD_CLEAN: only their last lines stay */
    bool raises_only; /* of POD_LIMITS */
    const struct pod_data *fetched; /* of VOLUMES_WRITE, SANDBOX_START and CONTAINER_START */
    const struct json *edits;       /* of CONTAINER_START: see environment_facts */
    const char *const *command; /* of EXEC; needed during the call only */
    unsigned timeout_ms;        /* of EXEC */
    bool is_hook;               /* of EXEC: children of the command may write to its output after its exit */
    struct metrics *metrics;    /* for operations on volumes; may be NULL */
    /* Posts a warning Event about a volume. False: the caller no longer wants to wait for it. May be NULL. */
    bool (*warn)(void *data, const char *reason, const struct err *why);
    void (*pulling)(void *data); /* of IMAGE: the image must come from a registry. May be NULL */
    void (*done)(struct runtime_call *c, int status, const struct err *why);
    void *data;        /* of the caller */

    char address[ADDRESSES_TEXT_MAX];
    char container_id[160], image_id[80];
    char image_ref[IMAGE_DIGEST_REF_SIZE]; /* by which a registry serves the image; "": not known */
    char user[RUNTIME_USER_MAX]; /* of CONTAINER_START */
    int64_t started_ms;
    bool pulled;
    const char *notice;       /* a literal for a warning event, or NULL. Of SANDBOX_START: what of its DNS settings could not be
                                 done; of CONTAINER_START: what it got unlike its image says */
    bool unstarted;           /* of a failed CONTAINER_START: it is the container's own fault, and the attempt is over */
    size_t skipped_variables; /* of CONTAINER_START: keys of envFrom that cannot be names */
    const struct pod_volume *unpulled; /* of a failed VOLUMES_WRITE: the status is about the image of this volume; or NULL */
    int exit_code;
    struct slice output; /* both its streams, at most RUNTIME_OUTPUT_MAX; valid inside `done` */
    void *impl;        /* of the runtime */
};

/* The streams of a process in a running container while they flow: of a command run beside it, or (attach) its own. Or of a
 * connection to a port of the pod. */
struct runtime_stream {
    const struct pod *pod; /* needed during the start only, like `command` */
    size_t index;
    unsigned attempt;
    const char *const *command; /* NULL: attach */
    unsigned port;              /* of the pod itself, as it sees it on localhost; 0: as above */
    bool input;                 /* its standard input is written to; of attach: where the container has one */
    bool terminal;              /* of a command: it gets one. Attach gets what the container has */
    void (*on_output)(struct runtime_stream *s, bool is_error, struct slice bytes); /* borrowed; never while paused */
    void (*on_drained)(struct runtime_stream *s); /* input_bytes_pending fell to 0 */
    /* Once, not inside a call: the command ended with exit_code, or what was attached to ended (exit_code 0). ERR_UNAVAILABLE:
     * it could not be started, or attached to; the message is the runtime's. ERR_CANCELED. */
    void (*done)(struct runtime_stream *s, int status, const struct err *why);
    void *data; /* of the caller */
    size_t input_bytes_pending;
    int exit_code;
    void *impl; /* of the runtime */
};

/* What was found on disk of an earlier agent. `container` NULL: the sandbox. */
struct runtime_found {
    const char *namespace, *name, *uid;
    enum pod_qos qos;
    const char *address;   /* of the sandbox */
    const char *container, *container_id, *image_id;
    const char *image_ref; /* as of runtime_call; NULL: not known */
    const char *image; /* as the container named it; NULL: not known */
    char user[RUNTIME_USER_MAX];
    unsigned attempt;
    bool running;
    bool needs_new_sandbox; /* it runs, but the runtime can only stop it */
    bool of_earlier_boot; /* of a container: it was started before the host's last boot */
    int64_t started_ms;
    struct runtime_exit exit; /* when not running */
};

struct runtime_events {
    /* A container, or with NULL the sandbox, ended. Never inside a call. */
    void (*ended)(void *arg, const char *uid, const char *container, unsigned attempt, const struct runtime_exit *exit);
    void *arg;
};

struct runtime_ops {
    void (*call)(void *impl, struct runtime_call *c);
    void (*cancel)(void *impl, struct runtime_call *c); /* of an open EXEC, IMAGE or VOLUMES_WRITE: it is ended now; `done` follows */
    void (*stream_start)(void *impl, struct runtime_stream *s);
    void (*stream_write)(struct runtime_stream *s, struct slice bytes); /* copies; lost when nobody reads any more */
    void (*stream_input_end)(struct runtime_stream *s);
    void (*stream_pause)(struct runtime_stream *s, bool paused); /* of output */
    void (*stream_resize)(struct runtime_stream *s, unsigned width, unsigned height);
    void (*stream_cancel)(struct runtime_stream *s); /* its client left: the command or the container goes on */
    /* Once, before any call: tells what an earlier agent left and goes on watching what runs. Pod by pod, sandbox first,
     * attempts in rising order. */
    int (*recover)(void *impl, void (*found)(void *arg, const struct runtime_found *f), void *arg, struct err *reterr);
};

/* Settings of the node that both runtimes apply. */
struct runtime_policy {
    bool limited_swap;  /* LimitedSwap instead of NoSwap */
    bool shares_images; /* every pod may use every image on the node (image_access.h) */
    bool apparmor_default; /* containers without an AppArmor profile get RuntimeDefault, if the host can load it */
    int64_t log_bytes_max; /* of one file of a container's log; 0: the default */
    int log_files;         /* of a container; 0: the default */
};

/* A container's usage as its runtime measures it. */
struct runtime_usage {
    uint64_t at_ms; /* monotonic; 0: not known */
    uint64_t cpu_ns, working_set_bytes, available_bytes, charged_bytes, rss_bytes, page_faults, major_page_faults;
};

struct runtime_layer_usage {
    uint64_t bytes, inodes;
    uint64_t age_ms; /* of the runtime's oldest measurement of any layer */
    bool is_stale; /* the values are older than a few seconds, and new ones have been requested */
};

struct runtime_features {
    bool recursive_read_only; /* mounts can be that */
    bool strict_groups;       /* supplementalGroupsPolicy Strict */
    bool cdi;                 /* it resolves the names of CDI devices itself */
};

struct runtime {
    const struct runtime_ops *ops;
    void *impl;
    const struct runtime_features *features; /* as far as it has reported them; NULL: none */
};

static inline void runtime_call(struct runtime *r, struct runtime_call *c) { r->ops->call(r->impl, c); }
static inline void runtime_cancel(struct runtime *r, struct runtime_call *c) { r->ops->cancel(r->impl, c); }
static inline void runtime_stream_start(struct runtime *r, struct runtime_stream *s) { r->ops->stream_start(r->impl, s); }
/* These after the start and until `done`. */
static inline void runtime_stream_write(struct runtime *r, struct runtime_stream *s, struct slice bytes)
{
    r->ops->stream_write(s, bytes);
}
static inline void runtime_stream_input_end(struct runtime *r, struct runtime_stream *s) { r->ops->stream_input_end(s); }
static inline void runtime_stream_pause(struct runtime *r, struct runtime_stream *s, bool paused)
{
    r->ops->stream_pause(s, paused);
}
static inline void runtime_stream_resize(struct runtime *r, struct runtime_stream *s, unsigned width, unsigned height)
{
    r->ops->stream_resize(s, width, height);
}
static inline void runtime_stream_cancel(struct runtime *r, struct runtime_stream *s) { r->ops->stream_cancel(s); }
static inline int runtime_recover(struct runtime *r, void (*found)(void *arg, const struct runtime_found *f), void *arg,
                                  struct err *reterr)
{
    return r->ops->recover(r->impl, found, arg, reterr);
}

#endif

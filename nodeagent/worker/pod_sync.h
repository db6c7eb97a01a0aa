/* The decision of the node agent: what a pod should be and what it is → the next thing to do. Pure; no I/O, no clock. */
#ifndef NODEAGENT_POD_SYNC_H
#define NODEAGENT_POD_SYNC_H

#include "common/base.h"
#include "nodeagent/host/addresses.h"
#include "nodeagent/worker/pod_resize.h"
#include "nodeagent/pod/pod_spec.h"
#include "nodeagent/runtime/runtime.h"

#define POD_NEVER UINT64_MAX
#define POD_BACKOFF_FIRST_MS 10000
#define POD_BACKOFF_MAX_MS 300000
#define POD_BACKOFF_RESET_MS 600000
#define POD_RETRY_MS 10000 /* after a failure of the node, such as a sandbox without an address; it does not grow */
#define POD_TERM_MS_MIN 2000 /* between TERM and KILL, whatever is left of the grace period */
#define POD_GRACE_MS_MIN 1000 /* of a whole pod, so its preStop hooks always begin */
#define POD_NEW_IMAGE "definition" /* a kill_reason: it is started again whatever the restart policy */
#define POD_NEW_SIZE "resize"      /* the same, of one whose resizePolicy says so */
#define POD_NOT_LIVE "liveness probe" /* kill_reasons that count as a failure, whatever the exit code is */
#define POD_NOT_STARTED "startup probe"
#define POD_ORPHAN_GRACE_MS 2000 /* of a pod whose object is gone */

enum pod_sandbox_state { POD_SANDBOX_NONE, POD_SANDBOX_READY, POD_SANDBOX_ENDED };
enum pod_container_state { POD_CONTAINER_NEW, POD_CONTAINER_RUNNING, POD_CONTAINER_ENDED };

#define POD_RESET_REASON "RestartingAllContainers"
#define POD_RESET_MESSAGE "The container is removed because RestartAllContainers in place"

/* Of all containers together. While those of a pod are resized, they are OPEN: the larger of the old and the new ones. */
enum pod_limits_state { POD_LIMITS_SET, POD_LIMITS_STALE, POD_LIMITS_OPEN };

enum pod_hook_state { POD_HOOK_NONE, POD_HOOK_RUNNING, POD_HOOK_OVER };

/* Doubling delays with a memory: the first failure is retried at once where `first_ms` is 0. */
struct pod_backoff {
    uint64_t delay_ms;    /* before the next try but one */
    uint64_t retry_at_ms; /* monotonic; 0: now */
    uint64_t failed_at_ms;
};
/* After a failure at `now_ms`: the kubelet's 10 s doubling to 300 s. `at_once`: the first retry does not wait. */
void pod_backoff_failed(struct pod_backoff *b, uint64_t now_ms, bool at_once);

struct pod_attempt {
    char container_id[160];
    int64_t started_ms;
    struct runtime_exit exit;
};

/* Most never end: for how they did there is memory only once they have. */
struct pod_observed_container {
    enum pod_container_state state;
    unsigned attempts; /* started so far; the current or last one is attempts - 1 */
    bool image_ready, fetched, term_sent, kill_sent; /* fetched: what its environment needs */
    bool of_earlier_boot;                    /* as in runtime_found; a CRI runtime reports its exit late */
    bool post_starting;                      /* its postStart hook has not succeeded yet */
    bool initialized;                        /* of an init container: those behind it may start in this sandbox, whatever its state is */
    bool started, ready;                     /* as far as its probes say; both hold where it has none */
    uint64_t image_hash;                     /* of the image's name that it was started with; 0: not known */
    uint64_t image_id_hash;                  /* of the runtime's ID of that image; 0: not known */
    struct pod_resources sized;              /* what its cgroup has; without `tree` */
    bool size_unknown;                       /* an earlier agent has not told */
    char kill_reason[64];                    /* why it must end though the pod goes on; "" when it need not */
    int64_t kill_grace_ms;                   /* for that; -1: the pod's */
    enum pod_hook_state pre_stop;
    uint64_t stop_at_ms, term_at_ms;         /* monotonic: when its end began, when TERM was sent */
    uint64_t started_at_ms;                  /* monotonic, 0 when it was found running */
    uint64_t image_at_ms;            /* monotonic: when `image_ready` was last set */
    struct pod_backoff start_backoff, image_backoff;
    char reason[64], message[ERR_MESSAGE_MAX]; /* why it waits; "" when nothing special */
    char container_id[160], image_id[IMAGE_DIGEST_REF_SIZE];
    char user[RUNTIME_USER_MAX];
    int64_t started_ms; /* wall */
    struct runtime_exit *exit; /* of the last attempt that ended; NULL: none has */
    struct pod_attempt *last;  /* the one before the current one; NULL: there was none */
};

struct pod_observed {
    enum pod_sandbox_state sandbox;
    struct pod_backoff sandbox_backoff;
    bool memory_kept; /* the last POD_STOP_SANDBOX had `keeps_memory`, so the pod's end needs another */
    char address[ADDRESSES_TEXT_MAX];
    bool awaits_policies; /* no container may start in this sandbox, because its NetworkPolicies may not be in force yet */
    bool cleaned; /* it has finished, and only its logs and the records of its status are left */
    struct pod_backoff clean_backoff;
    bool removed; /* nothing of it is left on this node */
    bool terminal; /* the API says Succeeded or Failed: never started again */
    const char *imposed_phase; /* another writer made it terminal while it ran; else NULL */
    bool volumes_written;    /* all volumes can be had, for the sandbox to come */
    bool refresh_due;        /* and may be out of date */
    bool has_new_volumes;    /* an ephemeral container is the first to use them, and waits until they are written */
    bool volumes_held;       /* storage drivers have some of them mounted for it */
    uint64_t release_retry_at_ms; /* after they did not take them back */
    uint64_t volumes_retry_at_ms; /* after a failure */
    bool devices_ready;           /* they are allocated and prepared */
    bool devices_assumed;         /* they count as ready only because an earlier agent's sandbox seemed to run */
    bool devices_held;            /* some of them are, and must be released */
    uint64_t devices_retry_at_ms; /* after a failure */
    enum pod_limits_state limits;
    struct pod_resize_state resize;
    bool restarting_all;              /* a rule with RestartAllContainers has matched, and containers are being killed */
    bool halted;                      /* the host goes down: its containers stop, and none starts before the next boot */
    int64_t halt_grace_ms;
    bool expired;  /* the node ends it: activeDeadlineSeconds are over, or `evicted` says why */
    char evicted[ERR_MESSAGE_MAX]; /* why the node does not keep it; "": it does */
    const char *evicted_reason;    /* of its status: "Evicted", "Terminated", "NodeShutdown" */
    bool is_over_own_limit;        /* that is why it was evicted, so it is no disruption */
    int64_t expired_grace_ms;      /* of one that was evicted */
    uint64_t stop_by_ms;           /* monotonic: an eviction ends every grace period then; 0: no limit */
    struct pod_observed_container *containers; /* one for each of the pod, in its order */
};

enum pod_action_kind {
    POD_WAIT,             /* until wait_ms from now, or an event */
    POD_PREPARE_DEVICES,
    POD_WRITE_VOLUMES,    /* fetch, then write */
    POD_START_SANDBOX,
    POD_STOP_SANDBOX,
    POD_GET_IMAGE,        /* of container `index` */
    POD_FETCH,            /* what the environment of container `index` needs */
    POD_START_CONTAINER,
    POD_RESIZE_CONTAINER, /* its cgroup gets what it has been granted */
    POD_SIGNAL_CONTAINER, /* `signal` */
    POD_PRE_STOP,         /* begin the preStop hook of container `index`; its grace period runs from here */
    POD_RESET_ALL,        /* all containers have ended for RestartAllContainers: pod_observe_reset */
    POD_OPEN_LIMITS,      /* of the pod, before its containers are resized */
    POD_SET_LIMITS,       /* and after that */
    POD_RELEASE_DEVICES,
    POD_RELEASE_VOLUMES,  /* storage drivers take back what they have mounted */
    POD_CLEAN,            /* of a finished pod: all files except its logs and status */
    POD_REMOVE,           /* state, volumes and logs */
    POD_CONFIRM,          /* tell the API that it is gone */
    POD_FORGET,           /* gone here and there */
};

struct pod_action {
    enum pod_action_kind kind;
    size_t index;
    int signal;
    bool keeps_memory; /* of POD_STOP_SANDBOX: as in runtime_call */
    uint64_t wait_ms; /* POD_NEVER: only an event changes anything */
};

/* `gone`: the API has no such object (any more). */
struct pod_action pod_sync(const struct pod *p, bool gone, const struct pod_observed *o, uint64_t now_ms);

/* Changes of what is observed; the rest of it is set by the worker. */
void pod_observe_start(const struct pod_container *spec, struct pod_observed_container *c, const struct runtime_call *call,
                       uint64_t now_ms);
void pod_observe_end(struct pod_observed_container *c, const struct runtime_exit *exit, uint64_t now_ms);
void pod_observe_exit(struct pod_observed_container *c, const struct runtime_exit *exit); /* nothing but that */
void pod_observe_last(struct pod_observed_container *c, const struct pod_observed_container *before);
void pod_observed_release(struct pod_observed_container *c);

void pod_observe_initialized(const struct pod *p, struct pod_observed *o); /* before each pod_sync */
void pod_observe_rules(const struct pod *p, struct pod_observed *o);       /* likewise: sets `restarting_all` */
void pod_observe_reset(const struct pod *p, struct pod_observed *o);       /* the pod's containers start from the beginning */
void pod_observe_container_reset(struct pod_observed_container *c);        /* one of them, which has ended */
void pod_observe_sandbox(const struct pod *p, struct pod_observed *o);     /* a new sandbox is initialised anew */
/* A container that does not run and gets another image in `next` forgets its back-offs and the old image. */
void pod_observe_images(const struct pod *p, const struct pod *next, struct pod_observed *o);

bool pod_init_done(const struct pod *p, const struct pod_observed *o);
bool pod_can_restart_all(const struct pod *p); /* a container has a rule with RestartAllContainers */
bool pod_may_restart(const struct pod *p, size_t index, const struct pod_observed_container *c);
/* A container has been stopped for a new image or size, and nothing has kept its successor from starting yet. */
bool pod_is_replacing(const struct pod *p, const struct pod_observed *o);
bool pod_container_is_sized(const struct pod_container *spec, const struct pod_observed_container *c);
bool pod_is_sized(const struct pod *p, const struct pod_observed *o); /* all that run have the limits they were granted */
/* Nothing of it runs, and it was deleted, has expired, or has lost its sandbox and must not be initialized again. */
bool pod_is_abandoned(const struct pod *p, const struct pod_observed *o);
const char *pod_phase(const struct pod *p, const struct pod_observed *o);
bool pod_is_cut_short(const struct pod *p, const struct pod_observed *o); /* it was deleted while it was pending */
bool pod_is_over(const struct pod *p, const struct pod_observed *o); /* it will be Succeeded or Failed, but may still run */
bool pod_is_stopping(const struct pod *p, const struct pod_observed *o); /* it is deleted, halted or over */
bool pod_has_sandbox_remains(const struct pod_observed *o); /* a sandbox, or the memory that is kept for the next one */
bool pod_has_running_container(const struct pod *p, const struct pod_observed *o);
/* It is over, and its containers and sandbox have stopped. Only then does it get its final phase, give up its claims
 * and lose its files. */
bool pod_is_finished(const struct pod *p, const struct pod_observed *o);
/* It is over, and also a later agent will not start it. A static pod that the node has stopped runs after the next boot. */
bool pod_is_over_for_good(const struct pod *p, const struct pod_observed *o);

#endif

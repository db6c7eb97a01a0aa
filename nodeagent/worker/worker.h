/* The inside of a pod worker, for pod_worker.c and its parts. pod_worker.c takes each action from pod_sync and hands it
 * to a part. The part records the result in `observed`, which is the input of the next decision. */
#ifndef NODEAGENT_WORKER_WORKER_H
#define NODEAGENT_WORKER_WORKER_H

#include "common/base.h"
#include "nodeagent/worker/pod_worker.h"
#include "nodeagent/worker/worker_certificates.h"
#include "nodeagent/worker/worker_cleanup.h"
#include "nodeagent/worker/worker_containers.h"
#include "nodeagent/worker/worker_data.h"
#include "nodeagent/worker/worker_devices.h"
#include "nodeagent/worker/worker_events.h"
#include "nodeagent/worker/worker_found.h"
#include "nodeagent/worker/worker_hooks.h"
#include "nodeagent/worker/worker_images.h"
#include "nodeagent/worker/worker_policies.h"
#include "nodeagent/worker/worker_resize.h"
#include "nodeagent/worker/worker_sandbox.h"
#include "nodeagent/worker/worker_status.h"
#include "nodeagent/worker/worker_volumes.h"

#define API_RETRY_MS 1000

enum worker_state { WORKER_IDLE, WORKER_ACTING, WORKER_OVER, WORKER_STATE_COUNT };

struct pod_worker {
    const struct pod_worker_options *o;
    char *uid;
    enum worker_state state;
    struct pod *pod, *next; /* `next` replaces `pod` between two actions */
    bool gone, closing, told_unsupported;
    int64_t active_since_ms; /* from pod_age_since_ms */
    bool is_starting;        /* the pod is new, and has not run yet */
    struct pod_observed observed;

    struct pod_action action;
    struct runtime_call call;
    struct runtime_exit *early_exit; /* what `call` starts has exited before the call returned; else NULL */
    uint64_t called_ms;
    struct kube_call confirm;

    struct worker_certificates certificates;
    struct worker_cleanup cleanup;
    struct worker_data data;
    struct devices_call devices;
    struct worker_failure failure;
    struct worker_found found;
    struct worker_hooks hooks;
    struct worker_images images;
    struct worker_policies policies;
    struct probes *probes;
    struct worker_status status;
    struct worker_volumes volumes;

    struct timer timer;
    struct deferred deferred;
    void (*closed)(void *arg);
    void *closed_arg;
};

uint64_t worker_now_ms(struct pod_worker *w);
void worker_move(struct pod_worker *w, enum worker_state to);
void worker_wake(struct pod_worker *w);         /* worker_step follows, outside this call */
void worker_step(struct pod_worker *w);         /* starts the next action, if the worker is idle */
void worker_call_runtime(struct pod_worker *w); /* for `action` */
void worker_check_closed(struct pod_worker *w); /* may free the worker */
bool worker_is_stopped_by_node(const struct pod_worker *w);
void worker_notify_ended(struct pod_worker *w);
uint64_t worker_check_deadline(struct pod_worker *w);
struct pod_observed_container *worker_container(struct pod_worker *w, const char *name); /* NULL: no such container */
const struct pod *worker_newest_pod(const struct pod_worker *w);

#endif

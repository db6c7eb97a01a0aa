/* The driver of pod_sync.
 *
 *              action
 *   IDLE ──────────────▶ ACTING        one runtime or API call in flight
 *    │ ▲───────────────────┘ done
 *    │ POD_FORGET, close
 *    ▼
 *   OVER
 *
 * The status is written beside that, one call in flight, whenever what it would say has changed. */
#include "common/base.h"
#include "nodeagent/worker/pod_worker.h"

#include <signal.h>
#include <stdio.h>

#include "common/kube/client/deletion.h"
#include "common/kube/condition.h"
#include "common/kube/fields.h"
#include "common/kube/path.h"
#include "common/map.h"
#include "common/mem.h"
#include "nodeagent/image/credential_providers.h"
#include "nodeagent/image/credentials.h"
#include "nodeagent/worker/handler.h"
#include "nodeagent/worker/pod_age.h"
#include "nodeagent/worker/pod_metrics.h"
#include "nodeagent/worker/pod_outcome.h"
#include "nodeagent/worker/pod_recall.h"
#include "nodeagent/worker/pod_status.h"
#include "nodeagent/worker/probes.h"
#include "nodeagent/volume/local_resize.h"
#include "nodeagent/volume/volume_claim.h"
#include "nodeagent/volume/volumes.h"

#define API_RETRY_MS 1000
#define REPLACEMENT_MS 5000 /* after this, the status shows that a replaced container has no successor yet */
#define LAST_STATUS_TRIES 10 /* then a pod is deleted without its final status */
#define HOOK_MS_MAX (24 * 24 * 3600 * 1000) /* a kubelet has no limit; this one fits a timer */
#define RETIRE_MS 1000
#define SPACE_RETURN_MS 5000 /* containerd and some file systems free space in the background */
#define CONFIG_RETRY_MS 5000  /* a container that cannot be configured: whoever makes the missing object is waited for */
#define RESIZE_RETRY_MS 5000  /* others may have made room, or the kernel takes it now */
#define VOLUMES_RETRY_MS 3000
#define ATTACH_WAIT_MS 123000 /* the kubelet's */
#define DEVICES_RETRY_MS 3000
#define VOLUMES_REFRESH_MS 45000 /* how old files of ConfigMaps, Secrets and tokens get */
#define FOUND_MAX (POD_CONTAINERS_MAX * 2)
#define REASON_SHOWN_MS 1000 /* ErrImagePull and RunContainerError are seen before they turn into a back-off */

enum worker_state { WORKER_IDLE, WORKER_ACTING, WORKER_OVER, WORKER_STATE_COUNT };

static const bool moves[WORKER_STATE_COUNT][WORKER_STATE_COUNT] = {
    [WORKER_IDLE] = {[WORKER_ACTING] = true, [WORKER_OVER] = true},
    [WORKER_ACTING] = {[WORKER_IDLE] = true},
};

struct found {
    char *container;
    struct pod_observed_container as;
};

/* The lifecycle hook of one container: preStop takes the place of a postStart that still runs. */
struct hook {
    struct pod_worker *worker;
    size_t index;
    bool stopping, pending; /* preStop, not postStart; pending: begins when the one before is through */
    struct handler handler;
};

struct pod_worker {
    const struct pod_worker_options *o;
    char *uid;
    char *mirror; /* uid of what the API shows in place of a static pod; NULL: nothing yet */
    enum worker_state state;
    struct pod *pod, *next; /* `next` replaces `pod` between two actions */
    bool gone, closing, told_unsupported;
    bool has_final_record; /* its outcome is on disk with its status */
    uint64_t freeing_since_ms, freed_at_ms; /* of its memory and files, once it is over; the former is POD_NEVER before */
    struct pod_observed observed;
    struct found *found; /* grows to FOUND_MAX */
    size_t found_count;
    bool found_sandbox, found_ready;
    enum pod_qos found_qos;
    char *found_namespace, *found_name;
    struct pod_action action;
    struct runtime_call call;
    struct runtime_exit *early_exit; /* of the sandbox or container that `call` starts, if it was reported first; else NULL */
    uint64_t called_ms;
    struct kube_call confirm, write;
    bool writing;
    bool replacing; /* pod_is_replacing, at the last look */
    unsigned last_tries; /* failed writes of the status of a deleted pod */
    char *written; /* the status last accepted */
    struct pod_status_mark stored; /* from the response to it */
    bool was_replaced; /* another write has changed the status at least once */
    bool may_be_stale; /* it began with a terminating pod, and has written nothing: see status_send */
    struct buf sending;
    int64_t accepted_ms;
    int64_t active_since_ms; /* see pod_age.h */
    bool is_starting;        /* it is new, and has not run yet */
    char *unpulled;          /* the image of a volume that the containers wait for; NULL: none */
    struct pod_data *fetched; /* NULL before the first fetch */
    struct pod_fetch fetch;
    bool fetching;
    uint64_t fresh_until_ms; /* data for which a new pod had to wait also serves its first container until then */
    bool has_credentials; /* they were fetched for the pull that comes now */
    struct csi_call csi;
    bool asking_drivers;
    bool lacks_new_volume; /* in this write of volumes, which goes on so that the others stay current */
    uint64_t attach_limit_ms; /* since when the node's limit has kept a volume from being attached; 0: it does not */
    struct devices_call devices;
    struct local_resize *resize; /* NULL: none is running */
    struct timer refresh_timer;
    struct pod_backoff mount_told; /* how often people hear of `mount_trouble` */
    char mount_trouble[ERR_MESSAGE_MAX];
    struct probes *probes;
    struct hook *hooks; /* one for each container */
    struct timer timer, write_timer;
    struct deferred deferred;
    void (*closed)(void *arg);
    void *closed_arg;
};

static void step(struct pod_worker *w);
static void status_write(struct pod_worker *w);

static uint64_t now_ms(struct pod_worker *w) { return clock_monotonic_ms(&w->o->env->clock); }

static void move(struct pod_worker *w, enum worker_state to)
{
    ASSERT(moves[w->state][to]);
    w->state = to;
}

static void wake(struct pod_worker *w) { loop_defer(&w->o->env->loop, &w->deferred); }

/* --- events --- */

static struct events_subject subject_of(struct pod_worker *w, const char *container, char *path, size_t path_size)
{
    struct events_subject s = {"Pod", w->pod->namespace, w->pod->name, w->pod->uid, NULL};
    if (container != NULL) {
        const char *list = "containers";
        for (size_t i = 0; i < w->pod->container_count; i++)
            if (strcmp(w->pod->containers[i].name, container) == 0)
                list = i < w->pod->init_count ? "initContainers" : i < w->pod->own_count ? "containers" : "ephemeralContainers";
        (void)snprintf(path, path_size, "spec.%s{%s}", list, container);
        s.field_path = path;
    }
    return s;
}

#define tell(w, container, warning, reason, ...)                                                   \
    do {                                                                                           \
        char path_[320];                                                                           \
        struct events_subject subject_ = subject_of(w, container, path_, sizeof path_);            \
        if (!(w)->closing)                                                                         \
            events_post((w)->o->events, &subject_, warning, reason, __VA_ARGS__);                  \
    } while (0)

/* --- status --- */

static void on_write_timer(struct timer *t)
{
    struct pod_worker *w = container_of(t, struct pod_worker, write_timer);
    status_write(w);
    if (w->action.kind == POD_CONFIRM) /* there may be nothing left to write */
        wake(w);
}

static bool handlers_idle(const struct pod_worker *w)
{
    for (size_t i = 0; w->hooks != NULL && i < w->pod->own_count; i++)
        if (w->hooks[i].handler.open)
            return false;
    return probes_idle(w->probes);
}

static void handlers_stop(struct pod_worker *w)
{
    probes_stop(w->probes);
    for (size_t i = 0; w->hooks != NULL && i < w->pod->own_count; i++) {
        w->hooks[i].pending = false;
        handler_cancel(&w->hooks[i].handler);
    }
}

static void check_closed(struct pod_worker *w)
{
    if (!w->closing || w->writing || w->state == WORKER_ACTING || w->closed == NULL || !handlers_idle(w))
        return;
    void (*closed)(void *arg) = w->closed;
    w->closed = NULL;
    closed(w->closed_arg);
}

static bool is_stopped_by_node(const struct pod_worker *w) { return w->observed.evicted[0] != '\0' || w->observed.halted; }

static void told_or_ended(struct pod_worker *w)
{
    if (is_stopped_by_node(w) && !w->closing)
        w->o->ended(w->o->arg);
}

static const struct json *newest_object(const struct pod_worker *w) { return w->next != NULL ? w->next->tree : w->pod->tree; }

/* The control plane marks the pods of an unreachable node, and a write that was given up can arrive after a later one. */
static void forget_replaced_status(struct pod_worker *w)
{
    if (w->written == NULL || w->writing || w->closing || w->pod->is_static ||
        !pod_status_is_replaced(newest_object(w), w->stored))
        return;

    mem_free(w->written);
    w->written = NULL;
    if (w->was_replaced && !timer_armed(&w->write_timer)) /* the other writer may do the same */
        loop_timer_start(&w->o->env->loop, &w->write_timer, API_RETRY_MS);
    w->was_replaced = true;
}

static void on_written(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct pod_worker *w = call->data;
    w->writing = false;
    const bool was_stale = w->may_be_stale && status == ERR_CONFLICT;
    if (status < 0 && w->action.kind == POD_CONFIRM)
        w->last_tries = status == ERR_NOT_FOUND ? LAST_STATUS_TRIES : w->last_tries + 1;
    if (status == 0) {
        w->may_be_stale = false;
        mem_free(w->written);
        w->written = mem_slice_dup(buf_slice(&w->sending));
        buf_release(&w->sending); /* it has room for more, and pods are many */
        w->stored = pod_status_mark(body);
    }

    forget_replaced_status(w);
    if (status == 0) {
        status_write(w);
    } else if (was_stale || (status != ERR_NOT_FOUND && status != ERR_CANCELED && status != ERR_CONFLICT)) {
        log_warn(w->o->env->log, "cannot update the status of a pod; retrying", "pod=%s/%s why=%s", w->pod->namespace,
                 w->pod->name, why->message);
        loop_timer_start(&w->o->env->loop, &w->write_timer, API_RETRY_MS);
    }
    if ((w->state == WORKER_OVER || w->action.kind == POD_CONFIRM) && !w->closing)
        wake(w);
    told_or_ended(w);
    check_closed(w);
}

/* Transition times must not move because a status is built again: what was written last is the base. */
static const struct json *previous_status(struct pod_worker *w, struct json_doc *d)
{
    struct json *body;
    if (w->written != NULL && json_parse(d, slice_str(w->written), &body, NULL) == 0)
        return json_get(body, "status");
    return json_get(newest_object(w), "status");
}

static struct json *status_of(struct pod_worker *w, struct json_doc *d)
{
    struct pod_status_options o = {
        .pod = w->pod,
        .observed = &w->observed,
        .features = w->o->runtime->features,
        .device_health = devices_health(w->o->devices, w->pod, d),
        .host_ip = w->o->host_ip,
        .now_ms = clock_wall_ms(&w->o->env->clock),
        .accepted_ms = w->accepted_ms,
        .previous = previous_status(w, d),
    };
    return pod_status_build(&o, d);
}

static void status_build(struct pod_worker *w, struct buf *out)
{
    struct json_doc *d = json_doc_new();
    struct json *body = json_new_object(d);
    json_set_str(d, json_ensure_object(d, body, "metadata"), "uid", w->pod->is_static ? w->mirror : w->uid);
    json_set(d, body, "status", status_of(w, d));
    json_print(body, out);
    json_doc_free(d);
}

/* A lagging watch can show a version from before the end of an earlier worker. This one then finds no containers, and
 * would replace the final phase with Failed. */
static void status_send(struct pod_worker *w, const char *path)
{
    struct json_doc *d = json_doc_new();
    struct json *body = NULL;
    struct buf patch = {0};

    if (json_parse(d, buf_slice(&w->sending), &body, NULL) == 0) {
        pod_status_to_patch(d, json_get(body, "status"));
        if (w->may_be_stale)
            json_set_string(d, json_get(body, "metadata"), "resourceVersion",
                            json_string_at(newest_object(w), "metadata.resourceVersion"));
        json_print(body, &patch);
        kube_patch(w->o->client, &w->write, path, KUBE_PATCH_STRATEGIC, buf_slice(&patch));
    } else { /* a runtime's message is not UTF-8, which the API server decides on */
        kube_patch(w->o->client, &w->write, path, KUBE_PATCH_MERGE, buf_slice(&w->sending));
    }

    buf_release(&patch);
    json_doc_free(d);
}

/* A kubelet stops a container and starts its successor between two writes, so that the pod stays Ready. */
static void hold_status_while_replacing(struct pod_worker *w)
{
    if (w->closing || w->pod == NULL || w->replacing == (!w->gone && pod_is_replacing(w->pod, &w->observed)))
        return;
    w->replacing = !w->replacing;
    if (w->replacing)
        loop_timer_start(&w->o->env->loop, &w->write_timer, REPLACEMENT_MS);
    else
        loop_timer_stop(&w->o->env->loop, &w->write_timer);
}

static void status_write(struct pod_worker *w)
{
    hold_status_while_replacing(w);
    if (w->writing || w->closing || w->gone || w->pod == NULL || w->observed.terminal || timer_armed(&w->write_timer) ||
        (w->pod->is_static && w->mirror == NULL) || (w->may_be_stale && pod_status_is_final(newest_object(w))))
        return;
    buf_reset(&w->sending);
    status_build(w, &w->sending);
    if (w->written != NULL && slice_is(buf_slice(&w->sending), w->written)) {
        buf_release(&w->sending);
        return;
    }
    char *path = kube_path("/api/v1/namespaces/%s/pods/%s/status", w->pod->namespace, w->pod->name);
    w->writing = true;
    w->write = (struct kube_call){.done = on_written, .data = w};
    status_send(w, path);
    mem_free(path);
}

/* --- finished pods --- */

static int outcome_record(struct pod_worker *w, struct err *reterr)
{
    if (w->has_final_record || !pod_is_over_for_good(w->pod, &w->observed))
        return 0;

    struct json_doc *d = json_doc_new();
    const struct json *status = w->action.kind == POD_CLEAN ? status_of(w, d) : NULL;
    const int rv = pod_outcome_record(w->pod, &w->observed, status, w->o->root, reterr);

    w->has_final_record = rv == 0 && status != NULL;
    json_doc_free(d);
    return rv;
}

/* On a full disk, the record succeeds only after the clean-up. */
static void cleaned_up(struct pod_worker *w, int status, const struct err *why)
{
    struct err err;
    const int recorded = outcome_record(w, &err);
    if (w->freed_at_ms == 0)
        w->freed_at_ms = now_ms(w) + SPACE_RETURN_MS;

    w->observed.cleaned = status == 0 && recorded == 0;
    if (w->observed.cleaned)
        return;

    const char *message = status < 0 ? why->message : err.message;
    pod_backoff_failed(&w->observed.clean_backoff, now_ms(w), false);
    log_warn(w->o->env->log, "cannot clean up after a finished pod; retrying later", "uid=%s why=%s", w->uid, message);
    tell(w, NULL, true, "FailedCleanUp", "Cannot clean up after the pod: %s", message);
}

static void freeing_observe(struct pod_worker *w)
{
    const struct pod_observed *o = &w->observed;
    const bool is_freeing = o->evicted[0] != '\0' || (pod_worker_is_over(w) && !pod_has_running_container(w->pod, o));
    if (is_freeing && !o->cleaned)
        w->freeing_since_ms = MIN(w->freeing_since_ms, now_ms(w));
}

static bool has_nothing_left_to_do(const struct pod_worker *w)
{
    const struct pod_observed *o = &w->observed;
    return o->cleaned && !o->volumes_held && !o->devices_held && !w->gone && !w->pod->deleting && !w->pod->is_static &&
           pod_status_is_final(w->pod->tree);
}

static bool may_retire(struct pod_worker *w)
{
    const bool is_idle = w->state == WORKER_IDLE && w->next == NULL && !w->writing && !timer_armed(&w->write_timer);
    return is_idle && handlers_idle(w) && has_nothing_left_to_do(w) && now_ms(w) >= w->freed_at_ms;
}

/* --- probes --- */

/* It is told once and ended by pod_sync. */
static void must_end(struct pod_worker *w, size_t index, const char *reason, int64_t grace_ms)
{
    struct pod_observed_container *c = &w->observed.containers[index];
    (void)snprintf(c->kill_reason, sizeof c->kill_reason, "%s", reason);
    c->kill_grace_ms = grace_ms;
}

static void on_probed(void *arg, size_t index, enum pod_probe_kind kind, enum probe_result result, bool ok, const char *message)
{
    struct pod_worker *w = arg;
    struct pod_observed_container *c = &w->observed.containers[index];
    const struct pod_container *spec = &w->pod->containers[index];
    if (c->state != POD_CONTAINER_RUNNING) /* it ended meanwhile */
        return;
    if (!ok)
        tell(w, spec->name, true, "Unhealthy", "%s probe failed: %s", pod_probe_text(kind), message);
    else if (message[0] != '\0')
        tell(w, spec->name, true, "ProbeWarning", "%s probe warning: %s", pod_probe_text(kind), message);
    if (result == PROBE_UNDECIDED)
        return;
    if (kind == POD_PROBE_READINESS)
        c->ready = result == PROBE_SUCCESS;
    else if (result == PROBE_FAILURE)
        must_end(w, index, kind == POD_PROBE_LIVENESS ? POD_NOT_LIVE : POD_NOT_STARTED, spec->probes[kind].grace_ms);
    else
        c->started = true;
    wake(w);
}

static void on_probes_idle(void *arg)
{
    struct pod_worker *w = arg;
    if (w->state == WORKER_OVER && !w->closing)
        wake(w);
    check_closed(w);
}

/* --- hooks --- */

static void hook_run(struct hook *h)
{
    struct pod_worker *w = h->worker;
    const struct pod_container *spec = &w->pod->containers[h->index];
    struct handler_options o = {
        .env = w->o->env,
        .runtime = w->o->runtime,
        .pod = w->pod,
        .index = h->index,
        .attempt = w->observed.containers[h->index].attempts - 1,
        .address = w->observed.address,
        .is_hook = true,
        .what = h->stopping ? &spec->pre_stop : &spec->post_start,
        .timeout_ms = h->stopping ? (unsigned)MIN(MAX(w->pod->grace_ms, 1000), HOOK_MS_MAX) : HOOK_MS_MAX,
    };
    h->pending = false;
    handler_start(&h->handler, &o);
}

static void on_hook(struct handler *handler, bool ok, const char *message)
{
    struct hook *h = handler->data;
    struct pod_worker *w = h->worker;
    const struct pod_container *spec = &w->pod->containers[h->index];
    struct pod_observed_container *c = &w->observed.containers[h->index];
    if (h->pending) {
        hook_run(h);
        return;
    }
    if (!ok && !handler->canceled)
        tell(w, spec->name, true, h->stopping ? "FailedPreStopHook" : "FailedPostStartHook", "%s failed: %s",
             h->stopping ? "PreStopHook" : "PostStartHook", message);
    if (h->stopping)
        c->pre_stop = POD_HOOK_OVER;
    else if (!ok && !handler->canceled && c->state == POD_CONTAINER_RUNNING)
        must_end(w, h->index, "PostStartHook", -1);
    c->post_starting = false;
    wake(w);
    check_closed(w);
}

static void hook_begin(struct pod_worker *w, size_t index, bool stopping)
{
    if (w->hooks == NULL)
        w->hooks = mem_zalloc(w->pod->own_count * sizeof *w->hooks);
    struct hook *h = &w->hooks[index];
    h->worker = w;
    h->index = index;
    h->stopping = stopping;
    h->handler.done = on_hook;
    h->handler.data = h;
    h->pending = h->handler.open;
    if (h->pending)
        handler_cancel(&h->handler);
    else
        hook_run(h);
}

/* --- results of actions --- */

static void wait_reason(struct pod_observed_container *c, const char *reason, const char *message)
{
    (void)snprintf(c->reason, sizeof c->reason, "%s", reason);
    (void)snprintf(c->message, sizeof c->message, "%s", message);
}

static void sandbox_started(struct pod_worker *w, int status, const struct err *why)
{
    /* A mistake in the pod, or a missing handler, says nothing about the node's health. */
    if (status == 0 || (status != ERR_CANCELED && status != ERR_INVALID && w->pod->runtime_class == NULL))
        w->o->sandbox_tried(w->o->arg, w->uid, status < 0 ? why : NULL);
    if (status < 0) {
        pod_backoff_failed(&w->observed.sandbox_backoff, now_ms(w), false);
        w->observed.sandbox = POD_SANDBOX_ENDED; /* what stands of it is cleared away first */
        tell(w, NULL, true, "FailedCreatePodSandBox", "Failed to create pod sandbox: %s", why->message);
        return;
    }
    w->observed.sandbox = POD_SANDBOX_READY;
    w->observed.limits = POD_LIMITS_SET;
    w->observed.refresh_due |= local_resize_is_due(w->pod, w->fetched);
    w->observed.sandbox_backoff = (struct pod_backoff){0};
    if (w->call.notice != NULL)
        tell(w, NULL, true, "DNSConfigForming", "%s", w->call.notice);
    (void)snprintf(w->observed.address, sizeof w->observed.address, "%s", w->call.address);
    pod_observe_sandbox(w->pod, &w->observed);
    pod_age_record(w->pod, w->o->root, w->o->boot_id, w->active_since_ms);
}

static void sandbox_stopped(struct pod_worker *w, int status, const struct err *why)
{
    if (status < 0) {
        log_warn(w->o->env->log, "cannot stop a pod sandbox; retrying later", "uid=%s why=%s", w->uid, why->message);
        tell(w, NULL, true, "FailedKillPod", "Cannot stop the pod's sandbox: %s", why->message);
        pod_backoff_failed(&w->observed.sandbox_backoff, now_ms(w), false);
        return;
    }
    w->observed.sandbox = POD_SANDBOX_NONE;
    w->observed.volumes_written = false;
}

static const char *pull_reason(int status, enum pod_pull policy)
{
    return status == ERR_INVALID ? "InvalidImageName" : status == ERR_NOT_FOUND && policy == POD_PULL_NEVER ? "ErrImageNeverPull" : "ErrImagePull";
}

static void image_got(struct pod_worker *w, int status, const struct err *why)
{
    const struct pod_container *spec = &w->pod->containers[w->action.index];
    struct pod_observed_container *c = &w->observed.containers[w->action.index];
    if (status == 0) {
        c->image_ready = true;
        c->image_backoff = (struct pod_backoff){0};
        c->reason[0] = c->message[0] = '\0';
        tell(w, spec->name, false, "Pulled",
             w->call.pulled ? "Successfully pulled image \"%s\"" : "Container image \"%s\" already present on machine and can be accessed by the pod", spec->image);
        return;
    }
    if (status == ERR_CANCELED)
        return;
    pod_backoff_failed(&c->image_backoff, now_ms(w), false);
    wait_reason(c, pull_reason(status, spec->pull), why->message);
    bool pulling = strncmp(why->message, "failed to pull", 14) == 0; /* a sentence of its own */
    tell(w, spec->name, true, "Failed", "%s%s", pulling ? "F" : "Error: ", why->message + (pulling ? 1 : 0));
}

/* The runtime refused it: an attempt like one that ended at once. */
static void container_refused(struct pod_worker *w, const struct err *why)
{
    const struct pod_container *spec = &w->pod->containers[w->action.index];
    struct pod_observed_container *c = &w->observed.containers[w->action.index];
    struct runtime_exit exit = {.code = RUNTIME_UNSTARTED_CODE, .unstarted = true, .finished_ms = w->call.started_ms};
    (void)snprintf(exit.message, sizeof exit.message, "%s", why->message);
    pod_observe_last(c, c);
    pod_observe_start(spec, c, &w->call, now_ms(w));
    pod_observe_end(c, &exit, now_ms(w));
    pod_metrics_container_ended(w->o->metrics, spec, &exit);
    if (pod_may_restart(w->pod, w->action.index, c))
        wait_reason(c, "RunContainerError", why->message);
    tell(w, spec->name, true, "Failed", "Error: %s", why->message);
}

static void drop_services(const struct pod_worker *w, struct pod_data *d)
{
    for (size_t i = 0; i < w->pod->container_count; i++)
        if (w->observed.containers[i].fetched) /* it starts next */
            return;
    pod_data_drop_services(d);
}

static void start_observe(struct pod_worker *w)
{
    if (!w->is_starting || strcmp(pod_phase(w->pod, &w->observed), "Running") != 0)
        return;
    w->is_starting = false;
    metric_observe_ms(w->o->start_seconds, now_ms(w) - (uint64_t)w->active_since_ms);
}

static void container_started(struct pod_worker *w, int status, const struct err *why)
{
    const struct pod_container *spec = &w->pod->containers[w->action.index];
    struct pod_observed_container *c = &w->observed.containers[w->action.index];
    if (status == 0) {
        pod_observe_last(c, c);
        pod_observe_start(spec, c, &w->call, now_ms(w));
        c->post_starting = spec->post_start.kind != POD_HANDLER_NONE;
        start_observe(w);
        tell(w, spec->name, false, "Created", "Container created");
        tell(w, spec->name, false, "Started", "Container started");
        if (w->call.notice != NULL)
            tell(w, spec->name, true, "ImageSettingChanged", "%s", w->call.notice);
        if (w->call.skipped_variables > 0)
            tell(w, spec->name, true, "InvalidEnvironmentVariableNames",
                 "%zu keys from envFrom were skipped since they are considered invalid environment variable names",
                 w->call.skipped_variables);
        if (c->post_starting)
            hook_begin(w, w->action.index, false);
        return;
    }
    if (c->attempts == 0 && status != ERR_CANCELED)
        pod_metrics_container_not_started(w->o->metrics, w->pod);
    if (w->call.unstarted && w->action.kind == POD_START_CONTAINER) {
        container_refused(w, why);
        return;
    }
    bool config = status == ERR_INVALID;
    c->fetched = false;
    if (config)
        c->start_backoff.retry_at_ms = now_ms(w) + CONFIG_RETRY_MS;
    else
        pod_backoff_failed(&c->start_backoff, now_ms(w), false);
    wait_reason(c, config ? "CreateContainerConfigError" : "CreateContainerError", why->message);
    tell(w, spec->name, true, "Failed", "Error: %s", why->message);
}

static void signalled(struct pod_worker *w, int status, const struct err *why)
{
    struct pod_observed_container *c = &w->observed.containers[w->action.index];
    if (status < 0)
        log_warn(w->o->env->log, "cannot send a signal to a container", "uid=%s why=%s", w->uid, why->message);
    if (status == ERR_TIMEOUT) /* it is sent again: nothing else would end the container */
        return;
    c->kill_sent = w->action.signal == SIGKILL;
    if (!c->term_sent) {
        c->term_sent = true;
        c->term_at_ms = now_ms(w);
        if (c->stop_at_ms == 0)
            c->stop_at_ms = c->term_at_ms;
    }
}

static void resize_tell(struct pod_worker *w, const char *reason, const char *what, const char *error)
{
    const bool is_pending = strcmp(reason, "ResizeDeferred") == 0 || strcmp(reason, "ResizeInfeasible") == 0;
    struct buf text = {0};
    pod_resize_describe(w->pod, is_pending, is_pending ? w->pod->generation : w->observed.resizing_generation, error, &text);
    tell(w, NULL, *error != '\0', reason, "Pod resize %s: %s", what, text.data);
    buf_release(&text);
}

static void resize_error_clear(struct pod_worker *w)
{
    mem_free(w->observed.resize_error);
    w->observed.resize_error = NULL;
}

/* The message has the current memory usage. Only the first is reported, or each retry would write the status. */
static void resize_failed(struct pod_worker *w, const struct err *why)
{
    w->observed.resize_retry_at_ms = now_ms(w) + RESIZE_RETRY_MS;
    if (w->observed.resize_error != NULL)
        return;
    w->observed.resizing = true;
    w->observed.resize_error = mem_strdup(why->message);
    resize_tell(w, "ResizeError", "error", why->message);
}

static void limits_changed(struct pod_worker *w, int status, const struct err *why)
{
    const bool opening = w->action.kind == POD_OPEN_LIMITS;
    if (status < 0)
        resize_failed(w, why);
    if (status == 0 || opening) /* if they stand in the way, the containers' will be refused */
        w->observed.limits = opening ? POD_LIMITS_OPEN : POD_LIMITS_SET;
}

static void container_resized(struct pod_worker *w, int status, const struct err *why)
{
    struct pod_observed_container *c = &w->observed.containers[w->action.index];
    if (status < 0) {
        resize_failed(w, why);
        return;
    }
    c->sized = pod_container_limits(&w->pod->containers[w->action.index]);
    c->size_unknown = false;
    resize_error_clear(w);
}

/* Volumes and devices are tried again sooner than people want to hear of them. */
static void failure_tell(struct pod_worker *w, const char *reason, const struct err *why)
{
    if (strcmp(w->mount_trouble, why->message) != 0)
        w->mount_told = (struct pod_backoff){0};
    if (now_ms(w) < w->mount_told.retry_at_ms)
        return;
    (void)snprintf(w->mount_trouble, sizeof w->mount_trouble, "%s", why->message);
    pod_backoff_failed(&w->mount_told, now_ms(w), false);
    tell(w, NULL, true, reason, "%s", why->message);
}

static bool on_volume_warning(void *data, const char *reason, const struct err *why)
{
    struct pod_worker *w = data;
    const struct pod *newest = w->next != NULL ? w->next : w->pod;
    failure_tell(w, reason, why);
    return !w->closing && !w->gone && !newest->deleting && !is_stopped_by_node(w);
}

/* Pods wait for their volumes; where files only are out of date, what stands is kept and tried again. */
static void volumes_written(struct pod_worker *w, int status, const struct err *why)
{
    if (status == 0 && w->lacks_new_volume)
        status = ERR_CANCELED; /* the failure has its Event already */
    w->observed.refresh_due = false;
    w->observed.has_new_volumes &= status < 0;
    w->observed.volumes_written = status == 0 || w->observed.volumes_written;
    if (status == 0)
        w->mount_trouble[0] = '\0';
    if (status < 0) {
        w->observed.volumes_retry_at_ms = now_ms(w) + VOLUMES_RETRY_MS;
        if (status != ERR_CANCELED)
            failure_tell(w, "FailedMount", why);
    }
    loop_timer_start(&w->o->env->loop, &w->refresh_timer, VOLUMES_REFRESH_MS);
}

/* The sandbox mounts image volumes, so all containers wait for a volume's image as they would for their own. */
static void volume_images_got(struct pod_worker *w, int status, const struct err *why)
{
    const struct pod_volume *failed = status == ERR_CANCELED ? NULL : w->call.unpulled;
    for (size_t i = 0; i < w->pod->own_count; i++) {
        struct pod_observed_container *c = &w->observed.containers[i];
        if (failed != NULL) {
            pod_backoff_failed(&c->image_backoff, now_ms(w), false);
            wait_reason(c, pull_reason(status, failed->pull), why->message);
        } else if (w->unpulled != NULL) {
            c->image_backoff = (struct pod_backoff){0};
            wait_reason(c, "", "");
        }
    }
    mem_free(w->unpulled);
    w->unpulled = failed == NULL ? NULL : mem_strdup(failed->path);
}

static void on_refresh(struct timer *t)
{
    struct pod_worker *w = container_of(t, struct pod_worker, refresh_timer);
    w->observed.refresh_due = w->pod->volume_count > 0;
    wake(w);
}

static void take_early_exit(struct pod_worker *w, const char *container)
{
    if (w->early_exit != NULL)
        pod_worker_ended(w, container, w->call.attempt, w->early_exit);
    mem_free(w->early_exit);
    w->early_exit = NULL;
}

static void on_called(struct runtime_call *call, int status, const struct err *why)
{
    struct pod_worker *w = call->data;
    metric_observe_ms(w->o->action_seconds, clock_monotonic_ms(&w->o->env->clock) - w->called_ms);
    move(w, WORKER_IDLE);
    json_doc_free(w->devices.doc);
    w->devices = (struct devices_call){0};
    switch (w->action.kind) {
    case POD_WRITE_VOLUMES:
        volumes_written(w, status, why);
        volume_images_got(w, status, why);
        break;
    case POD_START_SANDBOX:
        pod_metrics_sandbox_tried(w->o->metrics, w->pod, status < 0 && status != ERR_CANCELED);
        sandbox_started(w, status, why);
        take_early_exit(w, NULL);
        if (status == 0 && !w->closing && !timer_armed(&w->refresh_timer)) /* a pod with only emptyDirs has none yet */
            loop_timer_start(&w->o->env->loop, &w->refresh_timer, VOLUMES_REFRESH_MS);
        break;
    case POD_STOP_SANDBOX: sandbox_stopped(w, status, why); break;
    case POD_CLEAN: cleaned_up(w, status, why); break;
    case POD_GET_IMAGE: image_got(w, status, why); break;
    case POD_START_CONTAINER:
        container_started(w, status, why);
        take_early_exit(w, w->pod->containers[w->action.index].name);
        drop_services(w, w->fetched);
        break;
    case POD_SIGNAL_CONTAINER: signalled(w, status, why); break;
    case POD_RESIZE_CONTAINER: container_resized(w, status, why); break;
    case POD_OPEN_LIMITS:
    case POD_SET_LIMITS: limits_changed(w, status, why); break;
    default:
        if (status < 0)
            log_warn(w->o->env->log, "cannot clean up after a pod", "uid=%s why=%s", w->uid, why->message);
        w->observed.removed = true;
    }
    step(w);
    told_or_ended(w);
    check_closed(w);
}

static void on_confirmed(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    (void)body;
    struct pod_worker *w = call->data;
    move(w, WORKER_IDLE);
    if (status == 0 || status == ERR_NOT_FOUND || status == ERR_CONFLICT) {
        w->gone = true;
        wake(w);
    } else if (status != ERR_CANCELED) {
        log_warn(w->o->env->log, "cannot delete a pod; retrying", "uid=%s why=%s", w->uid, why->message);
        loop_timer_start(&w->o->env->loop, &w->timer, API_RETRY_MS);
    }
    check_closed(w);
}

/* --- actions --- */

static void confirm(struct pod_worker *w)
{
    char *path = kube_path("/api/v1/namespaces/%s/pods/%s", w->pod->namespace, w->pod->name);
    const struct kube_deletion deletion = {
        .uid = w->uid, .exception = "no change cancels the deletion of a pod", .without_grace = true};
    w->confirm = (struct kube_call){.done = on_confirmed, .data = w};
    kube_deletion_send(w->o->client, &w->confirm, path, &deletion);
    mem_free(path);
}

static void tell_killing(struct pod_worker *w, size_t index)
{
    const struct pod_observed_container *c = &w->observed.containers[index];
    const char *name = w->pod->containers[index].name;
    if (c->kill_reason[0] == '\0')
        tell(w, name, false, "Killing", "Stopping container %s", name);
    else if (strcmp(c->kill_reason, POD_NEW_IMAGE) == 0)
        tell(w, name, false, "Killing", "Container %s definition changed, will be restarted", name);
    else if (strcmp(c->kill_reason, POD_NEW_SIZE) == 0)
        tell(w, name, false, "Killing", "Container %s resize requires restart", name);
    else if (strcmp(c->kill_reason, "PostStartHook") == 0)
        tell(w, name, false, "Killing", "FailedPostStartHook");
    else
        tell(w, name, false, "Killing", "Container %s failed %s, will be restarted", name, c->kill_reason);
}

static void pre_stop(struct pod_worker *w, size_t index)
{
    struct pod_observed_container *c = &w->observed.containers[index];
    tell_killing(w, index);
    c->pre_stop = POD_HOOK_RUNNING;
    c->stop_at_ms = now_ms(w);
    hook_begin(w, index, true);
    wake(w);
}

/* A new group and new modes could lock out the pod that has a local volume already. */
static void mark_shared_volumes(struct pod_worker *w)
{
    struct arena arena = {0};
    for (size_t i = 0; i < w->pod->volume_count; i++) {
        struct pod_volume *volume = &w->pod->volumes[i], real;
        if (volume->kind != POD_VOLUME_CLAIM || !volumes_is_used(volume))
            continue;
        if (w->observed.sandbox == POD_SANDBOX_READY && !volume->is_new)
            continue;
        if (volume_claim_resolve(w->pod, volume, w->fetched, &arena, &real, NULL) < 0) /* the runtime reports it */
            continue;

        const bool has_group = real.kind == POD_VOLUME_LOCAL && !real.is_block;
        const struct pod *user = has_group ? w->o->claim_user(w->o->arg, w->pod, &real) : NULL;
        volume->is_shared = user != NULL;
        volume->shared_group = user == NULL ? 0 : MAX(user->fs_group, 0);
    }
    arena_clear(&arena);
}

static void act(struct pod_worker *w)
{
    static const enum runtime_verb verbs[] = {
        [POD_WRITE_VOLUMES] = RUNTIME_VOLUMES_WRITE,
        [POD_START_SANDBOX] = RUNTIME_SANDBOX_START,     [POD_STOP_SANDBOX] = RUNTIME_SANDBOX_STOP,
        [POD_GET_IMAGE] = RUNTIME_IMAGE,                 [POD_START_CONTAINER] = RUNTIME_CONTAINER_START,
        [POD_RESIZE_CONTAINER] = RUNTIME_CONTAINER_RESIZE, [POD_OPEN_LIMITS] = RUNTIME_POD_LIMITS,
        [POD_SET_LIMITS] = RUNTIME_POD_LIMITS,           [POD_CLEAN] = RUNTIME_POD_CLEAN,
        [POD_SIGNAL_CONTAINER] = RUNTIME_CONTAINER_SIGNAL, [POD_REMOVE] = RUNTIME_POD_REMOVE,
    };
    bool of_container = w->action.kind >= POD_GET_IMAGE && w->action.kind <= POD_SIGNAL_CONTAINER;
    const struct pod_container *spec = of_container ? &w->pod->containers[w->action.index] : NULL;
    struct pod_observed_container *c = of_container ? &w->observed.containers[w->action.index] : NULL;
    w->call = (struct runtime_call){.verb = verbs[w->action.kind], .pod = w->pod, .index = w->action.index,
                                    .signal = w->action.signal, .raises_only = w->action.kind == POD_OPEN_LIMITS, .fetched = w->fetched,
                                    .edits = w->devices.edits, .metrics = w->o->metrics, .warn = on_volume_warning, .done = on_called, .data = w};
    (void)snprintf(w->call.address, sizeof w->call.address, "%s", w->observed.address);
    w->call.trims_logs = w->observed.is_over_own_limit; /* or each of its successors would leave as much again */
    if (c != NULL)
        w->call.attempt = w->action.kind == POD_START_CONTAINER ? c->attempts : c->attempts - MIN(c->attempts, 1U);
    if (w->action.kind == POD_SIGNAL_CONTAINER && !c->term_sent && c->pre_stop == POD_HOOK_NONE)
        tell_killing(w, w->action.index);
    if (w->action.kind == POD_GET_IMAGE && spec->pull == POD_PULL_ALWAYS)
        tell(w, spec->name, false, "Pulling", "Pulling image \"%s\"", spec->image);
    if (w->action.kind == POD_WRITE_VOLUMES && w->pod->fs_group >= 0)
        mark_shared_volumes(w);
    w->called_ms = clock_monotonic_ms(&w->o->env->clock);
    runtime_call(w->o->runtime, &w->call);
}

/* --- volumes of storage drivers --- */

/* The pod waits for a while, because another volume may be detaching. Then it fails, so that its controller replaces it. */
static void attach_limit_observe(struct pod_worker *w, const struct err *why)
{
    if (!w->csi.exceeds_limit) {
        w->attach_limit_ms = 0;
    } else if (w->attach_limit_ms == 0) {
        w->attach_limit_ms = now_ms(w);
    } else if (now_ms(w) - w->attach_limit_ms >= ATTACH_WAIT_MS && !w->closing) {
        char *message = mem_printf("Pod was rejected: Node has reached its volume attachment limit, rejecting pod. %.400s", why->message);
        pod_worker_end(w, POD_STATUS_ATTACH_LIMIT, message, 0);
        mem_free(message);
    }
}

static void on_drivers_mounted(struct csi_call *call, int status, const struct err *why)
{
    struct pod_worker *w = call->data;
    w->asking_drivers = false;
    w->observed.volumes_held = csi_holds(w->o->csi, w->uid);
    bool runs = w->observed.sandbox == POD_SANDBOX_READY; /* then it goes on, whatever the driver says */
    w->lacks_new_volume |= status < 0 && w->observed.has_new_volumes;
    if (status < 0 && status != ERR_CANCELED && runs)
        failure_tell(w, "FailedMount", why);
    if ((status == 0 || runs) && !w->closing) {
        act(w);
        return;
    }
    move(w, WORKER_IDLE);
    if (status < 0) {
        volumes_written(w, status, why);
        attach_limit_observe(w, why);
    }
    step(w);
    check_closed(w);
}

static void on_drivers_unmounted(struct csi_call *call, int status, const struct err *why)
{
    struct pod_worker *w = call->data;
    w->asking_drivers = false;
    w->observed.volumes_held = csi_holds(w->o->csi, w->uid);
    if (status < 0 && status != ERR_CANCELED) {
        w->observed.release_retry_at_ms = now_ms(w) + VOLUMES_RETRY_MS;
        log_warn(w->o->env->log, "cannot unmount a volume; retrying later", "uid=%s why=%s", w->uid, why->message);
        failure_tell(w, "FailedUnMount", why);
    }
    move(w, WORKER_IDLE);
    step(w);
    check_closed(w);
}

static void drivers_ask(struct pod_worker *w)
{
    bool mounting = w->action.kind == POD_WRITE_VOLUMES;
    w->asking_drivers = true;
    w->csi = (struct csi_call){.pod = w->pod,
                               .fetched = w->fetched,
                               .warn = on_volume_warning,
                               .done = mounting ? on_drivers_mounted : on_drivers_unmounted,
                               .data = w};
    if (mounting && w->observed.sandbox == POD_SANDBOX_READY)
        csi_refresh(w->o->csi, &w->csi);
    else if (mounting)
        csi_mount(w->o->csi, &w->csi);
    else
        csi_unmount(w->o->csi, &w->csi);
}

static bool is_awaited(const struct pod_worker *w, const struct pod_volume *volume)
{
    return w->observed.sandbox == POD_SANDBOX_READY && volume->first_user >= w->pod->own_count &&
           w->observed.containers[volume->first_user].attempts == 0;
}

/* The scheduler sees to this, too, but not for pods that name their node themselves. */
static int claim_check(const struct pod_worker *w, const struct pod_volume *v, struct err *reterr)
{
    if (v->kind == POD_VOLUME_CLAIM && volume_claim_is_exclusive(w->fetched, v->claim) &&
        w->o->claim_user(w->o->arg, w->pod, v) != NULL)
        return err_set(reterr, ERR_UNAVAILABLE,
                       "MountVolume.SetUp failed for volume \"%s\" : volume uses the ReadWriteOncePod access mode and is "
                       "already in use by another pod", v->name);
    return 0;
}

static void mark_new_volumes(struct pod_worker *w)
{
    w->lacks_new_volume = false;
    for (size_t i = 0; i < w->pod->volume_count; i++) {
        struct pod_volume *volume = &w->pod->volumes[i];
        struct err why;

        volume->is_new = w->observed.has_new_volumes && is_awaited(w, volume);
        volume->is_withheld = volume->is_new && claim_check(w, volume, &why) < 0;
        if (volume->is_withheld) {
            volume->is_new = false;
            w->lacks_new_volume = true;
            failure_tell(w, "FailedMount", &why);
        }
    }
}

static void volumes_write(struct pod_worker *w)
{
    mark_new_volumes(w);
    if (w->o->csi != NULL && csi_wanted(w->pod, w->fetched))
        drivers_ask(w);
    else
        act(w);
}

/* --- devices --- */

/* As under a kubelet, a pod whose devices cannot be allocated fails. One that already runs keeps trying. */
static void devices_prepared(struct pod_worker *w, int status, const struct err *why)
{
    w->observed.devices_ready = status == 0;
    if (status == ERR_INVALID && w->observed.sandbox == POD_SANDBOX_NONE) {
        char *message = mem_printf("Pod was rejected: Allocate failed due to %.400s, which is unexpected", why->message);
        pod_worker_end(w, POD_STATUS_NO_DEVICES, message, 0);
        mem_free(message);
    } else if (status < 0) {
        w->observed.devices_retry_at_ms = now_ms(w) + DEVICES_RETRY_MS;
        failure_tell(w, w->devices.reason, why);
    }
}

static void devices_released(struct pod_worker *w, int status, const struct err *why)
{
    w->observed.devices_ready = false;
    if (status == 0)
        return;
    w->observed.devices_retry_at_ms = now_ms(w) + DEVICES_RETRY_MS;
    failure_tell(w, w->devices.reason, why);
}

static void on_devices(struct devices_call *call, int status, const struct err *why)
{
    struct pod_worker *w = call->data;
    w->observed.devices_held = devices_holds(w->o->devices, w->uid);
    if (w->action.kind == POD_START_CONTAINER && status == 0) {
        act(w);
        return;
    }
    move(w, WORKER_IDLE);
    w->call.unstarted = false;
    if (status != ERR_CANCELED && w->action.kind == POD_START_CONTAINER)
        container_started(w, status, why);
    else if (status != ERR_CANCELED && w->action.kind == POD_PREPARE_DEVICES)
        devices_prepared(w, status, why);
    else if (status != ERR_CANCELED)
        devices_released(w, status, why);
    step(w);
    told_or_ended(w);
    check_closed(w);
}

static void devices_ask(struct pod_worker *w, void (*ask)(struct devices *d, struct devices_call *c))
{
    const struct runtime_features *features = w->o->runtime->features;
    w->observed.devices_retry_at_ms = 0;
    w->devices = (struct devices_call){.pod = w->pod, .index = w->action.index, .runtime_has_cdi = features != NULL && features->cdi,
                                       .done = on_devices, .data = w};
    ask(w->o->devices, &w->devices);
}

/* --- local volumes that have grown --- */

static void on_volume_resized(struct local_resize *r, const char *volume, const struct err *why)
{
    struct pod_worker *w = r->data;
    if (why == NULL)
        tell(w, NULL, false, "FileSystemResizeSuccessful", "MountVolume.NodeExpandVolume succeeded for volume \"%s\"", volume);
    else
        tell(w, NULL, true, "VolumeResizeFailed", "NodeExpandVolume failed for volume \"%s\" : %s", volume, why->message);
}

static void on_volumes_resized(struct local_resize *r)
{
    struct pod_worker *w = r->data;
    const bool canceled = r->canceled;
    mem_free(r);
    w->resize = NULL;
    if (!canceled) {
        volumes_write(w);
        return;
    }
    move(w, WORKER_IDLE);
    step(w);
    check_closed(w);
}

static void volumes_resize(struct pod_worker *w)
{
    w->resize = NEW(struct local_resize);
    *w->resize = (struct local_resize){.env = w->o->env, .client = w->o->client, .root = w->o->root, .pod = w->pod,
                                       .fetched = w->fetched, .resized = on_volume_resized, .done = on_volumes_resized, .data = w};
    local_resize_start(w->resize);
}

/* --- what actions need from the API --- */

static int claims_check(const struct pod_worker *w, struct err *reterr)
{
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < w->pod->volume_count; i++)
        rv = claim_check(w, &w->pod->volumes[i], reterr);
    return rv;
}

/* Static pods and those in the host's network may be what netproxy needs to recover. */
static bool waits_for_network(struct pod_worker *w)
{
    const char *problem = w->o->network_problem == NULL ? NULL : w->o->network_problem(w->o->arg);
    if (problem == NULL || w->pod->host_network || w->pod->is_static)
        return false;
    tell(w, NULL, true, "NetworkNotReady", "network is not ready: %s", problem);
    pod_backoff_failed(&w->observed.sandbox_backoff, now_ms(w), false);
    wake(w);
    return true;
}

/* The class may have been deleted since the pod was admitted. */
static void runtime_class_fetched(struct pod_worker *w)
{
    struct err err;
    const int rv = pod_data_check(w->fetched, POD_REF_RUNTIME_CLASS, w->pod->runtime_class, &err);
    if (rv == 0) {
        act(w);
        return;
    }
    move(w, WORKER_IDLE);
    sandbox_started(w, rv, &err);
    step(w);
}

/* What the action needs of the API first: for volumes the files follow, for a container its start in the next step. */
static void on_fetched(struct pod_fetch *f)
{
    struct pod_worker *w = f->data;
    struct err err;
    w->fetching = false;
    pod_data_free(w->fetched);
    w->fetched = f->result;
    if (w->action.kind == POD_START_SANDBOX && !w->closing) {
        runtime_class_fetched(w);
        return;
    }
    int taken = w->action.kind == POD_WRITE_VOLUMES && !w->closing && w->observed.sandbox != POD_SANDBOX_READY ? claims_check(w, &err) : 0;
    if (w->action.kind == POD_WRITE_VOLUMES && !w->closing && taken == 0) {
        if (w->observed.sandbox == POD_SANDBOX_READY && local_resize_is_due(w->pod, w->fetched))
            volumes_resize(w);
        else
            volumes_write(w);
        return;
    }
    move(w, WORKER_IDLE);
    if (taken < 0)
        volumes_written(w, taken, &err);
    if (w->action.kind == POD_FETCH)
        w->observed.containers[w->action.index].fetched = true;
    if (w->action.kind == POD_GET_IMAGE) {
        const char *missing = credentials_missing(w->pod, w->fetched);
        w->has_credentials = true;
        if (missing != NULL)
            tell(w, NULL, true, "FailedToRetrieveImagePullSecret",
                 "Unable to retrieve some image pull secrets (%s); attempting to pull the image may not succeed.", missing);
    }
    step(w);
    check_closed(w);
}

static uint64_t deadline_check(struct pod_worker *w);

static bool has_run(const struct pod_worker *w)
{
    for (size_t i = 0; i < w->pod->container_count; i++)
        if (w->observed.containers[i].attempts > 0)
            return true;
    return false;
}

/* A worker does one thing at a time, so it waits on only if it has no container to look after and no reason to stop. */
static bool keeps_waiting(struct pod_fetch *f, const char *kind, const char *name)
{
    struct pod_worker *w = f->data;
    const struct pod *newest = w->next != NULL ? w->next : w->pod;
    (void)deadline_check(w); /* it sets `expired` */
    if (w->gone || w->observed.expired || newest->deleting || newest->is_static || has_run(w))
        return false;

    w->fresh_until_ms = now_ms(w) + POD_FETCH_MAX_MS;
    struct err why;
    (void)err_set(&why, ERR_TIMEOUT, "Waiting for %s \"%s\": the API server or the link to it is slow", kind, name);
    failure_tell(w, "WaitingForData", &why);
    return true;
}

static void fetch(struct pod_worker *w)
{
    struct pod_data *wanted;
    struct err err;
    if (pod_data_new(w->pod, &wanted, &err) < 0) {
        move(w, WORKER_IDLE);
        if (w->action.kind == POD_WRITE_VOLUMES)
            volumes_written(w, err.code, &err);
        else if (w->action.kind == POD_START_SANDBOX)
            sandbox_started(w, ERR_INVALID, &err);
        else
            container_started(w, ERR_INVALID, &err);
        wake(w);
        return;
    }
    if (w->action.kind != POD_FETCH && map_get(w->o->services, slice_str(w->pod->namespace)) != NULL)
        drop_services(w, wanted);
    if (w->action.kind == POD_GET_IMAGE || (w->action.kind == POD_WRITE_VOLUMES && w->observed.sandbox == POD_SANDBOX_NONE))
        (void)credential_providers_want(w->o->providers, w->pod, wanted);
    if (now_ms(w) >= w->fresh_until_ms || has_run(w))
        w->fetch.ticket = 0;
    w->fetching = true;
    w->fetch.done = on_fetched;
    w->fetch.keeps_waiting = keeps_waiting;
    w->fetch.data = w;
    w->fetch.services = w->o->services;
    pod_fetch_start(&w->fetch, w->o->env, w->o->objects, w->pod, wanted, w->fetched);
}

/* What the waiting containers say while their back-off runs. */
static uint64_t show_backoff(struct pod_worker *w)
{
    uint64_t soonest = POD_NEVER, now = now_ms(w);
    for (size_t i = 0; i < w->pod->container_count && !w->pod->deleting; i++) {
        struct pod_observed_container *c = &w->observed.containers[i];
        const struct pod_container *spec = &w->pod->containers[i];
        char text[ERR_MESSAGE_MAX];
        if (strcmp(c->reason, "ErrImagePull") == 0 && c->image_backoff.retry_at_ms > now) {
            uint64_t shown = c->image_backoff.failed_at_ms + REASON_SHOWN_MS;
            if (now < shown) {
                soonest = MIN(soonest, shown - now);
                continue;
            }
            (void)snprintf(text, sizeof text, "Back-off pulling image \"%.200s\"", w->unpulled != NULL ? w->unpulled : spec->image);
            wait_reason(c, "ImagePullBackOff", text);
            tell(w, spec->name, false, "BackOff", "%s", text);
        }
        bool is_refusal = strcmp(c->reason, "RunContainerError") == 0 && c->start_backoff.retry_at_ms > now;
        uint64_t shown = is_refusal ? c->start_backoff.failed_at_ms + REASON_SHOWN_MS : 0;
        if (now < shown) {
            soonest = MIN(soonest, shown - now);
            continue;
        }
        if (c->state == POD_CONTAINER_ENDED && (c->reason[0] == '\0' || is_refusal) && pod_may_restart(w->pod, i, c) &&
            c->start_backoff.retry_at_ms > now) {
            (void)snprintf(text, sizeof text, "back-off %llus restarting failed container=%.63s pod=%.63s_%.63s(%s)",
                           (unsigned long long)((c->start_backoff.retry_at_ms - now + 999) / 1000), spec->name, w->pod->name,
                           w->pod->namespace, w->uid);
            wait_reason(c, "CrashLoopBackOff", text);
            tell(w, spec->name, true, "BackOff", "Back-off restarting failed container %s in pod %s_%s(%s)", spec->name,
                 w->pod->name, w->pod->namespace, w->uid);
        }
    }
    return soonest;
}

/* activeDeadlineSeconds run on the monotonic clock. How long is left, POD_NEVER when it does not matter. */
static uint64_t deadline_check(struct pod_worker *w)
{
    const int64_t begun_ms = w->active_since_ms, now = (int64_t)now_ms(w);
    if (w->pod->deadline_ms < 0 || w->gone || w->pod->deleting || w->observed.expired || pod_is_over(w->pod, &w->observed))
        return POD_NEVER;
    if (now < begun_ms + w->pod->deadline_ms)
        return (uint64_t)(begun_ms + w->pod->deadline_ms - now);
    w->observed.expired = true;
    (void)outcome_record(w, NULL); /* cleaned_up tries again */
    w->observed.sandbox_backoff = (struct pod_backoff){0};
    tell(w, NULL, false, "DeadlineExceeded", "Pod was active on the node longer than the specified deadline");
    return POD_NEVER;
}

/* What downward files show of a pod may change only there. */
static bool meta_differs(const struct pod *a, const struct pod *b)
{
    return !json_equal(json_at(a->tree, "metadata.labels"), json_at(b->tree, "metadata.labels")) ||
           !json_equal(json_at(a->tree, "metadata.annotations"), json_at(b->tree, "metadata.annotations"));
}

/* Ephemeral containers came; what is known of the others stays. */
static void observe_more(struct pod_worker *w, size_t count)
{
    size_t known = w->pod->container_count, size = sizeof *w->observed.containers;
    ASSERT(count >= known);
    if (count == known)
        return;
    w->observed.containers = mem_realloc(w->observed.containers, count * size);
    memset(w->observed.containers + known, 0, (count - known) * size);
}

/* Somebody may have given a container another image, also while no agent was there. */
static void follow_images(struct pod_worker *w)
{
    for (size_t i = 0; i < w->pod->own_count; i++) {
        struct pod_observed_container *c = &w->observed.containers[i];
        const bool same = c->image_hash == 0 || c->image_hash == hash_bytes(slice_str(w->pod->containers[i].image));
        if (c->state != POD_CONTAINER_RUNNING || same || c->kill_reason[0] != '\0')
            continue;
        must_end(w, i, POD_NEW_IMAGE, -1);
        c->start_backoff = c->image_backoff = (struct pod_backoff){0};
    }
}

/* Whose resizePolicy says so starts anew. */
static void resize_begin(struct pod_worker *w)
{
    pod_resize_grant(w->pod);
    w->observed.resizing = true;
    w->observed.resizing_generation = w->pod->generation;
    w->observed.resize_retry_at_ms = 0;
    resize_error_clear(w);
    resize_tell(w, "ResizeStarted", "started", "");
    w->observed.refresh_due |= w->pod->has_files; /* they may tell of resources */
    if (w->observed.sandbox == POD_SANDBOX_READY)
        w->observed.limits = POD_LIMITS_STALE;
    for (size_t i = 0; i < w->pod->own_count; i++) {
        const struct pod_container *spec = &w->pod->containers[i];
        struct pod_observed_container *c = &w->observed.containers[i];
        const struct pod_resources limits = pod_container_limits(spec), *was = &c->sized, *has = &limits;
        const bool cpu = was->cpu_request_milli != has->cpu_request_milli || was->cpu_limit_milli != has->cpu_limit_milli;
        const bool memory = was->memory_request_bytes != has->memory_request_bytes || was->memory_limit_bytes != has->memory_limit_bytes;
        if (c->state != POD_CONTAINER_RUNNING || c->size_unknown || c->kill_reason[0] != '\0' ||
            !((cpu && spec->resize_restarts_cpu) || (memory && spec->resize_restarts_memory)))
            continue;
        must_end(w, i, POD_NEW_SIZE, -1);
        c->start_backoff = (struct pod_backoff){0};
    }
}

/* A new sandbox and new containers get the granted resources anyway. */
static void resize_end_check(struct pod_worker *w)
{
    struct pod_observed *o = &w->observed;
    const bool is_over = w->pod->deleting || pod_worker_is_over(w);
    const bool is_done = pod_is_sized(w->pod, o) && (o->limits == POD_LIMITS_SET || o->sandbox != POD_SANDBOX_READY);
    if (!o->resizing || !(is_over || is_done))
        return;
    o->resizing = false;
    resize_error_clear(w);
    if (!is_over)
        resize_tell(w, "ResizeCompleted", "completed", "");
}

/* How long it takes until it is looked at again; POD_NEVER: nobody asks, or in vain. `is_new`: the spec has changed. */
static uint64_t follow_resize(struct pod_worker *w, bool is_new)
{
    struct pod_observed *o = &w->observed;
    const enum pod_resize before = o->resize;
    const bool asked = pod_resize_is_requested(w->pod) && !w->pod->deleting && !pod_worker_is_over(w);
    const struct pod_resize_rival own = pod_worker_rival(w);
    o->resize = asked ? w->o->resize_judge(w->o->arg, &own, o->resize_why) : POD_RESIZE_GRANTED;
    const bool is_deferred = o->resize == POD_RESIZE_DEFERRED;
    if (!is_deferred || o->deferred_ms == 0)
        o->deferred_ms = is_deferred ? clock_wall_ms(&w->o->env->clock) : 0;
    if (asked && o->resize == POD_RESIZE_GRANTED)
        resize_begin(w);
    else if (asked && (o->resize != before || is_new))
        resize_tell(w, is_deferred ? "ResizeDeferred" : "ResizeInfeasible", is_deferred ? "Deferred" : "Infeasible", o->resize_why);
    resize_end_check(w);
    return is_deferred ? RESIZE_RETRY_MS : POD_NEVER;
}

static size_t used_volume_count(const struct pod *p)
{
    size_t count = 0;
    for (size_t i = 0; i < p->volume_count; i++)
        count += volumes_is_used(&p->volumes[i]);
    return count;
}

static void keep_withheld_volumes(struct pod *next, const struct pod *p)
{
    for (size_t i = 0; i < MIN(next->volume_count, p->volume_count); i++)
        next->volumes[i].is_withheld = p->volumes[i].is_withheld;
}

static void step(struct pod_worker *w)
{
    if (w->closing || w->state != WORKER_IDLE || w->pod == NULL)
        return;
    const bool is_new_spec = w->next != NULL && w->next->generation != w->pod->generation;
    if (w->next != NULL) {
        w->observed.refresh_due |= w->next->has_files && meta_differs(w->pod, w->next);
        keep_withheld_volumes(w->next, w->pod);
        w->observed.has_new_volumes |= used_volume_count(w->next) > used_volume_count(w->pod);
        if (w->next->deleting && !w->pod->deleting) /* failed starts must not delay its removal */
            w->observed.sandbox_backoff = (struct pod_backoff){0};
        pod_observe_images(w->pod, w->next, &w->observed);
        observe_more(w, w->next->container_count);
        pod_resize_keep(w->next, w->pod);
        pod_free(w->pod);
        w->pod = w->next;
        w->next = NULL;
    }
    loop_timer_stop(&w->o->env->loop, &w->timer);
    pod_observe_rules(w->pod, &w->observed);
    uint64_t expires_ms = deadline_check(w);
    follow_images(w);
    expires_ms = MIN(expires_ms, follow_resize(w, is_new_spec));
    pod_observe_initialized(w->pod, &w->observed);
    probes_sync(w->probes, w->pod, &w->observed);
    w->action = pod_sync(w->pod, w->gone, &w->observed, now_ms(w));
    freeing_observe(w);
    if (has_nothing_left_to_do(w))
        expires_ms = RETIRE_MS;
    uint64_t shown_ms = MIN(expires_ms, pod_worker_is_over(w) || w->observed.halted ? POD_NEVER : show_backoff(w));
    status_write(w);
    switch (w->action.kind) {
    case POD_WAIT:
        if (MIN(w->action.wait_ms, shown_ms) != POD_NEVER)
            loop_timer_start(&w->o->env->loop, &w->timer, MIN(w->action.wait_ms, shown_ms) + 1);
        return;
    case POD_FORGET:
        move(w, WORKER_OVER);
        handlers_stop(w);
        wake(w);
        return;
    case POD_CONFIRM:
        if (w->pod->is_static) { /* whose end nobody waits for */
            w->gone = true;
            wake(w);
            return;
        }
        if ((w->writing || timer_armed(&w->write_timer)) && w->last_tries < LAST_STATUS_TRIES)
            return; /* a finalizer may keep the object, which must then have its final phase; on_written goes on */
        move(w, WORKER_ACTING);
        confirm(w);
        return;
    case POD_FETCH:
    case POD_WRITE_VOLUMES:
        move(w, WORKER_ACTING);
        fetch(w);
        return;
    case POD_START_SANDBOX:
        if (waits_for_network(w))
            return;
        move(w, WORKER_ACTING);
        if (w->pod->runtime_class != NULL)
            fetch(w);
        else
            act(w);
        return;
    case POD_RELEASE_VOLUMES:
        move(w, WORKER_ACTING);
        drivers_ask(w);
        return;
    case POD_PREPARE_DEVICES:
    case POD_RELEASE_DEVICES:
        move(w, WORKER_ACTING);
        devices_ask(w, w->action.kind == POD_PREPARE_DEVICES ? devices_prepare : devices_unprepare);
        return;
    case POD_START_CONTAINER:
        move(w, WORKER_ACTING);
        if (w->observed.devices_held)
            devices_ask(w, devices_edit);
        else
            act(w);
        return;
    case POD_CLEAN:
        ASSERT(pod_is_finished(w->pod, &w->observed));
        (void)outcome_record(w, NULL); /* cleaned_up tries again */
        move(w, WORKER_ACTING);
        act(w);
        return;
    case POD_RESET_ALL:
        pod_observe_reset(w->pod, &w->observed);
        wake(w);
        return;
    case POD_PRE_STOP: pre_stop(w, w->action.index); return;
    case POD_GET_IMAGE:
        move(w, WORKER_ACTING);
        if (!w->has_credentials && (w->pod->pull_secret_count > 0 || credential_providers_want(w->o->providers, w->pod, NULL))) {
            fetch(w);
            return;
        }
        w->has_credentials = false;
        act(w);
        return;
    default:
        move(w, WORKER_ACTING);
        act(w);
    }
}

static void on_timer(struct timer *t)
{
    struct pod_worker *w = container_of(t, struct pod_worker, timer);
    if (!may_retire(w) || !w->o->retire(w->o->arg, w))
        step(w);
}

static void on_wake(struct deferred *d)
{
    struct pod_worker *w = container_of(d, struct pod_worker, deferred);
    if (w->state != WORKER_OVER)
        step(w);
    else if (!w->writing && !w->closing && handlers_idle(w))
        w->o->forgotten(w->o->arg, w);
}

/* --- what comes in --- */

static struct pod_observed_container *observed_named(struct pod_worker *w, const char *name)
{
    for (size_t i = 0; w->pod != NULL && i < w->pod->container_count; i++)
        if (strcmp(w->pod->containers[i].name, name) == 0)
            return &w->observed.containers[i];
    return NULL;
}

void pod_worker_found(struct pod_worker *w, const struct runtime_found *f)
{
    if (f->container == NULL) {
        w->found_sandbox = true;
        w->found_ready = f->running;
        w->found_qos = f->qos;
        w->found_namespace = mem_strdup(f->namespace);
        w->found_name = mem_strdup(f->name);
        (void)snprintf(w->observed.address, sizeof w->observed.address, "%s", f->address == NULL ? "" : f->address);
        return;
    }
    if (w->found_count == FOUND_MAX)
        return; /* more than two attempts per container are not kept on disk */
    w->found = mem_realloc(w->found, (w->found_count + 1) * sizeof *w->found);
    struct found *found = &w->found[w->found_count++];
    *found = (struct found){0};
    found->container = mem_strdup(f->container);
    struct pod_observed_container *c = &found->as;
    c->state = f->running ? POD_CONTAINER_RUNNING : POD_CONTAINER_ENDED;
    c->attempts = f->attempt + 1;
    c->of_earlier_boot = f->of_earlier_boot;
    c->started_ms = f->started_ms;
    c->image_hash = f->image == NULL ? 0 : hash_bytes(slice_str(f->image));
    if (!f->running)
        pod_observe_exit(c, &f->exit);
    (void)snprintf(c->container_id, sizeof c->container_id, "%s", f->container_id);
    memcpy(c->user, f->user, sizeof c->user);
    (void)snprintf(c->image_id, sizeof c->image_id, "%s", f->image_ref != NULL ? f->image_ref : f->image_id);
}

/* What its probes had found is what the API was told last; a ready container does not go unready because we restarted. */
static void adopt_probes(struct pod_worker *w, const char *name, struct pod_observed_container *c)
{
    const struct pod_container *spec = NULL;
    for (size_t i = 0; i < w->pod->container_count; i++)
        if (strcmp(w->pod->containers[i].name, name) == 0)
            spec = &w->pod->containers[i];
    c->started = spec->probes[POD_PROBE_STARTUP].handler.kind == POD_HANDLER_NONE;
    c->ready = spec->probes[POD_PROBE_READINESS].handler.kind == POD_HANDLER_NONE;
    struct json_iterator at = json_iterate(json_at(w->pod->tree, "status.containerStatuses"));
    while (json_next(&at))
        if (slice_is(json_string(json_get(at.value, "name")), name) &&
            slice_is(json_string(json_get(at.value, "containerID")), c->container_id)) {
            c->started |= json_bool(json_get(at.value, "started"), false);
            c->ready |= json_bool(json_get(at.value, "ready"), false);
        }
}

/* What it asks for may have changed while no agent was there, or none that resizes. */
static void adopt_size(struct pod_worker *w, struct pod_observed_container *c)
{
    const size_t index = (size_t)(c - w->observed.containers);
    c->sized = pod_container_limits(&w->pod->containers[index]);
    c->size_unknown = index < w->pod->own_count && !w->pod->is_static && w->pod->containers[index].has.tree != NULL && !pod_resize_is_reported(w->pod, index);
    if (c->size_unknown)
        w->observed.limits = POD_LIMITS_STALE;
}

static void found_release(struct pod_worker *w)
{
    for (size_t i = 0; i < w->found_count; i++) {
        pod_observed_release(&w->found[i].as);
        mem_free(w->found[i].container);
    }
    mem_free(w->found);
    w->found = NULL;
    w->found_count = 0;
}

/* Attempts come in rising order: the last one is the current one, the one before it the last. */
static void adopt_found(struct pod_worker *w)
{
    if (w->found_sandbox)
        w->observed.sandbox = w->found_ready && w->observed.address[0] != '\0' ? POD_SANDBOX_READY : POD_SANDBOX_ENDED;
    for (size_t i = 0; i < w->found_count; i++) {
        struct pod_observed_container *c = observed_named(w, w->found[i].container);
        if (c == NULL)
            continue;
        struct pod_observed_container before = *c;
        *c = w->found[i].as;
        w->found[i].as.exit = NULL;
        adopt_probes(w, w->found[i].container, c);
        adopt_size(w, c);
        pod_observe_last(c, &before);
        pod_observed_release(&before);
    }
    found_release(w);
}

/* The status has what an earlier agent had begun of a resize. */
static void adopt_resize(struct pod_worker *w)
{
    const struct json *status = json_get(w->pod->tree, "status"), *acting = condition_find(status, "PodResizeInProgress");
    int64_t deferred_us;
    pod_resize_recall(w->pod);
    if (acting != NULL || json_string_at(status, "resize").size > 0)
        w->observed.limits = POD_LIMITS_STALE;
    w->observed.resizing = acting != NULL;
    w->observed.resizing_generation = json_int_at(acting, "observedGeneration", 0);
    if (time_parse(json_string_at(condition_find(status, "PodResizePending"), "lastTransitionTime"), &deferred_us) == 0)
        w->observed.deferred_ms = deferred_us / 1000;
}

/* Likewise of RestartAllContainers. On disk, a container that it has killed looks like one that has failed. */
static void adopt_restart(struct pod_worker *w)
{
    const struct json *status = json_get(w->pod->tree, "status");
    w->observed.restarting_all = slice_is(json_string_at(condition_find(status, "AllContainersRestarting"), "status"), "True");
    for (size_t i = 0; i < w->pod->own_count; i++) {
        struct pod_observed_container *c = &w->observed.containers[i];
        const struct json *list = json_get(status, i < w->pod->init_count ? "initContainerStatuses" : "containerStatuses");
        const struct json *last = json_at(json_find(list, "name", slice_str(w->pod->containers[i].name)), "lastState.terminated");
        if (c->state == POD_CONTAINER_ENDED && slice_is(json_string_at(last, "reason"), POD_RESET_REASON) &&
            slice_is(json_string_at(last, "containerID"), c->container_id))
            pod_observe_container_reset(c);
    }
}

static void first_pod(struct pod_worker *w, struct pod *p)
{
    w->pod = p;
    w->accepted_ms = clock_wall_ms(&w->o->env->clock);
    w->active_since_ms = pod_age_since_ms(p, w->o->root, w->o->boot_id, &w->o->env->clock);
    w->is_starting = !w->found_sandbox && json_at(p->tree, "status.startTime") == NULL;
    w->observed.containers = mem_zalloc(p->container_count * sizeof *w->observed.containers);
    w->may_be_stale = p->deleting && !p->is_static;
    adopt_resize(w);
    adopt_found(w);
    w->observed.terminal = pod_status_is_final(p->tree);
    pod_outcome_recall(p, &w->observed, w->o->root, w->accepted_ms);
    adopt_restart(w);
    w->observed.refresh_due = w->observed.sandbox == POD_SANDBOX_READY; /* older agents left /var/lib/kubelet/pods empty */
    for (size_t i = 0; i < w->pod->volume_count; i++)
        w->observed.has_new_volumes |= is_awaited(w, &w->pod->volumes[i]);
    w->observed.volumes_held = w->o->csi != NULL && csi_holds(w->o->csi, w->uid);
    w->observed.devices_held = devices_holds(w->o->devices, w->uid);
    w->observed.devices_ready = w->observed.devices_held && w->observed.sandbox == POD_SANDBOX_READY;
}

/* A pod that goes does not wait for its images, volumes and devices. */
static void wait_cancel(struct pod_worker *w)
{
    bool mounting = w->action.kind == POD_WRITE_VOLUMES && !w->fetching;
    if (w->state != WORKER_ACTING)
        return;
    if (w->devices.impl != NULL && (w->closing || w->action.kind != POD_RELEASE_DEVICES))
        devices_cancel(&w->devices);
    else if (w->resize != NULL)
        local_resize_cancel(w->resize);
    else if (mounting && w->asking_drivers)
        csi_cancel(&w->csi);
    else if (mounting || (w->action.kind == POD_GET_IMAGE && !w->fetching))
        runtime_cancel(w->o->runtime, &w->call);
}

void pod_worker_update(struct pod_worker *w, struct pod *p)
{
    const struct pod *known = w->next != NULL ? w->next : w->pod;
    if (known != NULL)
        p = pod_order_like(p, known);
    for (size_t i = 0; w->o->seccomp_default && i < p->container_count; i++)
        p->containers[i].seccomp |= p->containers[i].seccomp_unset;
    bool fits = known == NULL || (known->own_count == p->own_count && known->container_count <= p->container_count);
    if (!fits) { /* the API forbids it */
        log_error(w->o->env->log, "the containers of a pod changed; ignoring the change", "uid=%s", w->uid);
        pod_free(p);
        return;
    }
    if (w->pod == NULL) {
        first_pod(w, p);
    } else {
        pod_free(w->next);
        w->next = p;
        forget_replaced_status(w);
        if (p->deleting)
            wait_cancel(w);
    }
    if (!w->told_unsupported && (p->unsupported != NULL || p->unserved != NULL)) {
        w->told_unsupported = true;
        tell(w, NULL, true, "Unsupported", "%s", p->unsupported != NULL ? p->unsupported : p->unserved);
    }
    wake(w);
}

/* A pod that only this node knows: enough of a pod to take it down by. */
static struct pod *stub_of(struct pod_worker *w)
{
    struct pod *p = NULL;
    struct err err;
    char *text = mem_printf("{\"metadata\":{\"namespace\":\"%s\",\"name\":\"%s\",\"uid\":\"%s\"},\"spec\":{"
                            "\"terminationGracePeriodSeconds\":0,\"containers\":[{\"name\":\"unknown\"}]}}",
                            w->found_namespace, w->found_name, w->uid);
    if (pod_parse(slice_str(text), &p, &err) < 0)
        log_error(w->o->env->log, "cannot remove an orphaned pod", "uid=%s why=%s", w->uid, err.message);
    else
        p->qos = w->found_qos;
    mem_free(text);
    return p;
}

void pod_worker_mirrored(struct pod_worker *w, const char *uid)
{
    if (w->mirror != NULL && strcmp(w->mirror, uid) == 0)
        return;
    mem_free(w->mirror);
    mem_free(w->written);
    w->mirror = mem_strdup(uid);
    w->written = NULL;
    wake(w);
}

void pod_worker_end(struct pod_worker *w, const char *reason, const char *why, int64_t grace_ms)
{
    if (w->pod == NULL || w->gone || w->observed.expired)
        return;
    w->observed.expired = true;
    w->observed.expired_grace_ms = grace_ms;
    (void)snprintf(w->observed.evicted, sizeof w->observed.evicted, "%s", why);
    w->observed.evicted_reason = reason;
    tell(w, NULL, true, reason, "%s", why);

    (void)outcome_record(w, NULL); /* cleaned_up tries again */
    freeing_observe(w);
    w->observed.sandbox_backoff = (struct pod_backoff){0}; /* failed starts must not delay its end */
    wait_cancel(w);
    wake(w);
}

void pod_worker_evict(struct pod_worker *w, const char *why, int64_t grace_ms, bool is_over_own_limit)
{
    ASSERT(!pod_worker_is_over(w));
    w->observed.is_over_own_limit = is_over_own_limit;
    pod_worker_end(w, POD_STATUS_EVICTED, why, grace_ms);
}

void pod_worker_halt(struct pod_worker *w, int64_t grace_ms)
{
    ASSERT(w->pod != NULL);
    w->observed.halted = true;
    w->observed.halt_grace_ms = grace_ms;

    wait_cancel(w);
    wake(w);
}

void pod_worker_retry(struct pod_worker *w)
{
    w->observed.sandbox_backoff = (struct pod_backoff){0};
    for (size_t i = 0; w->pod != NULL && i < w->pod->container_count; i++) {
        struct pod_observed_container *c = &w->observed.containers[i];
        c->image_backoff = (struct pod_backoff){0};
        if (strcmp(c->reason, "CreateContainerError") == 0)
            c->start_backoff = (struct pod_backoff){0};
    }
    if (w->state == WORKER_IDLE)
        wake(w);
}

void pod_worker_devices_changed(struct pod_worker *w)
{
    if (w->pod == NULL || !(w->pod->wants_devices || w->observed.devices_held))
        return;
    w->observed.devices_retry_at_ms = MIN(w->observed.devices_retry_at_ms, now_ms(w));
    wake(w);
}

bool pod_worker_name(const struct pod_worker *w, const char **ret_namespace, const char **ret_name)
{
    *ret_namespace = w->pod != NULL ? w->pod->namespace : w->found_namespace;
    *ret_name = w->pod != NULL ? w->pod->name : w->found_name;
    return *ret_name != NULL;
}

void pod_worker_gone(struct pod_worker *w)
{
    if (w->pod == NULL && w->found_sandbox) {
        struct pod *stub = stub_of(w);
        if (stub != NULL)
            first_pod(w, stub);
    }
    w->gone = true;
    w->observed.sandbox_backoff = (struct pod_backoff){0};
    wait_cancel(w);
    if (w->pod == NULL && w->state == WORKER_IDLE)
        move(w, WORKER_OVER);
    wake(w);
}

static bool is_being_started(struct pod_worker *w, const char *container, unsigned attempt)
{
    if (w->state != WORKER_ACTING || w->call.impl == NULL)
        return false;
    if (container == NULL)
        return w->action.kind == POD_START_SANDBOX;
    return w->action.kind == POD_START_CONTAINER && attempt == w->call.attempt &&
           observed_named(w, container) == &w->observed.containers[w->action.index];
}

void pod_worker_ended(struct pod_worker *w, const char *container, unsigned attempt, const struct runtime_exit *exit)
{
    /* A sandbox can end while its network is set up, and a container if an earlier agent has begun it. Nothing would
     * report that again. */
    if (is_being_started(w, container, attempt)) {
        mem_free(w->early_exit);
        w->early_exit = mem_dup(exit, sizeof *exit);
    }
    if (container == NULL) {
        if (w->observed.sandbox == POD_SANDBOX_READY)
            w->observed.sandbox = POD_SANDBOX_ENDED;
        w->found_ready = false;
    } else {
        struct pod_observed_container *c = observed_named(w, container);
        if (c != NULL && c->state == POD_CONTAINER_RUNNING && c->attempts == attempt + 1) {
            const struct pod_container *spec = &w->pod->containers[c - w->observed.containers];
            pod_observe_end(c, exit, now_ms(w));
            pod_metrics_container_ended(w->o->metrics, spec, exit);
            if (w->observed.halted)
                pod_doubt_success(spec, c);
        }
        for (size_t i = 0; i < w->found_count; i++)
            if (strcmp(w->found[i].container, container) == 0 && w->found[i].as.attempts == attempt + 1) {
                w->found[i].as.state = POD_CONTAINER_ENDED;
                pod_observe_exit(&w->found[i].as, exit);
            }
    }
    wake(w);
    if (w->observed.halted)
        told_or_ended(w);
}

/* --- life --- */

struct pod_worker *pod_worker_new(const struct pod_worker_options *o, const char *uid)
{
    struct pod_worker *w = NEW(struct pod_worker);
    w->o = o;
    w->uid = mem_strdup(uid);
    w->freeing_since_ms = POD_NEVER;
    struct probes_options probes = {.env = o->env, .runtime = o->runtime, .outcome = on_probed, .idle = on_probes_idle, .arg = w};
    w->probes = probes_new(&probes);
    timer_init(&w->timer, on_timer);
    timer_init(&w->write_timer, on_write_timer);
    timer_init(&w->refresh_timer, on_refresh);
    deferred_init(&w->deferred, on_wake);
    return w;
}

void pod_worker_close(struct pod_worker *w, void (*closed)(void *arg), void *arg)
{
    w->closing = true;
    w->closed = closed;
    w->closed_arg = arg;
    loop_timer_stop(&w->o->env->loop, &w->timer);
    loop_timer_stop(&w->o->env->loop, &w->write_timer);
    loop_timer_stop(&w->o->env->loop, &w->refresh_timer);
    loop_undefer(&w->o->env->loop, &w->deferred);
    if (w->writing)
        kube_cancel(w->o->client, &w->write);
    if (w->fetching)
        pod_fetch_cancel(&w->fetch);
    if (w->asking_drivers)
        csi_cancel(&w->csi);
    wait_cancel(w);
    handlers_stop(w);
    check_closed(w);
}

void pod_worker_free(struct pod_worker *w)
{
    if (w == NULL)
        return;
    ASSERT(!w->writing);
    ASSERT(w->state != WORKER_ACTING);
    loop_timer_stop(&w->o->env->loop, &w->timer);
    loop_timer_stop(&w->o->env->loop, &w->write_timer);
    loop_timer_stop(&w->o->env->loop, &w->refresh_timer);
    loop_undefer(&w->o->env->loop, &w->deferred);
    found_release(w);
    probes_free(w->probes);
    mem_free(w->hooks);
    pod_data_free(w->fetched);
    for (size_t i = 0; w->observed.containers != NULL && i < w->pod->container_count; i++)
        pod_observed_release(&w->observed.containers[i]);
    mem_free(w->observed.containers);
    mem_free(w->observed.resize_error);
    pod_free(w->pod);
    pod_free(w->next);
    mem_free(w->found_namespace);
    mem_free(w->found_name);
    mem_free(w->written);
    buf_release(&w->sending);
    mem_free(w->uid);
    mem_free(w->unpulled);
    mem_free(w->mirror);
    mem_free(w);
}

const char *pod_worker_uid(const struct pod_worker *w) { return w->uid; }
const struct pod *pod_worker_pod(const struct pod_worker *w) { return w->pod; }

struct pod_resize_rival pod_worker_rival(const struct pod_worker *w) { return (struct pod_resize_rival){w->pod, w->observed.deferred_ms}; }

bool pod_worker_has_sandbox(const struct pod_worker *w) { return w->observed.sandbox != POD_SANDBOX_NONE; }

const char *pod_worker_addresses(const struct pod_worker *w) { return w->observed.sandbox == POD_SANDBOX_READY ? w->observed.address : ""; }

bool pod_worker_is_ending(const struct pod_worker *w)
{
    const bool is_cleaning = w->state == WORKER_ACTING && w->action.kind == POD_CLEAN;
    return is_stopped_by_node(w) && (w->observed.sandbox != POD_SANDBOX_NONE || is_cleaning || w->writing || w->devices.impl != NULL);
}

bool pod_worker_is_halting(const struct pod_worker *w)
{
    if (!w->observed.halted)
        return false;

    return pod_has_running_container(w->pod, &w->observed) || (w->state == WORKER_ACTING && w->action.kind == POD_START_CONTAINER);
}

uint64_t pod_worker_freeing_since_ms(const struct pod_worker *w)
{
    const bool is_freed = w->freed_at_ms > 0 && clock_monotonic_ms(&w->o->env->clock) >= w->freed_at_ms;
    return is_freed || w->observed.removed ? POD_NEVER : w->freeing_since_ms;
}

unsigned pod_worker_attempts(const struct pod_worker *w, const char *container)
{
    struct pod_observed_container *c = observed_named((struct pod_worker *)w, container);
    return c == NULL ? 0 : c->attempts;
}

unsigned pod_worker_last_attempts(const struct pod_worker *w, const char *container)
{
    struct pod_observed_container *c = observed_named((struct pod_worker *)w, container);
    return c == NULL ? 0 : pod_status_last_attempts(w->pod, &w->observed, (size_t)(c - w->observed.containers));
}

bool pod_worker_is_over(const struct pod_worker *w)
{
    return w->pod == NULL || w->gone || w->observed.expired || w->observed.terminal || pod_is_over(w->pod, &w->observed);
}

bool pod_worker_is_being_evicted(const struct pod_worker *w)
{
    return w->observed.evicted[0] != '\0' && w->observed.sandbox != POD_SANDBOX_NONE;
}

bool pod_worker_runs(const struct pod_worker *w, const char *container)
{
    struct pod_observed_container *c = observed_named((struct pod_worker *)w, container);
    return c != NULL && c->state == POD_CONTAINER_RUNNING;
}

const char *pod_worker_container_id(const struct pod_worker *w, const char *container)
{
    struct pod_observed_container *c = observed_named((struct pod_worker *)w, container);
    return c == NULL ? "" : c->container_id;
}

int64_t pod_worker_started_ms(const struct pod_worker *w, const char *container)
{
    struct pod_observed_container *c = observed_named((struct pod_worker *)w, container);
    return c == NULL ? 0 : c->started_ms;
}

const struct pod_data *pod_worker_data(const struct pod_worker *w) { return w->fetched; }

void pod_worker_print_probes(const struct pod_worker *w, struct buf *out)
{
    if (w->pod != NULL)
        probes_print_counts(w->probes, w->pod, out);
}

bool pod_worker_uses(const struct pod_worker *w, const struct pod *other, const struct pod_volume *volume)
{
    if (w->pod == NULL || pod_is_finished(w->pod, &w->observed))
        return false;

    /* Of two pods that start together, the first decides the group. If they agree, each applies it before it starts. */
    const bool is_preparing = w->action.kind == POD_WRITE_VOLUMES && w->call.impl != NULL;
    const bool decides_group = is_preparing && w->pod->fs_group >= 0 && w->pod->fs_group != other->fs_group;
    /* An exclusive claim is taken from claims_check on, because mounting it takes time. */
    const bool has_passed_check = w->state == WORKER_ACTING && w->action.kind == POD_WRITE_VOLUMES && !w->fetching;
    const bool takes_claim = has_passed_check && volume_claim_is_exclusive(w->fetched, volume->claim);
    if (w->observed.sandbox == POD_SANDBOX_NONE && !w->observed.volumes_written && !decides_group && !takes_claim)
        return false;

    struct arena arena = {0};
    const struct volumes own = {.pod = w->pod, .fetched = w->fetched, .arena = &arena};
    const bool uses = volumes_has_claim(&own, other->namespace, volume);
    arena_clear(&arena);
    return uses;
}

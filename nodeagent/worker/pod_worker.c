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

#include <stdio.h>

#include "common/kube/client/deletion.h"
#include "common/kube/path.h"
#include "common/mem.h"
#include "nodeagent/runtime/recovery.h"
#include "nodeagent/volume/local_resize.h"
#include "nodeagent/worker/pod_metrics.h"
#include "nodeagent/worker/pod_recall.h"
#include "nodeagent/worker/probes.h"
#include "nodeagent/worker/worker.h"

#define RETIRE_MS 1000

static const bool moves[WORKER_STATE_COUNT][WORKER_STATE_COUNT] = {
    [WORKER_IDLE] = {[WORKER_ACTING] = true, [WORKER_OVER] = true},
    [WORKER_ACTING] = {[WORKER_IDLE] = true},
};

uint64_t worker_now_ms(struct pod_worker *w) { return clock_monotonic_ms(&w->o->env->clock); }

void worker_move(struct pod_worker *w, enum worker_state to)
{
    ASSERT(moves[w->state][to]);
    w->state = to;
}

void worker_wake(struct pod_worker *w) { loop_defer(&w->o->env->loop, &w->deferred); }

static bool handlers_idle(const struct pod_worker *w)
{
    return worker_hooks_idle(w) && probes_idle(w->probes) && w->policies.question == NULL;
}

static void handlers_stop(struct pod_worker *w)
{
    probes_stop(w->probes);
    worker_certificates_cancel(w);
    worker_hooks_cancel(w);
    worker_policies_cancel(w);
}

void worker_check_closed(struct pod_worker *w)
{
    if (!w->closing || w->status.writing || w->state == WORKER_ACTING || w->closed == NULL || !handlers_idle(w))
        return;
    void (*closed)(void *arg) = w->closed;
    w->closed = NULL;
    closed(w->closed_arg);
}

bool worker_is_stopped_by_node(const struct pod_worker *w) { return w->observed.evicted[0] != '\0' || w->observed.halted; }

void worker_notify_ended(struct pod_worker *w)
{
    if (worker_is_stopped_by_node(w) && !w->closing)
        w->o->ended(w->o->arg);
}

static bool may_retire(struct pod_worker *w)
{
    const bool is_idle = w->state == WORKER_IDLE && w->next == NULL && !w->status.writing && !timer_armed(&w->status.timer);
    return is_idle && handlers_idle(w) && worker_cleanup_is_complete(w) && worker_now_ms(w) >= w->cleanup.freed_at_ms;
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
    worker_move(w, WORKER_IDLE);
    json_doc_free(w->devices.doc);
    w->devices = (struct devices_call){0};
    switch (w->action.kind) {
    case POD_WRITE_VOLUMES:
        worker_volumes_written(w, status, why);
        worker_images_got_for_volumes(w, status, why);
        break;
    case POD_START_SANDBOX:
        pod_metrics_sandbox_tried(w->o->metrics, w->pod, status < 0 && status != ERR_CANCELED);
        worker_sandbox_started(w, status, why);
        take_early_exit(w, NULL);
        if (status == 0)
            worker_volumes_start_refresh(w);
        break;
    case POD_STOP_SANDBOX: worker_sandbox_stopped(w, status, why); break;
    case POD_CLEAN: worker_cleanup_done(w, status, why); break;
    case POD_GET_IMAGE: worker_images_got(w, status, why); break;
    case POD_START_CONTAINER:
        worker_containers_started(w, status, why);
        take_early_exit(w, w->pod->containers[w->action.index].name);
        worker_data_drop_services(w, w->data.fetched);
        break;
    case POD_SIGNAL_CONTAINER: worker_containers_signalled(w, status, why); break;
    case POD_RESIZE_CONTAINER: worker_resize_container_done(w, status, why); break;
    case POD_OPEN_LIMITS:
    case POD_SET_LIMITS: worker_resize_limits_done(w, status, why); break;
    default:
        if (status < 0)
            log_warn(w->o->env->log, "cannot clean up after a pod", "uid=%s why=%s", w->uid, why->message);
        w->observed.removed = true;
    }
    worker_step(w);
    worker_notify_ended(w);
    worker_check_closed(w);
}

static void on_confirmed(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    (void)body;
    struct pod_worker *w = call->data;
    worker_move(w, WORKER_IDLE);
    if (status == 0 || status == ERR_NOT_FOUND || status == ERR_CONFLICT) {
        w->gone = true;
        worker_wake(w);
    } else if (status != ERR_CANCELED) {
        log_warn(w->o->env->log, "cannot delete a pod; retrying", "uid=%s why=%s", w->uid, why->message);
        loop_timer_start(&w->o->env->loop, &w->timer, API_RETRY_MS);
    }
    worker_check_closed(w);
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

void worker_call_runtime(struct pod_worker *w)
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
    struct pod_observed_container *c = of_container ? &w->observed.containers[w->action.index] : NULL;
    w->call = (struct runtime_call){.verb = verbs[w->action.kind], .pod = w->pod, .index = w->action.index,
                                    .signal = w->action.signal, .raises_only = w->action.kind == POD_OPEN_LIMITS, .fetched = w->data.fetched,
                                    .edits = w->devices.edits, .metrics = w->o->metrics, .warn = worker_volumes_warn, .done = on_called, .data = w};
    if (w->action.kind != POD_START_SANDBOX)
        (void)snprintf(w->call.address, sizeof w->call.address, "%s", w->observed.address);
    w->call.keeps_memory = w->action.keeps_memory;
    w->call.trims_logs = w->observed.is_over_own_limit; /* or each of its successors would leave as much again */
    if (c != NULL)
        w->call.attempt = w->action.kind == POD_START_CONTAINER ? c->attempts : c->attempts - MIN(c->attempts, 1U);
    if (w->action.kind == POD_SIGNAL_CONTAINER && !c->term_sent && c->pre_stop == POD_HOOK_NONE)
        worker_events_killing(w, w->action.index);
    if (w->action.kind == POD_GET_IMAGE)
        w->call.pulling = worker_images_pulling;
    if (w->action.kind == POD_WRITE_VOLUMES && w->pod->fs_group >= 0)
        worker_volumes_mark_shared(w);
    w->called_ms = clock_monotonic_ms(&w->o->env->clock);
    runtime_call(w->o->runtime, &w->call);
}

/* activeDeadlineSeconds run on the monotonic clock. How long is left, POD_NEVER when it does not matter. */
uint64_t worker_check_deadline(struct pod_worker *w)
{
    const int64_t begun_ms = w->active_since_ms, now = (int64_t)worker_now_ms(w);
    if (w->pod->deadline_ms < 0 || w->gone || w->pod->deleting || w->observed.expired || pod_is_over(w->pod, &w->observed))
        return POD_NEVER;
    if (now < begun_ms + w->pod->deadline_ms)
        return (uint64_t)(begun_ms + w->pod->deadline_ms - now);
    w->observed.expired = true;
    (void)worker_cleanup_record(w, NULL); /* worker_cleanup_done tries again */
    w->observed.sandbox_backoff = (struct pod_backoff){0};
    worker_event(w, NULL, false, "DeadlineExceeded", "Pod was active on the node longer than the specified deadline");
    return POD_NEVER;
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

void worker_step(struct pod_worker *w)
{
    if (w->closing || w->state != WORKER_IDLE || w->pod == NULL)
        return;
    const bool is_new_spec = w->next != NULL && w->next->generation != w->pod->generation;
    if (w->next != NULL) {
        worker_volumes_follow(w);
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
    uint64_t expires_ms = worker_check_deadline(w);
    worker_certificates_follow(w);
    worker_images_follow(w);
    worker_policies_follow(w);
    expires_ms = MIN(expires_ms, worker_resize_follow(w, is_new_spec));
    pod_observe_initialized(w->pod, &w->observed);
    probes_sync(w->probes, w->pod, &w->observed);
    w->action = pod_sync(w->pod, w->gone, &w->observed, worker_now_ms(w));
    worker_cleanup_observe(w);
    if (worker_cleanup_is_complete(w))
        expires_ms = RETIRE_MS;
    uint64_t shown_ms = MIN(expires_ms, pod_worker_is_over(w) || w->observed.halted ? POD_NEVER : worker_containers_show_backoff(w));
    worker_status_write(w);
    switch (w->action.kind) {
    case POD_WAIT:
        if (MIN(w->action.wait_ms, shown_ms) != POD_NEVER)
            loop_timer_start(&w->o->env->loop, &w->timer, MIN(w->action.wait_ms, shown_ms) + 1);
        return;
    case POD_FORGET:
        worker_move(w, WORKER_OVER);
        handlers_stop(w);
        worker_wake(w);
        return;
    case POD_CONFIRM:
        if (w->pod->is_static) { /* whose end nobody waits for */
            w->gone = true;
            worker_wake(w);
            return;
        }
        if (worker_status_delays_deletion(w))
            return; /* a finalizer may keep the object, which must then have its final phase */
        worker_move(w, WORKER_ACTING);
        confirm(w);
        return;
    case POD_FETCH:
    case POD_WRITE_VOLUMES:
        worker_move(w, WORKER_ACTING);
        worker_data_fetch(w);
        return;
    case POD_START_SANDBOX:
        if (worker_sandbox_waits_for_network(w))
            return;
        worker_policies_begin(w);
        worker_move(w, WORKER_ACTING);
        if (w->pod->runtime_class != NULL)
            worker_data_fetch(w);
        else
            worker_call_runtime(w);
        return;
    case POD_RELEASE_VOLUMES:
        worker_move(w, WORKER_ACTING);
        worker_volumes_call_drivers(w);
        return;
    case POD_PREPARE_DEVICES:
    case POD_RELEASE_DEVICES:
        worker_move(w, WORKER_ACTING);
        worker_devices_call(w, w->action.kind == POD_PREPARE_DEVICES ? devices_prepare : devices_unprepare);
        return;
    case POD_START_CONTAINER:
        worker_move(w, WORKER_ACTING);
        worker_hooks_mark_pending(w, w->action.index);
        if (w->observed.devices_held)
            worker_devices_call(w, devices_edit);
        else
            worker_call_runtime(w);
        return;
    case POD_CLEAN:
        ASSERT(pod_is_finished(w->pod, &w->observed));
        (void)worker_cleanup_record(w, NULL); /* worker_cleanup_done tries again */
        worker_move(w, WORKER_ACTING);
        worker_call_runtime(w);
        return;
    case POD_RESET_ALL:
        pod_observe_reset(w->pod, &w->observed);
        worker_wake(w);
        return;
    case POD_PRE_STOP: worker_hooks_pre_stop(w, w->action.index); return;
    case POD_GET_IMAGE:
        worker_move(w, WORKER_ACTING);
        worker_images_get(w);
        return;
    default:
        worker_move(w, WORKER_ACTING);
        worker_call_runtime(w);
    }
}

static void on_timer(struct timer *t)
{
    struct pod_worker *w = container_of(t, struct pod_worker, timer);
    if (!may_retire(w) || !w->o->retire(w->o->arg, w))
        worker_step(w);
}

/* A pull or a mount can take minutes, and Services must not wait that long for a change of readiness. */
static void report_meanwhile(struct pod_worker *w)
{
    const enum pod_action_kind kind = w->action.kind;
    if (w->closing || (kind != POD_GET_IMAGE && kind != POD_WRITE_VOLUMES && kind != POD_FETCH))
        return;

    pod_observe_rules(w->pod, &w->observed);
    probes_sync(w->probes, w->pod, &w->observed);
    worker_status_write(w);
}

static void on_wake(struct deferred *d)
{
    struct pod_worker *w = container_of(d, struct pod_worker, deferred);
    if (w->state == WORKER_ACTING)
        report_meanwhile(w);
    else if (w->state == WORKER_IDLE)
        worker_step(w);
    else if (!w->status.writing && !w->closing && handlers_idle(w))
        w->o->forgotten(w->o->arg, w);
}

/* --- what comes in --- */

struct pod_observed_container *worker_container(struct pod_worker *w, const char *name)
{
    for (size_t i = 0; w->pod != NULL && i < w->pod->container_count; i++)
        if (strcmp(w->pod->containers[i].name, name) == 0)
            return &w->observed.containers[i];
    return NULL;
}

/* A pod that goes does not wait for its images, volumes and devices. */
static void wait_cancel(struct pod_worker *w)
{
    bool mounting = w->action.kind == POD_WRITE_VOLUMES && !w->data.fetching;
    if (w->state != WORKER_ACTING)
        return;
    if (w->devices.impl != NULL && (w->closing || w->action.kind != POD_RELEASE_DEVICES))
        devices_cancel(&w->devices);
    else if (w->volumes.resize != NULL)
        local_resize_cancel(w->volumes.resize);
    else if (mounting && w->volumes.asking_drivers)
        csi_cancel(&w->volumes.csi);
    else if (mounting || (w->action.kind == POD_GET_IMAGE && !w->data.fetching))
        runtime_cancel(w->o->runtime, &w->call);
}

void pod_worker_update(struct pod_worker *w, struct pod *p)
{
    const struct pod *known = worker_newest_pod(w);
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
        worker_found_adopt(w, p);
    } else {
        pod_free(w->next);
        w->next = p;
        worker_status_forget_replaced(w);
        worker_status_follow_phase(w);
        if (p->deleting || w->observed.terminal)
            wait_cancel(w);
    }
    if (!w->told_unsupported && (p->unsupported != NULL || p->unserved != NULL)) {
        w->told_unsupported = true;
        worker_event(w, NULL, true, "Unsupported", "%s", p->unsupported != NULL ? p->unsupported : p->unserved);
    }
    worker_wake(w);
}

static void end(struct pod_worker *w, const char *reason, const char *why, int64_t grace_ms, const struct json *annotations)
{
    if (w->pod == NULL || w->gone || w->observed.expired)
        return;
    w->observed.expired = true;
    w->observed.expired_grace_ms = grace_ms;
    w->observed.stop_by_ms = worker_now_ms(w) + (uint64_t)MAX(grace_ms, POD_GRACE_MS_MIN);
    (void)snprintf(w->observed.evicted, sizeof w->observed.evicted, "%s", why);
    w->observed.evicted_reason = reason;
    const struct events_subject subject = worker_events_subject(w, NULL, NULL, 0);
    if (!w->closing)
        events_post_annotated(w->o->events, &subject, true, reason, why, annotations);

    (void)worker_cleanup_record(w, NULL); /* worker_cleanup_done tries again */
    worker_cleanup_observe(w);
    w->observed.sandbox_backoff = (struct pod_backoff){0}; /* failed starts must not delay its end */
    wait_cancel(w);
    worker_wake(w);
}

void pod_worker_end(struct pod_worker *w, const char *reason, const char *why, int64_t grace_ms)
{
    end(w, reason, why, grace_ms, NULL);
}

void pod_worker_evict(struct pod_worker *w, const char *why, int64_t grace_ms, const struct json *annotations)
{
    ASSERT(!pod_worker_is_over(w));
    w->observed.is_over_own_limit = annotations == NULL;
    end(w, POD_STATUS_EVICTED, why, grace_ms, annotations);
}

void pod_worker_halt(struct pod_worker *w, int64_t grace_ms)
{
    ASSERT(w->pod != NULL);
    w->observed.halted = true;
    w->observed.halt_grace_ms = grace_ms;

    wait_cancel(w);
    worker_wake(w);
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
        worker_wake(w);
}

bool pod_worker_name(const struct pod_worker *w, const char **ret_namespace, const char **ret_name)
{
    *ret_namespace = w->pod != NULL ? w->pod->namespace : w->found.namespace;
    *ret_name = w->pod != NULL ? w->pod->name : w->found.name;
    return *ret_name != NULL;
}

void pod_worker_gone(struct pod_worker *w)
{
    if (w->pod == NULL && w->found.has_sandbox) {
        struct pod *stub = worker_found_stub(w);
        if (stub != NULL)
            worker_found_adopt(w, stub);
    }
    w->gone = true;
    w->observed.sandbox_backoff = (struct pod_backoff){0};
    wait_cancel(w);
    if (w->pod == NULL && w->state == WORKER_IDLE)
        worker_move(w, WORKER_OVER);
    worker_wake(w);
}

static bool is_being_started(struct pod_worker *w, const char *container, unsigned attempt)
{
    if (w->state != WORKER_ACTING || w->call.impl == NULL)
        return false;
    if (container == NULL)
        return w->action.kind == POD_START_SANDBOX;
    return w->action.kind == POD_START_CONTAINER && attempt == w->call.attempt &&
           worker_container(w, container) == &w->observed.containers[w->action.index];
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
        if (w->observed.sandbox == POD_SANDBOX_READY && !w->gone && !pod_is_stopping(w->pod, &w->observed))
            worker_event(w, NULL, false, "SandboxChanged", "Pod sandbox changed, it will be killed and re-created.");
        if (w->observed.sandbox == POD_SANDBOX_READY)
            w->observed.sandbox = POD_SANDBOX_ENDED;
        w->found.is_ready = false;
    } else {
        struct pod_observed_container *c = worker_container(w, container);
        if (c != NULL && c->state == POD_CONTAINER_RUNNING && c->attempts == attempt + 1) {
            const struct pod_container *spec = &w->pod->containers[c - w->observed.containers];
            const bool is_losing_sandbox = w->observed.sandbox == POD_SANDBOX_ENDED && !pod_is_stopping(w->pod, &w->observed);
            pod_observe_end(c, exit, worker_now_ms(w));
            pod_metrics_container_ended(w->o->metrics, spec, exit);
            if (w->observed.halted || c->of_earlier_boot || (is_losing_sandbox && c->stop_at_ms > 0))
                pod_doubt_success(spec, c);
            if (w->observed.halted && c->exit->code != exit->code)
                recovery_mark_halted(w->o->root, w->uid, container, attempt);
        }
        worker_found_ended(w, container, attempt, exit);
    }
    worker_wake(w);
    if (w->observed.halted)
        worker_notify_ended(w);
}

/* --- life --- */

struct pod_worker *pod_worker_new(const struct pod_worker_options *o, const char *uid)
{
    struct pod_worker *w = NEW(struct pod_worker);
    w->o = o;
    w->uid = mem_strdup(uid);
    w->cleanup.freeing_since_ms = POD_NEVER;
    worker_containers_init_probes(w);
    timer_init(&w->timer, on_timer);
    worker_policies_init(w);
    worker_status_init(w);
    worker_volumes_init(w);
    deferred_init(&w->deferred, on_wake);
    return w;
}

void pod_worker_close(struct pod_worker *w, void (*closed)(void *arg), void *arg)
{
    w->closing = true;
    w->closed = closed;
    w->closed_arg = arg;
    loop_timer_stop(&w->o->env->loop, &w->timer);
    loop_timer_stop(&w->o->env->loop, &w->status.timer);
    loop_timer_stop(&w->o->env->loop, &w->volumes.refresh_timer);
    loop_undefer(&w->o->env->loop, &w->deferred);
    if (w->status.writing)
        kube_cancel(w->o->client, &w->status.call);
    if (w->data.fetching)
        pod_fetch_cancel(&w->data.fetch);
    if (w->volumes.asking_drivers)
        csi_abort(&w->volumes.csi);
    wait_cancel(w);
    handlers_stop(w);
    worker_check_closed(w);
}

void pod_worker_free(struct pod_worker *w)
{
    if (w == NULL)
        return;
    ASSERT(!w->status.writing);
    ASSERT(w->state != WORKER_ACTING);
    loop_timer_stop(&w->o->env->loop, &w->timer);
    loop_timer_stop(&w->o->env->loop, &w->status.timer);
    loop_timer_stop(&w->o->env->loop, &w->volumes.refresh_timer);
    loop_undefer(&w->o->env->loop, &w->deferred);
    worker_policies_cancel(w);
    worker_certificates_release(w);
    worker_found_release(w);
    probes_free(w->probes);
    mem_free(w->hooks.list);
    pod_data_free(w->data.fetched);
    for (size_t i = 0; w->observed.containers != NULL && i < w->pod->container_count; i++)
        pod_observed_release(&w->observed.containers[i]);
    mem_free(w->observed.containers);
    mem_free(w->observed.resize.error);
    pod_free(w->pod);
    pod_free(w->next);
    worker_status_release(w);
    mem_free(w->uid);
    mem_free(w->images.unpulled);
    mem_free(w);
}

const char *pod_worker_uid(const struct pod_worker *w) { return w->uid; }
const struct pod *pod_worker_pod(const struct pod_worker *w) { return w->pod; }

bool pod_worker_has_sandbox(const struct pod_worker *w) { return w->observed.sandbox != POD_SANDBOX_NONE; }

const char *pod_worker_addresses(const struct pod_worker *w) { return w->observed.sandbox == POD_SANDBOX_READY ? w->observed.address : ""; }

bool pod_worker_is_ending(const struct pod_worker *w)
{
    const bool is_cleaning = w->state == WORKER_ACTING && w->action.kind == POD_CLEAN;
    return worker_is_stopped_by_node(w) && (pod_has_sandbox_remains(&w->observed) || is_cleaning || w->status.writing || w->devices.impl != NULL);
}

bool pod_worker_is_halting(const struct pod_worker *w)
{
    if (!w->observed.halted)
        return false;

    return pod_has_running_container(w->pod, &w->observed) || (w->state == WORKER_ACTING && w->action.kind == POD_START_CONTAINER);
}

unsigned pod_worker_attempts(const struct pod_worker *w, const char *container)
{
    struct pod_observed_container *c = worker_container((struct pod_worker *)w, container);
    return c == NULL ? 0 : c->attempts;
}

unsigned pod_worker_last_attempts(const struct pod_worker *w, const char *container)
{
    struct pod_observed_container *c = worker_container((struct pod_worker *)w, container);
    return c == NULL ? 0 : pod_status_last_attempts(w->pod, &w->observed, (size_t)(c - w->observed.containers));
}

bool pod_worker_is_over(const struct pod_worker *w)
{
    return w->pod == NULL || w->gone || w->observed.expired || w->observed.terminal || pod_is_over(w->pod, &w->observed);
}

bool pod_worker_is_being_evicted(const struct pod_worker *w)
{
    return w->observed.evicted[0] != '\0' && pod_has_sandbox_remains(&w->observed);
}

bool pod_worker_runs(const struct pod_worker *w, const char *container)
{
    struct pod_observed_container *c = worker_container((struct pod_worker *)w, container);
    return c != NULL && c->state == POD_CONTAINER_RUNNING;
}

const char *pod_worker_container_id(const struct pod_worker *w, const char *container)
{
    struct pod_observed_container *c = worker_container((struct pod_worker *)w, container);
    return c == NULL ? "" : c->container_id;
}

int64_t pod_worker_start_time_ms(const struct pod_worker *w)
{
    int64_t us;
    return time_parse(json_string_at(w->pod->tree, "status.startTime"), &us) == 0 ? us / 1000 : w->status.accepted_ms;
}

int64_t pod_worker_started_ms(const struct pod_worker *w, const char *container)
{
    struct pod_observed_container *c = worker_container((struct pod_worker *)w, container);
    return c == NULL ? 0 : c->started_ms;
}

const struct pod_data *pod_worker_data(const struct pod_worker *w) { return w->data.fetched; }

void pod_worker_print_probes(const struct pod_worker *w, struct buf *out)
{
    if (w->pod != NULL)
        probes_print_counts(w->probes, w->pod, out);
}

const struct pod *worker_newest_pod(const struct pod_worker *w)
{
    return w->next != NULL ? w->next : w->pod;
}

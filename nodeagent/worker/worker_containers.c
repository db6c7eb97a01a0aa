/* Records the results of starts, signals and probes in what is observed of a pod's containers. */
#include "common/base.h"
#include "nodeagent/worker/worker_containers.h"

#include <signal.h>
#include <stdio.h>

#include "nodeagent/worker/pod_metrics.h"
#include "nodeagent/worker/probes.h"
#include "nodeagent/worker/worker.h"

#define CONFIG_RETRY_MS 5000 /* a missing ConfigMap or Secret may be created at any time */
#define REASON_SHOWN_MS 1000 /* ErrImagePull and RunContainerError are seen before they turn into a back-off */

/* pod_sync stops the container, and the pod goes on. */
void worker_containers_must_stop(struct pod_worker *w, size_t index, const char *reason, int64_t grace_ms)
{
    struct pod_observed_container *c = &w->observed.containers[index];
    (void)snprintf(c->kill_reason, sizeof c->kill_reason, "%s", reason);
    c->kill_grace_ms = grace_ms;
}

void worker_containers_set_reason(struct pod_observed_container *c, const char *reason, const char *message)
{
    (void)snprintf(c->reason, sizeof c->reason, "%s", reason);
    (void)snprintf(c->message, sizeof c->message, "%s", message);
}

/* A start that the runtime refuses counts as an attempt that exited at once. */
static void container_refused(struct pod_worker *w, const struct err *why)
{
    const struct pod_container *spec = &w->pod->containers[w->action.index];
    struct pod_observed_container *c = &w->observed.containers[w->action.index];
    struct runtime_exit exit = {.code = RUNTIME_UNSTARTED_CODE, .unstarted = true, .finished_ms = w->call.started_ms};
    (void)snprintf(exit.message, sizeof exit.message, "%s", why->message);
    pod_observe_last(c, c);
    pod_observe_start(spec, c, &w->call, worker_now_ms(w));
    pod_observe_end(c, &exit, worker_now_ms(w));
    pod_metrics_container_ended(w->o->metrics, spec, &exit);
    if (pod_may_restart(w->pod, w->action.index, c))
        worker_containers_set_reason(c, "RunContainerError", why->message);
    worker_event(w, spec->name, true, "Failed", "Error: %s", why->message);
}

static void start_observe(struct pod_worker *w)
{
    if (!w->is_starting || strcmp(pod_phase(w->pod, &w->observed), "Running") != 0)
        return;
    w->is_starting = false;
    metric_observe_ms(w->o->start_seconds, worker_now_ms(w) - (uint64_t)w->active_since_ms);
}

void worker_containers_started(struct pod_worker *w, int status, const struct err *why)
{
    const struct pod_container *spec = &w->pod->containers[w->action.index];
    struct pod_observed_container *c = &w->observed.containers[w->action.index];
    if (status == 0) {
        pod_observe_last(c, c);
        pod_observe_start(spec, c, &w->call, worker_now_ms(w));
        start_observe(w);
        worker_event(w, spec->name, false, "Created", "Container created");
        worker_event(w, spec->name, false, "Started", "Container started");
        if (w->call.notice != NULL)
            worker_event(w, spec->name, true, "ImageSettingChanged", "%s", w->call.notice);
        if (w->call.skipped_variables > 0)
            worker_event(
                w, spec->name, true, "InvalidEnvironmentVariableNames",
                "%zu keys from envFrom were skipped since they are considered invalid environment variable names",
                w->call.skipped_variables);
        worker_hooks_post_start(w, w->action.index);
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
    /* The image may be the cause and get a new version, or it may be removed during a long wait. */
    c->image_ready &= worker_now_ms(w) - c->image_at_ms < POD_RETRY_MS;
    c->start_backoff.failed_at_ms = worker_now_ms(w);
    c->start_backoff.retry_at_ms = worker_now_ms(w) + (config ? CONFIG_RETRY_MS : POD_RETRY_MS);
    worker_containers_set_reason(c, config ? "CreateContainerConfigError" : "CreateContainerError", why->message);
    worker_event(w, spec->name, true, "Failed", "Error: %s", why->message);
}

void worker_containers_signalled(struct pod_worker *w, int status, const struct err *why)
{
    struct pod_observed_container *c = &w->observed.containers[w->action.index];
    if (status < 0)
        log_warn(w->o->env->log, "cannot send a signal to a container", "uid=%s why=%s", w->uid, why->message);
    if (status == ERR_TIMEOUT) /* it is sent again: nothing else would end the container */
        return;
    c->kill_sent = w->action.signal == SIGKILL;
    if (!c->term_sent) {
        c->term_sent = true;
        c->term_at_ms = worker_now_ms(w);
        if (c->stop_at_ms == 0)
            c->stop_at_ms = c->term_at_ms;
    }
}

static void crash_loop_describe(const struct pod_worker *w, size_t index, char text[ERR_MESSAGE_MAX])
{
    const struct pod_backoff *b = &w->observed.containers[index].start_backoff;
    const unsigned delay_s = (unsigned)((b->retry_at_ms - b->failed_at_ms) / 1000);
    char minutes[16] = "";
    if (delay_s >= 60)
        (void)snprintf(minutes, sizeof minutes, "%um", delay_s / 60);

    (void)snprintf(text, ERR_MESSAGE_MAX, "back-off %s%us restarting failed container=%.63s pod=%.63s_%.63s(%s)",
                   minutes, delay_s % 60, w->pod->containers[index].name, w->pod->name, w->pod->namespace, w->uid);
}

/* Sets the reasons of containers that back off. Returns the time until the next reason is due. */
uint64_t worker_containers_show_backoff(struct pod_worker *w)
{
    uint64_t soonest = POD_NEVER, now = worker_now_ms(w);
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
            (void)snprintf(text, sizeof text, "Back-off pulling image \"%.200s\"",
                           w->images.unpulled != NULL ? w->images.unpulled : spec->image);
            SCOPED_TEXT char *with_cause = mem_printf("%s: ErrImagePull: %s", text, c->message);
            worker_containers_set_reason(c, "ImagePullBackOff", with_cause);
            worker_event(w, spec->name, false, "BackOff", "%s", text);
        }
        bool is_refusal = strcmp(c->reason, "RunContainerError") == 0 && c->start_backoff.retry_at_ms > now;
        uint64_t shown = is_refusal ? c->start_backoff.failed_at_ms + REASON_SHOWN_MS : 0;
        if (now < shown) {
            soonest = MIN(soonest, shown - now);
            continue;
        }
        if (c->state == POD_CONTAINER_ENDED && (c->reason[0] == '\0' || is_refusal) && pod_may_restart(w->pod, i, c) &&
            c->start_backoff.retry_at_ms > now) {
            crash_loop_describe(w, i, text);
            worker_containers_set_reason(c, "CrashLoopBackOff", text);
            worker_event(w, spec->name, true, "BackOff", "Back-off restarting failed container %s in pod %s_%s(%s)",
                         spec->name, w->pod->name, w->pod->namespace, w->uid);
        }
    }
    return soonest;
}

static void on_probed(void *arg, size_t index, enum pod_probe_kind kind, enum probe_result result, bool ok,
                      const char *message)
{
    struct pod_worker *w = arg;
    struct pod_observed_container *c = &w->observed.containers[index];
    const struct pod_container *spec = &w->pod->containers[index];
    if (c->state != POD_CONTAINER_RUNNING) /* it ended meanwhile */
        return;
    if (result == PROBE_ERROR)
        worker_event(w, spec->name, true, "Unhealthy", "%s probe errored and resulted in unknown state: %s",
                     pod_probe_text(kind), message);
    else if (!ok)
        worker_event(w, spec->name, true, "Unhealthy", "%s probe failed: %s", pod_probe_text(kind), message);
    else if (message[0] != '\0')
        worker_event(w, spec->name, true, "ProbeWarning", "%s probe warning: %s", pod_probe_text(kind), message);
    if (result == PROBE_UNDECIDED || result == PROBE_ERROR)
        return;
    if (kind == POD_PROBE_READINESS)
        c->ready = result == PROBE_SUCCESS;
    else if (result == PROBE_FAILURE)
        worker_containers_must_stop(w, index, kind == POD_PROBE_LIVENESS ? POD_NOT_LIVE : POD_NOT_STARTED,
                                    spec->probes[kind].grace_ms);
    else
        c->started = true;
    worker_wake(w);
}

static void on_probes_idle(void *arg)
{
    struct pod_worker *w = arg;
    if (w->state == WORKER_OVER && !w->closing)
        worker_wake(w);
    worker_check_closed(w);
}

void worker_containers_init_probes(struct pod_worker *w)
{
    struct probes_options probes = {
        .env = w->o->env, .runtime = w->o->runtime, .outcome = on_probed, .idle = on_probes_idle, .arg = w};
    w->probes = probes_new(&probes);
}

/* Drives the in-place resize of a pod. Its state is struct pod_resize_state. */
#include "common/base.h"
#include "nodeagent/worker/worker_resize.h"

#include "common/kube/condition.h"
#include "common/kube/fields.h"
#include "common/mem.h"
#include "nodeagent/worker/worker.h"

#define RESIZE_RETRY_MS 5000 /* other pods may have freed resources, or the usage may have dropped */

static void resize_tell(struct pod_worker *w, const char *reason, const char *what, const char *error)
{
    const bool is_pending = strcmp(reason, "ResizeDeferred") == 0 || strcmp(reason, "ResizeInfeasible") == 0;
    SCOPED(buf_release) struct buf text = {0};
    pod_resize_describe(w->pod, is_pending, is_pending ? w->pod->generation : w->observed.resize.generation, error,
                        &text);
    worker_event(w, NULL, *error != '\0', reason, "Pod resize %s: %s", what, text.data);
}

static void resize_error_clear(struct pod_worker *w)
{
    mem_free(w->observed.resize.error);
    w->observed.resize.error = NULL;
}

/* The message has the current memory usage. Only the first is reported, or each retry would write the status. */
static void resize_failed(struct pod_worker *w, const struct err *why)
{
    w->observed.resize.retry_at_ms = worker_now_ms(w) + RESIZE_RETRY_MS;
    if (w->observed.resize.error != NULL)
        return;
    w->observed.resize.in_progress = true;
    w->observed.resize.error = mem_strdup(why->message);
    resize_tell(w, "ResizeError", "error", why->message);
}

void worker_resize_limits_done(struct pod_worker *w, int status, const struct err *why)
{
    const bool opening = w->action.kind == POD_OPEN_LIMITS;
    if (status < 0)
        resize_failed(w, why);
    if (status == 0 || opening) /* if the pod's limits are too low, the containers' resize fails */
        w->observed.limits = opening ? POD_LIMITS_OPEN : POD_LIMITS_SET;
}

void worker_resize_container_done(struct pod_worker *w, int status, const struct err *why)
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

/* A container restarts if its resizePolicy demands that. */
static void resize_begin(struct pod_worker *w)
{
    pod_resize_grant(w->pod);
    w->observed.resize.in_progress = true;
    w->observed.resize.generation = w->pod->generation;
    w->observed.resize.retry_at_ms = 0;
    resize_error_clear(w);
    resize_tell(w, "ResizeStarted", "started", "");
    w->observed.refresh_due |= w->pod->has_files; /* downward API files may show resources */
    if (w->observed.sandbox == POD_SANDBOX_READY)
        w->observed.limits = POD_LIMITS_STALE;
    for (size_t i = 0; i < w->pod->own_count; i++) {
        const struct pod_container *spec = &w->pod->containers[i];
        struct pod_observed_container *c = &w->observed.containers[i];
        const struct pod_resources limits = pod_container_limits(spec), *was = &c->sized, *has = &limits;
        const bool cpu =
            was->cpu_request_milli != has->cpu_request_milli || was->cpu_limit_milli != has->cpu_limit_milli;
        const bool memory = was->memory_request_bytes != has->memory_request_bytes ||
                            was->memory_limit_bytes != has->memory_limit_bytes;
        if (cpu || memory) /* a lack of resources may have caused its crashes */
            c->start_backoff = (struct pod_backoff){0};
        if (c->state != POD_CONTAINER_RUNNING || c->size_unknown || c->kill_reason[0] != '\0' ||
            !((cpu && spec->resize_restarts_cpu) || (memory && spec->resize_restarts_memory)))
            continue;
        worker_containers_must_stop(w, i, POD_NEW_SIZE, -1);
    }
}

/* A new sandbox and new containers get the granted resources anyway. */
static void resize_end_check(struct pod_worker *w)
{
    struct pod_observed *o = &w->observed;
    const bool is_over = w->pod->deleting || pod_worker_is_over(w);
    const bool is_done = pod_is_sized(w->pod, o) && (o->limits == POD_LIMITS_SET || o->sandbox != POD_SANDBOX_READY);
    if (!o->resize.in_progress || !(is_over || is_done))
        return;
    o->resize.in_progress = false;
    resize_error_clear(w);
    if (!is_over)
        resize_tell(w, "ResizeCompleted", "completed", "");
}

/* Returns the time until the next check, or POD_NEVER if no resize is deferred. `is_new`: the spec has changed. */
uint64_t worker_resize_follow(struct pod_worker *w, bool is_new)
{
    struct pod_observed *o = &w->observed;
    const enum pod_resize before = o->resize.verdict;
    const bool asked = pod_resize_is_requested(w->pod) && !w->pod->deleting && !pod_worker_is_over(w);
    const struct pod_resize_rival own = pod_worker_rival(w);
    o->resize.verdict = asked ? w->o->resize_judge(w->o->arg, &own, o->resize.why) : POD_RESIZE_GRANTED;
    const bool is_deferred = o->resize.verdict == POD_RESIZE_DEFERRED;
    if (!is_deferred || o->resize.deferred_ms == 0)
        o->resize.deferred_ms = is_deferred ? clock_wall_ms(&w->o->env->clock) : 0;
    if (asked && o->resize.verdict == POD_RESIZE_GRANTED)
        resize_begin(w);
    else if (asked && (o->resize.verdict != before || is_new))
        resize_tell(w, is_deferred ? "ResizeDeferred" : "ResizeInfeasible", is_deferred ? "Deferred" : "Infeasible",
                    o->resize.why);
    resize_end_check(w);
    return is_deferred ? RESIZE_RETRY_MS : POD_NEVER;
}

/* The requests may have changed while the agent was down, or under an agent without in-place resize. */
void worker_resize_adopt_container(struct pod_worker *w, struct pod_observed_container *c)
{
    const size_t index = (size_t)(c - w->observed.containers);
    c->sized = pod_container_limits(&w->pod->containers[index]);
    c->size_unknown = index < w->pod->own_count && !w->pod->is_static && w->pod->containers[index].has.tree != NULL &&
                      !pod_resize_is_reported(w->pod, index);
    if (c->size_unknown)
        w->observed.limits = POD_LIMITS_STALE;
}

/* The status has what an earlier agent had begun of a resize. */
void worker_resize_adopt(struct pod_worker *w)
{
    const struct json *status = json_get(w->pod->tree, "status"),
                      *acting = condition_find(status, "PodResizeInProgress");
    int64_t deferred_us;
    pod_resize_recall(w->pod);
    if (acting != NULL || json_string_at(status, "resize").size > 0)
        w->observed.limits = POD_LIMITS_STALE;
    w->observed.resize.in_progress = acting != NULL;
    w->observed.resize.generation = json_int_at(acting, "observedGeneration", 0);
    if (time_parse(json_string_at(condition_find(status, "PodResizePending"), "lastTransitionTime"), &deferred_us) == 0)
        w->observed.resize.deferred_ms = deferred_us / 1000;
}

struct pod_resize_rival pod_worker_rival(const struct pod_worker *w)
{
    return (struct pod_resize_rival){w->pod, w->observed.resize.deferred_ms};
}

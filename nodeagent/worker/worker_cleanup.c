/* Records the outcome of a finished pod, and tracks the release of its memory and files. */
#include "common/base.h"
#include "nodeagent/worker/worker_cleanup.h"

#include "nodeagent/worker/pod_outcome.h"
#include "nodeagent/worker/worker.h"

#define SPACE_RETURN_MS 5000 /* containerd and some file systems free space in the background */

int worker_cleanup_record(struct pod_worker *w, struct err *reterr)
{
    if (w->cleanup.has_final_record || !pod_is_over_for_good(w->pod, &w->observed))
        return 0;

    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct json *status = w->action.kind == POD_CLEAN ? worker_status_build(w, d) : NULL;
    const int rv = pod_outcome_record(w->pod, &w->observed, status, w->o->root, reterr);

    w->cleanup.has_final_record = rv == 0 && status != NULL;
    return rv;
}

/* On a full disk, the record succeeds only after the clean-up. */
void worker_cleanup_done(struct pod_worker *w, int status, const struct err *why)
{
    struct err err;
    const int recorded = worker_cleanup_record(w, &err);
    if (w->cleanup.freed_at_ms == 0)
        w->cleanup.freed_at_ms = worker_now_ms(w) + SPACE_RETURN_MS;

    w->observed.cleaned = status == 0 && recorded == 0;
    if (w->observed.cleaned)
        return;

    const char *message = status < 0 ? why->message : err.message;
    pod_backoff_failed(&w->observed.clean_backoff, worker_now_ms(w), false);
    log_warn(w->o->env->log, "cannot clean up after a finished pod; retrying later", "uid=%s why=%s", w->uid, message);
    worker_event(w, NULL, true, "FailedCleanUp", "Cannot clean up after the pod: %s", message);
}

void worker_cleanup_observe(struct pod_worker *w)
{
    const struct pod_observed *o = &w->observed;
    const bool is_freeing = o->evicted[0] != '\0' || (pod_worker_is_over(w) && !pod_has_running_container(w->pod, o));
    if (is_freeing && !o->cleaned)
        w->cleanup.freeing_since_ms = MIN(w->cleanup.freeing_since_ms, worker_now_ms(w));
}

bool worker_cleanup_is_complete(const struct pod_worker *w)
{
    const struct pod_observed *o = &w->observed;
    return o->cleaned && !o->volumes_held && !o->devices_held && !w->gone && !w->pod->deleting && !w->pod->is_static &&
           pod_status_is_final(w->pod->tree);
}

uint64_t pod_worker_freeing_since_ms(const struct pod_worker *w)
{
    const bool is_freed = w->cleanup.freed_at_ms > 0 && clock_monotonic_ms(&w->o->env->clock) >= w->cleanup.freed_at_ms;
    return is_freed || w->observed.removed ? POD_NEVER : w->cleanup.freeing_since_ms;
}

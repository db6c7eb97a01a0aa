/* Runs the postStart and preStop hooks of a pod's containers. */
#include "common/base.h"
#include "nodeagent/worker/worker_hooks.h"

#include "common/mem.h"
#include "nodeagent/host/host.h"
#include "nodeagent/worker/handler.h"
#include "nodeagent/worker/worker.h"

#define HOOK_MS_MAX (24 * 24 * 3600 * 1000) /* a kubelet has no limit; this one fits a timer */

/* A container has one hook at a time: preStop cancels a postStart that still runs. */
struct worker_hook {
    struct pod_worker *worker;
    size_t index;
    unsigned attempts; /* the container's, when the hook began */
    bool stopping;     /* preStop, not postStart */
    bool pending;      /* it begins when the canceled hook has returned */
    struct handler handler;
};

static void hook_run(struct worker_hook *h)
{
    struct pod_worker *w = h->worker;
    const struct pod_container *spec = &w->pod->containers[h->index];
    const struct pod_observed_container *c = &w->observed.containers[h->index];
    const int64_t grace_ms = MAX(w->pod->grace_ms, c->kill_grace_ms);
    struct handler_options o = {
        .env = w->o->env,
        .runtime = w->o->runtime,
        .pod = w->pod,
        .index = h->index,
        .attempt = c->attempts - 1,
        .address = w->observed.address,
        .is_hook = true,
        .what = h->stopping ? &spec->pre_stop : &spec->post_start,
        .timeout_ms = h->stopping ? (unsigned)MIN(grace_ms + POD_TERM_MS_MIN, HOOK_MS_MAX) : HOOK_MS_MAX,
    };
    h->pending = false;
    h->attempts = c->attempts;
    handler_start(&h->handler, &o);
}

/* The output may contain secrets, and more users can read Events than logs. */
static void failure_report(const struct worker_hook *h, const char *message)
{
    struct pod_worker *w = h->worker;
    const char *name = w->pod->containers[h->index].name, *hook = h->stopping ? "PreStopHook" : "PostStartHook";

    log_warn(w->o->env->log, "a lifecycle hook failed", "pod=%s/%s container=%s hook=%s why=%s", w->pod->namespace,
             w->pod->name, name, hook, message);
    worker_event(w, name, true, h->stopping ? "FailedPreStopHook" : "FailedPostStartHook", "%s failed", hook);
}

/* A hook can outlast its container, and must not affect the successor. */
static void result_observe(const struct worker_hook *h, bool ok)
{
    struct pod_observed_container *c = &h->worker->observed.containers[h->index];
    if (c->state != POD_CONTAINER_RUNNING || c->attempts != h->attempts || h->handler.canceled)
        return;

    if (h->stopping) {
        c->pre_stop = POD_HOOK_OVER;
    } else if (ok) {
        c->post_starting = false;
    } else {
        worker_hooks_mark_pending(h->worker, h->index); /* or the next agent would let the container become ready */
        worker_containers_must_stop(h->worker, h->index, "PostStartHook", -1);
    }
}

static void on_hook(struct handler *handler, bool ok, const char *message)
{
    struct worker_hook *h = handler->data;
    struct pod_worker *w = h->worker;
    if (h->pending) {
        hook_run(h);
        return;
    }

    if (!ok && !handler->canceled)
        failure_report(h, message);
    if (ok && handler->fell_back)
        worker_event(w, w->pod->containers[h->index].name, true, "LifecycleHTTPFallback",
                     "The hook has the scheme HTTPS, but its server has no TLS. A retry with HTTP succeeded");
    result_observe(h, ok);
    worker_wake(w);
    worker_check_closed(w);
}

static void hook_begin(struct pod_worker *w, size_t index, bool stopping)
{
    if (w->hooks.list == NULL)
        w->hooks.list = mem_zalloc(w->pod->own_count * sizeof *w->hooks.list);
    struct worker_hook *h = &w->hooks.list[index];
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

static char *mark_path(const struct pod_worker *w, size_t index)
{
    return mem_printf("%s/run/%s/post-start.%s", w->o->root, w->uid, w->pod->containers[index].name);
}

void worker_hooks_mark_pending(const struct pod_worker *w, size_t index)
{
    if (w->pod->containers[index].post_start.kind == POD_HANDLER_NONE)
        return;

    SCOPED_TEXT char *path = mark_path(w, index);
    (void)host_write_file(path, SLICE(""), 0640, NULL); /* only the next agent would miss it */
}

void worker_hooks_post_start(struct pod_worker *w, size_t index)
{
    if (w->pod->containers[index].post_start.kind == POD_HANDLER_NONE)
        return;

    w->observed.containers[index].post_starting = true;
    if (w->closing)
        return;

    hook_begin(w, index, false);
    SCOPED_TEXT char *path = mark_path(w, index);
    (void)host_remove_empty(path, NULL); /* at worst, the hook runs again */
}

void worker_hooks_adopt(struct pod_worker *w)
{
    struct host_stat st;
    for (size_t i = 0; i < w->pod->own_count && !w->pod->deleting; i++) {
        if (w->pod->containers[i].post_start.kind == POD_HANDLER_NONE ||
            w->observed.containers[i].state != POD_CONTAINER_RUNNING)
            continue;

        SCOPED_TEXT char *path = mark_path(w, i);
        if (host_stat(path, &st) == 0)
            worker_hooks_post_start(w, i);
    }
}

void worker_hooks_pre_stop(struct pod_worker *w, size_t index)
{
    struct pod_observed_container *c = &w->observed.containers[index];
    worker_events_killing(w, index);
    c->pre_stop = POD_HOOK_RUNNING;
    c->stop_at_ms = worker_now_ms(w);
    hook_begin(w, index, true);
    worker_wake(w);
}

bool worker_hooks_idle(const struct pod_worker *w)
{
    for (size_t i = 0; w->hooks.list != NULL && i < w->pod->own_count; i++)
        if (w->hooks.list[i].handler.open)
            return false;
    return true;
}

void worker_hooks_cancel(struct pod_worker *w)
{
    for (size_t i = 0; w->hooks.list != NULL && i < w->pod->own_count; i++) {
        if (w->closing && w->hooks.list[i].handler.open && !w->hooks.list[i].stopping)
            worker_hooks_mark_pending(w, i);
        w->hooks.list[i].pending = false;
        handler_cancel(&w->hooks.list[i].handler);
    }
}

/* Watches one container or sandbox of the CRI runtime from its start to its removal; see parts.h.
 *
 *   its process exits ──▶ status request ──(still running)──▶ repeated soon
 *                               └──(exited)──▶ recorded and reported ──▶ removed from the runtime ──▶ freed
 *
 * Without a process of its own on this host, it gets a status request every second.
 * Signals are sent independently, and retried until the container has exited. */
#include "common/base.h"
#include "nodeagent/cri/parts.h"

#include <signal.h>
#include <stdio.h>

#include "nodeagent/host/finished_pod.h"
#include "nodeagent/runtime/recovery.h"

#define SOON_MS 20
#define LOG_CHECK_MS 10000
#define LAYERS_KEEP_MS 5000
#define STOP_MAX_S 86400 /* until the runtime's own KILL; the pod's worker sends one much earlier */

static void watch_free(struct cri_watch *w)
{
    struct runtime_cri *rt = w->rt;
    SCOPED_TEXT char *uid = w->uid;
    loop_timer_stop(&rt->env->loop, &w->timer);
    if (w->process.pid > 0)
        proc_unwatch(&rt->env->proc, &w->process);
    list_remove(&w->link);
    mem_free(w->container);
    mem_free(w->id);
    mem_free(w->directory);
    mem_free(w->image);
    mem_free(w);
    if (!rt->close.begun)
        runtime_cri_stop_waits_check(rt, uid);
}

void cri_watch_free(struct cri_watch *w) { watch_free(w); }

static void forget(struct cri_watch *w)
{
    if (w->over && !cri_query_open(&w->status) && !cri_query_open(&w->stop))
        watch_free(w);
}

static void again(struct cri_watch *w, unsigned delay_ms) { loop_timer_start(&w->rt->env->loop, &w->timer, delay_ms); }

/* --- the end --- */

static void on_removed(struct cri_query *q, int status, const struct err *why)
{
    struct cri_watch *w = container_of(q, struct cri_watch, status);
    if (status < 0 && status != ERR_NOT_FOUND) /* it is removed with its sandbox */
        log_warn(w->rt->env->log, "cannot remove an exited container", "id=%s why=%s", w->id, why->message);
    forget(w);
}

/* `status` NULL: the runtime no longer knows the container. */
static void ended(struct cri_watch *w, const struct json *status)
{
    struct runtime_cri *rt = w->rt;
    const int64_t now_ms = clock_wall_ms(&rt->env->clock);
    const int64_t finished_ms = json_int_at(status, "finished_at", 0) / 1000000;
    struct runtime_exit exit = {.code = (int)json_int_at(status, "exit_code", 0),
                                .oom_killed = slice_is(json_string(json_get(status, "reason")), "OOMKilled"),
                                .finished_ms = finished_ms > 0 ? finished_ms : now_ms};
    struct err err;
    /* A container in an unknown state has no exit code, and the absent field reads as 0. */
    if (w->container != NULL && json_int_at(status, "state", CRI_UNKNOWN) == CRI_UNKNOWN)
        exit = (struct runtime_exit){.code = 137, .unknown = true, .finished_ms = now_ms};
    w->over = true;
    if (recovery_exit_write(w->directory, &exit, &err) < 0)
        log_warn(rt->env->log, "cannot record the exit status of a container", "id=%s why=%s", w->id, err.message);
    (void)recovery_exit(w->directory, &exit); /* adds the termination message */
    rt->events.ended(rt->events.arg, w->uid, w->container, w->attempt, &exit);
    cri_query_cancel(&w->stop);
    if (w->container == NULL || status == NULL) { /* a sandbox is removed when the pod is stopped */
        forget(w);
        return;
    }
    SCOPED_DOC struct json_doc *d = json_doc_new();
    w->status.done = on_removed;
    cri_query_start(rt, &w->status, &cri_container_remove, cri_by_id(d, w->id), rt->request_ms);
}

/* --- its process --- */

static void on_exited(struct proc_watch *process, const struct proc_exit *exit)
{
    (void)exit; /* the runtime has the exit status */
    struct cri_watch *w = process->data;
    process->pid = 0;
    w->gone = true;
    cri_watch_poll(w);
}

/* For each container, gVisor and Kata report the process of its sandbox, which outlives it. */
static bool is_sandbox_process(const struct cri_watch *w, int pid)
{
    SCOPED_TEXT char *directory = mem_printf("%s/run/%s/" HOST_SANDBOX, w->rt->place.root, w->uid);
    return recovery_number(directory, "pid") == pid;
}

static void process_watch(struct cri_watch *w, int pid)
{
    if (pid <= 0 || w->process.pid > 0 || w->gone || (w->container != NULL && is_sandbox_process(w, pid)))
        return;
    w->process = (struct proc_watch){.pid = pid, .exited = on_exited, .data = w};
    proc_watch(&w->rt->env->proc, &w->process);
}

static void rest(struct cri_watch *w)
{
    if (w->gone)
        again(w, SOON_MS);
    else
        again(w, w->process.pid > 0 ? LOG_CHECK_MS : CRI_RETRY_MS);
}

static bool log_rotate(struct cri_watch *w);

static void on_status(struct cri_query *q, int status, const struct err *why)
{
    struct cri_watch *w = container_of(q, struct cri_watch, status);
    const struct json *given = json_get(q->query.response, "status");
    const int64_t state = json_int_at(given, "state", 0);
    (void)why; /* the monitor reports a runtime that is down */
    if (status == ERR_NOT_FOUND) {
        ended(w, NULL);
        return;
    }
    if (status < 0) {
        again(w, CRI_RETRY_MS);
        return;
    }
    if (w->container == NULL ? state == CRI_SANDBOX_NOT_READY : state == CRI_EXITED || state == CRI_UNKNOWN) {
        ended(w, given);
        return;
    }
    process_watch(w, cri_info_pid(q->query.response));
    if (w->gone || !log_rotate(w))
        rest(w);
}

void cri_watch_poll(struct cri_watch *w)
{
    if (w->over || cri_query_open(&w->status)) /* that request's callback continues */
        return;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    loop_timer_stop(&w->rt->env->loop, &w->timer);
    w->status.done = on_status;
    cri_query_start(w->rt, &w->status, w->container == NULL ? &cri_sandbox_status : &cri_container_status,
                    cri_by_id(d, w->id), w->rt->request_ms);
}

/* --- its log --- */

static void on_reopened(struct cri_query *q, int status, const struct err *why)
{
    struct cri_watch *w = container_of(q, struct cri_watch, status);
    if (status < 0)
        log_warn(w->rt->env->log, "cannot reopen a container's log; it keeps writing to the rotated file",
                 "id=%s why=%s", w->id, why->message);
    rest(w);
}

/* Rotates the log at the same size as the built-in runtime. True: a request to reopen it is in flight. */
static bool log_rotate(struct cri_watch *w)
{
    struct host_stat st;
    SCOPED(buf_release) struct buf path = {0};
    SCOPED_DOC struct json_doc *d = json_doc_new();
    SCOPED_TEXT char *link = mem_printf("%s/log", w->directory);
    const bool has_log = w->container != NULL && host_read_link(link, &path) == 0;
    const int rv = has_log ? host_stat(path.data, &st) : ERR_INVALID;
    const bool is_long = rv == 0 && st.size_bytes > (uint64_t)w->rt->place.log_bytes_max;
    const bool reopens =
        is_long || rv == ERR_NOT_FOUND; /* after an interrupted rotation, the old file would grow for ever */
    for (int i = w->rt->place.log_files - 1; i >= 1 && is_long; i--) {
        SCOPED_TEXT char *from = i == 1 ? mem_strdup(path.data) : mem_printf("%s.%d", path.data, i - 1);
        SCOPED_TEXT char *to = mem_printf("%s.%d", path.data, i);
        (void)host_rename(from, to, NULL); /* missing before the first rotation */
    }
    if (reopens) {
        w->status.done = on_reopened;
        cri_query_start(w->rt, &w->status, &cri_container_reopen_log, cri_by_id(d, w->id), w->rt->request_ms);
    }
    return reopens;
}

static void stop_send(struct cri_watch *w);

static void on_timer(struct timer *t)
{
    struct cri_watch *w = container_of(t, struct cri_watch, timer);
    if (w->over || cri_query_open(&w->status))
        return;
    if (w->wanted != 0 && !cri_query_open(&w->stop))
        stop_send(w);
    if (w->process.pid == 0)
        cri_watch_poll(w);
    else if (!log_rotate(w))
        again(w, LOG_CHECK_MS);
}

/* --- signals --- */

static void on_stopped(struct cri_query *q, int status, const struct err *why)
{
    struct cri_watch *w = container_of(q, struct cri_watch, stop);
    (void)why;
    if (w->over) {
        forget(w);
        return;
    }
    if (w->wanted != w->sent) {
        stop_send(w);
        return;
    }
    if (status == 0 || status == ERR_NOT_FOUND)
        cri_watch_poll(w);
    else
        again(w, CRI_RETRY_MS); /* resends the signal */
}

static void stop_send(struct cri_watch *w)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *request = cri_by_id(d, w->id);
    w->sent = w->wanted;
    w->stop.done = on_stopped;
    json_set_int(d, request, "timeout", w->sent == SIGKILL ? 0 : STOP_MAX_S);
    cri_query_start(w->rt, &w->stop, &cri_container_stop, request,
                    w->sent == SIGKILL ? w->rt->request_ms : STOP_MAX_S * 1000);
}

void cri_watch_stop(struct cri_watch *w, int signal)
{
    w->wanted = signal;
    if (w->over)
        return;
    if (cri_query_open(&w->stop))
        cri_query_cancel(&w->stop); /* it waits for TERM to take effect; the next signal follows */
    else
        stop_send(w);
}

/* --- life cycle --- */

struct cri_watch *cri_watch_new(struct runtime_cri *rt, const struct runtime_found *f, const char *id,
                                const char *directory, int pid)
{
    struct cri_watch *w = NEW(struct cri_watch);
    w->rt = rt;
    w->uid = mem_strdup(f->uid);
    w->container = mem_strdup(f->container);
    w->id = mem_strdup(id);
    w->directory = mem_strdup(directory);
    w->image = mem_strdup(f->image_id == NULL ? "" : f->image_id);
    w->attempt = f->attempt;
    timer_init(&w->timer, on_timer);
    list_push_back(&rt->watches, &w->link);
    process_watch(w, pid);
    again(w, w->process.pid > 0 ? LOG_CHECK_MS : 0);
    return w;
}

struct cri_watch *cri_watch_find(const struct runtime_cri *rt, const char *uid, const char *container)
{
    LIST_FOR_EACH(at, (struct list *)&rt->watches)
    {
        struct cri_watch *w = container_of(at, struct cri_watch, link);
        const bool is_it =
            container == NULL ? w->container == NULL : w->container != NULL && strcmp(w->container, container) == 0;
        if (is_it && !w->over && strcmp(w->uid, uid) == 0)
            return w;
    }
    return NULL;
}

bool cri_watch_any(const struct runtime_cri *rt, const char *uid)
{
    LIST_FOR_EACH(at, (struct list *)&rt->watches)
    if (strcmp(container_of(at, struct cri_watch, link)->uid, uid) == 0)
        return true;
    return false;
}

/* --- writable layers --- */

static struct runtime_usage usage_of(const struct json *stats, uint64_t at_ms)
{
    return (struct runtime_usage){
        .at_ms = json_get(stats, "cpu") != NULL && json_get(stats, "memory") != NULL ? at_ms : 0,
        .cpu_ns = (uint64_t)json_int_at(stats, "cpu.usage_core_nano_seconds.value", 0),
        .working_set_bytes = (uint64_t)json_int_at(stats, "memory.working_set_bytes.value", 0),
        .available_bytes = (uint64_t)json_int_at(stats, "memory.available_bytes.value", 0),
        .charged_bytes = (uint64_t)json_int_at(stats, "memory.usage_bytes.value", 0),
        .rss_bytes = (uint64_t)json_int_at(stats, "memory.rss_bytes.value", 0),
        .page_faults = (uint64_t)json_int_at(stats, "memory.page_faults.value", 0),
        .major_page_faults = (uint64_t)json_int_at(stats, "memory.major_page_faults.value", 0)};
}

static void on_layers(struct cri_query *q, int status, const struct err *why)
{
    struct runtime_cri *rt = container_of(q, struct runtime_cri, layers);
    struct json_iterator i = json_iterate(json_get(q->query.response, "stats"));
    (void)status; /* the monitor reports a runtime that is down; the old values stay */
    (void)why;
    rt->layers_at_ms = clock_monotonic_ms(&rt->env->clock);
    rt->layers_age_ms = 0;
    while (json_next(&i)) {
        const struct slice id = json_string_at(i.value, "attributes.id");
        const int64_t age_ms =
            clock_wall_ms(&rt->env->clock) - json_int_at(i.value, "writable_layer.timestamp", 0) / 1000000;
        LIST_FOR_EACH(at, &rt->watches)
        {
            struct cri_watch *w = container_of(at, struct cri_watch, link);
            if (!slice_is(id, w->id))
                continue;
            w->usage = usage_of(i.value, rt->layers_at_ms);
            w->layer_bytes = (uint64_t)json_int_at(i.value, "writable_layer.used_bytes.value", 0);
            w->layer_inodes = (uint64_t)json_int_at(i.value, "writable_layer.inodes_used.value", 0);
            if (age_ms > (int64_t)rt->layers_age_ms)
                rt->layers_age_ms = (uint64_t)age_ms;
        }
    }
}

static void stats_refresh(struct runtime_cri *rt, uint64_t now_ms)
{
    if (!cri_query_open(&rt->layers) && (rt->layers_at_ms == 0 || now_ms - rt->layers_at_ms >= LAYERS_KEEP_MS)) {
        SCOPED_DOC struct json_doc *d = json_doc_new();
        rt->layers.done = on_layers;
        cri_query_start(rt, &rt->layers, &cri_container_stats, json_new_object(d), rt->request_ms);
    }
}

struct runtime_usage runtime_cri_usage(struct runtime_cri *rt, const char *uid, const char *container)
{
    const struct cri_watch *w = cri_watch_find(rt, uid, container);
    if (w == NULL || w->process.pid > 0)
        return (struct runtime_usage){0};

    stats_refresh(rt, clock_monotonic_ms(&rt->env->clock));
    return w->usage;
}

struct runtime_layer_usage runtime_cri_layers(struct runtime_cri *rt, const char *uid, const char *container)
{
    struct runtime_layer_usage usage = {0};
    const uint64_t now_ms = clock_monotonic_ms(&rt->env->clock);
    stats_refresh(rt, now_ms);
    LIST_FOR_EACH(at, &rt->watches)
    {
        const struct cri_watch *w = container_of(at, struct cri_watch, link);
        if (strcmp(w->uid, uid) == 0 && w->container != NULL &&
            (container == NULL || strcmp(w->container, container) == 0)) {
            usage.bytes += w->layer_bytes;
            usage.inodes += w->layer_inodes;
        }
    }
    usage.age_ms = rt->layers_age_ms + now_ms - rt->layers_at_ms;
    usage.is_stale = cri_query_open(&rt->layers);
    return usage;
}

/* --- recovery --- */

/* Queries the container's status immediately. It counts as running until the runtime responds. */
static bool adopt(void *arg, struct runtime_found *f, const char *id, const char *directory)
{
    struct runtime_cri *rt = arg;
    struct runtime_exit exit;
    SCOPED(buf_release) struct buf own = {0};
    SCOPED_TEXT char *file = mem_printf("%s/id", directory);
    if (f->container == NULL && host_read_file(file, 0, RUNTIME_STATE_BYTES_MAX, &own, NULL) < 0)
        buf_reset(&own);
    const char *name = f->container != NULL ? id : own.size == 0 ? "" : own.data;
    const bool runs = *name != '\0' && (f->container == NULL || f->started_ms > 0) && !recovery_exit(directory, &exit);
    if (runs)
        (void)cri_watch_new(rt, f, name, directory, 0);
    return runs;
}

int runtime_cri_recover(void *impl, void (*found)(void *arg, const struct runtime_found *f), void *arg,
                        struct err *reterr)
{
    struct runtime_cri *rt = impl;
    const struct recovery_options o = {.env = rt->env,
                                       .root = rt->place.root,
                                       .boot_id = rt->place.facts.boot_id,
                                       .program = "containerd",
                                       .adopt = adopt,
                                       .adopt_arg = rt,
                                       .found = found,
                                       .found_arg = arg};
    return recovery_find(&o, reterr);
}

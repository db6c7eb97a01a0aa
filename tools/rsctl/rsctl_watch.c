/* rsctl watch: prints each change until it is interrupted, and runs a command for it.
 * The watch is stopped while commands run, and resumes at the next revision. So a slow command needs no queue. */
#include "common/base.h"

#include "tools/rsctl/rsctl.h"

#include "common/env/clock.h"
#include "common/uv/uv_env.h"
#include "common/kube/changes.h"
#include "tools/rsctl/rsctl_kinds.h"
#include "tools/rsctl/rsctl_words.h"

#include <signal.h>

#define PROGRESS_MS 10000

struct event_variables {
    char *list[5]; /* up to a NULL */
};

struct watcher {
    struct store_watch watch;
    struct rsctl *r;
    struct store_watch_options options;
    size_t command_words; /* the last arguments; 0: there is no command */
    struct arena arena;
    struct event_variables *pending; /* of one revision, in `arena` */
    size_t pending_count;
    struct proc_watch child; /* pid 0: none runs */
    bool closed, interrupted;
    int code;
};

/* etcdctl prints the type as a number, and omits that of a PUT. */
static void print_event_list(struct rsctl *r, const struct kv_event *events, size_t n, const char *put, const char *delete)
{
    for (size_t i = 0; i < n; i++) {
        buf_printf(&r->out, "%s{%s\"kv\":", i > 0 ? "," : "", events[i].is_delete ? delete : put);
        print_kv_json(&r->out, &events[i].kv);
        if (events[i].has_prev) {
            buf_append_str(&r->out, ",\"prev_kv\":");
            print_kv_json(&r->out, &events[i].prev);
        }
        buf_append_char(&r->out, '}');
    }
}

/* etcdctl's fields come first. rsctl's own format, which is stable, follows. */
static void print_events_json(struct rsctl *r, int64_t revision, const struct kv_event *events, size_t n)
{
    const struct kv_header h = store_client_header(r->client, revision);
    buf_append_str(&r->out, "{\"Header\":");
    print_header_json(&r->out, &h);
    buf_append_str(&r->out, ",\"Events\":[");
    print_event_list(r, events, n, "", "\"type\":1,");
    buf_append_str(&r->out, "],\"CompactRevision\":0,\"Canceled\":false,\"Created\":false,\"CancelReason\":\"\"");

    buf_printf(&r->out, ",\"header\":{\"revision\":%lld},\"events\":[", (long long)revision);
    print_event_list(r, events, n, "\"type\":\"PUT\",", "\"type\":\"DELETE\",");
    buf_append_str(&r->out, "]}\n");
}

/* A line per event that a person can follow, when it came here, and one for each field that changed. */
static void print_lines(struct rsctl *r, int64_t revision, const struct kv_event *events, size_t n)
{
    char now[TIME_TEXT_MAX];
    time_format(clock_wall_ms(&r->env->clock) * 1000, 3, now);
    for (size_t i = 0; i < n; i++) {
        const struct kv_event *e = &events[i];
        buf_printf(&r->out, "%s  %lld  %-8s  ", now, (long long)revision, e->is_delete ? "DELETED" : e->kv.version == 1 ? "ADDED" : "MODIFIED");
        rsctl_key_name(&r->out, e->kv.key);
        buf_append_char(&r->out, '\n');
        if (!e->is_delete && e->has_prev)
            (void)changes_print(&r->out, e->prev.value, e->kv.value, false);
    }
}

static void on_signal(void *arg)
{
    struct watcher *w = arg;
    w->interrupted = true;
    if (w->child.pid != 0)
        proc_kill(&w->r->env->proc, w->child.pid, SIGTERM);
    if (w->watch.impl != NULL)
        store_watch_stop(w->r->client, &w->watch);
}

/* Whoever reads it may have seen enough (`| head`). */
static void write_out(struct watcher *w)
{
    rsctl_flush(w->r);
    if (w->r->exit_code != RSCTL_OK)
        on_signal(w);
}

static char *quoted_variable(struct arena *a, const char *name, struct slice value)
{
    struct buf text = {0};
    words_quote(&text, value);
    char *variable = arena_printf(a, "%s=%s", name, text.data);
    buf_release(&text);
    return variable;
}

static void keep_for_command(struct watcher *w, int64_t revision, const struct kv_event *events, size_t n)
{
    struct arena *a = &w->arena;
    if (w->command_words == 0 || w->interrupted)
        return;
    w->pending = arena_alloc(a, n * sizeof w->pending[0]);
    w->pending_count = n;
    for (size_t i = 0; i < n; i++)
        w->pending[i] = (struct event_variables){{arena_printf(a, "ETCD_WATCH_REVISION=%lld", (long long)revision),
                                                  quoted_variable(a, "ETCD_WATCH_EVENT_TYPE", slice_str(events[i].is_delete ? "DELETE" : "PUT")),
                                                  quoted_variable(a, "ETCD_WATCH_KEY", events[i].kv.key),
                                                  quoted_variable(a, "ETCD_WATCH_VALUE", events[i].kv.value)}};
    w->options.start_revision = revision + 1;
    store_watch_stop(w->r->client, &w->watch);
}

static void on_events(struct store_watch *w, int64_t revision, const struct kv_event *events, size_t n)
{
    struct rsctl *r = container_of(w, struct watcher, watch)->r;
    if (r->format == RSCTL_JSON) {
        print_events_json(r, revision, events, n);
    } else if (r->format == RSCTL_FIELDS) {
        const struct kv_header h = store_client_header(r->client, revision);
        print_header_fields(r, &h);
        for (size_t i = 0; i < n; i++) {
            buf_printf(&r->out, "\"Type\" : %s\n", events[i].is_delete ? "DELETE" : "PUT");
            if (events[i].has_prev)
                print_kv_fields(r, "Prev", &events[i].prev);
            print_kv_fields(r, "", &events[i].kv);
        }
    } else if (r->format == RSCTL_LINES) {
        print_lines(r, revision, events, n);
    } else {
        for (size_t i = 0; i < n; i++) {
            buf_append_str(&r->out, events[i].is_delete ? "DELETE\n" : "PUT\n");
            if (events[i].has_prev && r->flags.prev_kv)
                print_kv(r, &events[i].prev);
            print_kv(r, &events[i].kv);
        }
    }
    write_out(container_of(w, struct watcher, watch));
    keep_for_command(container_of(w, struct watcher, watch), revision, events, n);
}

static void on_progress(struct store_watch *w, int64_t revision)
{
    struct rsctl *r = container_of(w, struct watcher, watch)->r;
    if (!r->flags.progress_notify)
        return;
    if (r->format == RSCTL_JSON)
        print_events_json(r, revision, NULL, 0);
    else
        buf_printf(&r->out, "progress notify: %lld\n", (long long)revision);
    write_out(container_of(w, struct watcher, watch));
}

static void on_closed(struct store_watch *w, int status, int64_t compact_revision, const struct err *why)
{
    struct watcher *watcher = container_of(w, struct watcher, watch);
    (void)compact_revision; /* the message names it */
    watcher->closed = true;
    if (status != ERR_CANCELED)
        watcher->code = rsctl_complain(status, why->message);
    uv_env_stop(watcher->r->uv);
}

static const char *const *command_of(const struct watcher *w) { return w->r->arguments + w->r->argument_count - w->command_words; }

static void on_child_exit(struct proc_watch *child, const struct proc_exit *exit)
{
    struct watcher *w = container_of(child, struct watcher, child);
    child->pid = 0;
    if (!w->interrupted && (exit->signal != 0 || exit->code != 0)) {
        rsctl_note("%s failed with %s %d", command_of(w)[0], exit->signal != 0 ? "signal" : "exit code", exit->signal != 0 ? exit->signal : exit->code);
        w->code = RSCTL_ERROR;
    }
    uv_env_stop(w->r->uv);
}

static void run_command(struct watcher *w, const struct event_variables *variables)
{
    pid_t pid;
    if (rsctl_spawn(w->r, command_of(w), w->command_words, variables->list, &pid) != RSCTL_OK) {
        w->code = RSCTL_ERROR;
        return;
    }
    w->child = (struct proc_watch){.pid = pid, .exited = on_child_exit};
    proc_watch(&w->r->env->proc, &w->child);
    while (w->child.pid != 0)
        uv_env_run(w->r->uv, on_signal, w);
}

static bool continues(const struct watcher *w) { return w->code == RSCTL_OK && !w->interrupted; }

static void follow(struct watcher *w)
{
    do {
        w->closed = false;
        w->pending_count = 0;
        store_watch_start(rsctl_client(w->r), &w->watch, &w->options);
        while (!w->closed)
            uv_env_run(w->r->uv, on_signal, w);
        for (size_t i = 0; i < w->pending_count && continues(w); i++)
            run_command(w, &w->pending[i]);
        arena_clear(&w->arena);
    } while (w->pending_count > 0 && continues(w));
}

/* "--" also precedes a KEY, END or NAME that begins with a dash. */
static size_t count_command_words(const struct rsctl *r)
{
    const size_t before = r->argument_count - r->trailing_count + (r->flags.kind != NULL);
    if (before == 0)
        return 0;
    if (before > 1 || r->trailing_count != 1 || rsctl_is_program(r->arguments[r->argument_count - 1]))
        return r->trailing_count;
    rsctl_warn("\"%s\" is not a program, so it is taken as %s", r->arguments[r->argument_count - 1], r->flags.kind != NULL ? "NAME" : "END");
    return 0;
}

int rsctl_watch(struct rsctl *r)
{
    struct watcher w = {.watch = {.on_events = on_events, .on_progress = on_progress, .on_closed = on_closed, .on_leader = rsctl_report_leader},
                        .r = r, .command_words = count_command_words(r)};
    struct rsctl_target target = {0};
    w.code = rsctl_resolve(r, &r->flags, r->arguments, r->argument_count - w.command_words, &target);
    w.options = (struct store_watch_options){.span = target.span, .start_revision = r->flags.rev, .prev_kv = r->flags.prev_kv || r->format == RSCTL_LINES,
                                             .progress_ms = r->flags.progress_notify ? PROGRESS_MS : 0, .require_leader = true};
    if (w.code == RSCTL_OK)
        w.code = rsctl_reach(r); /* it does not search for a leader first, because it would miss the changes of that time */
    if (w.code == RSCTL_OK)
        follow(&w);
    rsctl_target_release(&target);
    return w.code;
}

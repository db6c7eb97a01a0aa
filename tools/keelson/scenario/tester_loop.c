/* The waits, the result, the logs and the processes of a run. */
#include "common/base.h"
#include "tools/keelson/scenario/tester_parts.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include "common/uv/uv_env.h"
#include "tools/keelson/scenario/reader.h"

#define POLL_MS 5
#define EVENTS_MAX 20000
#define TAIL_BYTES 1000
#define TAIL_LINES 6

uint64_t tester_now(const struct tester *t) { return clock_monotonic_ms(&t->env->clock); }
bool tester_has_result(const struct tester *t) { return json_get(t->result, "result") != NULL; }
void tester_touch(struct tester *t) { t->active_ms = t->asked_ms = tester_now(t); }

static void on_interruption(void *t) { (void)tester_conclude(t, "undecided", "interrupted", 0, "it was interrupted"); }

bool tester_pause(struct tester *t, unsigned ms)
{
    loop_timer_start(&t->env->loop, &t->pause, ms);
    while (timer_armed(&t->pause))
        uv_env_run(t->uv, on_interruption, t);
    return t->is_ending || !tester_has_result(t);
}

bool tester_await(struct tester *t, bool (*is_done)(struct tester *t), unsigned timeout_ms)
{
    const uint64_t deadline_ms = tester_now(t) + timeout_ms;
    while (!is_done(t))
        if (tester_now(t) >= deadline_ms || !tester_pause(t, POLL_MS))
            return false;
    return t->is_ending || !tester_has_result(t);
}

/* Logs and cut messages may have any bytes, and JSON must not. */
static void set_text(struct tester *t, struct json *object, const char *key, const char *format, va_list arguments)
{
    char text[4096];
    (void)vsnprintf(text, sizeof text, format, arguments);
    if (!json_utf8(slice_str(text)))
        for (char *c = text; *c != '\0'; c++)
            *c = (unsigned char)*c < 128 ? *c : '?';
    json_set_str(t->doc, object, key, text);
}

struct json *tester_conclude(struct tester *t, const char *result, const char *kind, unsigned line, const char *format,
                             ...)
{
    struct json *cause = json_new_object(t->doc);
    if (tester_has_result(t))
        return cause;

    json_set_str(t->doc, t->result, "result", result);
    json_set(t->doc, t->result, "cause", cause);
    json_set_str(t->doc, cause, "kind", kind);
    json_set_int(t->doc, cause, "at", (int64_t)(tester_now(t) - t->began_ms));
    if (line > 0)
        json_set_int(t->doc, cause, "line", line);

    va_list arguments;
    va_start(arguments, format);
    set_text(t, cause, "message", format, arguments);
    va_end(arguments);
    return cause;
}

void tester_note(struct tester *t, const char *lane, uint64_t from_ms, const char *format, ...)
{
    struct json *timeline = json_get(t->result, "timeline");
    if (json_size(timeline) >= EVENTS_MAX)
        return;

    struct json *event = json_new_object(t->doc);
    json_append(timeline, event);
    json_set_str(t->doc, event, "lane", lane);
    json_set_int(t->doc, event, "from", (int64_t)(from_ms - t->began_ms));
    json_set_int(t->doc, event, "to", (int64_t)(tester_now(t) - t->began_ms));

    va_list arguments;
    va_start(arguments, format);
    set_text(t, event, "text", format, arguments);
    va_end(arguments);
}

/* --- logs --- */

const char *tester_path(struct tester *t, const char *name)
{
    return scenario_printf(t->doc, "%s/%s", t->directory, name);
}

int tester_open_log(struct tester *t, const char *name)
{
    const int fd = open(tester_path(t, name), O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (fd < 0)
        (void)tester_give_up(t, 0, "cannot create %s: %s", tester_path(t, name), strerror(errno));
    return fd;
}

const char *tester_log_tail(struct tester *t, int log)
{
    char bytes[TAIL_BYTES];
    const off_t from = MAX(lseek(log, 0, SEEK_END) - TAIL_BYTES, (off_t)0);
    struct slice rest = slice_of(bytes, (size_t)MAX(pread(log, bytes, sizeof bytes, from), (ssize_t)0));

    struct slice lines[TAIL_LINES];
    size_t count = 0;
    while (rest.size > 0) {
        lines[count % TAIL_LINES] = slice_cut(&rest, '\n');
        count = slice_has_prefix(lines[count % TAIL_LINES], SLICE("--- ")) ? 0 : count + 1; /* a command begins */
    }

    const char *tail = "";
    for (size_t i = count - MIN(count, (size_t)TAIL_LINES); i < count; i++)
        tail = scenario_printf(t->doc, "%s\n  %.*s", tail, SLICE_ARGS(lines[i % TAIL_LINES]));
    return tail;
}

/* --- processes --- */

static void on_process_end(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct tester_process *p = run->data;
    if (p->group > 0)
        (void)kill(-p->group, SIGKILL); /* it is usually empty */

    p->is_running = false;
    p->code = exit->signal != 0 ? 128 + exit->signal : exit->code;
    if (status != 0) {
        p->code = 127;
        (void)tester_give_up(p->tester, 0, "%s", run->err.message);
    }
}

void tester_spawn(struct tester *t, struct tester_process *p, int log, unsigned timeout_ms)
{
    ASSERT(!p->is_running);
    buf_release(&p->run.output);
    buf_release(&p->run.errors);

    p->tester = t;
    p->group = 0;
    p->is_running = true;
    p->run = (struct proc_run){.argv = p->argv,
                               .stdout_fd = log,
                               .stderr_fd = log,
                               .timeout_ms = timeout_ms,
                               .done = on_process_end,
                               .data = p};
    proc_run(&t->env->proc, &p->run);
}

void tester_spawn_command(struct tester *t, struct tester_process *p, const char *variable, const char *command,
                          int log, unsigned timeout_ms)
{
    const char *const argv[] = {"env", variable, "sh", "-c", command, NULL};
    const size_t first = variable == NULL ? 2 : 0;
    memcpy(p->argv, argv + first, sizeof argv - first * sizeof *argv);

    (void)dprintf(log, "--- %.3f s: %.*s\n", (double)(tester_now(t) - t->began_ms) / 1000, (int)strcspn(command, "\n"),
                  command);
    tester_spawn(t, p, log, timeout_ms);
    p->group = p->run.pid;
}

void tester_signal(struct tester_process *p, int signal)
{
    if (p->is_running && p->run.pid > 0)
        (void)kill(p->group > 0 ? -p->group : p->run.pid, signal); /* it may just have exited */
}

void tester_reap(struct tester_process *p)
{
    while (p->is_running)
        if (!tester_pause(p->tester, 1) && p->group > 0)
            tester_signal(p, SIGKILL);
}

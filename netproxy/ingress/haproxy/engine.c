/* Starts and controls HAProxy; see engine.h.
 *
 *   IDLE ──(load)──▶ WRITING ──▶ LOOKING for the old process ──▶ STARTING ──▶ FINDING the new one ──▶ IDLE
 *     └──(update)──▶ [WRITING ──▶] UPDATING ──▶ IDLE
 *
 * A check writes the files and runs `haproxy -c`. If no process runs after any task, the last good files are loaded.
 * A resume only looks for the running process, and then follows the same rule.
 *
 * HAProxy's parent process exits with 0 once its child has all sockets and a valid configuration. Otherwise it
 * prints the error. The process ID is queried through the socket, because the ID in a file may have been reused. */
#include "common/base.h"

#include "common/closing.h"
#include "common/mem.h"
#include "common/transition.h"
#include "netproxy/ingress/haproxy/confined.h"
#include "netproxy/ingress/haproxy/engine.h"
#include "netproxy/ingress/haproxy/last_good.h"
#include "netproxy/ingress/haproxy/redact.h"

#include <stdio.h>
#include <stdlib.h>

#define START_WAIT_MS 60000 /* many certificates take seconds */
#define RESPONSE_WAIT_MS 5000
#define RESPONSE_TRIES 200
#define RESPONSE_TRY_MS 10
#define RESPONSE_BYTES_MAX (32 << 20) /* a list of certificates may be that long */
#define PATH_BYTES 256

enum engine_state { ENGINE_IDLE, ENGINE_WRITING, ENGINE_LOOKING, ENGINE_STARTING, ENGINE_FINDING, ENGINE_UPDATING };

struct file_job {
    struct engine *engine;
    struct disk_job job;
    char *name, *next; /* next: its temporary name while it is written */
};

struct engine {
    struct env *env;
    struct engine_options o;
    char *program, *hidden, *directory, *main_path, *socket_path, *socket_address;
    enum engine_state state;
    struct map files; /* name → struct buf *: the directory's current or pending contents */
    struct last_good *good;
    enum { TASK_LOAD, TASK_CHECK, TASK_UPDATE, TASK_RESUME } task;
    bool restores;     /* the task has finished, and no process runs */
    struct err result; /* outcome of the task before the restore */
    unsigned jobs;     /* disk jobs in flight */
    struct err failed; /* code 0: no failure */
    struct proc_run run;
    const char *argv[14];
    char pid_text[16];
    struct proc_watch watch;
    bool watching;
    struct net_conn conn; /* one conversation */
    bool talking;
    struct timer patience, again;
    int before; /* the process that hands over its sockets, or 0 */
    unsigned tries;
    struct buf response, lines;
    struct map updated; /* like `files`; empty: the update has replaced those */
    size_t line;        /* offset of the command line being sent */
    struct deferred finish, end;
    struct closing close;
};

static void end(struct deferred *d)
{
    struct engine *e = container_of(d, struct engine, end);
    loop_undefer(&e->env->loop, &e->finish);
    loop_timer_stop(&e->env->loop, &e->patience);
    files_release(&e->files);
    last_good_close(e->good, e->close.closed, e->close.arg);
    files_release(&e->updated);
    buf_release(&e->response);
    buf_release(&e->lines);
    mem_free(e->program);
    mem_free(e->hidden);
    mem_free(e->directory);
    mem_free(e->main_path);
    mem_free(e->socket_path);
    mem_free(e->socket_address);
    mem_free(e);
}

static void end_if_closed(struct engine *e)
{
    if (e->close.begun && e->jobs == 0 && !e->talking && e->state != ENGINE_STARTING)
        loop_defer(&e->env->loop, &e->end);
}

/* --- completion of a task --- */

static void write_files(struct engine *e, struct map *files);

/* Loads the last good files, because no process runs and the newest files may be rejected again. */
static void restore(struct engine *e)
{
    struct map files = {.entries = NULL};
    e->restores = true;
    last_good_get(e->good, &files);
    write_files(e, &files);
}

static void finish(struct deferred *d)
{
    struct engine *e = container_of(d, struct engine, finish);
    const struct err why = e->restores && e->task != TASK_RESUME ? e->result : e->failed;
    e->failed = (struct err){.code = 0};
    if (e->close.begun)
        return;
    if (!e->restores && e->task == TASK_UPDATE && why.code == 0 && e->updated.size > 0)
        last_good_change(e->good, &e->updated);
    else if (!e->restores && (e->task == TASK_LOAD || e->task == TASK_UPDATE) && why.code == 0)
        last_good_set(e->good, &e->files);
    if (!e->restores && !e->watching && last_good_exists(e->good)) {
        e->result = why;
        restore(e);
        return;
    }
    e->restores = false;
    TRANSITION(e->state, FROM(ENGINE_WRITING, ENGINE_LOOKING, ENGINE_FINDING, ENGINE_UPDATING), ENGINE_IDLE);
    if (e->task == TASK_RESUME)
        e->o.resumed(e->o.arg, why.code == 0 ? NULL : &why);
    else
        e->o.done(e->o.arg, why.code, why.code == 0 ? NULL : &why);
}

static bool checks(const struct engine *e) { return e->task == TASK_CHECK && !e->restores; }

static void over(struct engine *e)
{
    if (!e->close.begun)
        loop_defer(&e->env->loop, &e->finish);
    else
        end_if_closed(e);
}

/* --- the command socket: one line and one response per connection ---
 *
 * Just after a start, the previous process may still accept a connection. So each line first queries the PID. */

static void heard(struct engine *e, bool whole);

/* With its payload, and without the last newline. */
static struct slice current_line(const struct engine *e)
{
    const struct slice all = slice_from(buf_slice(&e->lines), e->line),
                       first = slice_of(all.data, slice_find(all, '\n'));
    if (!slice_has_suffix(first, SLICE("<<")))
        return first;
    const char *end = memmem(all.data, all.size, "\n\n", 2);
    ASSERT(end != NULL);
    return slice_of(all.data, (size_t)(end + 1 - all.data));
}

static void talk_open(struct net_conn *c)
{
    struct engine *e = c->data;
    const struct slice parts[] = {SLICE("show info;set severity-output number;"), current_line(e), SLICE("\n")};
    net_write(&e->env->net, c, parts, ARRAY_LEN(parts));
}

static void talk_read(struct net_conn *c, struct slice bytes)
{
    struct engine *e = c->data;
    if (e->response.size + bytes.size <= RESPONSE_BYTES_MAX)
        buf_append_slice(&e->response, bytes);
}

static void talk_closed(struct net_conn *c, const struct err *why)
{
    struct engine *e = c->data;
    e->talking = false;
    loop_timer_stop(&e->env->loop, &e->patience);
    if (e->close.begun)
        end_if_closed(e);
    else
        heard(e, why->code == ERR_EOF);
}

static void impatient(struct timer *t)
{
    struct engine *e = container_of(t, struct engine, patience);
    net_close(&e->env->net, &e->conn, false);
}

static void talk(struct engine *e)
{
    static const struct net_conn_callbacks callbacks = {
        .on_open = talk_open, .on_read = talk_read, .on_close = talk_closed};
    buf_reset(&e->response);
    e->talking = true;
    e->conn = (struct net_conn){.callbacks = &callbacks, .data = e};
    loop_timer_start(&e->env->loop, &e->patience, RESPONSE_WAIT_MS);
    net_connect(&e->env->net, &e->conn, &(struct net_connect_options){.address = e->socket_address});
}

static void look(struct engine *e, enum engine_state state)
{
    TRANSITION(e->state, FROM(ENGINE_IDLE, ENGINE_WRITING, ENGINE_FINDING), state);
    buf_reset(&e->lines);
    e->line = 0;
    talk(e);
}

/* Returns the process ID in a response, or 0. `*ret_rest` is the response to the command itself. */
static int pid_of(struct slice response, struct slice *ret_rest)
{
    int pid = 0;
    while (response.size > 0) {
        const struct slice line = slice_cut(&response, '\n');
        if (slice_has_prefix(line, SLICE("Pid: ")))
            pid = (int)strtol(line.data + 5, NULL, 10);
        if (line.size == 0)
            break;
    }
    *ret_rest = response;
    return pid;
}

/* A message begins with its severity by RFC 5424, in which 0 to 3 are errors. */
static bool has_error(struct slice response)
{
    while (response.size > 0) {
        const struct slice line = slice_cut(&response, '\n');
        if (line.size >= 4 && line.data[0] == '[' && line.data[1] >= '0' && line.data[1] <= '3' && line.data[2] == ']')
            return true;
    }
    return false;
}

/* --- the process --- */

static void exited(struct proc_watch *w, const struct proc_exit *exit)
{
    struct engine *e = w->data;
    (void)exit; /* unknown, because HAProxy is not our child */
    e->watching = false;
    if (e->state == ENGINE_IDLE)
        e->o.died(e->o.arg);
}

static void unwatch(struct engine *e)
{
    if (e->watching)
        proc_unwatch(&e->env->proc, &e->watch);
    e->watching = false;
}

/* Skips the notices about HAProxy's version. */
static struct slice first_alert(struct slice text)
{
    while (text.size > 0) {
        const struct slice line = slice_cut(&text, '\n');
        if (slice_has_prefix(line, SLICE("[ALERT]")))
            return line;
    }
    return SLICE("no error message");
}

static void fail_with_message(struct engine *e, int code, const char *what, struct slice message)
{
    SCOPED(buf_release) struct buf text = {0};
    buf_printf(&text, "%s: ", what);
    redact_message(message, &text);
    (void)err_set(&e->failed, code, "%s", text.data);
}

static void started(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct engine *e = run->data;
    const struct slice alert = first_alert(buf_slice(&run->errors));
    if (status != 0)
        e->failed = run->err;
    else if (exit->signal != 0 || exit->code != 0)
        fail_with_message(e, ERR_INVALID, "HAProxy failed to start", alert);
    buf_release(&run->output);
    buf_release(&run->errors);
    TRANSITION(e->state, FROM(ENGINE_STARTING), ENGINE_FINDING);
    if (e->close.begun || checks(e))
        over(e);
    else
        look(e, ENGINE_FINDING); /* also after a failure, to watch the previous process again */
}

static void start(struct engine *e, int before)
{
    size_t n = 0;
    e->before = before;
    e->tries = 0;
    if (e->hidden != NULL) {
        e->argv[n++] = "/proc/self/exe";
        e->argv[n++] = CONFINED_FLAG;
        e->argv[n++] = e->directory;
        e->argv[n++] = e->hidden;
    }
    e->argv[n++] = e->program;
    e->argv[n++] = checks(e) ? "-c" : "-D";
    e->argv[n++] = "-f";
    e->argv[n++] = e->main_path;
    if (before > 0) {
        (void)snprintf(e->pid_text, sizeof e->pid_text, "%d", before);
        e->argv[n++] = "-x";
        e->argv[n++] = e->socket_path;
        e->argv[n++] = "-sf";
        e->argv[n++] = e->pid_text;
    }
    e->argv[n] = NULL;
    if (!checks(e))
        unwatch(e); /* its exit is expected now */
    TRANSITION(e->state, FROM(ENGINE_WRITING, ENGINE_LOOKING), ENGINE_STARTING);
    e->run = (struct proc_run){
        .argv = e->argv, .stdout_fd = -1, .stderr_fd = -1, .timeout_ms = START_WAIT_MS, .done = started, .data = e};
    proc_run(&e->env->proc, &e->run);
}

static void found(struct engine *e, int pid)
{
    if (pid > 0) {
        e->watch = (struct proc_watch){.pid = pid, .exited = exited, .data = e};
        e->watching = true;
        proc_watch(&e->env->proc, &e->watch);
    } else if (e->failed.code == 0) {
        (void)err_set(&e->failed, ERR_IO, "HAProxy has started but does not respond at %s", e->socket_path);
    }
    over(e);
}

static void retry(struct timer *t) { talk(container_of(t, struct engine, again)); }

static void heard(struct engine *e, bool whole)
{
    struct slice response;
    const int pid = pid_of(buf_slice(&e->response), &response);
    const bool wrong = e->state == ENGINE_FINDING    ? e->failed.code == 0 && (pid == 0 || pid == e->before)
                       : e->state == ENGINE_UPDATING ? pid != 0 && pid != e->watch.pid
                                                     : false;
    if (wrong && e->tries++ < RESPONSE_TRIES) {
        loop_timer_start(&e->env->loop, &e->again, RESPONSE_TRY_MS);
        return;
    }
    if (e->state == ENGINE_LOOKING && e->task == TASK_RESUME && !e->restores) {
        found(e, pid);
        return;
    }
    if (e->state == ENGINE_LOOKING) {
        start(e, pid);
        return;
    }
    if (e->state == ENGINE_FINDING) {
        found(e, wrong ? 0 : pid);
        return;
    }
    if (!whole || wrong || has_error(response) || !e->o.confirms(e->o.arg, current_line(e), response))
        fail_with_message(e, ERR_IO, "HAProxy rejected an update", response);
    e->line += current_line(e).size + 1;
    if (e->failed.code == 0 && e->line < e->lines.size)
        talk(e);
    else
        over(e);
}

/* --- files --- */

static void send_lines(struct engine *e)
{
    TRANSITION(e->state, FROM(ENGINE_IDLE, ENGINE_WRITING), ENGINE_UPDATING);
    talk(e);
}

static void job_done(struct engine *e)
{
    if (--e->jobs > 0)
        return;
    if (e->failed.code != 0) /* the directory's contents are unknown: the next load writes all */
        files_release(&e->files);
    if (e->close.begun || e->failed.code != 0)
        over(e);
    else if (checks(e))
        start(e, 0);
    else if (e->task == TASK_UPDATE && !e->restores)
        send_lines(e);
    else
        look(e, ENGINE_LOOKING);
}

static void file_done(struct disk_job *job, int status, const struct err *why)
{
    struct file_job *f = container_of(job, struct file_job, job);
    struct engine *e = f->engine;
    if (status != 0 && job->kind != DISK_REMOVE && e->failed.code == 0)
        e->failed = *why;
    mem_free(f->name);
    mem_free(f->next);
    mem_free(f);
    job_done(e);
}

static void submit(struct engine *e, enum disk_job_kind kind, struct slice name, struct slice bytes)
{
    struct file_job *f = NEW(struct file_job);
    f->engine = e;
    f->name = mem_slice_dup(name);
    f->next = mem_printf("%s.next", f->name);
    f->job = (struct disk_job){.kind = kind,
                               .name = kind == DISK_REMOVE ? f->name : f->next,
                               .to = f->name,
                               .bytes = bytes,
                               .bulk = true,
                               .done = file_done};
    e->jobs++;
    disk_submit(&e->env->disk, &f->job);
}

struct strangers {
    struct engine *engine;
    const struct map *wanted;
};

/* Removes unknown files, so that the keys of unused certificates do not stay on disk. */
static void remove_stranger(void *arg, const char *name)
{
    const struct strangers *s = arg;
    const struct slice file = slice_str(name);
    if (map_get(s->wanted, file) == NULL && !slice_has_prefix(file, SLICE(LAST_GOOD_PREFIX)) &&
        (slice_has_suffix(file, SLICE(".pem")) || slice_has_suffix(file, SLICE(".list")) ||
         slice_has_suffix(file, SLICE(".map")) || slice_has_suffix(file, SLICE(".next"))))
        submit(s->engine, DISK_REMOVE, file, (struct slice){NULL, 0});
}

static void write_files(struct engine *e, struct map *files)
{
    struct map_entry *f;
    struct strangers strangers = {e, files};
    struct err why;
    e->state = ENGINE_WRITING;
    e->jobs++; /* held until all jobs are submitted */
    if (disk_list(&e->env->disk, remove_stranger, &strangers, &why) != 0)
        e->failed = why;
    for (size_t at = 0; (f = map_next(files, &at)) != NULL;) {
        const struct buf *text = f->value;
        if (files_have(&e->files, map_key(f), buf_slice(text)))
            continue;
        submit(e, DISK_CREATE, map_key(f), (struct slice){NULL, 0});
        if (text->size > 0)
            submit(e, DISK_WRITE, map_key(f), buf_slice(text));
        submit(e, DISK_RENAME, map_key(f), (struct slice){NULL, 0});
    }
    files_release(&e->files);
    e->files = *files;
    *files = (struct map){.entries = NULL};
    job_done(e);
}

void engine_resume(struct engine *e)
{
    if (engine_busy(e) || e->watching || !last_good_exists(e->good))
        return;
    e->task = TASK_RESUME;
    look(e, ENGINE_LOOKING);
}

void engine_load(struct engine *e, struct map *files)
{
    ASSERT(!engine_busy(e));
    e->task = TASK_LOAD;
    write_files(e, files);
}

void engine_check(struct engine *e, struct map *files)
{
    ASSERT(!engine_busy(e));
    e->task = TASK_CHECK;
    write_files(e, files);
}

const struct map *engine_files(const struct engine *e) { return last_good_files(e->good); }

void engine_update(struct engine *e, struct slice lines, struct map *files, bool are_all)
{
    ASSERT(!engine_busy(e));
    e->task = TASK_UPDATE;
    e->tries = 0;
    buf_reset(&e->lines);
    buf_append_slice(&e->lines, lines);
    e->line = 0;
    files_release(&e->updated);
    if (are_all) {
        write_files(e, files);
        return;
    }
    e->updated = *files;
    *files = (struct map){.entries = NULL};
    send_lines(e);
}

/* --- life cycle --- */

bool engine_busy(const struct engine *e) { return e->state != ENGINE_IDLE; }

bool engine_serves(const struct engine *e) { return e->watching && last_good_exists(e->good); }

struct engine *engine_new(const struct engine_options *o)
{
    struct engine *e = NEW(struct engine);
    e->env = o->env;
    e->o = *o;
    e->good = last_good_new(o->env, o->durable, o->user);
    e->program = mem_strdup(o->program);
    e->hidden = mem_strdup(o->hidden);
    e->directory = mem_strdup(o->directory);
    e->main_path = mem_printf("%s/%s", o->directory, o->main_file);
    e->socket_path = mem_printf("%s/%s", o->directory, o->socket);
    e->socket_address = mem_printf("unix:%s", e->socket_path);
    timer_init(&e->patience, impatient);
    timer_init(&e->again, retry);
    deferred_init(&e->finish, finish);
    deferred_init(&e->end, end);
    return e;
}

void engine_close(struct engine *e, void (*closed)(void *arg), void *arg)
{
    closing_begin(&e->close, closed, arg);
    loop_timer_stop(&e->env->loop, &e->again);
    unwatch(e);
    if (e->talking)
        net_close(&e->env->net, &e->conn, false);
    else
        end_if_closed(e);
}

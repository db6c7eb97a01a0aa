/* The supervisor, which runs next to the API load balancer. It restarts any process of the cluster that
 * exits unexpectedly, and on an installed host it runs the periodic tasks.
 *
 *   running ──exits──▶ waiting ──back-off expires──▶ restarted ──▶ running
 *
 * A process that `keelson stop` or `keelson kill` stopped has no pid file, and is not restarted. Nothing is restarted
 * while another keelson command holds the cluster's lock. Nor is anything while a fault script holds the processes
 * (health/injected.h).
 *
 * It looks at the cluster once a second, and at most LOOK_MS after an event. Unless a file has changed or a process
 * has exited, that look reads no file. */
#include "common/base.h"
#include "tools/keelson/supervisor/supervisor.h"

#include <stdio.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/backoff.h"
#include "common/env/beat.h"
#include "common/mem.h"
#include "common/uv/uv_env.h"
#include "common/uv/uv_fd.h"
#include "tools/keelson/backup/archive.h"
#include "tools/keelson/backup/archive_pace.h"
#include "common/process/version.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/health/injected.h"
#include "tools/keelson/process/health_port.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/cluster/sandbox.h"
#include "tools/keelson/supervisor/changes.h"
#include "tools/keelson/supervisor/tasks.h"
#include "tools/keelson/caller/cli.h"
#include "common/plural.h"

#define LOOK_MS 250 /* the shortest time between two looks */
#define IDLE_LOOK_MS 1000
#define TIME_LAG_MS 10 /* time() may be one tick of the kernel behind */
#define BACKOFF_MIN_MS 1000
#define BACKOFF_MAX_MS 60000
#define STABLE_MS 60000 /* after running this long, a process starts with the shortest back-off again */

struct kept {
    uint64_t due_ms;   /* 0: it is running, or was stopped */
    uint64_t began_ms; /* when it was last restarted */
    unsigned backoff_ms;
    int pid; /* whose exit is awaited; 0: none */
};

struct supervisor {
    struct uv_env *uv;
    struct env *env;
    struct cluster c;
    struct kept kept[KEELSON_MEMBERS_MAX][KEELSON_PROCESSES_MAX];
    struct changes *changes;
    struct tasks *tasks;
    struct timer timer;
    uint64_t looked_ms;
    unsigned changed;      /* the set of enum change that has not been handled yet */
    bool checks_processes; /* at the next look */
    bool file_is_wrong, copies_fail;
    struct buf copied; /* state of sandboxes_follow */
    struct health_port health;
    char health_address[32];
};

/* --- events --- */

static void look_soon(void *arg)
{
    struct supervisor *s = arg;
    const uint64_t now_ms = clock_monotonic_ms(&s->env->clock), at_ms = MAX(now_ms, s->looked_ms + LOOK_MS);
    if (!timer_armed(&s->timer) || at_ms < s->timer.deadline_ms)
        loop_timer_start(&s->env->loop, &s->timer, at_ms - now_ms);
}

static void check_processes_soon(struct supervisor *s)
{
    s->checks_processes = true;
    look_soon(s);
}

static void hurry_archiver(void *arg)
{
    struct supervisor *s = arg;
    tasks_hurry(s->tasks, ARCHIVE_TASK);
    look_soon(s);
}

struct exit_watch {
    struct supervisor *s;
    struct uv_fd *fd;
};

/* A pidfd becomes readable when its process exits, and reading it fails. */
static void on_exit_of_process(void *arg)
{
    struct exit_watch *w = arg;
    check_processes_soon(w->s);
    uv_fd_free(w->fd);
    mem_free(w);
}

static bool await_exit(struct supervisor *s, int pid)
{
    static const struct uv_fd_callbacks callbacks = {.on_end = on_exit_of_process};
    const int fd = (int)syscall(SYS_pidfd_open, pid, 0);
    struct exit_watch *w = NEW(struct exit_watch);
    *w = (struct exit_watch){s, fd < 0 ? NULL : uv_fd_new(uv_env_loop(s->uv), fd, NULL, &callbacks, w)};
    if (w->fd != NULL)
        return true;
    mem_free(w);
    return false;
}

static void on_task_started(void *arg, int pid) { (void)await_exit(arg, pid); /* otherwise the next look reaps it */ }

/* --- restarts --- */

static void restart(const struct cluster *c, const struct member *m, const struct process_plan *p, struct kept *k)
{
    struct err err;
    int lock = cluster_try_lock(c->directory);
    if (lock < 0)
        return;                                               /* retried at the next check */
    if (process_state(c, m, p->name, NULL) == PROCESS_DIED) { /* checked again under the lock */
        unsigned count = restarts_add(c, m, p->name);
        int rv = process_start(c, m, p, &err);
        (void)fprintf(stderr, "%s of %s exited: %s (%u time%s so far)\n", p->name, m->name,
                      rv == 0 ? "restarted" : err.message, count, plural_s(count));
    }
    (void)close(lock);
    k->began_ms = monotonic_ms();
    k->due_ms = 0;
}

static void check_process(struct supervisor *s, const struct member *m, const struct process_plan *p, struct kept *k)
{
    const uint64_t now = monotonic_ms();
    int pid = 0;
    const enum process_state state = process_state(&s->c, m, p->name, &pid);
    if (state != PROCESS_RUNNING || pid != k->pid)
        k->pid = state == PROCESS_RUNNING && await_exit(s, pid) ? pid : 0;
    if (state != PROCESS_STOPPED && k->pid == 0)
        check_processes_soon(s);
    if (state != PROCESS_DIED) {
        k->due_ms = 0;
        return;
    }
    if (k->due_ms == 0) {
        bool well = k->began_ms == 0 || now - k->began_ms >= STABLE_MS;
        k->backoff_ms = well ? BACKOFF_MIN_MS : backoff_next_ms(k->backoff_ms, 0, BACKOFF_MAX_MS);
        k->due_ms = now + k->backoff_ms;
    }
    if (now >= k->due_ms && !injected_holds_processes(&s->c))
        restart(&s->c, m, p, k);
}

static void check_processes(struct supervisor *s)
{
    s->checks_processes = false;
    for (size_t i = 0; s->c.kept && i < s->c.member_count; i++) {
        struct process_plan plans[KEELSON_PROCESSES_MAX];
        for (size_t j = 0, count = plan_processes(&s->c, &s->c.members[i], plans); j < count; j++) {
            check_process(s, &s->c.members[i], &plans[j], &s->kept[i][j]);
            plan_release(&plans[j]);
        }
    }
}

/* --- the loop --- */

/* Not a task: it is too frequent for its own process, and a back-off would delay a renewed certificate. */
static void refresh_copies(struct supervisor *s, bool files_changed)
{
    struct err err;
    if (files_changed || s->copies_fail)
        buf_reset(&s->copied);
    const bool failed = sandboxes_follow(&s->c, &s->copied, &err) != 0;
    if (failed && !s->copies_fail)
        (void)complain(&err);
    s->copies_fail = failed;
}

/* False if the cluster is gone. While cluster.json is being edited, its last valid version stays in use. */
static bool reload(struct supervisor *s)
{
    struct err err;
    struct cluster now = {0};
    const int rv = cluster_load(s->c.directory, &now, &err);
    if (rv == ERR_NOT_FOUND)
        return false;
    if (rv != 0 && !s->file_is_wrong)
        (void)complain(&err);
    s->file_is_wrong = rv != 0;
    if (rv == 0)
        s->c = now;
    s->c.exists = true;
    return true;
}

static void look(struct timer *t)
{
    struct supervisor *s = container_of(t, struct supervisor, timer);
    int status;
    s->looked_ms = clock_monotonic_ms(&s->env->clock);
    loop_timer_start(&s->env->loop, t, beat_delay_ms(&s->env->clock, IDLE_LOOK_MS, TIME_LAG_MS));
    for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG)) > 0;) /* restarted processes are children too */
        tasks_exited(s->tasks, pid, status);
    s->changed |= changes_take(s->changes);
    const bool files_changed = (s->changed & CHANGE_FILES) != 0 || s->file_is_wrong;
    if (files_changed && !reload(s)) {
        uv_env_stop(s->uv);
        return;
    }
    refresh_copies(s, files_changed);
    tasks_check(s->tasks, &s->c, s->changed, on_task_started, s);
    if (files_changed || s->checks_processes)
        check_processes(s);
    s->changed = 0;
}

static bool is_ready(void *arg) { return !((struct supervisor *)arg)->file_is_wrong; }

static void print_wait(void *arg, struct buf *out)
{
    buf_printf(out, "%s/cluster.json is invalid: see keelson doctor", ((struct supervisor *)arg)->c.directory);
}

static void print_metrics(void *arg, struct buf *out)
{
    const struct supervisor *s = arg;
    tasks_print_metrics(s->tasks, out);
    archive_print_metrics(&s->c, out);
}

void supervisor_run(const struct cluster *c)
{
    struct supervisor *s = NEW(struct supervisor);
    s->c = *c;
    s->uv = uv_env_new("keeper", LOG_INFO);
    version_log(uv_env_env(s->uv)->log);
    uv_env_add_http(s->uv);
    s->env = uv_env_env(s->uv);
    s->tasks = tasks_new(&s->c);
    s->changes = changes_new(s->uv, &s->c, look_soon, s);
    archive_pace_start(s->env, &s->c, hurry_archiver, s);
    plan_health_address(&s->c, plan_find(&s->c, "balance"), "keeper", s->health_address, sizeof s->health_address);
    health_port_open(
        &s->health, s->uv,
        &(struct health_options){
            .address = s->health_address, .ready = is_ready, .waits = print_wait, .metrics = print_metrics, .arg = s});
    timer_init(&s->timer, look);
    loop_timer_start(&s->env->loop, &s->timer, LOOK_MS);
    uv_env_run(s->uv, NULL, NULL); /* the exit frees memory and connections */
}

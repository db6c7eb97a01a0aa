/* Starts, wakes and stops the sibling processes of a server. */
#include "common/base.h"
#include "common/uv/uv_siblings.h"

#include <errno.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "common/env/beat.h"
#include "common/uv/uv_env.h"
#include "common/uv/uv_fd.h"
#include "common/uv/uv_share.h"

#define STUCK_S 60 /* as the watchdog of the systemd units */
#define ALIVE_MS 10000
#define SAMPLE_MS 1000
#define BUSY_CPU_MS 3000 /* not real time: a loop that only waits for a core gains nothing from another process */

struct cgroup_limits uv_siblings_resources(void)
{
    const struct cgroup_limits l = cgroup_limits_read("/proc/self/cgroup", "/sys/fs/cgroup");
    return (struct cgroup_limits){MIN(l.cpu_milli, uv_available_parallelism() * UINT64_C(1000)),
                                  MIN(l.memory_bytes, uv_get_total_memory())};
}

static void wake(void *impl, size_t process)
{
    const struct uv_siblings *s = impl;
    (void)eventfd_write(s->wake_fds[process], 1); /* it fails only after 2^64 unread calls */
}

/* The memory and the descriptors last until the processes exit. */
static int share(struct uv_siblings *s, size_t count, struct err *reterr)
{
    void *memory =
        mmap(NULL, siblings_bytes(count), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (memory == MAP_FAILED)
        return err_set_errno(reterr, errno, "cannot map the shared memory of %zu processes", count);
    (void)madvise(memory, siblings_bytes(count), MADV_DONTDUMP); /* a dump would touch every page */
    for (size_t i = 0; i < count; i++)
        if ((s->wake_fds[i] = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) < 0)
            return err_set_errno(reterr, errno, "cannot create an eventfd");
    s->view = (struct siblings){.count = count, .memory = memory, .wake = wake, .impl = s};
    s->shared = &s->view;
    return 0;
}

int uv_siblings_fork(struct uv_siblings *s, size_t count, bool on_demand, struct err *reterr)
{
    const pid_t first = getpid();
    ASSERT(count >= 1 && count <= SIBLINGS_MAX);
    const int code = count == 1 ? 0 : share(s, count, reterr);
    if (code != 0)
        return code;
    if (count > 1 && on_demand)
        siblings_set_serving(s->shared, 1);
    for (size_t number = 1; number < count; number++) {
        const pid_t pid = fork();
        if (pid < 0)
            return err_set_errno(reterr, errno, "cannot start process %zu of %zu", number + 1, count);
        if (pid > 0) {
            s->others[s->running++].pid = pid;
            continue;
        }
        s->view.own = number;
        s->running = 0;
        memset(s->others, 0, sizeof s->others);
        if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != first) /* it may have died before the call */
            return err_set(reterr, ERR_CANCELED, "the first process has exited");
        break;
    }
    return 0;
}

static void on_other_exited(struct proc_watch *w, const struct proc_exit *exit)
{
    struct uv_siblings *s = w->data;
    const bool is_clean = exit->code == 0 && (exit->signal == 0 || exit->signal == SIGTERM);
    if (!s->stopping || !is_clean) {
        s->failed = true;
        log_error(s->env->log, "a process of this server has exited", "pid=%d code=%d signal=%d", w->pid, exit->code,
                  exit->signal);
    }
    w->pid = 0;
    s->running--;
    siblings_mark_exited(s->shared, (size_t)(w - s->others) + 1);
    s->callbacks->on_exit(s->arg);
}

static void on_woken(void *arg, struct slice count)
{
    const struct uv_siblings *s = arg;
    (void)count;
    s->callbacks->on_wake(s->arg);
}

static void on_wake_failed(void *arg)
{
    (void)arg;
    PANIC("cannot read an eventfd");
}

/* SIGALRM ends the process. */
static void postpone_alarm(struct timer *t)
{
    struct uv_siblings *s = container_of(t, struct uv_siblings, alive);
    (void)alarm(STUCK_S); /* it returns the time that was left */
    loop_timer_start(&s->env->loop, t, beat_delay_ms(&s->env->clock, ALIVE_MS, 0));
}

static bool was_busy(struct uv_siblings *s)
{
    const uint64_t now_ns = uv_hrtime(), idle_ns = uv_metrics_idle_time(uv_env_loop(s->uv));
    const bool is_busy = s->sampled_ns != 0 && idle_ns - s->idle_ns < (now_ns - s->sampled_ns) / 2;

    s->sampled_ns = now_ns;
    s->idle_ns = idle_ns;
    return is_busy;
}

static void follow_demand(struct timer *t)
{
    struct uv_siblings *s = container_of(t, struct uv_siblings, demand);
    const size_t serving = siblings_serving(s->shared);
    if (s->stopping || serving == s->view.count)
        return;

    const uint64_t cpu_ms = uv_share_cpu_ns() / 1000000;
    if (!was_busy(s))
        s->calm_cpu_ms = cpu_ms;

    if (cpu_ms - s->calm_cpu_ms >= BUSY_CPU_MS) {
        log_info(s->env->log, "this server is busy, so a further process begins to serve", "processes=%zu",
                 serving + 1);
        siblings_set_serving(s->shared, serving + 1);
        wake(s, serving);
        s->calm_cpu_ms = cpu_ms;
    }
    loop_timer_start(&s->env->loop, t, beat_delay_ms(&s->env->clock, SAMPLE_MS, 0));
}

static void watch_demand(struct uv_siblings *s)
{
    const int rv = uv_loop_configure(uv_env_loop(s->uv), UV_METRICS_IDLE_TIME);
    ASSERT(rv == 0); /* it only sets a flag */

    timer_init(&s->demand, follow_demand);
    follow_demand(&s->demand);
}

void uv_siblings_start(struct uv_siblings *s, struct uv_env *uv, const struct uv_siblings_callbacks *callbacks,
                       void *arg)
{
    static const struct uv_fd_callbacks woken = {.on_read = on_woken, .on_end = on_wake_failed};
    if (s->shared == NULL)
        return;
    s->uv = uv;
    s->env = uv_env_env(uv);
    s->callbacks = callbacks;
    s->arg = arg;
    timer_init(&s->alive, postpone_alarm);
    s->woken = uv_fd_new(uv_env_loop(uv), s->wake_fds[s->view.own], NULL, &woken, s);
    ASSERT(s->woken != NULL); /* an eventfd can be polled */
    if (s->view.own > 0)
        postpone_alarm(&s->alive);
    else
        watch_demand(s);
    if (s->running > 0)
        uv_env_add_proc(uv);
    for (size_t i = 0; i < s->running; i++) {
        s->others[i].exited = on_other_exited;
        s->others[i].data = s;
        proc_watch(&s->env->proc, &s->others[i]);
    }
}

void uv_siblings_stop(struct uv_siblings *s)
{
    s->stopping = true;
    for (size_t i = 0; i < ARRAY_LEN(s->others); i++)
        if (s->others[i].pid != 0)
            proc_kill(&s->env->proc, s->others[i].pid, SIGTERM);
}

void uv_siblings_ignore(struct uv_siblings *s)
{
    uv_fd_free(s->woken);
    s->woken = NULL;
}

/* Starts and stops the sibling processes of a server; see uv_siblings.h. */
#include "common/base.h"
#include "common/uv/uv_siblings.h"

#include <errno.h>
#include <signal.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "common/env/beat.h"
#include "common/uv/uv_env.h"

#define STUCK_S 60 /* as the watchdog of the systemd units */
#define ALIVE_MS 10000

int uv_siblings_fork(struct uv_siblings *s, size_t count, struct err *reterr)
{
    const pid_t first = getpid();
    ASSERT(count >= 1 && count <= UV_SIBLINGS_MAX);
    for (size_t number = 1; number < count; number++) {
        const pid_t pid = fork();
        if (pid < 0)
            return err_set_errno(reterr, errno, "cannot start process %zu of %zu", number + 1, count);
        if (pid > 0) {
            s->others[s->running++].pid = pid;
            continue;
        }
        *s = (struct uv_siblings){.number = number};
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
    s->on_exit(s->arg);
}

/* SIGALRM ends the process. */
static void postpone_alarm(struct timer *t)
{
    struct uv_siblings *s = container_of(t, struct uv_siblings, alive);
    (void)alarm(STUCK_S); /* it returns the time that was left */
    loop_timer_start(&s->env->loop, t, beat_delay_ms(&s->env->clock, ALIVE_MS, 0));
}

void uv_siblings_start(struct uv_siblings *s, struct uv_env *uv, void (*on_exit)(void *arg), void *arg)
{
    s->env = uv_env_env(uv);
    s->on_exit = on_exit;
    s->arg = arg;
    timer_init(&s->alive, postpone_alarm);
    if (s->number > 0)
        postpone_alarm(&s->alive);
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

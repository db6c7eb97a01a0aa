/* Watches the runs of one task; see deadline.h. */
#include "common/base.h"
#include "tools/keelson/supervisor/deadline.h"

#include <dirent.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#include "common/decimal.h"
#include "common/mem.h"
#include "tools/keelson/health/report.h"
#include "tools/keelson/process/clock.h"

#define ROUNDING_S 2 /* the error of a time that is computed from two clocks */

static int64_t seconds_since(uint64_t then_ms)
{
    const uint64_t now_ms = monotonic_ms();
    return (int64_t)(now_ms - MIN(then_ms, now_ms)) / 1000;
}

/* --- runs --- */

void deadline_init(struct deadline *d, const char *task, int64_t deadline_s)
{
    ASSERT(deadline_s > 0);
    *d = (struct deadline){.task = task, .deadline_s = deadline_s};
    d->work = mmap(NULL, sizeof *d->work, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    ASSERT(d->work != MAP_FAILED);
}

void deadline_begin(struct deadline *d)
{
    d->started_ms = d->work->began_ms = monotonic_ms();
    d->work->steps = 0;
    d->work->bytes = 0;
    (void)snprintf(d->work->step, sizeof d->work->step, "its run");
    if (d->unfinished_ms == 0)
        d->unfinished_ms = d->started_ms;
}

void deadline_enter(const struct deadline *d)
{
    (void)setsid(); /* a new process can always do that */
    task_attach(d->work);
}

/* Work that has needed the patience gets it again, so that a slow link does not carry each file several times. */
void deadline_end(struct deadline *d, bool has_succeeded)
{
    if (!has_succeeded)
        return;

    d->unfinished_ms = 0;
    d->miss[0] = '\0';
    if (seconds_since(d->started_ms) <= task_limit_s(d->deadline_s, d->work->bytes, 0))
        d->patience = 0;
}

void deadline_clear(struct deadline *d)
{
    d->unfinished_ms = 0;
    d->miss[0] = '\0';
    d->work->waiting_since_s = 0;
}

/* Programs such as `timeout` leave the process group, but not the session. The cluster's processes have their own. */
static void session_kill(int session)
{
    (void)kill(session, SIGKILL); /* it may have no session yet */
    (void)kill(-session, SIGKILL);

    DIR *listing = opendir("/proc");
    for (const struct dirent *f; listing != NULL && (f = readdir(listing)) != NULL;) {
        const int pid = (int)decimal_parse(slice_str(f->d_name), INT32_MAX);
        const int group = pid > 0 && getsid(pid) == session ? getpgid(pid) : 0;
        if (group > 1)
            (void)kill(-group, SIGKILL); /* it may have ended */
    }
    if (listing != NULL)
        (void)closedir(listing);
}

bool deadline_enforce(struct deadline *d, const struct cluster *c, int pid)
{
    if (d->work->steps > 1) { /* the steps before this one have ended */
        d->unfinished_ms = d->work->began_ms;
        d->miss[0] = '\0';
    }

    const int64_t limit_s = task_limit_s(d->deadline_s, d->work->bytes, d->patience);
    if (seconds_since(d->work->began_ms) <= limit_s)
        return false;

    session_kill(pid);
    (void)snprintf(d->miss, sizeof d->miss, "%s did not finish within %" PRId64 " s", d->work->step, limit_s);
    (void)fprintf(stderr, "the task %s was killed, and will be retried: %s\n", d->task, d->miss);
    report_task(c, d->task, NULL); /* an earlier error would hide this one */
    d->patience++;
    d->reported_since_s = 0;
    return true;
}

/* --- unfinished work --- */

int64_t deadline_age_s(const struct deadline *d)
{
    const int64_t waiting_since_s = d->work->waiting_since_s;
    return MAX(d->unfinished_ms == 0 ? 0 : seconds_since(d->unfinished_ms),
               waiting_since_s == 0 ? 0 : time(NULL) - waiting_since_s);
}

void deadline_report(struct deadline *d, const struct cluster *c)
{
    const int64_t age_s = deadline_age_s(d);
    const bool is_late = d->miss[0] != '\0' || age_s > task_limit_s(d->deadline_s, d->work->bytes, d->patience);
    const int64_t since_s = is_late ? time(NULL) - age_s : 0;
    if (llabs(since_s - d->reported_since_s) <= ROUNDING_S)
        return;

    SCOPED_TEXT char *cause = d->miss[0] != '\0' ? mem_strdup(d->miss) : mem_printf("%s is late", d->work->step);
    report_late_task(c, d->task, is_late ? cause : NULL, since_s);
    d->reported_since_s = since_s;
}

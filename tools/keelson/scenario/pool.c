/* Forks the runs, and reads their results. */
#include "common/base.h"
#include "tools/keelson/scenario/pool.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tools/keelson/state/files.h"

#define RESULT_BYTES_MAX (1024 * 1024 * 1024)

struct pool_job {
    pid_t pid; /* 0: the slot is free */
    size_t index;
    unsigned number;
};

static char *job_directory(const struct pool *p, const struct pool_job *job)
{
    return mem_printf("%s/run-%u", p->directory, job->number);
}

static int job_start(struct pool *p, const struct pool_batch *batch, struct pool_job *job, struct err *reterr)
{
    SCOPED_TEXT char *directory = job_directory(p, job);
    const int rv = directory_make(directory, 0700, reterr);
    if (rv != 0)
        return rv;

    const pid_t parent = getpid();
    (void)fflush(stdout);
    const pid_t pid = fork();
    if (pid < 0)
        return err_set_errno(reterr, errno, "start a run");
    if (pid > 0) {
        job->pid = pid;
        return 0;
    }

    /* A run must heal its faults and stop its processes, however the command ends. */
    (void)signal(SIGHUP, SIG_IGN);
    (void)setpgid(0, 0);
    (void)prctl(PR_SET_PDEATHSIG, SIGTERM);
    const struct tester_order order = batch->order(batch->arg, job->index);
    if (getppid() == parent)
        tester_run(p->setting, &order, directory);
    _exit(0);
}

static struct json *undecided_result(struct json_doc *d, const char *message)
{
    struct json *result = json_new_object(d), *cause = json_ensure_object(d, result, "cause");
    json_set_str(d, result, "result", "undecided");
    json_set_str(d, cause, "kind", "error");
    json_set_str(d, cause, "message", message);
    return result;
}

static struct json *read_result(struct json_doc *d, const char *directory, int status)
{
    SCOPED_TEXT char *path = mem_printf("%s/" TESTER_RESULT_FILE, directory);
    SCOPED(buf_release) struct buf text = {};
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd >= 0) {
        (void)fd_read_all(fd, RESULT_BYTES_MAX, &text); /* a part is no JSON */
        (void)close(fd);
        (void)unlink(path);
    }

    struct json *result;
    if (json_parse(d, buf_slice(&text), &result, NULL) == 0)
        return result;

    SCOPED_TEXT char *message = WIFSIGNALED(status) ? mem_printf("a run has ended by signal %d", WTERMSIG(status))
                                                    : mem_strdup("a run has written no result: is the disk full?");
    return undecided_result(d, message);
}

static bool job_report(const struct pool_batch *batch, const struct pool_job *job, struct json_doc *d,
                       struct json *result)
{
    SCOPED_TEXT char *name = mem_printf("run-%u", job->number);
    json_set_str(d, result, "directory", name);
    return batch->see(batch->arg, job->index, result);
}

static void interrupt_jobs(const struct pool *p, const struct pool_job *jobs)
{
    for (unsigned i = 0; i < p->jobs; i++)
        if (jobs[i].pid != 0)
            (void)kill(jobs[i].pid, SIGTERM); /* it may just have exited */
}

/* Returns whether the batch goes on. After a signal, the user still learns how each run has ended. */
static bool job_reap(struct pool *p, const struct pool_batch *batch, struct pool_job *job, bool goes_on)
{
    int status;
    if (job->pid == 0 || waitpid(job->pid, &status, WNOHANG) != job->pid)
        return goes_on;

    SCOPED_TEXT char *directory = job_directory(p, job);
    SCOPED_DOC struct json_doc *d = json_doc_new();
    job->pid = 0;
    if (goes_on || p->is_interrupted)
        return job_report(batch, job, d, read_result(d, directory, status)) && goes_on;

    directory_remove(directory);
    return false;
}

void pool_run(struct pool *p, const struct pool_batch *batch)
{
    static const int awaited[] = {SIGCHLD, SIGINT, SIGTERM, SIGHUP};
    sigset_t signals, before;
    (void)sigemptyset(&signals);
    for (size_t i = 0; i < ARRAY_LEN(awaited); i++)
        (void)sigaddset(&signals, awaited[i]);
    (void)signal(SIGCHLD, SIG_DFL);
    (void)sigprocmask(SIG_BLOCK, &signals, &before);

    struct pool_job jobs[POOL_JOBS_MAX] = {};
    size_t next = 0;
    for (bool goes_on = !p->is_interrupted, is_busy = true; is_busy;) {
        is_busy = false;
        for (struct pool_job *job = jobs; job < jobs + p->jobs; job++) {
            goes_on = job_reap(p, batch, job, goes_on);
            if (job->pid == 0 && goes_on && next < batch->count) {
                SCOPED_DOC struct json_doc *d = json_doc_new();
                struct err why;
                *job = (struct pool_job){.index = next++, .number = ++p->started};
                goes_on = job_start(p, batch, job, &why) == 0;
                if (!goes_on)
                    (void)job_report(batch, job, d, undecided_result(d, why.message));
            }
            is_busy |= job->pid != 0;
        }

        if (!goes_on)
            interrupt_jobs(p, jobs);
        const int number = is_busy ? sigwaitinfo(&signals, NULL) : SIGCHLD;
        p->is_interrupted |= number > 0 && number != SIGCHLD;
        goes_on &= !p->is_interrupted;
    }
    (void)sigprocmask(SIG_SETMASK, &before, NULL);
}

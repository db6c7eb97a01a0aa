/* Forks for each history. The child writes its outcome to shared memory. */
#include "common/base.h"

#include "tests/sim/cluster/run.h"

#include <ftw.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#define CPU_SECONDS_MAX 600 /* of one history; more means a busy loop */

static int remove_entry(const char *path, UNUSED const struct stat *st, UNUSED int type, UNUSED struct FTW *walk)
{
    return remove(path);
}

/* The sanitizers check for leaks at the exit. */
static void be_child(const struct run *run, struct outcome *outcome, const sigset_t *mask)
{
    sigprocmask(SIG_SETMASK, mask, NULL);
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    setrlimit(RLIMIT_CPU, &(struct rlimit){CPU_SECONDS_MAX, CPU_SECONDS_MAX + 1});

    history_run(run, outcome);
    exit(0);
}

static struct outcome run_child(const struct run *run, const sigset_t *mask)
{
    struct outcome *shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    ASSERT(shared != MAP_FAILED);

    int status = 0;
    const pid_t child = fork();
    if (child == 0)
        be_child(run, shared, mask);
    if (child < 0 || waitpid(child, &status, 0) != child)
        PANIC("cannot run a child process");

    struct outcome o = *shared;
    munmap(shared, sizeof *shared);
    if (status != 0 && o.invariant[0] == '\0') {
        snprintf(o.invariant, sizeof o.invariant, "no process crashes");
        snprintf(o.message, sizeof o.message, "%s",
                 WIFSIGNALED(status) ? strsignal(WTERMSIG(status)) : "a sanitizer's report");
    }
    return o;
}

/* An interrupt takes effect once the directory is removed. */
struct outcome run_script(struct run run)
{
    sigset_t interrupts, mask;
    sigemptyset(&interrupts);
    sigaddset(&interrupts, SIGINT);
    sigaddset(&interrupts, SIGTERM);
    sigaddset(&interrupts, SIGHUP);
    sigprocmask(SIG_BLOCK, &interrupts, &mask);

    char directory[64];
    snprintf(directory, sizeof directory, "%s/keelson-sim-XXXXXX", access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp");
    run.directory = mkdtemp(directory);
    ASSERT(run.directory != NULL);

    const struct outcome o = run_child(&run, &mask);

    const int rv = nftw(directory, remove_entry, 4, FTW_DEPTH | FTW_PHYS);
    ASSERT(rv == 0);
    sigprocmask(SIG_SETMASK, &mask, NULL);
    return o;
}

double run_cpu_seconds(void)
{
    struct rusage u;
    getrusage(RUSAGE_CHILDREN, &u);
    return (double)(u.ru_utime.tv_sec + u.ru_stime.tv_sec) + (double)(u.ru_utime.tv_usec + u.ru_stime.tv_usec) / 1e6;
}

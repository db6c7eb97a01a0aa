/* Runs the command of an ephemeral cluster; see ephemeral_command.h. */
#include "common/base.h"
#include "tools/keelson/cmd/ephemeral_command.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tools/keelson/caller/environment.h"
#include "tools/keelson/cmd/commands.h"

#define EXIT_CANNOT_RUN 126
#define EXIT_NOT_FOUND 127
#define EXIT_SIGNALED 128

static int shell_code(int status)
{
    return WIFSIGNALED(status) ? EXIT_SIGNALED + WTERMSIG(status) : WEXITSTATUS(status);
}

[[noreturn]] static void become_command(char *const *command, const char *directory, int output)
{
    sigset_t none;
    (void)sigemptyset(&none);
    (void)sigprocmask(SIG_SETMASK, &none, NULL);
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    (void)dup2(output, STDOUT_FILENO);

    environment_choose_cluster(directory);
    (void)execvp(command[0], command);

    const int number = errno;
    (void)fprintf(stderr, "keelson: cannot run %s: %s\n", command[0], strerror(number));
    _exit(number == ENOENT ? EXIT_NOT_FOUND : EXIT_CANNOT_RUN);
}

/* A child's number cannot be reused before it is reaped. */
static void children_kill(void)
{
    glob_t found;
    if (glob("/proc/[0-9]*", GLOB_NOSORT, NULL, &found) != 0)
        return;

    for (size_t i = 0; i < found.gl_pathc; i++) {
        const pid_t pid = (pid_t)strtol(found.gl_pathv[i] + strlen("/proc/"), NULL, 10);
        if (waitid(P_PID, (id_t)pid, &(siginfo_t){}, WEXITED | WNOHANG | WNOWAIT) == 0)
            (void)kill(pid, SIGKILL);
    }
    globfree(&found);
}

/* The children of a killed process become this one's. */
static void descendants_end(void)
{
    do
        children_kill();
    while (waitpid(-1, NULL, 0) > 0);
}

/* A signal to the whole process group reaches the command by itself, so only those that keelson has queued count. */
static int command_await(pid_t command, int signals, int leash)
{
    struct pollfd fds[] = {{.fd = signals, .events = POLLIN}, {.fd = leash, .events = POLLIN}};
    while (fds[1].revents == 0) {
        struct signalfd_siginfo signal;
        if (poll(fds, ARRAY_LEN(fds), -1) > 0 && fds[0].revents != 0 && read(signals, &signal, sizeof signal) > 0 &&
            signal.ssi_code == SI_QUEUE)
            (void)kill(command, (int)signal.ssi_signo);

        int status;
        for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG)) > 0;)
            if (pid == command)
                return shell_code(status);
    }
    return EXIT_SIGNALED + SIGKILL;
}

[[noreturn]] static void become_warden(char *const *command, const char *directory, int output, int leash)
{
    sigset_t blocked;
    (void)sigprocmask(SIG_BLOCK, NULL, &blocked);
    (void)sigaddset(&blocked, SIGCHLD);
    (void)sigprocmask(SIG_BLOCK, &blocked, NULL);

    const int signals = signalfd(-1, &blocked, SFD_CLOEXEC);
    const pid_t pid = signals >= 0 && prctl(PR_SET_CHILD_SUBREAPER, 1) == 0 ? fork() : -1;
    if (pid == 0)
        become_command(command, directory, output);
    if (pid < 0) {
        (void)fprintf(stderr, "keelson: cannot start %s: %s\n", command[0], strerror(errno));
        _exit(EPHEMERAL_FAILED);
    }

    const int code = command_await(pid, signals, leash);
    descendants_end();
    _exit(code);
}

int warden_start(char *const *command, const char *directory, int output, struct warden *ret, struct err *reterr)
{
    int leash[2];
    if (pipe2(leash, O_CLOEXEC) != 0)
        return err_set_errno(reterr, errno, "create a pipe");

    const pid_t pid = fork();
    const int number = errno;
    (void)close(leash[pid == 0 ? 1 : 0]);
    if (pid == 0)
        become_warden(command, directory, output, leash[0]);
    if (pid < 0) {
        (void)close(leash[1]);
        return err_set_errno(reterr, number, "start %s", command[0]);
    }

    *ret = (struct warden){.pid = pid, .leash = leash[1]};
    return 0;
}

/* The kernel sends SIGINT and SIGQUIT to the terminal's whole process group, but SIGHUP only to the session's leader. */
void warden_signal(const struct warden *w, const struct signalfd_siginfo *signal)
{
    if (signal->ssi_code != SI_KERNEL || signal->ssi_signo == SIGHUP)
        (void)sigqueue(w->pid, (int)signal->ssi_signo, (union sigval){});
}

int warden_end(const struct warden *w)
{
    int status;
    (void)close(w->leash);
    return waitpid(w->pid, &status, 0) == w->pid ? shell_code(status) : EPHEMERAL_FAILED;
}

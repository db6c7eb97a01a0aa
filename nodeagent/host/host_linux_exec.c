/* `nodeagent exec MODE PROGRAM …` keeps the output of `crun exec` open after the agent has stopped reading it.
 * Otherwise SIGPIPE or SIGHUP would kill a command, or its children, when the client or the agent is gone.
 *
 *   agent ── waiter ── copier ── PROGRAM ── the command
 *
 * The copier passes the output on, or discards it, until its last writer has closed it. The waiter exits with
 * PROGRAM's exit code: in the mode `stream` when the output is closed, in `hook` and `terminal` when PROGRAM exits.
 * SIGKILL to the waiter leaves all others running. SIGTERM also kills the copier and PROGRAM. */
#include "common/base.h"
#include "nodeagent/host/host.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/text_file.h"
#include "nodeagent/host/host_linux_console.h"

#define AGENT_CONSOLE "console" /* see proc_session */
#define PIPE_BYTES 65536        /* one read empties a pipe */
#define DISCARD_PAUSE_MS 2      /* a command that writes without end must not take a whole CPU outside its cgroup */
#define END_OF_INPUT "\x04"     /* Ctrl-D */
#define EXIT_NOT_RUN 127

/* In this order, a poll that finds the exit also finds what was written before it. */
enum { FD_PROGRAM, FD_STDOUT, FD_STDERR, FD_CONSOLE, FD_WAITER, FD_TERMINAL, FD_COUNT };
_Static_assert(FD_STDOUT == STDOUT_FILENO && FD_STDERR == STDERR_FILENO, "a pipe's index is its destination");

struct copier {
    struct pollfd fds[FD_COUNT]; /* -1: closed, or not used */
    int terminal;                /* polled only after the agent has left it */
    pid_t program;
    unsigned char code;
};

static int failed(const char *program)
{
    (void)fprintf(stderr, "cannot run %s: %s\n", program, strerror(errno));
    return EXIT_NOT_RUN;
}

/* --- the copier --- */

static bool is_open(const struct copier *c, int which) { return c->fds[which].fd >= 0; }

static void drop(struct copier *c, int which)
{
    (void)close(c->fds[which].fd);
    c->fds[which].fd = -1;
}

/* False sets errno. The process exits then, which closes the descriptors. */
static bool program_start(struct copier *c, char **argv)
{
    int out[2], err[2];
    if (pipe2(out, O_CLOEXEC) != 0 || pipe2(err, O_CLOEXEC) != 0)
        return false;

    posix_spawn_file_actions_t actions;
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, out[1], STDOUT_FILENO);
    posix_spawn_file_actions_adddup2(&actions, err[1], STDERR_FILENO);
    const int failure = posix_spawnp(&c->program, argv[0], &actions, NULL, argv, environ);
    posix_spawn_file_actions_destroy(&actions);
    errno = failure;
    if (failure != 0)
        return false;

    (void)close(out[1]);
    (void)close(err[1]);
    c->fds[FD_STDOUT].fd = out[0];
    c->fds[FD_STDERR].fd = err[0];
    c->fds[FD_PROGRAM].fd = (int)syscall(SYS_pidfd_open, c->program, 0);
    return is_open(c, FD_PROGRAM);
}

static void on_program_exit(struct copier *c)
{
    int status;
    if (waitpid(c->program, &status, 0) == c->program)
        c->code = (unsigned char)(WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status));
    drop(c, FD_PROGRAM);
}

static void on_output(struct copier *c, int which)
{
    char bytes[PIPE_BYTES];
    const ssize_t size = read(c->fds[which].fd, bytes, sizeof bytes);
    if (size < 0 && errno == EAGAIN)
        return;

    if (size <= 0)
        c->fds[which].fd = -1; /* not closed, because that would hang up a terminal */
    else if (!is_open(c, FD_WAITER) || fd_write_all(which, slice_of(bytes, (size_t)size)) != 0)
        (void)poll(NULL, 0, DISCARD_PAUSE_MS);
}

static void on_console(struct copier *c)
{
    c->terminal = console_take(c->fds[FD_CONSOLE].fd, true);
    drop(c, FD_CONSOLE);

    if (c->terminal >= 0 && !console_give(AGENT_CONSOLE, c->terminal)) {
        (void)close(c->terminal); /* the command gets SIGHUP: it has never had a client */
        c->terminal = -1;
    }
}

/* A shell that waits for input exits, so that lost sessions do not pile up. */
static void on_waiter_gone(struct copier *c)
{
    drop(c, FD_WAITER);
    c->fds[FD_TERMINAL].fd = c->terminal;
    if (c->terminal >= 0)
        (void)fd_write_all(c->terminal, SLICE(END_OF_INPUT)); /* if its input is full, it does not wait for more */
}

static void handle_events(struct copier *c)
{
    if (poll(c->fds, FD_COUNT, -1) < 0)
        return;

    for (int i = 0; i < FD_COUNT; i++) {
        if (c->fds[i].revents == 0)
            continue;
        switch (i) {
        case FD_PROGRAM: on_program_exit(c); break;
        case FD_CONSOLE: on_console(c); break;
        case FD_WAITER: on_waiter_gone(c); break;
        default: on_output(c, i);
        }
    }
}

static void copy_rest(struct copier *c)
{
    while (is_open(c, FD_STDOUT) || is_open(c, FD_STDERR))
        handle_events(c);
}

static int copier_main(const char *mode, char **argv, int waiter)
{
    struct copier c = {.terminal = -1, .code = EXIT_NOT_RUN};
    for (int i = 0; i < FD_COUNT; i++)
        c.fds[i] = (struct pollfd){.fd = i == FD_WAITER ? waiter : -1, .events = POLLIN};

    if (strcmp(mode, "terminal") == 0 && (c.fds[FD_CONSOLE].fd = console_listen(HOST_EXEC_CONSOLE)) < 0)
        return failed(argv[0]);
    if (!program_start(&c, argv))
        return failed(argv[0]);
    (void)signal(SIGPIPE, SIG_IGN); /* only now, because the command would inherit it */

    while (is_open(&c, FD_PROGRAM))
        handle_events(&c);
    if (strcmp(mode, "stream") == 0)
        copy_rest(&c);

    if (is_open(&c, FD_WAITER))
        (void)fd_write_all(waiter, slice_of(&c.code, 1)); /* it may just have been killed */
    if (strcmp(mode, "hook") == 0)
        copy_rest(&c);
    return 0;
}

/* --- the waiter --- */

/* The agent starts each process as the leader of a group. */
static void on_terminate(int number UNUSED) { (void)kill(-getpid(), SIGKILL); }

int host_exec_main(int argc, char **argv)
{
    int ends[2];
    if (argc < 3)
        return 2;

    (void)prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0); /* so the copier notices the agent's death, too */
    (void)signal(SIGTERM, on_terminate);
    const pid_t copier = pipe2(ends, O_CLOEXEC) == 0 ? fork() : -1;
    if (copier < 0)
        return failed(argv[2]);

    if (copier == 0) {
        (void)signal(SIGTERM, SIG_DFL);
        (void)close(ends[0]);
        return copier_main(argv[1], argv + 2, ends[1]);
    }

    unsigned char code;
    (void)close(ends[1]);
    return read(ends[0], &code, 1) == 1 ? code : EXIT_NOT_RUN;
}

/* Listening sockets that a child process inherits; see inherit.h. */
#include "common/base.h"
#include "tools/keelson/cluster/inherit.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <unistd.h>

#define FIRST_SOCKET_FD 3 /* where a started process finds its first socket (common/uv/uv_inherit.h) */
#define ASIDE_FD 200

/* Each socket has one owner, so the port of a process that has exited refuses connections. */
static const struct socket_range ranges[] = {
    {"raftstore", 1, 3}, {"apiserver", 0, 1}, {"controllers", 4, 1}, {"scheduler", 5, 1}, {"simulator", 0, 0}};

const struct socket_range *socket_range_of(const char *process)
{
    for (size_t i = 0; i < ARRAY_LEN(ranges); i++)
        if (strcmp(ranges[i].process, process) == 0)
            return &ranges[i];
    return NULL;
}

void sockets_pass(const int *fds, size_t count)
{
    char text[24];
    for (size_t i = 0; i < count; i++) /* moved aside first, because the target numbers may be among `fds` */
        (void)dup2(fds[i], ASIDE_FD + (int)i);
    for (size_t i = 0; i < count; i++) {
        (void)dup2(ASIDE_FD + (int)i, FIRST_SOCKET_FD + (int)i);
        (void)close(ASIDE_FD + (int)i);
    }
    (void)snprintf(text, sizeof text, "%d", (int)getpid());
    (void)setenv("LISTEN_PID", text, 1);
    (void)snprintf(text, sizeof text, "%zu", count);
    (void)setenv("LISTEN_FDS", text, 1);
}

void inherited_take(const struct inherited *h, const char *process)
{
    int fds[KEELSON_PORTS + 1];
    const struct socket_range *socket_range = socket_range_of(process);
    ASSERT(socket_range != NULL);
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != h->parent_pid)
        _exit(126); /* the parent exited before the signal was armed */
    memcpy(fds, h->sockets + socket_range->first, socket_range->count * sizeof fds[0]);
    fds[socket_range->count] = h->lock; /* not a socket: it only has to stay open */
    sockets_pass(fds, socket_range->count + 1);
}

/* `nodeagent forward PID PORT` connects its standard input and output to 127.0.0.1:PORT, or ::1, in the network
 * namespace of that process. If the connection fails, it prints the reason to standard error and exits with 1. */
#include "common/base.h"
#include "nodeagent/host/host.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define BLOCK_BYTES (64 * 1024)

static int network_enter(long pid)
{
    char path[64];
    (void)snprintf(path, sizeof path, "/proc/%ld/ns/net", pid);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    int rv = fd < 0 || setns(fd, CLONE_NEWNET) != 0 ? -1 : 0;
    if (fd >= 0)
        (void)close(fd); /* nothing was written */
    return rv;
}

/* Returns a socket, or -1 with errno. */
static int dial(uint16_t port)
{
    const struct sockaddr_in v4 = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const struct sockaddr_in6 v6 = {
        .sin6_family = AF_INET6, .sin6_port = htons(port), .sin6_addr = IN6ADDR_LOOPBACK_INIT};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd >= 0 && connect(fd, (const struct sockaddr *)&v4, sizeof v4) == 0)
        return fd;
    int why = errno;
    if (fd >= 0)
        (void)close(fd);
    fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd >= 0 && connect(fd, (const struct sockaddr *)&v6, sizeof v6) == 0)
        return fd;
    if (fd >= 0)
        (void)close(fd);
    errno = why;
    return -1;
}

/* One direction. It never blocks on the other, whose reader may be waiting for this one. */
struct lane {
    int from, to; /* `from` is -1 after EOF */
    size_t start, end;
    char block[BLOCK_BYTES];
};

static struct pollfd lane_poll(const struct lane *l)
{
    return l->start < l->end ? (struct pollfd){.fd = l->to, .events = POLLOUT}
                             : (struct pollfd){.fd = l->from, .events = POLLIN};
}

/* Copies what it can without blocking. False: EOF, or the destination is closed. */
static bool lane_move(struct lane *l)
{
    bool reads = l->start == l->end;
    ssize_t n = reads ? read(l->from, l->block, sizeof l->block) : write(l->to, l->block + l->start, l->end - l->start);
    if (n < 0 && (errno == EINTR || errno == EAGAIN))
        return true;
    if (n <= 0)
        return false;
    if (reads)
        l->start = 0;
    l->end = reads ? (size_t)n : l->end;
    l->start += reads ? 0 : (size_t)n;
    return true;
}

/* Copies until the pod has closed its side. The client may close its side earlier. */
static void carry(int fd)
{
    static struct lane lanes[2]; /* one connection per process */
    const int fds[] = {STDIN_FILENO, STDOUT_FILENO, fd};
    for (size_t i = 0; i < ARRAY_LEN(fds); i++)
        (void)fcntl(fds[i], F_SETFL,
                    fcntl(fds[i], F_GETFL) | O_NONBLOCK); /* not shared: each end of a pipe has its own flags */
    lanes[0].from = STDIN_FILENO;
    lanes[0].to = lanes[1].from = fd;
    lanes[1].to = STDOUT_FILENO;
    for (;;) {
        struct pollfd ends[2] = {lane_poll(&lanes[0]), lane_poll(&lanes[1])};
        if (poll(ends, 2, -1) < 0 && errno != EINTR)
            return;
        if (ends[0].revents != 0 && !lane_move(&lanes[0])) {
            (void)shutdown(fd, SHUT_WR); /* the peer may have closed */
            lanes[0].from = -1;
            lanes[0].start = lanes[0].end = 0;
        }
        if (ends[1].revents != 0 && !lane_move(&lanes[1]))
            return;
    }
}

int host_forward_main(int argc, char **argv)
{
    long pid = argc == 3 ? strtol(argv[1], NULL, 10) : 0, port = argc == 3 ? strtol(argv[2], NULL, 10) : 0;
    if (pid <= 0 || port <= 0 || port > UINT16_MAX)
        return 2;
    (void)signal(SIGPIPE, SIG_IGN);
    int fd = network_enter(pid) < 0 ? -1 : dial((uint16_t)port);
    if (fd < 0) {
        (void)fprintf(stderr, "cannot connect to port %ld: %s\n", port, strerror(errno));
        return 1;
    }
    carry(fd);
    (void)close(fd);
    return 0;
}

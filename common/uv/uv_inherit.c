/* Socket activation; see uv_inherit.h. */
#include "common/base.h"

#include "common/uv/uv_inherit.h"

#include "common/buf.h"
#include "common/uv/uv_net.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define FIRST_FD 3
#define BACKLOG 8192 /* all nodes may reconnect at once; the kernel limits it to net.core.somaxconn */

static bool same_address(const struct sockaddr *a, const struct sockaddr *b)
{
    const struct sockaddr_in *a4 = (const struct sockaddr_in *)a, *b4 = (const struct sockaddr_in *)b;
    const struct sockaddr_in6 *a6 = (const struct sockaddr_in6 *)a, *b6 = (const struct sockaddr_in6 *)b;
    if (a->sa_family != b->sa_family)
        return false;
    if (a->sa_family == AF_INET)
        return a4->sin_port == b4->sin_port && a4->sin_addr.s_addr == b4->sin_addr.s_addr;
    return a->sa_family == AF_INET6 && a6->sin6_port == b6->sin6_port &&
           memcmp(&a6->sin6_addr, &b6->sin6_addr, sizeof a6->sin6_addr) == 0;
}

/* A connection that has reused this descriptor has the same address, but does not listen. */
static bool listens_on(int fd, const struct sockaddr *address)
{
    struct sockaddr_storage bound = {0};
    socklen_t bound_size = sizeof bound, size = sizeof(int);
    int listens = 0;
    return getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, &listens, &size) == 0 && listens == 1 &&
           getsockname(fd, (struct sockaddr *)&bound, &bound_size) == 0 &&
           same_address((const struct sockaddr *)&bound, address);
}

int uv_inherited_listener(const struct sockaddr *address)
{
    const char *pid = getenv("LISTEN_PID"), *count = getenv("LISTEN_FDS");
    if (pid == NULL || count == NULL || strtol(pid, NULL, 10) != (long)getpid())
        return -1;
    const long end = FIRST_FD + strtol(count, NULL, 10);
    for (int fd = FIRST_FD; fd < end; fd++)
        if (listens_on(fd, address) && fcntl(fd, F_SETFD, FD_CLOEXEC) == 0 && fcntl(fd, F_SETFL, O_NONBLOCK) == 0)
            return fd;
    return -1;
}

int uv_listener_open(const char *text, bool shared, int *ret_port, struct err *reterr)
{
    struct sockaddr_storage address;
    socklen_t size = sizeof address;
    const int one = 1;
    const int rv = uv_net_address(text, &address, reterr);
    if (rv != 0)
        return rv;
    int fd = uv_inherited_listener((const struct sockaddr *)&address);
    if (fd < 0) {
        fd = socket(address.ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
        if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one) != 0 ||
            (shared && setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &one, sizeof one) != 0) ||
            bind(fd, (struct sockaddr *)&address, sizeof address) != 0 || listen(fd, BACKLOG) != 0) {
            const int number = errno;
            if (fd >= 0)
                close(fd);
            return err_set_errno(reterr, number, "cannot listen on %s", text);
        }
    }
    (void)getsockname(fd, (struct sockaddr *)&address, &size); /* it is a socket, and the address fits */
    *ret_port = uv_net_port(&address);
    return fd;
}

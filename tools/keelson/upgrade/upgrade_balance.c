/* Replaces a running API load balancer without failing any request. `keelson upgrade` calls it.
 *
 * On an installed host, the old and the new process listen at the same time, and the old one exits when its requests
 * are complete. In a cluster of `keelson up`, the old one may be of a release that does not share its port and
 * closes all connections when it exits. So the new one inherits its socket. The old one still accepts some
 * connections, and is killed at a moment when it has none: it is stopped with SIGSTOP, inspected, and continued if
 * it has any. */
#include "common/base.h"
#include "tools/keelson/upgrade/upgrade.h"

#include <dirent.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <time.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/uv/uv_net.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/keelson_host.h"

#define IDLE_TRIES 2000 /* attempts to catch it without a connection; after them, watches are cut */
#define IDLE_TRY_MS 5

/* --- sockets of another process --- */

struct balancer_sockets {
    int listener; /* our duplicate of it, or -1 */
    unsigned connections;
};

static bool is_at(int fd, const struct sockaddr_storage *wanted)
{
    struct sockaddr_storage bound = {0};
    socklen_t size = sizeof bound;
    if (getsockname(fd, (struct sockaddr *)&bound, &size) != 0 || bound.ss_family != wanted->ss_family ||
        (bound.ss_family != AF_INET && bound.ss_family != AF_INET6) || uv_net_port(&bound) != uv_net_port(wanted))
        return false;
    return bound.ss_family == AF_INET ? ((const struct sockaddr_in *)&bound)->sin_addr.s_addr ==
                                            ((const struct sockaddr_in *)wanted)->sin_addr.s_addr
                                      : memcmp(&((const struct sockaddr_in6 *)&bound)->sin6_addr,
                                               &((const struct sockaddr_in6 *)wanted)->sin6_addr, 16) == 0;
}

static bool listens(int fd)
{
    int yes = 0;
    socklen_t size = sizeof yes;
    return getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, &yes, &size) == 0 && yes == 1;
}

static struct balancer_sockets look_into(int pid, const struct sockaddr_storage *address)
{
    struct balancer_sockets found = {.listener = -1};
    char path[64];
    (void)snprintf(path, sizeof path, "/proc/%d/fd", pid);
    const int process = (int)syscall(SYS_pidfd_open, pid, 0);
    DIR *all = opendir(path);
    for (const struct dirent *e; process >= 0 && all != NULL && (e = readdir(all)) != NULL;) {
        const int fd = (int)syscall(SYS_pidfd_getfd, process, (int)strtol(e->d_name, NULL, 10), 0);
        const bool at = fd >= 0 && is_at(fd, address), first = at && listens(fd) && found.listener < 0;
        found.connections += at && !listens(fd);
        if (first)
            found.listener = fd;
        else if (fd >= 0)
            (void)close(fd);
    }
    if (all != NULL)
        (void)closedir(all);
    if (process >= 0)
        (void)close(process);
    return found;
}

/* --- a load balancer of `keelson up`, which may be of an older release --- */

static void end_when_idle(int pid, const struct sockaddr_storage *address)
{
    for (int i = 0; i < IDLE_TRIES; i++) {
        (void)kill(pid, SIGSTOP);
        const struct balancer_sockets now = look_into(pid, address);
        if (now.listener >= 0)
            (void)close(now.listener);
        if (now.connections == 0)
            break;
        (void)kill(pid, SIGCONT);
        sleep_ms(IDLE_TRY_MS);
    }
    (void)kill(pid, SIGKILL); /* this also works on a stopped process */
}

static int take_over(const struct cluster *c, const struct member *m, const struct process_plan *p, int old,
                     struct err *reterr)
{
    char endpoint[64];
    struct sockaddr_storage address = {0};
    plan_endpoint(c, endpoint, sizeof endpoint);
    const int rv_address = uv_net_address(endpoint, &address, reterr);
    if (rv_address != 0)
        return rv_address;
    const struct balancer_sockets sockets = look_into(old, &address);
    if (sockets.listener < 0) { /* the kernel does not allow taking the socket, so connections fail briefly */
        (void)kill(old, SIGTERM);
        return process_start(c, m, p, reterr);
    }
    struct cluster with = *c;
    with.balancer_socket = sockets.listener;
    const int rv = process_start(&with, m, p, reterr);
    (void)close(sockets.listener);
    if (rv == 0)
        end_when_idle(old, &address);
    return rv;
}

/* --- the load balancer of an installed host --- */

static unsigned listeners(void)
{
    struct buf text = {0};
    unsigned n = 0;
    (void)text_file_read("/proc/net/tcp", &text, NULL); /* on failure the count is 0, and the wait times out */
    for (struct slice rest = buf_slice(&text); rest.size > 0;) {
        struct slice line = slice_cut(&rest, '\n');
        n += memmem(line.data, line.size, "0100007F:192B 00000000:0000 0A", 30) != NULL; /* 127.0.0.1:6443, listening */
    }
    buf_release(&text);
    return n;
}

/* The new process listens alongside the old one before that is stopped. */
static int start_beside(const struct cluster *c, const struct member *m, const struct process_plan *p, int old,
                        bool awaits, struct err *reterr)
{
    const unsigned before = listeners();
    const int rv = process_start(c, m, p, reterr);
    for (int n = 0; rv == 0 && awaits && n < 100 && listeners() <= before; n++)
        sleep_ms(50);
    if (rv == 0)
        (void)kill(old, SIGTERM);
    return rv;
}

static int replace_each(const struct cluster *c, const struct member *m, struct err *reterr)
{
    struct process_plan plans[KEELSON_PROCESSES_MAX];
    const size_t count = plan_processes(c, m, plans);
    int rv = 0;
    for (size_t i = 0; i < count; i++) {
        int old = 0;
        const bool runs = process_state(c, m, plans[i].name, &old) == PROCESS_RUNNING;
        if (rv == 0 && runs && process_is_old(old, plans[i].argv[0]))
            rv = c->installed || i > 0 ? start_beside(c, m, &plans[i], old, i == 0, reterr)
                                       : take_over(c, m, &plans[i], old, reterr);
        plan_release(&plans[i]);
    }
    return rv;
}

/* A new process takes the old one's PID file. If the command were killed before it has stopped the old one, that would
 * run for good and keep its port. So a child in a session of its own does the work. */
int balancer_replace(const struct cluster *c, const struct member *m, struct err *reterr)
{
    struct err result = {0};
    int report[2];
    (void)printf("replacing the API load balancer\n");
    (void)fflush(stdout);
    if (pipe2(report, O_CLOEXEC) != 0)
        return err_set_errno(reterr, errno, "create a pipe");
    const pid_t pid = fork();
    if (pid == 0) {
        (void)setsid();
        result.code = replace_each(c, m, &result);
        _exit(write(report[1], &result, sizeof result) == sizeof result ? 0 : 1);
    }
    (void)close(report[1]);
    if (pid < 0 || read(report[0], &result, sizeof result) != sizeof result)
        (void)err_set(&result, ERR_IO, "the load balancer was not replaced: run the command again");
    (void)close(report[0]);
    if (pid > 0)
        (void)waitpid(pid, NULL, 0);
    return result.code == 0 ? 0 : err_set(reterr, result.code, "%s", result.message);
}

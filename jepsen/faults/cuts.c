/* Partitions for a loopback cluster, without privileges. keelson preloads this library into the masters' processes
 * (tools/keelson/cluster/loopback.c), and nemesis/loopback.bash controls it.
 *
 * The kernel drops the packets. With IP_MINTTL at 255, a TCP socket silently discards every packet of a usual TTL, so
 * retransmissions and timeouts are those of a real partition. Each process does that to its own sockets. It recognizes
 * the master that it dials by the port, and master N that dials it by the source address 127.30.0.N.
 *
 *   NEMESIS_PORTS    the first port of each master, separated by commas
 *   NEMESIS_MEMBER   the number of this master, from 1
 *   NEMESIS_CUTS     a directory. Each line "SENDER RECEIVER" of its files is a cut; sender 0 stands for all clients
 *
 * A thread follows that directory. Its name reports the cuts in force: "cuts-" and their bits in hex, or "cuts-failed".
 * The state is static, because the interposed functions have no argument for it. */
#include "common/base.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#define MASTERS_MAX 5
#define CLIENTS 0
#define SOURCE_NETWORK 0x7f1e0000u /* 127.30.0.0 */
#define TTL_MAX 255
#define POLL_MS 100

enum { PORT_API, PORT_PEER, PORT_CLIENT }; /* offsets from a master's first port */

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static const char *directory;
static unsigned self, first_port[MASTERS_MAX + 1];
static uint64_t cuts;
static pid_t followed_in; /* a forked process needs its own thread */
static bool has_failed;

/* --- decisions --- */

static uint64_t bit_of(unsigned sender, unsigned receiver) { return 1ull << (sender * (MASTERS_MAX + 1) + receiver); }

static bool is_cut(unsigned sender, unsigned receiver) { return (cuts & bit_of(sender, receiver)) != 0; }

/* Returns 0 if no master listens there. */
static unsigned master_at(const struct sockaddr_in *a)
{
    if (a->sin_family != AF_INET || a->sin_addr.s_addr != htonl(INADDR_LOOPBACK))
        return 0;

    for (unsigned i = 1; i <= MASTERS_MAX && first_port[i] != 0; i++)
        if (ntohs(a->sin_port) - first_port[i] <= PORT_CLIENT)
            return i;
    return 0;
}

/* A handshake needs both directions. */
static bool dialer_drops(unsigned to, bool is_connecting)
{
    return is_cut(to, self) || (is_connecting && is_cut(self, to));
}

static bool server_drops(const struct sockaddr_in *local, const struct sockaddr_in *remote)
{
    const unsigned from = ntohl(remote->sin_addr.s_addr) - SOURCE_NETWORK;
    if (from >= 1 && from <= MASTERS_MAX && is_cut(from, self))
        return true;
    return is_cut(CLIENTS, self) && ntohs(local->sin_port) != first_port[self] + PORT_PEER;
}

/* --- sockets; the caller holds the lock --- */

static int ip_option_set(int fd, int name, int value) { return setsockopt(fd, IPPROTO_IP, name, &value, sizeof value); }

static void drops_set(int fd, bool drops) { (void)ip_option_set(fd, IP_MINTTL, drops ? TTL_MAX : 0); }

/* Another thread may close the descriptor meanwhile, so errors mean nothing here. The script probes the effect. */
static void socket_update(int fd)
{
    struct sockaddr_in local = {0}, remote = {0};
    uint8_t state; /* the first member of struct tcp_info */
    if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &state, &(socklen_t){sizeof state}) != 0 ||
        getsockname(fd, (struct sockaddr *)&local, &(socklen_t){sizeof local}) != 0)
        return;

    /* Unlike getpeername, this also works during the handshake. A listener has no peer. */
    (void)getsockopt(fd, SOL_SOCKET, SO_PEERNAME, &remote, &(socklen_t){sizeof remote});
    if (master_at(&local) == self)
        drops_set(fd, server_drops(&local, &remote));
    else if (master_at(&remote) != 0)
        drops_set(fd, dialer_drops(master_at(&remote), state == TCP_SYN_SENT));
}

static void socket_prepare(int fd, unsigned to)
{
    if (to == self) { /* these packets pass when the master's other clients are cut off */
        has_failed |= ip_option_set(fd, IP_TTL, TTL_MAX) != 0;
        return;
    }

    const struct sockaddr_in source = {.sin_family = AF_INET, .sin_addr = {htonl(SOURCE_NETWORK + self)}};
    (void)ip_option_set(fd, IP_BIND_ADDRESS_NO_PORT, 1); /* it only saves ports */
    has_failed |= bind(fd, (const struct sockaddr *)&source, sizeof source) != 0;
    drops_set(fd, dialer_drops(to, true));
}

/* --- the directory --- */

static bool file_read(const char *name, uint64_t *bits)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/%s", directory, name);
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return errno == ENOENT;

    /* The range is checked below. NOLINTNEXTLINE(bugprone-unchecked-string-to-number-conversion) */
    for (unsigned sender, receiver; fscanf(file, "%u %u", &sender, &receiver) == 2;)
        if (sender <= MASTERS_MAX && receiver <= MASTERS_MAX)
            *bits |= bit_of(sender, receiver);
    (void)fclose(file);
    return true;
}

static bool directory_read(uint64_t *bits)
{
    DIR *files = opendir(directory);
    if (files == NULL)
        return errno == ENOENT;

    bool is_complete = true;
    for (const struct dirent *e; is_complete && (e = readdir(files)) != NULL;)
        is_complete = e->d_name[0] == '.' || file_read(e->d_name, bits);
    (void)closedir(files);
    return is_complete;
}

/* After an error the old cuts stay, and the next poll tries again. */
static void cuts_apply(uint64_t wanted)
{
    DIR *descriptors = wanted == cuts ? NULL : opendir("/proc/self/fd");
    if (descriptors == NULL)
        return;

    cuts = wanted;
    for (const struct dirent *e; (e = readdir(descriptors)) != NULL;)
        if (e->d_name[0] != '.')
            socket_update((int)strtol(e->d_name, NULL, 10));
    (void)closedir(descriptors);
}

static void lock_take(void) { (void)pthread_mutex_lock(&lock); }

static void lock_release(void) { (void)pthread_mutex_unlock(&lock); }

static void *follow(void *arg)
{
    for (;; (void)poll(NULL, 0, POLL_MS)) {
        char name[24];
        uint64_t wanted = 0;
        if (!directory_read(&wanted))
            continue;

        lock_take();
        cuts_apply(wanted);
        (void)snprintf(name, sizeof name, "cuts-%llx", (unsigned long long)cuts);
        (void)prctl(PR_SET_NAME, has_failed ? "cuts-failed" : name);
        lock_release();
    }
    return arg;
}

/* Takes the lock. The cuts are read before a process's first connection, so they hold across a restart. */
static void enter(void)
{
    lock_take();
    if (followed_in == getpid())
        return;

    uint64_t wanted = 0;
    if (directory_read(&wanted))
        cuts_apply(wanted);

    pthread_t thread;
    sigset_t all, before;
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before); /* signals belong to the program's threads */
    if (pthread_create(&thread, NULL, follow, NULL) == 0)
        followed_in = getpid();
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
}

__attribute__((constructor)) static void settings_read(void)
{
    char *ports = getenv("NEMESIS_PORTS"), *member = getenv("NEMESIS_MEMBER");
    directory = getenv("NEMESIS_CUTS");
    if (ports == NULL || member == NULL || directory == NULL || strtoul(member, NULL, 10) > MASTERS_MAX)
        return;

    self = (unsigned)strtoul(member, NULL, 10);
    for (unsigned i = 1; i <= MASTERS_MAX; i++)
        first_port[i] = (unsigned)strtoul(ports + (*ports == ','), &ports, 10);
    (void)pthread_atfork(lock_take, lock_release, lock_release);
}

/* --- interposed functions --- */

/* The masters' sockets do not block, so the lock is held only briefly. */
int connect(int fd, __CONST_SOCKADDR_ARG address, socklen_t size)
{
    const struct sockaddr_in *target = address.__sockaddr_in__;
    if (self == 0 || size < sizeof *target || master_at(target) == 0)
        return (int)syscall(SYS_connect, fd, target, size);

    enter();
    socket_prepare(fd, master_at(target));
    const int rv = (int)syscall(SYS_connect, fd, target, size);
    lock_release();
    return rv;
}

static void socket_adopt(int fd)
{
    if (self == 0 || fd < 0)
        return;

    enter();
    socket_update(fd);
    lock_release();
}

int listen(int fd, int backlog)
{
    socket_adopt(fd);
    return (int)syscall(SYS_listen, fd, backlog);
}

int accept4(int listener, __SOCKADDR_ARG address, socklen_t *size, int flags)
{
    const int fd = (int)syscall(SYS_accept4, listener, address.__sockaddr__, size, flags);
    socket_adopt(fd);
    return fd;
}

/* A sanitized program would otherwise refuse to start under a preloaded library. */
const char *__asan_default_options(void);
const char *__asan_default_options(void) { return "verify_asan_link_order=0"; }

/* Starts, finds and is the holder of the locked tables; see nft_holder.h.
 *
 *   idle ──its netproxy has exited──▶ waiting ──a successor connects──▶ has sent its sockets ──a byte──▶ exits
 *                                        ▲────────────the successor has died─────────┘ */
#include "common/base.h"
#include "common/nft/nft_holder.h"

#include "common/mem.h"
#include "common/nft/nft_keeper.h"
#include "common/nft/nft_ledger.h"
#include "common/nft/nft_socket.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netlink.h>
#include <poll.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#define WRITER_NAME "netproxy"
#define WAIT_S 10
#define PORT_MIN 0x40000000u /* the kernel gives other sockets a process ID or a negative number */
#define NEWGEN (NFNL_SUBSYS_NFTABLES << 8 | NFT_MSG_NEWGEN)

/* The process has them as its descriptors 0 to 2. So it keeps no log or pipe of its parent open. */
enum { NETLINK, LISTENER, PARENT, PASSED = PARENT };

struct nft_holder {
    int sockets[PASSED];
    int former; /* the connection to the holder that is being replaced, or -1 */
    int child;  /* its other end is the process's PARENT; or -1 */
    pid_t pid;  /* 0: none was started */
};

static void fd_close(int *fd)
{
    if (*fd >= 0)
        (void)close(*fd); /* nothing is buffered */
    *fd = -1;
}

/* --- the sockets --- */

static void note_owner(const struct nlmsghdr *table, void *ret)
{
    if (nft_copy_owner(table) != 0)
        *(uint32_t *)ret = nft_copy_owner(table);
}

/* 0: there is none, or this process may not use nftables. */
static uint32_t find_owner(int netlink)
{
    SCOPED(nft_socket_release) struct nft_socket s = {};
    uint32_t port = 0;
    if (netlink < 0 || nft_socket_share(&s, netlink) == 0)
        (void)nft_socket_tables(&s, note_owner, &port); /* then no table can be written either */
    return port;
}

static struct sockaddr_un address_of(uint32_t port)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    (void)snprintf(address.sun_path + 1, sizeof address.sun_path - 1, NFT_HOLDER_NAME "-%u", port); /* it fits */
    return address;
}

struct parcel {
    char byte;
    struct iovec part;
    alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(int[PASSED]))];
    struct msghdr header;
};

static struct cmsghdr *parcel_init(struct parcel *p)
{
    *p = (struct parcel){.part = {&p->byte, 1}};
    p->header = (struct msghdr){
        .msg_iov = &p->part, .msg_iovlen = 1, .msg_control = p->control, .msg_controllen = sizeof p->control};
    return (void *)p->control;
}

/* --- the process --- */

/* Reports each transaction, without its changes, which could overflow the socket. */
static int watch_transactions(void)
{
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_H | BPF_ABS, offsetof(struct nlmsghdr, nlmsg_type)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, htons(NEWGEN), 0, 1),
        BPF_STMT(BPF_RET | BPF_K, UINT32_MAX),
        BPF_STMT(BPF_RET | BPF_K, 0),
    };
    const struct sock_fprog filter = {ARRAY_LEN(code), code};
    const struct sockaddr_nl group = {.nl_family = AF_NETLINK, .nl_groups = 1 << (NFNLGRP_NFTABLES - 1)};
    int fd = socket(AF_NETLINK, SOCK_RAW, NETLINK_NETFILTER);
    if (setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof filter) != 0 ||
        bind(fd, (const struct sockaddr *)&group, sizeof group) != 0)
        fd_close(&fd); /* the tables then stay locked */
    return fd;
}

static bool netproxy_has_written(int transactions)
{
    alignas(struct nlmsghdr) char bytes[256];
    const struct nlmsghdr *m = (void *)bytes;
    const ssize_t size = recv(transactions, bytes, sizeof bytes, MSG_DONTWAIT);
    return size > 0 && NLMSG_OK(m, (size_t)size) && slice_is(nft_message_text(m, NFTA_GEN_PROC_NAME), WRITER_NAME);
}

static int accept_successor(void)
{
    struct ucred peer;
    int fd = accept(LISTENER, NULL, NULL);
    if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof peer}) != 0 ||
        (peer.uid != 0 && peer.uid != geteuid()))
        fd_close(&fd);
    return fd;
}

/* -1: a netproxy runs without the socket. */
static int await_successor(void)
{
    SCOPED(fd_close) int transactions = watch_transactions();
    int successor = -1;
    while (successor < 0 && !netproxy_has_written(transactions)) {
        struct pollfd ready[] = {{LISTENER, POLLIN, 0}, {transactions, POLLIN, 0}};
        if (poll(ready, ARRAY_LEN(ready), -1) > 0 && ready[0].revents != 0)
            successor = accept_successor();
    }
    return successor;
}

/* True if the successor needs this process no longer. */
static bool hand_over(int successor)
{
    struct parcel p;
    struct cmsghdr *c = parcel_init(&p);
    *c = (struct cmsghdr){.cmsg_len = CMSG_LEN(sizeof(int[PASSED])), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
    memcpy(CMSG_DATA(c), (int[]){NETLINK, LISTENER}, sizeof(int[PASSED]));
    return sendmsg(successor, &p.header, MSG_NOSIGNAL) == 1 && read(successor, &p.byte, 1) == 1;
}

int nft_holder_main(void)
{
    (void)prctl(PR_SET_NAME, NFT_HOLDER_NAME); /* only for ps */
    if (read(PARENT, &(char){}, 1) != 0)
        return 1;

    while (find_owner(NETLINK) != 0) {
        SCOPED(fd_close) int successor = await_successor();
        if (successor < 0)
            break;
        if (hand_over(successor)) {
            fd_close(&(int){NETLINK}); /* before the successor sees the end of its connection */
            break;
        }
    }
    return 0;
}

/* --- netproxy's side --- */

/* The name is bound first, because all users can list the ports. */
static int open_sockets(struct nft_holder *h, struct err *reterr)
{
    uint32_t port = 0;
    if (getrandom(&port, sizeof port, 0) != sizeof port)
        return err_set_errno(reterr, errno, "choose a netlink port");

    const struct sockaddr_nl own = {.nl_family = AF_NETLINK, .nl_pid = PORT_MIN + port % PORT_MIN};
    const struct sockaddr_un name = address_of(own.nl_pid);
    int *s = h->sockets;
    if ((s[LISTENER] = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0)) < 0 ||
        bind(s[LISTENER], (const struct sockaddr *)&name, sizeof name) != 0 || listen(s[LISTENER], SOMAXCONN) != 0 ||
        (s[NETLINK] = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_NETFILTER)) < 0 ||
        bind(s[NETLINK], (const struct sockaddr *)&own, sizeof own) != 0)
        return err_set_errno(reterr, errno, "open the sockets for nftables");
    return 0;
}

static bool receive_sockets(struct nft_holder *h, uint32_t port)
{
    const struct sockaddr_un name = address_of(port);
    const struct timeval wait = {.tv_sec = WAIT_S};
    struct parcel p;
    const struct cmsghdr *c = parcel_init(&p);
    h->former = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (setsockopt(h->former, SOL_SOCKET, SO_SNDTIMEO, &wait, sizeof wait) != 0 ||
        setsockopt(h->former, SOL_SOCKET, SO_RCVTIMEO, &wait, sizeof wait) != 0 ||
        connect(h->former, (const struct sockaddr *)&name, sizeof name) != 0 ||
        find_owner(-1) != port || /* the name of a holder that has just exited is free for any user */
        recvmsg(h->former, &p.header, MSG_CMSG_CLOEXEC) != 1 || c->cmsg_len != CMSG_LEN(sizeof h->sockets))
        return false;

    memcpy(h->sockets, CMSG_DATA(c), sizeof h->sockets);
    return true;
}

/* Leaves `h` without sockets if no table is locked. */
static int take_over(struct nft_holder *h, struct err *reterr)
{
    const uint32_t port = find_owner(-1);
    *h = (struct nft_holder){.sockets = {-1, -1}, .former = -1, .child = -1};
    if (port == 0 || receive_sockets(h, port))
        return 0;

    fd_close(&h->former);
    if (find_owner(-1) == 0)
        return 0;
    return err_set(reterr, ERR_BUSY,
                   "cannot take over the nftables tables kube-locked-…: another netproxy runs, or the process %s is "
                   "stopped or has another user. End that process",
                   NFT_HOLDER_NAME);
}

static void dismiss_former(const struct nft_holder *h)
{
    if (h->former >= 0)
        (void)send(h->former, "", 1, MSG_NOSIGNAL); /* it may have been killed */
}

int nft_holder_new(struct nft_holder **ret, struct err *reterr)
{
    struct nft_holder *h = NEW(struct nft_holder);
    int rv = take_over(h, reterr);
    if (rv == 0 && h->former < 0)
        rv = open_sockets(h, reterr);
    if (rv == 0)
        *ret = h;
    else
        nft_holder_free(h);
    return rv;
}

int nft_holder_socket(const struct nft_holder *h) { return h->sockets[NETLINK]; }

/* /proc/self/exe, because an upgrade may have replaced the program on disk. Returns 0 or an errno. */
static int spawn(struct nft_holder *h, int parent)
{
    SCOPED(posix_spawn_file_actions_destroy) posix_spawn_file_actions_t files;
    SCOPED(posix_spawnattr_destroy) posix_spawnattr_t attributes;
    const int failed = posix_spawn_file_actions_init(&files) | posix_spawnattr_init(&attributes) |
                       posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSID) |
                       posix_spawn_file_actions_adddup2(&files, h->sockets[NETLINK], NETLINK) |
                       posix_spawn_file_actions_adddup2(&files, h->sockets[LISTENER], LISTENER) |
                       posix_spawn_file_actions_adddup2(&files, parent, PARENT) |
                       posix_spawn_file_actions_addclosefrom_np(&files, PARENT + 1) |
                       posix_spawn_file_actions_addchdir_np(&files, "/");
    char name[] = NFT_HOLDER_NAME, *argv[] = {name, NULL};
    return failed != 0 ? ENOMEM : posix_spawn(&h->pid, "/proc/self/exe", &files, &attributes, argv, environ);
}

int nft_holder_run(struct nft_holder *h, struct err *reterr)
{
    int ends[2];
    if (h->pid != 0 && waitpid(h->pid, NULL, WNOHANG) == 0)
        return 0;

    h->pid = 0;
    fd_close(&h->child);
    if (pipe2(ends, O_CLOEXEC) != 0)
        return err_set_errno(reterr, errno, "start " NFT_HOLDER_NAME);
    h->child = ends[1];
    const int error = spawn(h, ends[0]);
    fd_close(&ends[0]);
    if (error != 0)
        return err_set_errno(reterr, error, "start " NFT_HOLDER_NAME);

    dismiss_former(h);
    fd_close(&h->former);
    return 0;
}

static void close_sockets(struct nft_holder *h)
{
    fd_close(&h->sockets[NETLINK]);
    fd_close(&h->sockets[LISTENER]);
}

void nft_holder_free(struct nft_holder *h)
{
    if (h == NULL)
        return;
    close_sockets(h);
    fd_close(&h->former);
    fd_close(&h->child);
    mem_free(h);
}

int nft_holder_end(struct err *reterr)
{
    struct nft_holder h;
    int rv = take_over(&h, reterr);
    close_sockets(&h);
    dismiss_former(&h);
    if (h.former >= 0 && read(h.former, &(char){}, 1) < 0)
        rv = err_set_errno(reterr, errno, "wait for the exit of " NFT_HOLDER_NAME);
    fd_close(&h.former);
    return rv;
}

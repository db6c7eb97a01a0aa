/* Passes terminals between processes; see host_linux_console.h. */
#include "common/base.h"
#include "nodeagent/host/host_linux_console.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "nodeagent/host/host_linux_parts.h"

struct message {
    struct msghdr header;
    struct iovec part;
    char name[64];
    _Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(int))];
};

static void message_init(struct message *m)
{
    *m = (struct message){.part = {m->name, sizeof m->name}};
    m->header = (struct msghdr){
        .msg_iov = &m->part, .msg_iovlen = 1, .msg_control = m->control, .msg_controllen = sizeof m->control};
}

static struct sockaddr_un address_of(const char *name)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    ASSERT(strlen(name) < sizeof address.sun_path);
    memcpy(address.sun_path, name, strlen(name) + 1);
    return address;
}

int console_listen(const char *name)
{
    const struct sockaddr_un address = address_of(name);
    const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd >= 0 && bind(fd, (const struct sockaddr *)&address, sizeof address) == 0 && listen(fd, 1) == 0)
        return fd;

    const int number = errno;
    if (fd >= 0)
        (void)close(fd);
    return -number;
}

int console_take(int listener, bool waits)
{
    struct message m;
    message_init(&m);
    int fd SCOPED_FD = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    if (fd < 0 || recvmsg(fd, &m.header, MSG_CMSG_CLOEXEC | (waits ? 0 : MSG_DONTWAIT)) < 0)
        return -1;

    struct cmsghdr *c = CMSG_FIRSTHDR(&m.header);
    if (c == NULL || c->cmsg_level != SOL_SOCKET || c->cmsg_type != SCM_RIGHTS || c->cmsg_len != CMSG_LEN(sizeof(int)))
        return -1;

    int terminal;
    memcpy(&terminal, CMSG_DATA(c), sizeof terminal);
    (void)fcntl(terminal, F_SETFL, O_RDWR | O_NONBLOCK); /* the descriptor is valid */
    return terminal;
}

bool console_give(const char *name, int terminal)
{
    struct message m;
    message_init(&m);
    struct cmsghdr *c = CMSG_FIRSTHDR(&m.header);
    *c = (struct cmsghdr){.cmsg_len = CMSG_LEN(sizeof terminal), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
    memcpy(CMSG_DATA(c), &terminal, sizeof terminal);

    const struct sockaddr_un address = address_of(name);
    int fd SCOPED_FD = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    return fd >= 0 && connect(fd, (const struct sockaddr *)&address, sizeof address) == 0 &&
           sendmsg(fd, &m.header, MSG_NOSIGNAL) > 0;
}

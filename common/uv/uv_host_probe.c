/* Probes the host with short-lived sockets; see uv_host_probe.h. */
#include "common/base.h"
#include "common/uv/uv_host_probe.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>

#include "common/mem.h"
#include "common/text_file.h"

#define DISCARD_PORT 9

union socket_address {
    struct sockaddr any;
    struct sockaddr_in four;
    struct sockaddr_in6 six;
};

static union socket_address socket_address_of(const struct ip *ip, uint16_t port)
{
    union socket_address a = {.six = {.sin6_family = AF_INET6, .sin6_port = htons(port)}};
    if (ip_family(ip) == IP_V6) {
        memcpy(&a.six.sin6_addr, ip->bytes, sizeof a.six.sin6_addr);
    } else {
        a.four = (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(port)};
        memcpy(&a.four.sin_addr, ip->bytes, sizeof a.four.sin_addr);
    }
    return a;
}

static bool is_bound(const struct ip *address, bool udp, uint16_t port)
{
    const union socket_address a = socket_address_of(address, port);
    const int fd = socket(a.any.sa_family, (udp ? SOCK_DGRAM : SOCK_STREAM) | SOCK_CLOEXEC, 0), on = 1;
    if (fd < 0)
        return false;

    if (!udp) /* so that a server may start meanwhile */
        (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    const bool is = bind(fd, &a.any, sizeof a) != 0 && errno == EADDRINUSE;
    (void)close(fd);
    return is;
}

/* True also if the kernel cannot list its sockets. A UDP server is in the state "closed", because it has no peer. */
static bool may_have_server(uint8_t family, bool udp, uint16_t port)
{
    const struct {
        struct nlmsghdr header;
        struct inet_diag_req_v2 body;
    } request = {
        {.nlmsg_len = sizeof request, .nlmsg_type = SOCK_DIAG_BY_FAMILY, .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP},
        {.sdiag_family = family,
         .sdiag_protocol = udp ? IPPROTO_UDP : IPPROTO_TCP,
         .idiag_states = 1U << (udp ? TCP_CLOSE : TCP_LISTEN),
         .id.idiag_sport = htons(port)}};
    struct {
        struct nlmsghdr header;
        int error;
    } first;

    const int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_SOCK_DIAG);
    if (fd < 0)
        return true;

    const bool responds =
        send(fd, &request, sizeof request, 0) > 0 && recv(fd, &first, sizeof first, 0) == sizeof first;
    (void)close(fd);
    return !responds || first.header.nlmsg_type != NLMSG_DONE || first.error != 0;
}

/* An outgoing connection binds its port too, also for a minute after its end. */
bool port_is_in_use(const struct ip *address, bool udp, uint16_t port)
{
    return is_bound(address, udp, port) &&
           (may_have_server(AF_INET, udp, port) || may_have_server(AF_INET6, udp, port));
}

/* Only a local address is the source of a route to itself. A bind would prove nothing with ip_nonlocal_bind. */
bool host_has_address(const char *address)
{
    struct ip ip;
    const bool is_valid = ip_read(slice_str(address), &ip);
    ASSERT(is_valid);

    const union socket_address to = socket_address_of(&ip, DISCARD_PORT);
    const int fd = socket(to.any.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return true; /* an error is not absence */

    union socket_address from;
    socklen_t size = sizeof from;
    const bool has_route = connect(fd, &to.any, sizeof to) == 0 && getsockname(fd, &from.any, &size) == 0;
    (void)close(fd);

    const void *source = ip_family(&ip) == IP_V6 ? (const void *)&from.six.sin6_addr : &from.four.sin_addr;
    return has_route && memcmp(source, ip.bytes, ip.size) == 0;
}

bool host_sysctl_is_on(const char *name)
{
    SCOPED(buf_release) struct buf value = {0};
    SCOPED_TEXT char *path = mem_printf("/proc/sys/%s", name);
    for (char *dot = path; (dot = strchr(dot, '.')) != NULL;)
        *dot = '/';

    return text_file_read(path, &value, NULL) == 0 && value.size > 0 && value.data[0] != '0';
}

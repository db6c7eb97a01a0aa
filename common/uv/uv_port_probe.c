/* Probes a port by binding it; see uv_port_probe.h. */
#include "common/base.h"
#include "common/uv/uv_port_probe.h"

#include <errno.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

bool port_is_in_use(const struct ip *address, bool udp, uint16_t port)
{
    const bool six = ip_family(address) == IP_V6;
    struct sockaddr_in v4 = {.sin_family = AF_INET, .sin_port = htons(port)};
    struct sockaddr_in6 v6 = {.sin6_family = AF_INET6, .sin6_port = htons(port)};
    memcpy(six ? (void *)&v6.sin6_addr : (void *)&v4.sin_addr, address->bytes, address->size);
    const int fd = socket(six ? AF_INET6 : AF_INET, (udp ? SOCK_DGRAM : SOCK_STREAM) | SOCK_CLOEXEC, 0), on = 1;
    if (fd < 0)
        return false;
    if (!udp) /* so that closed connections do not count, and a server may start meanwhile */
        (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    const int rv = six ? bind(fd, (struct sockaddr *)&v6, sizeof v6) : bind(fd, (struct sockaddr *)&v4, sizeof v4);
    const bool in_use = rv != 0 && errno == EADDRINUSE;
    (void)close(fd);
    return in_use;
}

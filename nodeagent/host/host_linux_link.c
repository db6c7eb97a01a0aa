/* The MTU of pods' interfaces; see host_pod_mtu in host.h. */
#include "common/base.h"
#include "common/ip.h"
#include "nodeagent/host/addresses.h"
#include "nodeagent/host/host.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <unistd.h>

/* 0: there is no such device. */
static unsigned mtu_of(const char *device)
{
    struct ifreq request = {.ifr_mtu = 0};
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    (void)snprintf(request.ifr_name, sizeof request.ifr_name, "%s", device);
    int rv = fd < 0 ? -1 : ioctl(fd, SIOCGIFMTU, &request);
    if (fd >= 0)
        (void)close(fd);
    return rv != 0 || request.ifr_mtu < 0 ? 0 : (unsigned)request.ifr_mtu;
}

static bool has_address(const struct ifaddrs *i, const struct ip *address)
{
    const int family = i->ifa_addr == NULL ? AF_UNSPEC : i->ifa_addr->sa_family;
    if (family != (ip_family(address) == IP_V6 ? AF_INET6 : AF_INET))
        return false;
    const void *bytes = family == AF_INET
                            ? (const void *)&((const struct sockaddr_in *)(const void *)i->ifa_addr)->sin_addr
                            : &((const struct sockaddr_in6 *)(const void *)i->ifa_addr)->sin6_addr;
    return memcmp(bytes, address->bytes, address->size) == 0;
}

/* A bridge silently drops packets that exceed the receiving pod's MTU. So all pods of a node have the same MTU, and
 * new pods take that of the running ones. */
unsigned host_pod_mtu(const char *node_ip, unsigned tunnel_bytes)
{
    struct ifaddrs *all = NULL;
    struct ip wanted;
    unsigned mtu = mtu_of(HOST_POD_BRIDGE);
    if (mtu > 0 || !ip_read(addresses_first(node_ip), &wanted) || getifaddrs(&all) != 0)
        return mtu;
    for (const struct ifaddrs *i = all; i != NULL && mtu == 0; i = i->ifa_next)
        if (has_address(i, &wanted))
            mtu = mtu_of(i->ifa_name);
    freeifaddrs(all);
    return mtu > tunnel_bytes && mtu <= UINT16_MAX /* lo's MTU is too large for a bridge */ ? mtu - tunnel_bytes : 0;
}

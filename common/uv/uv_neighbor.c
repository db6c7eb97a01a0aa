/* Announces addresses that move between the machines of a link; see uv_neighbor.h. */
#include "common/base.h"

#include "common/ip.h"
#include "common/uv/uv_arp.h"
#include "common/uv/uv_neighbor.h"

#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/icmp6.h>
#include <netinet/in.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <unistd.h>

static struct ip ip_of(const struct sockaddr *a)
{
    struct ip ret = {0};
    if (a != NULL && a->sa_family == AF_INET)
        memcpy(ret.bytes, (const char *)a + offsetof(struct sockaddr_in, sin_addr), ret.size = 4);
    else if (a != NULL && a->sa_family == AF_INET6)
        memcpy(ret.bytes, (const char *)a + offsetof(struct sockaddr_in6, sin6_addr), ret.size = 16);
    return ret;
}

static struct ip_range subnet_of(const struct ifaddrs *i)
{
    const struct ip mask = ip_of(i->ifa_netmask);
    struct ip_range ret = {ip_of(i->ifa_addr), ip_of(i->ifa_addr)};
    for (size_t at = 0; at < ret.first.size; at++) {
        ret.first.bytes[at] &= mask.bytes[at];
        ret.last.bytes[at] |= (uint8_t)~mask.bytes[at];
    }
    return ret;
}

bool neighbor_device(const char *address, char ret[NEIGHBOR_DEVICE_MAX], struct buf *subnets)
{
    struct ifaddrs *all = NULL;
    struct ip wanted;
    bool found = false;
    if (!ip_read(slice_str(address), &wanted) || getifaddrs(&all) != 0)
        return false;
    for (const struct ifaddrs *i = all; i != NULL && !found; i = i->ifa_next) {
        const struct ip_range subnet = subnet_of(i);
        char text[IP_NETWORK_TEXT_MAX];
        if (subnet.first.size != wanted.size || (i->ifa_flags & (IFF_LOOPBACK | IFF_UP)) != IFF_UP ||
            ip_order(&subnet.first, &subnet.last) == 0 || ip_is_of_one_link(&subnet.first))
            continue;
        found = ip_order(&subnet.first, &wanted) < 0 && ip_order(&wanted, &subnet.last) < 0;
        if (found)
            (void)snprintf(ret, NEIGHBOR_DEVICE_MAX, "%s", i->ifa_name);
        ip_network_print(&subnet, text);
        if (subnets != NULL)
            buf_printf(subnets, "%s%s of %s", subnets->size > 0 ? ", " : "", text, i->ifa_name);
    }
    freeifaddrs(all);
    return found;
}

/* RFC 4861, section 7.2.6. The kernel fills in the checksum. Returns false with errno set. */
static bool advertise(int fd, const struct ip *address, const char *device)
{
    /* Hosts forward, and an advertisement without the router flag would make neighbors drop routes through them. */
    struct {
        struct nd_neighbor_advert head;
        uint8_t type, length, hardware[ARP_HARDWARE_BYTES];
    } message = {.type = ND_OPT_TARGET_LINKADDR, .length = 1};
    struct sockaddr_in6 all_nodes = {.sin6_family = AF_INET6, .sin6_scope_id = if_nametoindex(device)};
    struct ifreq link = {0};
    all_nodes.sin6_addr.s6_addr[0] = 0xff;
    all_nodes.sin6_addr.s6_addr[1] = 0x02;
    all_nodes.sin6_addr.s6_addr[15] = 1;
    (void)snprintf(link.ifr_name, sizeof link.ifr_name, "%s", device);
    if (ioctl(fd, SIOCGIFHWADDR, &link) != 0 ||
        setsockopt(fd, IPPROTO_IPV6, IPV6_MULTICAST_HOPS, &(int){255}, sizeof(int)) != 0 ||
        setsockopt(fd, IPPROTO_IPV6, IPV6_MULTICAST_LOOP, &(int){0}, sizeof(int)) != 0)
        return false;
    message.head.nd_na_type = ND_NEIGHBOR_ADVERT;
    message.head.nd_na_flags_reserved = ND_NA_FLAG_ROUTER | ND_NA_FLAG_OVERRIDE;
    memcpy(&message.head.nd_na_target, address->bytes, address->size);
    memcpy(message.hardware, link.ifr_hwaddr.sa_data, sizeof message.hardware);
    return sendto(fd, &message, sizeof message, 0, (struct sockaddr *)&all_nodes, sizeof all_nodes) >= 0;
}

int neighbor_announce(const char *address, struct err *reterr)
{
    char device[NEIGHBOR_DEVICE_MAX];
    struct ip six;
    if (!ip_read(slice_str(address), &six) || ip_family(&six) == IP_V4)
        return arp_announce(address, reterr);
    if (!neighbor_device(address, device, NULL)) /* routers deliver it, so no neighbor asks for it */
        return 0;
    const int fd = socket(AF_INET6, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_ICMPV6);
    const int rv = fd >= 0 && advertise(fd, &six, device) ? 0 : err_set_errno(reterr, errno, "announce %s", address);
    if (fd >= 0)
        (void)close(fd);
    return rv;
}

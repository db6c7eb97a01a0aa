/* Detects a second holder of an address; see duplicate.h. */
#include "common/base.h"
#include "tools/keelson/balancer/duplicate.h"

#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/icmp6.h>
#include <netinet/if_ether.h>
#include <netinet/in.h>
#include <netpacket/packet.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define PACKETS_MAX 1024

/* An advertisement has the same layout. */
struct solicitation {
    struct nd_neighbor_solicit head;
    uint8_t type, length, mac[ETH_ALEN];
};

static bool ask_ipv4(int fd, const struct ip *address, unsigned device, const void *mac)
{
    struct sockaddr_ll to = {
        .sll_family = AF_PACKET, .sll_protocol = htons(ETH_P_ARP), .sll_ifindex = (int)device, .sll_halen = ETH_ALEN};
    struct ether_arp probe = {
        .ea_hdr = {htons(ARPHRD_ETHER), htons(ETH_P_IP), ETH_ALEN, sizeof probe.arp_tpa, htons(ARPOP_REQUEST)}};
    memset(to.sll_addr, 0xff, ETH_ALEN);
    memcpy(probe.arp_sha, mac, ETH_ALEN);
    memcpy(probe.arp_tpa, address->bytes, sizeof probe.arp_tpa);
    return bind(fd, (struct sockaddr *)&to, sizeof to) == 0 &&
           sendto(fd, &probe, sizeof probe, 0, (struct sockaddr *)&to, sizeof to) >= 0;
}

static bool ask_ipv6(int fd, const struct ip *address, unsigned device, const void *mac)
{
    struct sockaddr_in6 to = {
        .sin6_family = AF_INET6, .sin6_addr.s6_addr = {0xff, 0x02, [11] = 0x01, 0xff}, .sin6_scope_id = device};
    struct solicitation probe = {.head.nd_ns_type = ND_NEIGHBOR_SOLICIT, .type = ND_OPT_SOURCE_LINKADDR, .length = 1};
    memcpy(to.sin6_addr.s6_addr + 13, address->bytes + 13, 3); /* the solicited-node multicast address */
    memcpy(&probe.head.nd_ns_target, address->bytes, address->size);
    memcpy(probe.mac, mac, ETH_ALEN);
    return setsockopt(fd, IPPROTO_IPV6, IPV6_MULTICAST_HOPS, &(int){255}, sizeof(int)) == 0 &&
           sendto(fd, &probe, sizeof probe, 0, (struct sockaddr *)&to, sizeof to) >= 0;
}

int duplicate_ask(const struct ip *address, const char *device, struct err *reterr)
{
    const bool is_ipv4 = ip_family(address) == IP_V4;
    const int fd = is_ipv4 ? socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC, 0)
                           : socket(AF_INET6, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_ICMPV6);
    struct ifreq link = {0};
    (void)snprintf(link.ifr_name, sizeof link.ifr_name, "%s", device);
    if (fd >= 0 && ioctl(fd, SIOCGIFHWADDR, &link) == 0 &&
        (is_ipv4 ? ask_ipv4 : ask_ipv6)(fd, address, if_nametoindex(device), link.ifr_hwaddr.sa_data))
        return fd;
    const int rv = err_set_errno(reterr, errno, "send a probe on %s", device);
    if (fd >= 0)
        (void)close(fd);
    return rv;
}

/* Returns 1, 0 or an error. Each interface of this host on the same link responds too. */
static int is_foreign(const uint8_t mac[ETH_ALEN], struct err *reterr)
{
    struct ifaddrs *all = NULL;
    bool is_own = false;
    if (getifaddrs(&all) != 0)
        return err_set_errno(reterr, errno, "list this host's interfaces");
    for (const struct ifaddrs *i = all; !is_own && i != NULL; i = i->ifa_next)
        is_own = i->ifa_addr != NULL && i->ifa_addr->sa_family == AF_PACKET &&
                 memcmp((const char *)i->ifa_addr + offsetof(struct sockaddr_ll, sll_addr), mac, ETH_ALEN) == 0;
    if (all != NULL)
        freeifaddrs(all);
    return !is_own;
}

union packet {
    struct ether_arp arp;
    struct solicitation neighbor;
};

/* NULL unless the packet's sender claims the address. */
static const uint8_t *claimant(const union packet *p, const struct ip *address)
{
    if (ip_family(address) == IP_V4)
        return memcmp(p->arp.arp_spa, address->bytes, sizeof p->arp.arp_spa) == 0 ? p->arp.arp_sha : NULL;
    const bool claims = p->neighbor.head.nd_ns_type == ND_NEIGHBOR_ADVERT &&
                        p->neighbor.type == ND_OPT_TARGET_LINKADDR &&
                        memcmp(p->neighbor.head.nd_ns_target.s6_addr, address->bytes, address->size) == 0;
    return claims ? p->neighbor.mac : NULL;
}

int duplicate_found(int fd, const struct ip *address, char ret_mac[DUPLICATE_MAC_TEXT], struct err *reterr)
{
    int found = 0;
    if (fd < 0)
        return fd;
    for (unsigned i = 0; found == 0 && i < PACKETS_MAX; i++) {
        union packet p;
        memset(&p, 0, sizeof p);
        if (recv(fd, &p, sizeof p, MSG_DONTWAIT) < 0)
            break;
        const uint8_t *m = claimant(&p, address);
        found = m == NULL ? 0 : is_foreign(m, reterr);
        if (found > 0)
            (void)snprintf(ret_mac, DUPLICATE_MAC_TEXT, "%02x:%02x:%02x:%02x:%02x:%02x", m[0], m[1], m[2], m[3], m[4],
                           m[5]);
    }
    (void)close(fd);
    return found;
}

/* Sends gratuitous ARP; see uv_arp.h. */
#include "common/base.h"

#include "common/uv/uv_arp.h"

#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <net/ethernet.h>
#include <net/if.h>
#include <netpacket/packet.h>
#include <sys/socket.h>
#include <unistd.h>

void arp_frame(const uint8_t hardware[ARP_HARDWARE_BYTES], uint32_t address, uint8_t ret_frame[ARP_FRAME_BYTES])
{
    static const uint8_t head[] = {0x08, 0x06, 0, 1, 0x08, 0, 6, 4, 0, 1}; /* ARP; Ethernet, IPv4, a request */
    uint8_t *to = ret_frame;
    const uint8_t bytes[4] = {(uint8_t)(address >> 24), (uint8_t)(address >> 16), (uint8_t)(address >> 8),
                              (uint8_t)address};
    memset(ret_frame, 0, ARP_FRAME_BYTES);
    memset(to, 0xff, ARP_HARDWARE_BYTES);
    memcpy(to += ARP_HARDWARE_BYTES, hardware, ARP_HARDWARE_BYTES);
    memcpy(to += ARP_HARDWARE_BYTES, head, sizeof head);
    memcpy(to += sizeof head, hardware, ARP_HARDWARE_BYTES);
    memcpy(to += ARP_HARDWARE_BYTES, bytes, sizeof bytes);
    memcpy(to + sizeof bytes + ARP_HARDWARE_BYTES, bytes, sizeof bytes); /* the target hardware address is empty */
}

static bool has_address(const struct ifaddrs *all, const char *name)
{
    for (const struct ifaddrs *i = all; i != NULL; i = i->ifa_next)
        if (i->ifa_addr != NULL && i->ifa_addr->sa_family == AF_INET && strcmp(i->ifa_name, name) == 0)
            return true;
    return false;
}

static bool is_neighbourly(const struct ifaddrs *all, const struct ifaddrs *i)
{
    unsigned wanted = IFF_UP | IFF_BROADCAST, unwanted = IFF_LOOPBACK | IFF_NOARP;
    return i->ifa_addr != NULL && i->ifa_addr->sa_family == AF_PACKET && (i->ifa_flags & wanted) == wanted &&
           (i->ifa_flags & unwanted) == 0 && has_address(all, i->ifa_name);
}

int arp_announce(const char *address, struct err *reterr)
{
    struct in_addr parsed;
    struct ifaddrs *all = NULL;
    uint8_t frame[ARP_FRAME_BYTES];
    size_t reported = 0;
    int error = 0;
    if (inet_pton(AF_INET, address, &parsed) != 1)
        return err_set(reterr, ERR_BAD_REQUEST, "'%s' is not an IPv4 address", address);
    int fd = socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, 0); /* sends only */
    if (fd < 0 || getifaddrs(&all) != 0)
        error = errno;
    for (const struct ifaddrs *i = all; i != NULL; i = i->ifa_next) {
        struct sockaddr_ll to;
        if (!is_neighbourly(all, i))
            continue;
        memcpy(&to, i->ifa_addr, sizeof to);
        to.sll_protocol = htons(ETH_P_ARP);
        arp_frame(to.sll_addr, ntohl(parsed.s_addr), frame);
        if (to.sll_halen == ARP_HARDWARE_BYTES && sendto(fd, frame, sizeof frame, 0, (void *)&to, sizeof to) < 0)
            error = errno;
        else
            reported++;
    }
    freeifaddrs(all);
    if (fd >= 0)
        (void)close(fd); /* nothing is left in it */
    return reported > 0 || error == 0 ? 0 : err_set_errno(reterr, error, "announce %s", address);
}

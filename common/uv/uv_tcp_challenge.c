/* Sends one raw TCP segment; see uv_tcp_challenge.h. */
#include "common/base.h"
#include "common/uv/uv_tcp_challenge.h"

#include <errno.h>
#include <linux/ip.h> /* that of libc has a struct ip */
#include <netinet/in.h>
#include <netinet/ip6.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#define HOP_LIMIT 64

static uint32_t sum_of(const void *bytes, size_t size)
{
    uint32_t sum = 0;
    for (const uint8_t *at = bytes; size >= 2; at += 2, size -= 2)
        sum += (uint32_t)at[0] << 8 | at[1];
    return sum;
}

static struct tcphdr segment_of(const struct ip *from, uint16_t from_port, const struct ip *to, uint16_t to_port)
{
    struct tcphdr t = {
        .th_sport = htons(from_port), .th_dport = htons(to_port), .th_off = sizeof t / 4, .th_flags = TH_SYN | TH_ACK};
    size_t sum =
        sum_of(from->bytes, from->size) + sum_of(to->bytes, to->size) + IPPROTO_TCP + sizeof t + sum_of(&t, sizeof t);
    while (sum > UINT16_MAX)
        sum = (sum & UINT16_MAX) + (sum >> 16);
    t.th_sum = htons((uint16_t)~sum);
    return t;
}

/* The kernel fills in the length and the checksum of this header. */
static ssize_t send_four(int fd, const struct ip *from, const struct ip *to, struct tcphdr segment)
{
    struct {
        struct iphdr header;
        struct tcphdr segment;
    } packet = {{.version = 4, .ihl = sizeof packet.header / 4, .ttl = HOP_LIMIT, .protocol = IPPROTO_TCP}, segment};
    memcpy(&packet.header.saddr, from->bytes, sizeof packet.header.saddr);
    memcpy(&packet.header.daddr, to->bytes, sizeof packet.header.daddr);

    const struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {packet.header.daddr}};
    return sendto(fd, &packet, sizeof packet, MSG_DONTWAIT, (const struct sockaddr *)&address, sizeof address);
}

static ssize_t send_six(int fd, const struct ip *from, const struct ip *to, struct tcphdr segment)
{
    struct {
        struct ip6_hdr header;
        struct tcphdr segment;
    } packet = {.segment = segment};
    packet.header.ip6_vfc = 6 << 4;
    packet.header.ip6_plen = htons(sizeof segment);
    packet.header.ip6_nxt = IPPROTO_TCP;
    packet.header.ip6_hlim = HOP_LIMIT;
    memcpy(&packet.header.ip6_src, from->bytes, sizeof packet.header.ip6_src);
    memcpy(&packet.header.ip6_dst, to->bytes, sizeof packet.header.ip6_dst);

    const struct sockaddr_in6 address = {.sin6_family = AF_INET6, .sin6_addr = packet.header.ip6_dst};
    return sendto(fd, &packet, sizeof packet, MSG_DONTWAIT, (const struct sockaddr *)&address, sizeof address);
}

int tcp_challenge(const struct ip *server, uint16_t server_port, const struct ip *client, uint16_t client_port,
                  struct err *reterr)
{
    const bool is_six = ip_family(client) == IP_V6;
    const int fd = socket(is_six ? AF_INET6 : AF_INET, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_RAW);
    if (fd < 0)
        return err_set_errno(reterr, errno, "open a raw socket");

    const ssize_t sent =
        (is_six ? send_six : send_four)(fd, server, client, segment_of(server, server_port, client, client_port));
    const int rv = sent < 0 ? err_set_errno(reterr, errno, "send a packet to a client") : 0;
    (void)close(fd);
    return rv;
}

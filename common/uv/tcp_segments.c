/* A socket's counts of segments, from TCP_INFO; see tcp_segments.h. */
#include "common/base.h"

#include "common/uv/tcp_segments.h"

#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/socket.h>

bool tcp_segments(int fd, struct net_segments *ret)
{
    struct tcp_info info = {0};
    socklen_t size = sizeof info;
    if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0 ||
        size < offsetof(struct tcp_info, tcpi_delivered) + sizeof info.tcpi_delivered)
        return false;

    *ret = (struct net_segments){.delivered = info.tcpi_delivered, .retransmitted = info.tcpi_total_retrans};
    return true;
}

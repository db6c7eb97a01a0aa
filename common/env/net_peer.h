/* A UDP socket for one peer. Only such a socket learns of ICMP errors. */
#ifndef COMMON_ENV_NET_PEER_H
#define COMMON_ENV_NET_PEER_H

#include "common/base.h"
#include "common/env/net.h"
#include "common/mem.h"

#define NET_PEER_MARK '>' /* datagram_open's address is then the peer's, and the kernel chooses the socket's own */

/* As net_datagram_open. An ICMP error arrives as an empty datagram, and nothing arrives after it. */
static inline int net_datagram_connect(struct net *n, struct net_datagram *d, const char *peer, struct err *reterr)
{
    SCOPED_TEXT char *marked = mem_printf("%c%s", NET_PEER_MARK, peer);
    return net_datagram_open(n, d, marked, reterr);
}

#endif

/* Makes the client of an idle TCP connection send a packet, for netproxy. */
#ifndef COMMON_UV_UV_TCP_CHALLENGE_H
#define COMMON_UV_UV_TCP_CHALLENGE_H

#include "common/base.h"
#include "common/err.h"
#include "common/ip.h"

/* Sends the client a SYN-ACK in the server's name. An established connection responds to any SYN with an ACK, and
 * otherwise ignores it (RFC 5961, section 4). conntrack creates no entry for a SYN-ACK. It needs CAP_NET_RAW. */
int tcp_challenge(const struct ip *server, uint16_t server_port, const struct ip *client, uint16_t client_port,
                  struct err *reterr);

#endif

/* Asks the kernel whether a program of this host uses a port, without listening on it. netproxy calls this. */
#ifndef COMMON_UV_UV_PORT_PROBE_H
#define COMMON_UV_UV_PORT_PROBE_H

#include "common/base.h"
#include "common/ip.h"

/* `udp` false: TCP. An address that the host does not have is never in use. */
bool port_is_in_use(const struct ip *address, bool udp, uint16_t port);

#endif

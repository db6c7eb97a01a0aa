/* Asks the kernel about this host's ports, addresses and sysctls. Calls return at once, and send no packet. netproxy
 * calls this. */
#ifndef COMMON_UV_UV_HOST_PROBE_H
#define COMMON_UV_UV_HOST_PROBE_H

#include "common/base.h"
#include "common/ip.h"

/* Does a server have the port? `udp` false: TCP. An address that the host does not have is never in use. */
bool port_is_in_use(const struct ip *address, bool udp, uint16_t port);
bool host_has_address(const char *address); /* a valid one, with a full prefix length */
bool host_sysctl_is_on(const char *name);   /* such as "net.ipv4.ip_forward" */

#endif

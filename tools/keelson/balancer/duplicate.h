/* Asks the link whether another machine has an address, by an ARP probe (RFC 5227) or a neighbor solicitation (RFC 4861). Unlike the kernel's neighbor table, this works while this host has the address too. It needs root. */
#ifndef TOOLS_KEELSON_BALANCER_DUPLICATE_H
#define TOOLS_KEELSON_BALANCER_DUPLICATE_H

#include "common/base.h"
#include "common/err.h"
#include "common/ip.h"

#define DUPLICATE_MAC_TEXT 18

/* Returns a descriptor that collects the responses, or an error if nothing could be sent. */
int duplicate_ask(const struct ip *address, const char *device, struct err *reterr);
/* Closes the descriptor. Returns 1 if another machine has responded so far, 0 if none has, or an error if that is
 * unknown. An error from duplicate_ask is passed through. */
int duplicate_found(int fd, const struct ip *address, char ret_mac[DUPLICATE_MAC_TEXT], struct err *reterr);

#endif

/* Addresses that move between the machines of a link: load balancer addresses and the masters' virtual IP. */
#ifndef COMMON_UV_UV_NEIGHBOR_H
#define COMMON_UV_UV_NEIGHBOR_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"

#define NEIGHBOR_DEVICE_MAX 16

/* Finds the interface on whose subnet a machine can have the numeric address. If there is none, the subnets of that
 * family are appended to `subnets`, which may be NULL. */
bool neighbor_device(const char *address, char ret[NEIGHBOR_DEVICE_MAX], struct buf *subnets);

/* Tells the neighbors that the address has moved here, by gratuitous ARP or an unsolicited neighbor advertisement. */
int neighbor_announce(const char *address, struct err *reterr);

#endif

/* Announces on every network of this machine that an address has moved here, so that neighbours stop sending to its
 * previous holder. */
#ifndef COMMON_UV_UV_ARP_H
#define COMMON_UV_UV_ARP_H

#include "common/base.h"
#include "common/err.h"

#define ARP_FRAME_BYTES 42
#define ARP_HARDWARE_BYTES 6

/* Builds the Ethernet frame of an ARP announcement: a request for the sender's own address (RFC 5227). */
void arp_frame(const uint8_t hardware[ARP_HARDWARE_BYTES], uint32_t address, uint8_t ret_frame[ARP_FRAME_BYTES]);

/* Announces the numeric IPv4 `address` on each interface that is up, uses ARP and has an address. Errors:
 * ERR_BAD_REQUEST; ERR_IO or ERR_PERMISSION if no interface could send. */
int arp_announce(const char *address, struct err *reterr);

#endif

/* Tells the neighbours on every network of this machine that an address is here now, so that they do not go on sending
 * to who had it before. */
#ifndef COMMON_UV_UV_ARP_H
#define COMMON_UV_UV_ARP_H

#include "common/base.h"
#include "common/err.h"

#define ARP_FRAME_BYTES 42
#define ARP_HARDWARE_BYTES 6

/* The whole Ethernet frame: a request for the address that its holder sends itself (RFC 5227, an announcement). */
void arp_frame(const uint8_t hardware[ARP_HARDWARE_BYTES], uint32_t address, uint8_t ret_frame[ARP_FRAME_BYTES]);

/* `address` is numeric IPv4. On each interface that is up, knows ARP and has an address of its own. ERR_BAD_REQUEST;
 * ERR_IO, ERR_PERMISSION when none could be told. */
int arp_announce(const char *address, struct err *reterr);

#endif

/* The time for opening a connection to an API server, with its TLS handshake. It is short, so that a client soon leaves
 * a dead server, and longer for an address that has lately timed out. Pure; both HTTP clients use it. */
#ifndef COMMON_HTTP_CONNECT_TIMEOUTS_H
#define COMMON_HTTP_CONNECT_TIMEOUTS_H

#include "common/base.h"
#include "common/env/net.h"

#define CONNECT_TIMEOUT_MS 3000
#define CONNECT_ADDRESSES_MAX 9 /* a further one replaces the oldest */

/* Zero-initialised is empty. */
struct connect_timeouts {
    struct slow_address {
        char address[NET_ADDRESS_MAX];
        uint64_t until_ms;
        unsigned connects, handshakes; /* timeouts in a row, by their stage */
    } slow[CONNECT_ADDRESSES_MAX];
};

unsigned connect_timeouts_get(struct connect_timeouts *t, const char *address, uint64_t now_ms);
/* `accepted`: TCP was connected. */
void connect_timeouts_expired(struct connect_timeouts *t, const char *address, bool accepted, uint64_t now_ms);
void connect_timeouts_opened(struct connect_timeouts *t, const char *address, uint64_t took_ms, uint64_t now_ms);

#endif

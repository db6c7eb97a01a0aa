/* A timeout that follows the speed of a peer. It doubles when it expires or nearly does, and returns to its base when
 * responses are quick again. Pure. */
#ifndef COMMON_KUBE_CLIENT_ADAPTIVE_TIMEOUT_H
#define COMMON_KUBE_CLIENT_ADAPTIVE_TIMEOUT_H

#include "common/base.h"

#define ADAPTIVE_TIMEOUT_FACTOR_MAX 8

/* Zero-initialised but for the first two fields. */
struct adaptive_timeout {
    unsigned base_ms;
    unsigned factor_max; /* 0: ADAPTIVE_TIMEOUT_FACTOR_MAX */
    unsigned doublings;
    unsigned quick_needed; /* quick responses that must come before it shortens */
    uint64_t last_ms;      /* for adaptive_timeout_lasting_ms */
};

static inline unsigned adaptive_timeout_factor(const struct adaptive_timeout *p) { return 1u << p->doublings; }
static inline unsigned adaptive_timeout_ms(const struct adaptive_timeout *p) { return p->base_ms << p->doublings; }

/* A wait that began with this factor has expired. Waits that expire together double the timeout once. */
void adaptive_timeout_expired(struct adaptive_timeout *p, unsigned factor);
void adaptive_timeout_responded(struct adaptive_timeout *p, uint64_t took_ms);
/* The lesser of this duration and the previous one, because a single slow response may have waited for an election. */
uint64_t adaptive_timeout_lasting_ms(struct adaptive_timeout *p, uint64_t took_ms);

#endif

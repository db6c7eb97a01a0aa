/* A timeout that follows the speed of a peer. It doubles when it expires or nearly does, and returns to its base when
 * responses are quick again. Pure. */
#ifndef COMMON_KUBE_CLIENT_PATIENCE_H
#define COMMON_KUBE_CLIENT_PATIENCE_H

#include "common/base.h"

#define PATIENCE_FACTOR_MAX 8

/* Zero-initialised but for the first two fields. */
struct patience {
    unsigned base_ms;
    unsigned factor_max; /* 0: PATIENCE_FACTOR_MAX */
    unsigned doublings;
    unsigned doubts;  /* quick responses that must come before it shortens */
    uint64_t last_ms; /* for patience_lasting_ms */
};

static inline unsigned patience_factor(const struct patience *p) { return 1u << p->doublings; }
static inline unsigned patience_ms(const struct patience *p) { return p->base_ms << p->doublings; }

/* A wait that began with this factor has expired. Waits that expire together double the timeout once. */
void patience_expired(struct patience *p, unsigned factor);
void patience_responded(struct patience *p, uint64_t took_ms);
/* The lesser of this duration and the previous one, because a single slow response may have waited for an election. */
uint64_t patience_lasting_ms(struct patience *p, uint64_t took_ms);

#endif

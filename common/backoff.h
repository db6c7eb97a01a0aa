/* The pause before a retry, which doubles with each failure. Pure. */
#ifndef COMMON_BACKOFF_H
#define COMMON_BACKOFF_H

#include "common/base.h"

/* Returns the pause that follows `last_ms`, which is 0 before the first. */
static inline unsigned backoff_next_ms(uint64_t last_ms, unsigned min_ms, unsigned max_ms)
{
    return (unsigned)MIN(MAX(2 * last_ms, (uint64_t)min_ms), (uint64_t)max_ms);
}

#endif

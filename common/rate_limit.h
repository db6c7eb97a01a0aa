/* A token bucket. Zero-initialized is full. Pure. */
#ifndef COMMON_RATE_LIMIT_H
#define COMMON_RATE_LIMIT_H

#include "common/base.h"

struct rate_limit {
    uint64_t full_at_ms;
};

/* Allows `burst` actions at once, and then one in each `every_ms`. */
static inline bool rate_limit_allows(const struct rate_limit *limit, uint64_t now_ms, uint64_t every_ms, uint64_t burst)
{
    return limit->full_at_ms < now_ms + burst * every_ms;
}

/* Counts an action, also beyond the limit. */
static inline void rate_limit_count(struct rate_limit *limit, uint64_t now_ms, uint64_t every_ms)
{
    limit->full_at_ms = MAX(limit->full_at_ms, now_ms) + every_ms;
}

static inline bool rate_limit_take(struct rate_limit *limit, uint64_t now_ms, uint64_t every_ms, uint64_t burst)
{
    if (!rate_limit_allows(limit, now_ms, every_ms, burst))
        return false;
    rate_limit_count(limit, now_ms, every_ms);
    return true;
}

#endif

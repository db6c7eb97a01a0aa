/* A token bucket. Zero-initialized is full. Pure. */
#ifndef APISERVER_REQUEST_RATE_LIMIT_H
#define APISERVER_REQUEST_RATE_LIMIT_H

#include "common/base.h"

struct rate_limit {
    uint64_t full_at_ms;
};

/* Allows `burst` actions at once, and then one in each `every_ms`. */
static inline bool rate_limit_take(struct rate_limit *limit, uint64_t now_ms, uint64_t every_ms, uint64_t burst)
{
    if (limit->full_at_ms >= now_ms + burst * every_ms)
        return false;
    limit->full_at_ms = MAX(limit->full_at_ms, now_ms) + every_ms;
    return true;
}

#endif

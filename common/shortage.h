/* Decides whether a shortage of disk space has lasted long enough to delete users' data. Pure. */
#ifndef COMMON_SHORTAGE_H
#define COMMON_SHORTAGE_H

#include "common/base.h"

#define SHORTAGE_LASTS_MS 30000
#define SHORTAGE_CHECK_MS 1000 /* how often a caller measures during a shortage */
#define SHORTAGE_GAP_MS 15000  /* measurements further apart may have seen two brief shortages */

/* Zero-initialized: there is none. */
struct shortage {
    bool is_present;
    uint64_t since_ms, seen_ms;
};

/* Takes one measurement at a monotonic time. A measurement that failed is not short. */
static inline bool shortage_has_lasted(struct shortage *s, bool is_short, uint64_t now_ms)
{
    if (!s->is_present || now_ms - s->seen_ms > SHORTAGE_GAP_MS)
        s->since_ms = now_ms;
    s->is_present = is_short;
    s->seen_ms = now_ms;
    return is_short && now_ms - s->since_ms >= SHORTAGE_LASTS_MS;
}

#endif

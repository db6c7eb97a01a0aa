/* The last few durations of one operation. Only their minimum is used, so a single pause makes nothing look slow. */
#ifndef RAFTSTORE_RECENT_H
#define RAFTSTORE_RECENT_H

#include "common/base.h"

#define RECENT_FEW 2 /* for timeouts, which must adapt quickly */
#define RECENT_ALL 5 /* for reports to a person */

struct recent {
    uint64_t ms[RECENT_ALL]; /* the newest first; 0 until it is measured */
};

static inline void recent_add(struct recent *r, uint64_t ms)
{
    memmove(r->ms + 1, r->ms, sizeof r->ms - sizeof r->ms[0]);
    r->ms[0] = ms;
}

static inline uint64_t recent_least_ms(const struct recent *r, size_t count)
{
    ASSERT(count <= RECENT_ALL);

    uint64_t least_ms = r->ms[0];
    for (size_t i = 1; i < count; i++)
        least_ms = MIN(least_ms, r->ms[i]);
    return least_ms;
}

#endif

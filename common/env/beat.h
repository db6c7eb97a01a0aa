/* Aligns periodic timers to the wall clock. Periodic work of one process then shares a wakeup, and the periodic writes
 * of all masters share a sync of the store. Nodes need different phases, or thousands of requests come at once. */
#ifndef COMMON_ENV_BEAT_H
#define COMMON_ENV_BEAT_H

#include "common/base.h"
#include "common/env/clock.h"

/* The delay until just after the next multiple of `period_ms`, plus `offset_ms`. It is at most the period and one
 * millisecond, however the wall clock jumps. That millisecond covers the rounding of timers. */
static inline unsigned beat_delay_ms(struct clock *c, unsigned period_ms, unsigned offset_ms)
{
    return period_ms == 0 ? 0 : period_ms + 1 - (unsigned)(((uint64_t)clock_wall_ms(c) - offset_ms) % period_ms);
}

#endif

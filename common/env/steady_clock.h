/* A wall clock for decisions that a jump of the host's clock must not break. It follows small steps at once. After a
 * jump it continues by the monotonic clock, and follows only if the new time lasts for STEADY_HOLD_MS. If the host's
 * clock then returns, it follows at once. It notices a jump only when it is read, so an owner that must follow in time
 * reads it periodically. */
#ifndef COMMON_ENV_STEADY_CLOCK_H
#define COMMON_ENV_STEADY_CLOCK_H

#include "common/base.h"
#include "common/env/clock.h"

#define STEADY_STEP_MS 10000 /* a larger step is a jump */
#define STEADY_HOLD_MS 60000
#define STEADY_GAPS_MAX 8

/* Zero-initialised takes the time of its first reading. Offsets are wall-clock time minus monotonic time. */
struct steady_clock {
    enum { STEADY_UNREAD, STEADY_FOLLOWING, STEADY_HOLDING } state;
    int64_t offset_ms;
    int64_t held_offset_ms, held_since_ms; /* while holding: the host's offset, and since when by the monotonic clock */
    int64_t jump_ms, jumped_to_ms;         /* the last jump that it followed; 0: none, or the clock has returned */
    unsigned jumps;                        /* that it followed */
    struct steady_gap {                    /* time that was skipped */
        int64_t earliest_ms;               /* older times were not read from the clock that skipped it */
        int64_t from_ms, size_ms;
    } gaps[STEADY_GAPS_MAX];
    size_t gap_count;
};

int64_t steady_clock_ms(struct steady_clock *s, struct clock *host);
/* What to add to a recorded time, so that its age does not include the time that this clock has skipped. */
int64_t steady_clock_skipped_ms(const struct steady_clock *s, int64_t recorded_ms);
/* Reads the clock. The age is without the skipped time. */
int64_t steady_clock_age_ms(struct steady_clock *s, struct clock *host, int64_t recorded_ms);

#endif

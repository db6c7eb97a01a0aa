/* A wall clock that ignores short jumps; see steady_clock.h.
 *
 *   unread ──▶ following ──a jump──▶ holding ──the clock returns, or the jump has lasted──▶ following */
#include "common/base.h"

#include "common/env/steady_clock.h"

#include <stdlib.h>

static void add_gap(struct steady_clock *s, struct steady_gap gap)
{
    if (s->gap_count == STEADY_GAPS_MAX)
        memmove(s->gaps, s->gaps + 1, --s->gap_count * sizeof s->gaps[0]);
    s->gaps[s->gap_count++] = gap;
}

/* Only a return closes a gap: any other step back says nothing about the times before the gap. */
static void follow(struct steady_clock *s, int64_t from_ms, int64_t step_ms, bool returns)
{
    if (step_ms > 0)
        add_gap(s, (struct steady_gap){returns ? s->jumped_to_ms - 2 * STEADY_HOLD_MS : INT64_MIN, from_ms, step_ms});
    else if (returns)
        s->gap_count--;
    s->jump_ms = returns ? 0 : step_ms;
    s->jumped_to_ms = from_ms + step_ms;
    s->jumps++;
}

static bool has_lasted(struct steady_clock *s, int64_t offset_ms, int64_t now_ms)
{
    if (s->state != STEADY_HOLDING || llabs(offset_ms - s->held_offset_ms) > STEADY_STEP_MS)
        s->held_since_ms = now_ms;
    s->state = STEADY_HOLDING;
    s->held_offset_ms = offset_ms;
    return now_ms - s->held_since_ms >= STEADY_HOLD_MS;
}

int64_t steady_clock_ms(struct steady_clock *s, struct clock *host)
{
    const int64_t now_ms = (int64_t)clock_monotonic_ms(host), offset_ms = clock_wall_ms(host) - now_ms;
    const int64_t step_ms = offset_ms - s->offset_ms;
    if (s->state != STEADY_UNREAD && llabs(step_ms) > STEADY_STEP_MS) {
        const bool returns = llabs(step_ms + s->jump_ms) < llabs(s->jump_ms) / 8;
        if (!returns && !has_lasted(s, offset_ms, now_ms))
            return now_ms + s->offset_ms;
        follow(s, now_ms + s->offset_ms, step_ms, returns);
    }
    s->state = STEADY_FOLLOWING;
    s->offset_ms = offset_ms;
    return now_ms + offset_ms;
}

/* A time within a gap was read from another host's clock, which agrees with the nearer end. */
int64_t steady_clock_skipped_ms(const struct steady_clock *s, int64_t recorded_ms)
{
    int64_t at_ms = recorded_ms;
    for (const struct steady_gap *g = s->gaps; g < s->gaps + s->gap_count; g++)
        if (at_ms >= g->earliest_ms && at_ms < g->from_ms + g->size_ms / 2)
            at_ms += g->size_ms;
    return at_ms - recorded_ms;
}

int64_t steady_clock_age_ms(struct steady_clock *s, struct clock *host, int64_t recorded_ms)
{
    const int64_t now_ms = steady_clock_ms(s, host);
    return now_ms - recorded_ms - steady_clock_skipped_ms(s, recorded_ms);
}

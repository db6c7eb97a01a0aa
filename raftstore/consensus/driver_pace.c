/* Compares a leader's disk with its followers' disks, so that the server can hand leadership to a faster member
 * (server_handover.c). One write at a time is timed. A follower acknowledges it only after its own sync, so the
 * acknowledgement bounds that follower's disk time, and no member has to report anything. */
#include "common/base.h"

#include "raftstore/consensus/driver_parts.h"

#define SLOW_MS 100   /* a faster write is never slow */
#define SLOW_FACTOR 4 /* times as long as the follower */
#define SLOW_WRITES 5 /* in sequence, so that one hiccup moves no leadership */
#define SLOW_FOR_MS 3000
#define AHEAD_MS 15000 /* is enough also for a follower that was absent when the write began */

static bool is_timing(const struct driver *d)
{
    return d->timed.index != 0 && d->timed.term == consensus_term(d->consensus);
}

void driver_pace_written(struct driver *d, uint64_t index)
{
    if (consensus_role(d->consensus) == ROLE_LEADER && !is_timing(d))
        d->timed = (struct timed_write){index, consensus_term(d->consensus), driver_now_ms(d)};
}

void driver_pace_heard(struct driver *d, struct contact *c)
{
    if (!is_timing(d) || c->pace.index == d->timed.index || consensus_match(d->consensus, c->member) < d->timed.index)
        return;
    c->pace.index = d->timed.index;
    c->pace.took_ms = c->heard_ms - d->timed.began_ms;
}

static bool is_slower(const struct driver *d, const struct contact *c, uint64_t now_ms)
{
    const uint64_t slow_ms = MIN(SLOW_FACTOR * c->pace.took_ms, c->pace.took_ms + AHEAD_MS);
    return c->pace.index == d->timed.index && now_ms - d->timed.began_ms >= MAX((uint64_t)SLOW_MS, slow_ms);
}

void driver_pace_persisted(struct driver *d, uint64_t index)
{
    if (!is_timing(d) || index < d->timed.index)
        return;
    const uint64_t now_ms = driver_now_ms(d);
    for (struct contact *c = d->contacts; c < d->contacts + ARRAY_LEN(d->contacts); c++) {
        if (c->pace.slow_writes == 0)
            c->pace.slow_since_ms = d->timed.began_ms;
        c->pace.slow_writes = is_slower(d, c, now_ms) ? c->pace.slow_writes + 1 : 0;
    }
    d->timed.index = 0;
}

bool driver_outpaced(struct driver *d, uint64_t member)
{
    const bool is_follower = consensus_role(d->consensus) == ROLE_LEADER && member != d->options.member_id;
    const struct contact *c = is_follower ? driver_contact(d, member) : NULL;
    const uint64_t now_ms = driver_now_ms(d);
    if (c == NULL)
        return false;
    const bool stands_still = is_timing(d) && is_slower(d, c, now_ms) && now_ms - d->timed.began_ms >= SLOW_FOR_MS;
    return stands_still || (c->pace.slow_writes >= SLOW_WRITES && now_ms - c->pace.slow_since_ms >= SLOW_FOR_MS);
}

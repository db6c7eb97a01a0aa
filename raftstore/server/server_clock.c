/* The cluster's clock: what entries are stamped with and leases are judged by.
 *
 * It goes on from the newest stamp by our own clock. The stamp of another's entry counts from when we apply it: that is late, and
 * so never ahead of whoever made it. Our own need no such count, our clock goes on: else the time that each entry takes to commit
 * would be lost, and under steady writes the cluster's clock would nearly stand.
 * A new leader that has not applied all that others have stamped does not know how late they are. Its clock stands until then: it
 * could be ahead of theirs, and end early what they have renewed.
 *
 * Time in which no client could renew a lease is left out: while this member knew no leader, while it refused all writes
 * for lack of space, and while its process did not run.
 * So is an entry's wait for its commit beyond a second, because renewals queue behind it. That wait earns no grace period: on
 * disks that are always so slow, no lease would ever expire.
 * A member that was cut off alone is therefore behind until it applies the next entry, which can only lengthen a lease. */
#include "common/base.h"

#include "raftstore/server/server_internal.h"

#define STALL_MS 1000 /* without a tick: the process was frozen, or has just started */
#define COMMIT_COUNTED_MS 1000
#define REPORT_RECENT_MS 1000

void server_clock_tick(struct server *s)
{
    const uint64_t now = server_now_ms(s), elapsed = now - s->clock.own_ms;
    const bool stalled = elapsed >= STALL_MS;
    s->clock.commit_wait_ms += s->proposals > 0 ? elapsed : 0;
    const bool can_renew = s->leaderless_ms == 0 && !s->space.stops_writes && s->clock.commit_wait_ms <= COMMIT_COUNTED_MS;
    const uint64_t counted = stalled || !can_renew ? 0 : elapsed;
    s->clock.cluster_ms += counted;
    s->clock.serving_ms = stalled || server_leaderless(s) ? 0 : s->clock.serving_ms + counted;
    s->clock.own_ms = now;
}

static void clock_set(struct server *s, uint64_t cluster_ms)
{
    server_clock_tick(s);
    s->clock.cluster_ms = cluster_ms;
}

static uint64_t clock_now(struct server *s)
{
    server_clock_tick(s);
    return s->clock.cluster_ms;
}

void server_clock_changed(struct server *s)
{
    struct driver_status d = server_status(s);
    server_clock_tick(s); /* before server_note_leader, so the elapsed time counts for the previous state */
    if (d.role != ROLE_LEADER) {
        s->clock.term = 0;
    } else if (s->clock.term != d.term) {
        s->clock.term = d.term;
        s->clock.after = d.last_index;
        s->clock.stood = false;
    }
}

void server_clock_follow(struct server *s, uint64_t index)
{
    uint64_t applied = apply_cluster_time_ms(s->options.apply);
    bool own = s->clock.term != 0 && index > s->clock.after;
    if (!own || s->clock.stood || applied > clock_now(s))
        clock_set(s, applied);
    s->clock.stood &= !own;
    if (applied >= s->leader_clock.cluster_ms) /* the stamp is newer than the report */
        s->leader_clock.term = 0;
}

static bool clock_stands(struct server *s)
{
    struct driver_status d = server_status(s);
    return d.role == ROLE_LEADER && (s->clock.term != d.term || d.applied_index < s->clock.after);
}

uint64_t server_cluster_time_ms(struct server *s)
{
    uint64_t applied = apply_cluster_time_ms(s->options.apply);
    if (clock_stands(s))
        return applied;
    if (s->clock.stood) { /* it must not jump over the time for which it stood: what was stamped meanwhile would be older at once */
        s->clock.stood = false;
        clock_set(s, applied);
    }
    return clock_now(s);
}

/* A follower that has applied the last entry late, as after a restart, is behind until the next one. It is ahead
 * while a commit stalls, so a recent report counts in both directions. */
uint64_t server_leader_time_ms(struct server *s)
{
    const uint64_t cluster_ms = server_cluster_time_ms(s);
    if (s->leaderless_ms != 0 || s->leader_clock.term == 0 || s->leader_clock.term != server_status(s).term)
        return cluster_ms;
    const uint64_t age_ms = server_now_ms(s) - s->leader_clock.own_ms, leader_ms = s->leader_clock.cluster_ms + age_ms;
    return age_ms < REPORT_RECENT_MS ? leader_ms : MAX(cluster_ms, leader_ms);
}

uint64_t server_clock_stamp(struct server *s)
{
    uint64_t now = server_cluster_time_ms(s);
    s->clock.stood |= clock_stands(s);
    return now;
}

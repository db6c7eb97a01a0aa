/* Notices that this member makes no progress although it responds. The driver calls it for each append and status.
 *
 * Only the leader's appends prove a stall: they name a commit index that this member does not reach. So a slow
 * majority, a long message and a pause of this process are none. */
#include "common/base.h"

#include "raftstore/consensus/driver_parts.h"

#define STALL_MS 1000      /* beyond a round of replication */
#define DISK_HUNG_MS 15000 /* the longest that a client's write waits at a member */

static bool is_stuck(const struct driver *d)
{
    if (d->witness.needed != 0) /* no member can commit, and the status names the cause */
        return false;
    return d->progress.state != PROGRESS_CURRENT && consensus_commit_index(d->consensus) == d->progress.commit_index;
}

void driver_progress_appended(struct driver *d, uint64_t leader_commit)
{
    struct progress_mark *p = &d->progress;
    const uint64_t now_ms = driver_now_ms(d), commit = consensus_commit_index(d->consensus);

    if (!is_stuck(d)) {
        if (p->state == PROGRESS_STALLED)
            log_info(d->env->log, "this member makes progress again", "commit=%llu", (unsigned long long)commit);
        *p = (struct progress_mark){leader_commit > commit ? PROGRESS_BEHIND : PROGRESS_CURRENT, commit, now_ms};
    } else if (p->state == PROGRESS_BEHIND && now_ms - p->since_ms >= STALL_MS + d->delays.replication_ms) {
        p->state = PROGRESS_STALLED;
        log_warn(d->env->log, "this member makes no progress while the others commit: sending its clients away",
                 "commit=%llu leader_commit=%llu", (unsigned long long)commit, (unsigned long long)leader_commit);
    }
}

uint64_t driver_stalled_ms(const struct driver *d)
{
    const bool follows = consensus_role(d->consensus) == ROLE_FOLLOWER && consensus_leader(d->consensus) != 0;
    if (d->progress.state != PROGRESS_STALLED || !is_stuck(d) || !follows)
        return 0;
    return clock_monotonic_ms(&d->env->clock) - d->progress.since_ms;
}

bool driver_disk_hangs(const struct driver *d)
{
    const struct driver_write *oldest = LIST_FIRST(&d->writes, struct driver_write, link);
    return oldest != NULL && clock_monotonic_ms(&d->env->clock) - oldest->began_ms >= DISK_HUNG_MS;
}

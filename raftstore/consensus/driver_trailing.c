/* The trailing entries: the part of the log that stays although a snapshot covers it.
 *
 * A fixed amount stays for slow followers. More stays for a member that is sent a snapshot, until it has caught up.
 * Otherwise a transfer that outlasts the next snapshot would be followed by another one, without end. */
#include "common/base.h"

#include "raftstore/consensus/driver_parts.h"

#define TRAILING_BYTES (16ULL * 1024 * 1024)
#define PADDING_MAX 4 /* trailing entries may take so many times their limit on disk */
/* A witness has no snapshot to send in their place. This suffices for single writes of 512 bytes. */
#define WITNESS_PADDING_MAX 16
#define CATCH_UP_BYTES (1024ULL * 1024 * 1024)

static uint64_t entries_for_slow_followers(const struct driver *d, uint64_t index)
{
    const struct driver_options *o = &d->options;
    const uint64_t bytes = o->trailing_bytes == 0 ? TRAILING_BYTES : o->trailing_bytes;
    const uint64_t padded_bytes = bytes * (o->witness ? WITNESS_PADDING_MAX : PADDING_MAX);

    return wal_trailing(d->wal, index, bytes, o->trailing_disk_bytes == 0 ? padded_bytes : o->trailing_disk_bytes);
}

/* The kept log is already on the disk. So as much stays spare as it takes, and one slow member stops no writes. */
static uint64_t catch_up_limit_bytes(const struct driver *d)
{
    return MIN(MAX((uint64_t)CATCH_UP_BYTES, 2 * d->snapshot.state_bytes), d->spare_bytes);
}

/* They include the member's last entry, whose term the next append needs. 0: the member is not waited for. */
static uint64_t entries_to_catch_up(struct driver *d, const struct contact *c, uint64_t index)
{
    if (!c->is_catching_up || driver_now_ms(d) - MAX(c->heard_ms, c->ponged_ms) >= DRIVER_SEND_GIVE_UP_MS)
        return 0;

    const uint64_t first = MAX(consensus_match(d->consensus, c->member), wal_first_index(d->wal));
    if (first > index)
        return 0;
    if (wal_bytes_between(d->wal, first - 1, index) <= catch_up_limit_bytes(d))
        return index - first + 1;

    log_warn(d->env->log, "cannot keep the log for a member that is catching up: it needs another snapshot",
             "member=%016llx limit_bytes=%llu", (unsigned long long)c->member,
             (unsigned long long)catch_up_limit_bytes(d));
    return 0;
}

uint64_t driver_trailing_decide(struct driver *d, uint64_t index)
{
    const struct configuration *newest = consensus_newest(d->consensus, NULL);
    uint64_t wanted = entries_for_slow_followers(d, index);

    for (size_t i = 0; i < newest->count && consensus_role(d->consensus) == ROLE_LEADER; i++) {
        if (newest->members[i].id == d->options.member_id)
            continue;
        struct contact *c = driver_contact(d, newest->members[i].id);
        const uint64_t needed = entries_to_catch_up(d, c, index);
        c->is_catching_up = needed > 0;
        wanted = MAX(wanted, needed);
    }
    return d->short_of_space ? MIN(wanted, index - wal_last_removable(d->wal, index)) : wanted;
}

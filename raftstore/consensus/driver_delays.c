/* Measures how slow the links and disks are, and derives the driver's timeouts from that. They lengthen after two slow
 * measurements, and shorten after one fast one. On fast hosts they are the configured ones.
 *
 * A timed ping carries the sender's clock as its round, which members of every release echo. It leaves with other
 * work, so it needs no timer. */
#include "common/base.h"

#include "raftstore/consensus/driver_parts.h"

#define PING_MS 2000
#define STEP_MS 50 /* delays are rounded down to this, because each new election timeout is randomized again */
#define DELAY_MS_MAX 5000
#define VALID_MS 15000 /* a peer that is silent for longer is not slow, but gone */
#define ALLOWANCE_MS_MAX 12000

/* A link can become slow at once, and measuring that takes round trips. The others need no grace to replace a leader. */
#define GRACE_TIMEOUTS 2

static uint64_t least_ms(const struct round_trips *t, size_t count, uint64_t now_ms)
{
    return now_ms - t->ponged_ms < VALID_MS ? recent_least_ms(&t->recent, count) : 0;
}

uint64_t driver_round_trip_ms(const struct driver *d, uint64_t member)
{
    for (size_t i = 0; i < ARRAY_LEN(d->delays.peers); i++)
        if (d->delays.peers[i].member == member)
            return least_ms(&d->delays.peers[i], RECENT_ALL, clock_monotonic_ms(&d->env->clock));
    return 0;
}

bool driver_delays_responds(struct driver *d, uint64_t member)
{
    for (size_t i = 0; i < ARRAY_LEN(d->delays.peers); i++)
        if (d->delays.peers[i].member == member)
            return driver_now_ms(d) - d->delays.peers[i].ponged_ms < PING_MS + d->delays.election_ms;
    return false;
}

uint64_t driver_sync_ms(const struct driver *d) { return d->wal == NULL ? 0 : wal_sync_ms(d->wal); }

/* --- measuring --- */

static void ping(struct driver *d, size_t place, uint64_t now_ms)
{
    struct round_trips *t = &d->delays.peers[place];
    const bool is_fast = t->ponged_ms >= t->pinged_ms && t->recent.ms[0] < STEP_MS && !driver_loss_is_suspected(d);
    const bool is_calm = is_fast && consensus_leader(d->consensus) != 0 && !consensus_in_grace(d->consensus);
    const bool begins_slow_vote = /* another member can stand before the next ping is due */
        driver_patience_is_voting(d) && d->delays.write_ms >= STEP_MS && t->pinged_ms <= d->barrier->began_ms;
    if (!begins_slow_vote && now_ms - t->pinged_ms < (is_calm ? PING_MS : d->options.heartbeat_ms))
        return;

    const uint64_t round = PEER_ROUND_TIMED | (driver_patience_is_voting(d) ? PEER_ROUND_VOTING : 0) |
                           driver_loss_claim(d, place) | now_ms;
    const struct peer_message m = {.kind = PEER_PING, .ping = {consensus_term(d->consensus), round}};
    t->pinged_ms = now_ms;
    (void)driver_send(d, t->member, &m, false); /* without a response, another follows */
}

static void ping_peers(struct driver *d, uint64_t now_ms)
{
    const struct configuration *c = consensus_newest(d->consensus, NULL);

    for (size_t i = 0; i < ARRAY_LEN(d->delays.peers); i++) {
        struct round_trips *t = &d->delays.peers[i];
        const uint64_t member = i < c->count ? c->members[i].id : 0;

        if (t->member != member) {
            *t = (struct round_trips){.member = member, .pinged_ms = now_ms, .ponged_ms = now_ms - 1};
            d->loss.links[i] = (struct loss_link){0};
        }
        if (member != 0 && member != d->options.member_id)
            ping(d, i, now_ms);
    }
}

void driver_delays_pong(struct driver *d, uint64_t from, uint64_t round)
{
    const uint64_t now_ms = driver_now_ms(d);
    const uint64_t sent_ms = round & ~(PEER_ROUND_TIMED | PEER_ROUND_VOTING | PEER_ROUND_NOT_NEEDED);

    for (struct round_trips *t = d->delays.peers; t < d->delays.peers + ARRAY_LEN(d->delays.peers); t++) {
        /* Pings that overlap would measure the same pause several times. */
        if (t->member != from || sent_ms < t->ponged_ms || sent_ms > now_ms)
            continue;

        recent_add(&t->recent, now_ms - sent_ms);
        t->ponged_ms = now_ms;
    }
}

/* This shows the disks of the others, too. An entry that spans an election is not counted. */
static void time_commits(struct driver *d, uint64_t now_ms)
{
    struct timed_write *t = &d->delays.timed;
    const uint64_t term = consensus_term(d->consensus), commit = consensus_commit_index(d->consensus);

    if (t->index != 0 && t->term == term) {
        if (commit < t->index)
            return;
        recent_add(&d->delays.commits, now_ms - t->began_ms);
    }

    const uint64_t last = consensus_last_index(d->consensus);
    *t = (struct timed_write){last > commit ? last : 0, term, now_ms};
}

/* --- timeouts --- */

static uint64_t rounded_ms(uint64_t ms) { return MIN(ms, (uint64_t)DELAY_MS_MAX) / STEP_MS * STEP_MS; }

static uint64_t relevant_round_trip_ms(const struct driver *d, uint64_t now_ms)
{
    const uint64_t leader = consensus_leader(d->consensus);
    const bool follows = leader != 0 && leader != d->options.member_id;

    uint64_t longest_ms = 0;
    for (size_t i = 0; i < ARRAY_LEN(d->delays.peers); i++)
        if (!follows || d->delays.peers[i].member == leader)
            longest_ms = MAX(longest_ms, least_ms(&d->delays.peers[i], RECENT_FEW, now_ms));
    return longest_ms;
}

/* Only those that have responded since the leader changed count: a former leader may have been near. */
static size_t voters_within(const struct driver *d, uint64_t limit_ms, uint64_t now_ms)
{
    const struct configuration *c = consensus_newest(d->consensus, NULL);
    const uint64_t since_ms = d->lead_term != 0 ? d->lead_began_ms : d->patience.lost_ms;
    size_t n = 1;

    for (size_t i = 0; i < c->count; i++) {
        const struct round_trips *t = &d->delays.peers[i];
        n += c->members[i].voter && t->member != d->options.member_id && t->ponged_ms > since_ms &&
             now_ms - t->ponged_ms < VALID_MS && rounded_ms(least_ms(t, RECENT_FEW, now_ms)) <= limit_ms;
    }
    return n;
}

/* After a second term without a leader, the election may need a slow member: a quick one can have a hung disk. */
bool driver_delays_seeks_majority(const struct driver *d)
{
    return d->patience.lost_ms != 0 && d->patience.terms < 2 && d->delays.round_trip_ms > 0;
}

/* A leader and its successor need only a majority, so a slow minority delays neither a resignation nor an election. A
 * transfer may need any member. */
static uint64_t awaited_round_trip_ms(const struct driver *d, uint64_t now_ms)
{
    uint64_t best_ms = d->delays.round_trip_ms;
    if (d->lead_term != 0 ? d->transfer.to != 0 : !driver_delays_seeks_majority(d))
        return best_ms;

    const size_t voters = configuration_voters(consensus_newest(d->consensus, NULL));
    for (size_t i = 0; i < ARRAY_LEN(d->delays.peers); i++) {
        const uint64_t ms = rounded_ms(least_ms(&d->delays.peers[i], RECENT_FEW, now_ms));
        if (ms < best_ms && voters_within(d, ms, now_ms) > voters / 2)
            best_ms = ms;
    }
    return best_ms;
}

static void derive_timeouts(struct driver *d, uint64_t now_ms)
{
    struct delays *t = &d->delays;
    const uint64_t commit_ms = rounded_ms(recent_least_ms(&t->commits, RECENT_FEW));
    const bool is_awaited = d->barrier != NULL && driver_stalled_ms(d) == 0; /* not if the others commit without it */
    const uint64_t voting_ms = is_awaited ? now_ms - MIN(now_ms, d->barrier->began_ms) : 0;
    const uint64_t write_ms = MAX(t->write_ms, voting_ms);

    t->round_trip_ms = rounded_ms(relevant_round_trip_ms(d, now_ms));
    t->election_ms = d->options.election_timeout_ms + 2 * t->round_trip_ms;
    t->replication_ms = t->election_ms + 2 * commit_ms;
    /* A write can wait for the entry before it, and each entry for another write to the disk. */
    t->allowance_ms = MIN(4 * MAX(commit_ms, write_ms + t->round_trip_ms), (uint64_t)ALLOWANCE_MS_MAX);

    const uint64_t timeout_ms = d->options.election_timeout_ms + 2 * awaited_round_trip_ms(d, now_ms);
    consensus_set_timeout(d->consensus, (unsigned)timeout_ms, GRACE_TIMEOUTS * d->options.election_timeout_ms);
}

void driver_delays_init(struct driver *d) { derive_timeouts(d, driver_now_ms(d)); }

void driver_delays_update(struct driver *d, uint64_t now_ms)
{
    time_commits(d, now_ms);
    if (now_ms - d->delays.updated_ms < STEP_MS && d->delays.write_ms < STEP_MS)
        return;

    d->delays.updated_ms = now_ms;
    ping_peers(d, now_ms);
    driver_loss_update(d, now_ms);
    derive_timeouts(d, now_ms);
}

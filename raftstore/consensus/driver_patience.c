/* Keeps slow disks and links from looking like dead members.
 *
 * An election takes two syncs in sequence: the candidate's vote, and then the voter's. So a member that knows no leader
 * starts no election while its own vote is being written, and then waits for a multiple of that time. Other disks may
 * be slower than its own, so each failed election lengthens the wait, except for a candidate to which all have
 * responded. None of this delays the first election after a leader is lost.
 *
 * A split vote costs several syncs. So each voter's pings ask the others to wait while its vote is being written, and
 * of two members whose pre-votes cross, the one with the higher ID yields, unless the other cannot hear it. */
#include "common/base.h"

#include "raftstore/consensus/driver_parts.h"

#define SYNC_FACTOR 2 /* a vote can wait behind another write */
#define QUICK_TERMS 2 /* a single split vote is no sign of slow disks */
#define DOUBLINGS_MAX 5
#define VOTING_MAX_MS 5000 /* a voter with a stalled disk must not keep the others waiting */
#define WAIT_MAX_MS 10000  /* before it is randomized, to twice as much at most */

static uint64_t end_of_wait_ms(struct driver *d, uint64_t wait_ms)
{
    wait_ms = MIN(wait_ms, (uint64_t)WAIT_MAX_MS);
    return driver_now_ms(d) + wait_ms + random_below(&d->env->random, wait_ms + 1);
}

void driver_patience_voted(struct driver *d, uint64_t term, uint64_t took_ms)
{
    struct election_delay *p = &d->patience;
    if (consensus_leader(d->consensus) != 0)
        return;
    p->terms += term != p->term;
    p->term = term;
    p->responded = 0;

    const uint64_t wait_ms = SYNC_FACTOR * took_ms;
    p->until_ms = end_of_wait_ms(d, wait_ms);
    if (p->terms > QUICK_TERMS) {
        const uint64_t doublings = MIN(p->terms - QUICK_TERMS, (uint64_t)DOUBLINGS_MAX);
        p->others_until_ms = end_of_wait_ms(d, wait_ms + ((uint64_t)d->options.election_timeout_ms << doublings));
    }
}

void driver_patience_received(struct driver *d, const struct message *m)
{
    if (m->kind != MESSAGE_REQUEST_VOTE_RESULT || m->request_vote_result.pre_vote ||
        m->request_vote_result.term != d->patience.term)
        return;

    const struct configuration *c = consensus_newest(d->consensus, NULL);
    for (size_t i = 0; i < c->count; i++)
        d->patience.responded |= (unsigned)(c->members[i].id == m->from) << i;
}

/* If not, no slow disk has made its election fail, and it may be the only member that can win the next. */
static bool may_await_voter(struct driver *d)
{
    const struct configuration *c = consensus_newest(d->consensus, NULL);
    for (size_t i = 0; i < c->count; i++) {
        const struct member *m = &c->members[i];
        if (m->voter && m->id != d->options.member_id && (d->patience.responded >> i & 1) == 0 &&
            driver_delays_responds(d, m->id))
            return true;
    }
    return d->patience.responded == 0;
}

bool driver_patience_lasts(struct driver *d)
{
    if (consensus_leader(d->consensus) != 0) /* the first election has no delay */
        return false;

    const uint64_t now_ms = driver_now_ms(d);
    const bool disk_is_busy = d->barrier != NULL || wal_is_starting(d->wal);
    return disk_is_busy || now_ms < d->patience.until_ms ||
           (now_ms < d->patience.others_until_ms && may_await_voter(d));
}

/* A follower stands only when its entries are written, so with a slow disk it can still have its leader when another
 * member is voting. One whose fast disk has hung keeps its leader, because its vote would only delay the others. */
bool driver_patience_is_too_late(struct driver *d)
{
    return driver_now_ms(d) < d->patience.until_ms && d->delays.write_ms >= d->options.heartbeat_ms;
}

bool driver_patience_is_voting(struct driver *d)
{
    return consensus_leader(d->consensus) == 0 && consensus_vote(d->consensus) != 0 && d->barrier != NULL &&
           driver_now_ms(d) - d->barrier->began_ms < VOTING_MAX_MS;
}

void driver_patience_await(struct driver *d)
{
    const uint64_t wait_ms = d->delays.election_ms + random_below(&d->env->random, d->delays.election_ms);
    d->patience.until_ms = MAX(d->patience.until_ms, driver_now_ms(d) + wait_ms);
}

/* Followers that still hear it have waited through its grace, and need not wait for an election timeout too. */
void driver_patience_resign(struct driver *d)
{
    const struct configuration *c = consensus_newest(d->consensus, NULL);
    const struct peer_message m = {.kind = PEER_PING, .ping = {consensus_term(d->consensus), PEER_ROUND_RESIGNED}};

    for (size_t i = 0; i < c->count; i++)
        if (c->members[i].id != d->options.member_id)
            driver_send(d, c->members[i].id, &m, false);
}

static bool grants_pre_vote(const struct message *m)
{
    return m->kind == MESSAGE_REQUEST_VOTE_RESULT && m->request_vote_result.pre_vote && m->request_vote_result.granted;
}

void driver_patience_sent(struct driver *d, const struct message *m)
{
    if (m->kind == MESSAGE_REQUEST_VOTE)
        d->patience.yields = false;
    else if (grants_pre_vote(m) && m->to < d->options.member_id && driver_delays_responds(d, m->to))
        d->patience.yields = true;
}

bool driver_patience_ignores(const struct driver *d, const struct message *m)
{
    return d->patience.yields && grants_pre_vote(m);
}

/* The leader's pings wait behind its long message too, so it gets their response without them. */
void driver_peer_sending(struct driver *d, uint64_t member)
{
    const uint64_t now_ms = driver_now_ms(d);
    if (d->close.begun || d->failed)
        return;

    consensus_heard(d->consensus, now_ms, member);
    if (consensus_leader(d->consensus) == 0) { /* the sender probably leads, so an open pre-vote ends too */
        d->patience.yields = true;
        driver_patience_await(d);
    }
    if (consensus_role(d->consensus) == ROLE_LEADER || now_ms - d->reassured_ms < d->options.heartbeat_ms / 2)
        return;

    const struct peer_message pong = {.kind = PEER_PONG, .ping = {.term = consensus_term(d->consensus)}};
    d->reassured_ms = now_ms;
    driver_send(d, member, &pong, false);
}

/* A follower responds to entries only after its sync, and a leader that hears no majority steps down. The response to a
 * ping waits for no disk. */
void driver_patience_ping(struct driver *d, struct contact *c)
{
    const uint64_t now_ms = driver_now_ms(d);
    const bool is_awaited = c->appended_ms > c->heard_ms;
    c->appended_ms = now_ms;
    if (!is_awaited || now_ms - MAX(c->heard_ms, c->pinged_ms) < d->options.heartbeat_ms / 2)
        return;

    const struct peer_message ping = {.kind = PEER_PING, .ping = {.term = consensus_term(d->consensus)}};
    c->pinged_ms = now_ms;
    driver_send(d, c->member, &ping, false);
}

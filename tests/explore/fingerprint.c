/* The search must recognize a state that it has seen, so it compiles consensus.c here and looks inside. */
#include "raftstore/consensus/consensus.c" /* NOLINT(bugprone-suspicious-include) */

#include "tests/explore/explore.h"

#define PUT(out, ...) buf_append(out, (uint64_t[]){__VA_ARGS__}, sizeof((uint64_t[]){__VA_ARGS__}))

static uint64_t age(const struct consensus *c, uint64_t time_ms, uint64_t limit_ms)
{
    return time_ms == PROGRESS_NEVER ? time_ms : MIN(c->now_ms - time_ms, limit_ms);
}

static void put_leader(const struct consensus *c, struct buf *out)
{
    const struct raft *r = &c->raft;
    PUT(out, c->own_term_index, age(c, r->election_timer_start, ELECTION_MS), r->leader_state.transferee);
    if (r->leader_state.transferee != 0)
        PUT(out, r->leader_state.transferring, age(c, r->leader_state.transfer_start, ELECTION_MS));
    for (unsigned i = 0; i < r->configuration.n; i++) {
        const struct raft_progress *p = &r->leader_state.progress[i];
        PUT(out, p->state, p->next_index, p->match_index, p->snapshot.index, age(c, p->last_send, HEARTBEAT_MS),
            age(c, p->last_recv, ELECTION_MS), age(c, p->snapshot.last_send, INSTALL_TIMEOUT_MS));
    }
}

/* The random election timeout is left out: a timeout of the search jumps to whenever it is due. */
void consensus_fingerprint(const struct consensus *c, struct buf *out)
{
    const struct raft *r = &c->raft;
    const struct tally *t = &c->tally;
    PUT(out, r->state, r->commit_index, r->last_stored, r->snapshot.installing, r->trail.offset,
        r->configuration_uncommitted_index, c->named_index, c->named_term,
        c->named_index == 0 && c->now_ms < c->silent_until_ms, c->change_count, t->first_own, t->shared,
        t->told_commit);
    for (const struct tally_member *m = t->members; m < t->members + t->count; m++)
        PUT(out, m->sent, m->acknowledged, m->claimed, m->voted, m->rejected);
    if (r->state == RAFT_LEADER) {
        put_leader(c, out);
    } else if (r->state == RAFT_FOLLOWER) {
        PUT(out, r->follower_state.current_leader.id, r->follower_state.match);
    } else {
        PUT(out, r->candidate_state.in_pre_vote, r->candidate_state.disrupt_leader);
        for (size_t i = 0; i < configuration_voters(&newest_change(c)->configuration); i++)
            PUT(out, r->candidate_state.votes[i].grant);
    }
}

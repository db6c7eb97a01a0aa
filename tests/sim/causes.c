/* The causes of a loss, checked after every event against the simulated disks and network. check.c sees only the
 * consequences, which need further faults to show. Nothing here relies on the tally of consensus.c. */
#include "common/base.h"

#include "tests/sim/sim.h"

#include "common/mem.h"
#include "raftstore/log/wal_parts.h"

#include <inttypes.h>

const struct configuration *causes_committed(const struct sim *s)
{
    const struct sim_truth *t = &s->truth;
    return t->configuration_count == 0 ? &s->nodes[0].options.bootstrap
                                       : &t->configurations[t->configuration_count - 1];
}

/* --- the newest configuration in a log --- */

static bool change_at(struct wal *w, uint64_t index, struct configuration *ret)
{
    struct entry e;
    size_t count;
    if (wal_slot_at(w, index)->kind != ENTRY_CHANGE)
        return false;
    int rv = wal_entries(w, index, 1, 1, &e, &count, NULL);
    ASSERT(rv == 0);
    rv = configuration_decode(bytes_slice(e.data), ret, NULL);
    ASSERT(rv == 0);
    bytes_unref(e.data);
    return true;
}

static bool replaced(const struct driver *d, uint64_t index, uint64_t term)
{
    return index > d->snapshot.index && wal_term_of(d->wal, index) != term;
}

static void follow_log(struct sim_node *n)
{
    struct driver *d = n->driver;
    struct logged *l = &n->logged;
    const uint64_t last = wal_last_index(d->wal);
    const bool truncated = l->known && replaced(d, l->last, l->last_term);
    if (l->known && !l->appended && (truncated || last > l->last)) {
        l->appended = true;
        aim_moment(n, MOMENT_FIRST_APPEND);
    }
    if (truncated)
        aim_moment(n, MOMENT_TRUNCATION);
    if (truncated && replaced(d, l->change_index, l->change_term))
        aim_moment(n, MOMENT_CHANGE_OVERWRITTEN);
    if (!l->known || truncated) {
        l->configuration = d->snapshot.index > 0 ? d->snapshot.configuration : d->options.bootstrap;
        l->change_index = d->snapshot.configuration_index;
        l->last = d->snapshot.index;
    }
    for (uint64_t i = last; i > l->last; i--)
        if (change_at(d->wal, i, &l->configuration)) {
            l->change_index = i;
            l->change_term = wal_term_of(d->wal, i);
            break;
        }
    l->known = true;
    l->last = last;
    l->last_term = wal_term_of(d->wal, last);
}

/* --- commits --- */

/* A disk that was lost or that lied counts with what it had stored, because nobody can know better. With
 * `leader_term`, so does one that a later leader may have truncated. */
static bool has_stored(const struct sim *s, uint64_t id, uint64_t index, uint64_t term, uint64_t leader_term)
{
    for (const struct sim_node *n = s->nodes; n < s->nodes + s->members; n++)
        if (n->id == id &&
            (stored_holds(n, index, term) || index <= n->durable.forgotten || n->durable.term > leader_term))
            return true;
    return false;
}

static bool same_member(const struct member *a, const struct member *b)
{
    return a->voter == b->voter && strcmp(a->peer_address, b->peer_address) == 0 &&
           strcmp(a->client_address, b->client_address) == 0;
}

/* A change concerns one machine, which its port names. One that was derived from an older configuration undoes another. */
static void check_change(struct sim_node *leader, const struct configuration *from, const struct configuration *to)
{
    const struct configuration *both[] = {from, to};
    const char *machine = NULL;
    for (size_t k = 0; k < 2; k++)
        for (const struct member *m = both[k]->members; m < both[k]->members + both[k]->count; m++) {
            const struct member *other = configuration_member(both[1 - k], m->id);
            if (other != NULL && same_member(m, other))
                continue;
            if (machine != NULL && strcmp(strchr(machine, ':'), strchr(m->peer_address, ':')) != 0)
                sim_violation(leader->sim, "a committed change undoes another: it changes %s and %s", machine,
                              m->peer_address);
            machine = m->peer_address;
        }
    if (from->count == to->count && to->count > 1 && from->members[to->count - 2].id != to->members[to->count - 2].id)
        aim_moment(leader, MOMENT_MEMBERS_MOVED);
    if (configuration_voters(from) == 1 && configuration_voters(to) == 2)
        aim_moment(leader, MOMENT_SECOND_VOTER);
}

static void check_commit(struct sim_node *n)
{
    struct sim *s = n->sim;
    struct sim_truth *t = &s->truth;
    const uint64_t commit = consensus_commit_index(n->driver->consensus);
    if (commit <= t->commit)
        return;
    const struct configuration *c = &n->logged.configuration;
    struct configuration changed;
    size_t copies = 0;
    t->commit_term = wal_term_of(n->driver->wal, commit);
    for (size_t i = 0; i < c->count; i++)
        copies += c->members[i].voter && has_stored(s, c->members[i].id, commit, t->commit_term, UINT64_MAX);
    if (copies <= configuration_voters(c) / 2)
        sim_violation(s, "member %zu commits index %" PRIu64 ", which is durable on %zu of %zu voters", n->index,
                      commit, copies, configuration_voters(c));
    for (uint64_t i = MAX(t->commit + 1, wal_first_index(n->driver->wal)); i <= commit; i++) {
        if (!change_at(n->driver->wal, i, &changed))
            continue;
        check_change(n, causes_committed(s), &changed);
        ARRAY_GROW(t->configurations, t->configuration_count, t->configuration_capacity, 8);
        t->configurations[t->configuration_count++] = changed;
    }
    t->commit = commit;
}

static void check_records(struct sim_node *leader)
{
    const struct consensus *consensus = leader->driver->consensus;
    const struct configuration *c = &leader->logged.configuration;
    for (size_t i = 0; i < c->count; i++) {
        const uint64_t id = c->members[i].id, match = consensus_match(consensus, id);
        if (match > 0 &&
            !has_stored(leader->sim, id, match, wal_term_of(leader->driver->wal, match), consensus_term(consensus)))
            sim_violation(leader->sim,
                          "leader %zu counts index %" PRIu64 " for member ID %" PRIu64 ", which has not stored it",
                          leader->index, match, id);
    }
}

void causes_check(struct sim_node *n)
{
    const struct consensus *consensus = n->driver->consensus;
    if (consensus_installing(consensus)) {
        n->logged.known = false;
        return;
    }
    if (!n->logged.known)
        follow_log(n);
    check_commit(n); /* by the configuration before this event, which may have submitted the next change as well */
    follow_log(n);
    n->misconfigured = !consensus_core_has(consensus, &n->logged.configuration);
    if (!n->sim->options.stops && n->misconfigured)
        sim_violation(n->sim,
                      "libraft's configuration in member %zu is not that of index %" PRIu64 ", the newest in its log",
                      n->index, n->logged.change_index);
    if (consensus_role(consensus) == ROLE_LEADER)
        check_records(n);
}

/* --- votes and acknowledgements --- */

void causes_elected(struct sim_node *n)
{
    struct sim *s = n->sim;
    const struct configuration *c = &n->logged.configuration;
    const uint64_t term = consensus_term(n->driver->consensus);
    size_t votes = 0;
    for (size_t i = 0; i < c->count; i++) {
        bool voted = c->members[i].id == n->id;
        for (size_t k = 0; k < s->members; k++)
            voted |= s->nodes[k].id == c->members[i].id && n->votes[k] == term;
        votes += voted && c->members[i].voter;
    }
    if (votes <= configuration_voters(c) / 2)
        sim_violation(s, "member %zu leads term %" PRIu64 " with %zu votes of %zu", n->index, term, votes,
                      configuration_voters(c));
    s->truth.leader_term = MAX(s->truth.leader_term, term);
    aim_moment(n, MOMENT_ELECTED);
}

/* The only voter leads before its vote is on its disk, but sends nothing until then. A crash undoes that election. */
void causes_crashed(const struct sim_node *n)
{
    struct sim_truth *t = &n->sim->truth;
    const uint64_t term = n->driver == NULL ? 0 : consensus_term(n->driver->consensus);
    size_t kept = 0;
    for (size_t i = 0; i < t->leader_count; i++)
        if (t->leaders[i].id != n->id || t->leaders[i].term != term || n->durable.term >= term)
            t->leaders[kept++] = t->leaders[i];
    t->leader_count = kept;
}

static void check_vote_stored(struct sim_node *n, uint64_t term, uint64_t candidate)
{
    if (n->durable.term < term || (n->durable.term == term && n->durable.vote != candidate))
        sim_violation(n->sim, "member %zu sends a vote for term %" PRIu64 " that is not on its disk", n->index, term);
}

void causes_sent(struct sim_node *from, const struct message *m)
{
    if (m->kind == MESSAGE_REQUEST_VOTE && !m->request_vote.pre_vote)
        check_vote_stored(from, m->request_vote.term, from->id);
    if (m->kind == MESSAGE_REQUEST_VOTE_RESULT && m->request_vote_result.granted && !m->request_vote_result.pre_vote)
        check_vote_stored(from, m->request_vote_result.term, m->to);
    if (m->kind == MESSAGE_APPEND)
        check_vote_stored(from, m->append.term, from->id);
    if (m->kind == MESSAGE_APPEND_RESULT && m->append_result.rejected == 0 &&
        m->append_result.term >= from->durable.term && !stored_holds(from, m->append_result.last_index, 0))
        sim_violation(from->sim, "member %zu acknowledges index %" PRIu64 ", which is not on its disk", from->index,
                      m->append_result.last_index);
}

/* --- identities --- */

void causes_opened(struct sim_node *n)
{
    struct sim *s = n->sim;
    stored_read(n);
    n->logged.known = n->logged.appended = false;
    const struct member *m = configuration_member(causes_committed(s), n->id);
    for (size_t i = 0; i < n->index && !n->damaged && n->id == s->lost; i++)
        if (s->nodes[i].id == n->id && s->nodes[i].lost_vote && m != NULL && m->voter)
            sim_violation(s, "member %zu is a voter with the ID of member %zu, but without its log and its votes",
                          n->index, i);
}

static void exit_removed(struct sim_node *n)
{
    if (n->up)
        sim_node_crash(n);
}

void causes_removed(void *node)
{
    struct sim_node *n = node;
    if (configuration_member(causes_committed(n->sim), n->id) != NULL)
        sim_violation(n->sim, "member %zu exits as removed, but is in the committed configuration", n->index);
    n->removed = n->retired = true;
    aim_moment(n, MOMENT_REMOVED);
    sim_later(n, 0, exit_removed);
}

/* Counts votes and acknowledgements, to check libraft's decisions; see tally.h. */
#include "common/base.h"

#include "raftstore/consensus/tally.h"

#include <inttypes.h>

static struct tally_member *find(struct tally *t, uint64_t id)
{
    for (size_t i = 0; i < t->count; i++)
        if (t->members[i].id == id)
            return &t->members[i];
    return NULL;
}

static void forget(struct tally_member *m) { *m = (struct tally_member){.id = m->id, .voter = m->voter}; }

/* --- facts --- */

void tally_term(struct tally *t, uint64_t term)
{
    if (term == t->term)
        return;
    ASSERT(term > t->term);
    t->term = term;
    t->first_own = t->shared = t->told_commit = 0;
    for (size_t i = 0; i < t->count; i++)
        forget(&t->members[i]);
}

void tally_configure(struct tally *t, const struct configuration *newest)
{
    struct tally before = *t;
    memset(t->members, 0, sizeof t->members);
    for (size_t i = 0; i < newest->count; i++) {
        const struct tally_member *known = find(&before, newest->members[i].id);
        if (known != NULL)
            t->members[i] = *known;
        t->members[i].id = newest->members[i].id;
        t->members[i].voter = newest->members[i].voter;
    }
    t->count = newest->count;
    t->quorum = configuration_voters(newest) / 2 + 1;
}

void tally_appended(struct tally *t, uint64_t index, size_t count)
{
    ASSERT(index > t->commit);
    ASSERT(index <= t->last + 1);
    t->stored = MIN(t->stored, index - 1);
    t->last = index - 1 + count;
}

void tally_stored(struct tally *t, uint64_t index)
{
    ASSERT(index <= t->last);
    t->stored = MAX(t->stored, index);
}

void tally_restored(struct tally *t, uint64_t index)
{
    ASSERT(index >= t->commit);
    t->last = t->stored = t->commit = index;
}

void tally_followed(struct tally *t, uint64_t shared, uint64_t leader_commit)
{
    t->shared = MAX(t->shared, shared);
    t->told_commit = MAX(t->told_commit, leader_commit);
}

void tally_voted(struct tally *t, uint64_t member)
{
    struct tally_member *m = find(t, member);
    if (m != NULL)
        m->voted = true;
}

void tally_sent(struct tally *t, uint64_t member, uint64_t index)
{
    struct tally_member *m = find(t, member);
    if (m != NULL)
        m->sent = MAX(m->sent, index);
}

void tally_rejected(struct tally *t, uint64_t member, uint64_t index)
{
    struct tally_member *m = find(t, member);
    if (m == NULL || index <= m->acknowledged)
        return;
    m->rejected = true;
    if (index <= m->claimed)
        m->claimed = 0;
}

void tally_restarted(struct tally *t, uint64_t member)
{
    struct tally_member *m = find(t, member);
    if (m != NULL)
        forget(m);
}

uint64_t tally_acknowledged(struct tally *t, uint64_t member, uint64_t index, bool *ret_ask)
{
    struct tally_member *m = find(t, member);
    *ret_ask = false;
    if (m == NULL || index > t->last)
        return 0;
    if (index <= m->acknowledged)
        return index;
    if (m->rejected || index > m->sent) {
        const uint64_t confirmed = MIN(index, m->claimed); /* true if either of the two is */
        *ret_ask = index > confirmed;
        m->claimed = *ret_ask ? index : 0;
        if (confirmed <= m->acknowledged)
            return 0;
        index = confirmed;
    }
    m->rejected = false;
    m->acknowledged = index;
    return index;
}

/* --- decisions --- */

static uint64_t stored_by(const struct tally *t, const struct tally_member *m)
{
    return m->id == t->self ? t->stored : m->acknowledged;
}

int tally_lead(struct tally *t, uint64_t first_own, struct err *reterr)
{
    size_t votes = 0;
    for (size_t i = 0; i < t->count; i++)
        votes += t->members[i].voter && t->members[i].voted;
    if (votes < t->quorum)
        return err_set(reterr, ERR_INTERNAL, "libraft would lead term %" PRIu64 " with %zu votes; the quorum is %zu",
                       t->term, votes, t->quorum);
    t->first_own = first_own;
    return 0;
}

static int commit_as_leader(const struct tally *t, uint64_t index, struct err *reterr)
{
    size_t copies = 0;
    for (size_t i = 0; i < t->count; i++)
        copies += t->members[i].voter && stored_by(t, &t->members[i]) >= index;
    if (copies < t->quorum)
        return err_set(reterr, ERR_INTERNAL,
                       "libraft would commit entry %" PRIu64 " with %zu copies; the quorum is %zu", index, copies,
                       t->quorum);
    /* Another leader may still replace such an entry (thesis 3.6.2), unless this is the only voter. */
    if (index < t->first_own && t->quorum > 1)
        return err_set(reterr, ERR_INTERNAL, "libraft would commit entry %" PRIu64 " of an earlier term by its copies",
                       index);
    return 0;
}

int tally_commit(struct tally *t, uint64_t index, struct err *reterr)
{
    int rv = 0;
    if (index <= t->commit)
        return 0;
    if (t->first_own != 0)
        rv = commit_as_leader(t, index, reterr);
    else if (index > MIN(t->shared, t->told_commit))
        rv = err_set(reterr, ERR_INTERNAL, "libraft would commit entry %" PRIu64 ", which the leader has not committed",
                     index);
    if (rv == 0)
        t->commit = index;
    return rv;
}

int tally_acknowledge(const struct tally *t, uint64_t index, struct err *reterr)
{
    const uint64_t shared = MAX(t->shared, t->commit), limit = MIN(t->stored, shared);
    if (index <= limit)
        return 0;
    return err_set(reterr, ERR_INTERNAL,
                   "libraft would acknowledge entry %" PRIu64 "; the leader's log is stored up to %" PRIu64, index,
                   limit);
}

int tally_match(struct tally *t, uint64_t member, uint64_t index, struct err *reterr)
{
    const struct tally_member *m = find(t, member);
    if (m != NULL && index <= stored_by(t, m))
        return 0;
    return err_set(reterr, ERR_INTERNAL,
                   "libraft counts entry %" PRIu64 " for member %016" PRIx64 ", which has not acknowledged it", index,
                   member);
}

/* A witness votes and stores the log, and keeps no state: with it, two members that keep the state can lose one of
 * them.
 *
 * Its log is what one of these two may lack, so it drops nothing by itself. The leader knows what each has on its disk,
 * and tells the witness up to where its log may go (PEER_COVERED):
 *
 *   every member with state has the entry ──▶ it may go
 *   the leader's snapshot covers it, everybody who is there has it, and the others are away ──▶ it may go
 *
 * It leads only while nobody else can: it has entries that the member which is there lacks. It proposes nothing, sends
 * what is lacking, and hands over as soon as that member has all. When that member lacks what has been dropped, nobody
 * can go on without the one whose snapshot covers it; then everybody is told whom to start (PEER_NEEDED). */
#include "common/base.h"

#include "raftstore/consensus/driver_parts.h"

#define TELL_MS 250
#define NEEDED_MS 1500 /* what a witness has said counts so long */
#define GROWN 4        /* times the length at which a log is cut: then it is said why this one is not */

/* --- a leader with state --- */

/* Up to where a witness's log may go. *ret_lacking: who lacks most of what stands behind it; 0: nobody lacks anything.
 */
static uint64_t covered(struct driver *d, uint64_t *ret_lacking)
{
    const uint64_t own = MIN(wal_durable_index(d->wal), d->applied);
    uint64_t newest, committed, all = own, present = own;
    const struct configuration *c = consensus_newest(d->consensus, &newest);
    (void)consensus_configuration(d->consensus, &committed);
    *ret_lacking = 0;
    if (newest != committed) /* who is being removed may stay, and we know no more how far it is */
        return 0;
    for (size_t i = 0; i < c->count; i++) {
        const struct member *m = &c->members[i];
        if (m->witness ||
            m->id == d->options.member_id) /* learners count: they may vote by the time that the witness drops it */
            continue;
        uint64_t match = consensus_match(d->consensus, m->id);
        if (match < all) {
            all = match;
            *ret_lacking = m->id;
        }
        if (driver_live(d, m->id) || !driver_settled(d))
            present = MIN(present, match);
    }
#ifdef PLANT_WITNESS_DROPS_EARLY
    return own;
#endif
    return MAX(all, MIN(present, d->snapshot.index));
}

static void tell_witness(struct driver *d)
{
    const struct configuration *c = consensus_newest(d->consensus, NULL);
    struct peer_message m = {.kind = PEER_COVERED, .covered = {.term = consensus_term(d->consensus)}};
    m.covered.index = covered(d, &m.covered.member);
    for (size_t i = 0; i < c->count && m.covered.index > 0; i++)
        if (c->members[i].witness)
            driver_send(d, c->members[i].id, &m, false);
}

/* --- the witness follows --- */

static void log_grown(struct driver *d, uint64_t lacking)
{
    bool grown = d->bytes_since_snapshot >= GROWN * driver_snapshot_threshold(d);
    if (grown && !d->witness.said_grown)
        log_warn(d->env->log, "this witness's log is growing: a member lacks its entries",
                 "log_bytes=%llu member=%016llx", (unsigned long long)d->bytes_since_snapshot,
                 (unsigned long long)lacking);
    d->witness.said_grown = grown;
}

static void on_covered(struct driver *d, uint64_t from, const struct peer_message *m)
{
    if (!d->options.witness || m->covered.term != consensus_term(d->consensus) ||
        from != consensus_leader(d->consensus))
        return;
    d->witness.lacking = m->covered.member;
    driver_snapshot_mark(d, MIN(m->covered.index, d->applied));
    log_grown(d, m->covered.member);
}

/* --- the witness leads --- */

/* Who is away and alone has what everybody else lacks; 0: somebody who is there can go on, or it is not known yet. */
static uint64_t find_needed(struct driver *d)
{
    const struct configuration *c = consensus_newest(d->consensus, NULL);
    uint64_t away = 0;
    bool lacks = false;
    for (size_t i = 0; i < c->count; i++) {
        const struct member *m = &c->members[i];
        if (m->witness || !m->voter)
            continue;
        const struct contact *contact = driver_contact(d, m->id);
        bool live = driver_live(d, m->id);
        if (live && (contact == NULL || !contact->lacks_dropped))
            return 0;
        lacks |= live;
        away = away == 0 && !live ? m->id : away;
    }
    return lacks && driver_settled(d) ? away : 0;
}

static void set_needed(struct driver *d, uint64_t member)
{
    uint64_t before = d->witness.needed;
    d->witness.needed = member;
    if (member == before)
        return;
    const struct member *m = configuration_member(consensus_newest(d->consensus, NULL), member);
    if (m != NULL)
        log_error(d->env->log,
                  "the cluster cannot commit without a member that is down and alone has the latest entries: start it",
                  "member=%016llx name=\"%s\" address=%s", (unsigned long long)member, m->name, m->peer_address);
    else if (member == 0)
        log_info(d->env->log, "the member that was needed is back", "member=%016llx", (unsigned long long)before);
}

static void tell_needed(struct driver *d)
{
    const struct configuration *c = consensus_newest(d->consensus, NULL);
    struct peer_message m = {.kind = PEER_NEEDED, .needed = {consensus_term(d->consensus), find_needed(d)}};
    set_needed(d, m.needed.member);
    for (size_t i = 0; i < c->count; i++)
        if (c->members[i].id != d->options.member_id && m.needed.member != 0 &&
            driver_reads(d, c->members[i].id, FORMATS_WITNESS))
            driver_send(d, c->members[i].id, &m, false);
}

void driver_witness_lacks(struct driver *d, uint64_t member)
{
    struct contact *c = driver_contact(d, member);
    if (c != NULL)
        c->lacks_dropped = true;
}

void driver_witness_heard(struct driver *d, struct contact *c)
{
    uint64_t match = consensus_match(d->consensus, c->member);
    const struct member *m = configuration_member(consensus_newest(d->consensus, NULL), c->member);
    if (match > 0)
        c->lacks_dropped = false;
    if (m != NULL && m->voter && !m->witness && match == consensus_last_index(d->consensus) && d->transfer.to == 0)
        (void)driver_transfer(d, m->id, NULL); /* refused: its next answer brings us here again */
}

/* --- everybody --- */

static void on_needed(struct driver *d, uint64_t from, const struct peer_message *m)
{
    if (m->needed.term != consensus_term(d->consensus) || from != consensus_leader(d->consensus))
        return;
    d->witness.needed_ms = driver_now_ms(d);
    set_needed(d, m->needed.member);
    driver_pulse_start(d); /* forgets it in time */
}

void driver_witness_message(struct driver *d, uint64_t from, const struct peer_message *m)
{
    if (m->kind == PEER_COVERED)
        on_covered(d, from, m);
    else
        on_needed(d, from, m);
}

bool driver_witness_pulse(struct driver *d, uint64_t now_ms)
{
    bool leads = consensus_role(d->consensus) == ROLE_LEADER;
    if (!leads) {
        if (d->witness.needed != 0 && now_ms - d->witness.needed_ms >= NEEDED_MS)
            set_needed(d, 0);
        return d->witness.needed != 0;
    }
    bool concerned = d->options.witness || configuration_witness(consensus_newest(d->consensus, NULL)) != NULL;
    if (!concerned || now_ms - d->witness.told_ms < TELL_MS)
        return concerned;
    d->witness.told_ms = now_ms;
    if (d->options.witness) {
        d->witness.needed_ms = now_ms;
        tell_needed(d);
    } else {
        set_needed(d, 0);
        tell_witness(d);
    }
    return true;
}

/* The driver's rules for a witness, called by driver.c. A witness votes and stores the log, but holds no state. With
 * it, a cluster of two members with state survives the loss of one.
 *
 * Either of those two may lack entries of the witness's log, so the witness never truncates it by itself. The leader
 * knows what each member has on disk, and sends the index up to which the witness may drop entries (PEER_COVERED):
 *
 *   every member with state has the entry ──▶ drop
 *   the leader's snapshot covers it, every reachable member has it, and the others are down ──▶ drop
 *
 * A witness leads only while no other member can, because it has entries that the reachable member lacks. It
 * proposes nothing, sends the missing entries, and transfers leadership as soon as that member has caught up. If
 * that member lacks dropped entries, the cluster cannot continue without the member whose snapshot covers them. The
 * witness then announces which member must be started (PEER_NEEDED). */
#include "common/base.h"

#include "raftstore/consensus/driver_parts.h"

#define ANNOUNCE_MS 250
#define NEEDED_MS 1500 /* how long a witness's PEER_NEEDED stays valid */
#define GROWN 4        /* multiples of the snapshot threshold at which a witness warns that its log grows */

/* --- a leader with state --- */

/* Returns the index up to which a witness may drop its log. *ret_lacking is the member that is furthest behind, or
 * 0. */
static uint64_t covered(struct driver *d, uint64_t *ret_lacking)
{
    const uint64_t own = MIN(consensus_stored_index(d->consensus), d->applied);
    uint64_t newest, committed, all = own, present = own;
    const struct configuration *c = consensus_newest(d->consensus, &newest);
    (void)consensus_configuration(d->consensus, &committed);
    *ret_lacking = 0;
    if (newest != committed) /* a member that is being removed may stay, and its progress is no longer known */
        return 0;
    for (size_t i = 0; i < c->count; i++) {
        const struct member *m = &c->members[i];
        if (m->witness ||
            m->id == d->options.member_id) /* learners count: they may vote by the time the witness drops the entry */
            continue;
        uint64_t match = consensus_match(d->consensus, m->id);
        if (match < all) {
            all = match;
            *ret_lacking = m->id;
        }
        if (driver_live(d, m->id) || !driver_settled(d))
            present = MIN(present, match);
    }
    return MAX(all, MIN(present, d->snapshot.index));
}

static void send_covered(struct driver *d)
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
    bool grown = driver_log_bytes(d) >= GROWN * driver_snapshot_threshold(d);
    if (grown && !d->witness.said_grown)
        log_warn(d->env->log, "this witness's log is growing: a member lacks its entries",
                 "log_bytes=%llu member=%016llx", (unsigned long long)driver_log_bytes(d), (unsigned long long)lacking);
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

/* Returns the unreachable member that alone has entries which all others lack. 0: a reachable member can continue,
 * or it is not known yet. */
static uint64_t find_needed(struct driver *d)
{
    const struct configuration *c = consensus_newest(d->consensus, NULL);
    uint64_t down = 0;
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
        down = down == 0 && !live ? m->id : down;
    }
    return lacks && driver_settled(d) ? down : 0;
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

static void send_needed(struct driver *d)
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
        (void)driver_transfer(d, m->id, NULL); /* if refused, the member's next response retries it */
}

/* --- all members --- */

static void on_needed(struct driver *d, uint64_t from, const struct peer_message *m)
{
    if (m->needed.term != consensus_term(d->consensus) || from != consensus_leader(d->consensus))
        return;
    d->witness.needed_ms = driver_now_ms(d);
    set_needed(d, m->needed.member);
    driver_pulse_start(d); /* the pulse expires it */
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
    if (!concerned || now_ms - d->witness.told_ms < ANNOUNCE_MS)
        return concerned;
    d->witness.told_ms = now_ms;
    if (d->options.witness) {
        d->witness.needed_ms = now_ms;
        send_needed(d);
    } else {
        set_needed(d, 0);
        send_covered(d);
    }
    return true;
}

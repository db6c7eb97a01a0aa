/* Once a second every member tells the leader what the leader has to judge for all: whether its disk is low, and the hash of
 * its state at the newest entry it has applied. The leader keeps its own hashes of the last CHECKPOINTS entries and compares.
 *
 * States that differ at one index are a damaged memory, a damaged file or a bug; which of them is right, a majority tells.
 * The odd one out is quarantined: it goes on in consensus, where only the log counts, but answers nobody any more. Without a
 * majority for either, there is the log's error line and the metric. A restart builds the state anew from snapshot and log.
 *
 * Those hashes are kept as the state changes, so a bit that flips in memory afterwards changes none of them. Therefore every member
 * also compares them with its own data, a little at each tick; who finds a difference quarantines itself. */
#include "common/base.h"

#include "raftstore/server/server_internal.h"

void report_entry(struct server *s, uint64_t index)
{
    s->checkpoints[index % CHECKPOINTS] = (struct checkpoint){index, apply_checkpoint(s->options.apply)};
}

void reports_restored(struct server *s) { memset(s->checkpoints, 0, sizeof s->checkpoints); }

static bool checkpoint_at(const struct server *s, uint64_t index, uint64_t *ret_hash)
{
    const struct checkpoint *c = &s->checkpoints[index % CHECKPOINTS];
    *ret_hash = c->hash;
    return index != 0 && c->index == index;
}

static bool told_low(const struct server *s, uint64_t member)
{
    for (size_t i = 0; i < s->report_count; i++)
        if (s->reports[i].member == member)
            return s->reports[i].low;
    return false;
}

size_t reports_low(struct server *s, size_t *ret_silent, size_t *ret_voters)
{
    const struct server_consensus *consensus = &s->options.consensus;
    const struct configuration *c = server_configuration(s, false);
    bool settled = consensus->settled != NULL && consensus->settled(consensus->impl);
    size_t low = 0;
    *ret_voters = configuration_voters(c);
    *ret_silent = 0;
    for (size_t i = 0; i < c->count; i++) {
        const struct member *m = &c->members[i];
        bool own = m->id == s->options.member_id;
        if (!m->voter)
            continue;
        if (own ? s->space.low : told_low(s, m->id))
            low++;
        else if (!own && settled && !consensus->live(consensus->impl, m->id))
            (*ret_silent)++;
    }
    return low;
}

static bool told_reserve(const struct server *s, uint64_t member)
{
    for (size_t i = 0; i < s->report_count; i++)
        if (s->reports[i].member == member)
            return !s->reports[i].low || s->reports[i].has_reserve;
    return true;
}

bool reports_log_has_space(const struct server *s, uint64_t member)
{
    for (size_t i = 0; i < s->report_count; i++)
        if (s->reports[i].member == member)
            return !s->reports[i].is_used_up;
    return false;
}

/* True if the other voters that respond and pass `test` are a majority, with this member if `counts_self`. */
static bool majority_passes(struct server *s, bool counts_self, bool (*test)(const struct server *s, uint64_t member))
{
    const struct server_consensus *consensus = &s->options.consensus;
    const struct configuration *c = server_configuration(s, false);
    const bool settled = consensus->settled != NULL && consensus->settled(consensus->impl);
    size_t n = counts_self;

    for (const struct member *m = c->members; m < c->members + c->count; m++)
        if (m->voter && m->id != s->options.member_id && test(s, m->id))
            n += !settled || consensus->live(consensus->impl, m->id);
    return n > configuration_voters(c) / 2;
}

bool reports_majority_has_reserve(struct server *s)
{
    return space_has_reserve(s) && majority_passes(s, true, told_reserve);
}

bool reports_majority_is_used_up(struct server *s)
{
    for (size_t i = 0; i < s->report_count; i++)
        if (s->reports[i].is_used_up)
            return !majority_passes(s, true, reports_log_has_space);
    return false;
}

bool reports_others_have_log_space(struct server *s) { return majority_passes(s, false, reports_log_has_space); }

/* --- quarantine --- */

/* Another leader's clock of leases and bookkeeping of sessions is to be trusted; this one's is not. */
static void hand_over(struct server *s)
{
    struct err why;
    if (!server_leads(s) || s->options.consensus.transfer == NULL)
        return;
    if (s->options.consensus.transfer(s->options.consensus.impl, 0, &why) != 0)
        log_warn(s->env->log, "a quarantined leader cannot transfer leadership", "why=\"%s\"", why.message);
}

int server_trusted(const struct server *s, struct err *reterr)
{
    if (!s->quarantined)
        return 0;
    return store_err(reterr, STORE_STATE_CORRUPT, "this member's state is damaged or differs from the other members': restart it; if this happens again, test its memory, empty its data directory and let it rejoin");
}

void server_quarantine(struct server *s, const char *why)
{
    struct err refusal;
    if (s->quarantined)
        return;
    s->quarantined = true;
    log_error(s->env->log, "this member's state cannot be trusted: it is quarantined and serves no clients until it is restarted",
              "member=%016llx why=\"%s\"", (unsigned long long)s->options.member_id, why);
    if (s->options.consensus.distrust != NULL)
        s->options.consensus.distrust(s->options.consensus.impl);
    hand_over(s);
    int status = server_trusted(s, &refusal);
    LIST_FOR_EACH(node, &s->callers)
    {
        struct caller *c = container_of(node, struct caller, link);
        if (c->member_id == 0 && c->front->refuse != NULL)
            c->front->refuse(c, status, refusal.message);
    }
}

/* --- the leader --- */

static struct member_report *report_of(struct server *s, uint64_t member)
{
    for (size_t i = 0; i < s->report_count; i++)
        if (s->reports[i].member == member)
            return &s->reports[i];
    if (s->report_count == ARRAY_LEN(s->reports)) { /* of members removed since: begin anew */
        s->report_count = 0;
    }
    s->reports[s->report_count] = (struct member_report){.member = member};
    return &s->reports[s->report_count++];
}

/* How many voters told the same as `r`; or, with `ours`, the same as we had ourselves, at r's entry or a later one: what
 * agreed before may have parted since, and what has parted stays so (the hash is a chain). */
static size_t voters_agreeing(struct server *s, const struct member_report *r, bool ours)
{
    const struct configuration *c = server_configuration(s, false);
    size_t n = 0;
    for (size_t i = 0; i < s->report_count; i++) {
        const struct member_report *other = &s->reports[i];
        const struct member *m = configuration_member(c, other->member);
        if (m == NULL || !m->voter)
            continue;
        n += ours ? other->agrees && other->at.index >= r->at.index
                  : other->at.index == r->at.index && other->at.hash == r->at.hash;
    }
    const struct member *own = configuration_member(c, s->options.member_id);
    return n + (ours && own != NULL && own->voter);
}

/* True: it is `r` that is guilty. */
static bool judge(struct server *s, const struct member_report *r)
{
    size_t majority = configuration_data_voters(server_configuration(s, false)) / 2 + 1; /* a witness has no state to compare */
    s->metrics.hash_mismatches_total++;
    log_error(s->env->log, "the states of two members differ at the same entry", "member=%016llx leader=%016llx index=%llu",
              (unsigned long long)r->member, (unsigned long long)s->options.member_id, (unsigned long long)r->at.index);
    if (voters_agreeing(s, r, true) >= majority)
        return true;
    if (voters_agreeing(s, r, false) >= majority)
        server_quarantine(s, "this leader's state differs from that of a majority");
    return false;
}

void serve_report_reserve(struct server *s, uint64_t member, bool has_reserve, bool is_used_up)
{
    struct member_report *r = report_of(s, member);
    r->has_reserve = has_reserve;
    r->is_used_up = is_used_up;
}

bool serve_report(struct server *s, uint64_t member, bool low, uint64_t index, uint64_t hash, unsigned formats)
{
    uint64_t own;
    struct member_report *r = report_of(s, member);
    if (low != r->low)
        log_warn(s->env->log, low ? "a member's disk is nearly full" : "a member's disk has free space again", "member=%016llx",
                 (unsigned long long)member);
    r->low = low;
    r->is_used_up &= low;
    r->formats = formats;
    if (!checkpoint_at(s, index, &own))
        return false; /* it is ahead of us, or far behind: the next report */
    r->at = (struct checkpoint){index, hash};
    r->agrees = own == hash;
    return !r->agrees && judge(s, r);
}

/* --- everyone --- */

static unsigned told_formats(const struct server *s, uint64_t member)
{
    const struct server_consensus *consensus = &s->options.consensus;
    for (size_t i = 0; i < s->report_count; i++)
        if (s->reports[i].member == member)
            return s->reports[i].formats;
    return consensus->live != NULL && !consensus->live(consensus->impl, member) ? s->options.formats
                                                                                        : FORMATS_RELEASED; /* who is not there has no clients */
}

unsigned server_formats(const struct server *s)
{
    const struct server_consensus *consensus = &s->options.consensus;
    const struct configuration *c = consensus->configuration(consensus->impl, true);
    struct driver_status status;
    struct frames_metrics frames = {.formats = s->options.formats};
    consensus->status(consensus->impl, &status);
    if (s->frames != NULL)
        frames_metrics(s->frames, &frames);
    unsigned lowest = MIN(frames.formats, consensus->formats == NULL ? FORMATS_RELEASED : consensus->formats(consensus->impl, 0));
    for (size_t i = 0; i < c->count && status.role == ROLE_LEADER; i++)
        if (c->members[i].id != s->options.member_id)
            lowest = MIN(lowest, told_formats(s, c->members[i].id));
    return lowest;
}

/* In a report of its own, because a leader takes a fifth value for this kind of report. */
static void send_reserve(struct server *s)
{
    SCOPED(buf_release) struct buf values = {0};
    pack_bool(&values, true);
    for (int i = 0; i < 3; i++) /* index, hash and formats */
        pack_uint(&values, 0);
    pack_bool(&values, space_has_reserve(s));
    pack_bool(&values, space_is_used_up(s));
    (void)link_request(s, STORE_REPORT, buf_slice(&values)); /* else the next one */
}

void reports_tick(struct server *s)
{
    uint64_t now = server_now_ms(s), index = apply_index(s->options.apply), hash = 0;
    if (now - s->reported_ms < REPORT_MS)
        return;
    s->reported_ms = now;
    if (s->quarantined && configuration_data_voters(server_configuration(s, false)) > 1)
        hand_over(s); /* a transfer can fail, and this member can be elected again */
    if (server_leads(s))
        return;
    s->report_count = 0; /* what it knew as a leader is old */
    if (s->space.low)
        send_reserve(s);
    if (!checkpoint_at(s, index, &hash))
        index = 0;
    SCOPED(buf_release) struct buf values = {0};
    pack_bool(&values, s->space.low);
    pack_uint(&values, index);
    pack_uint(&values, hash);
    struct frames_metrics frames = {0};
    frames_metrics(s->frames, &frames);
    pack_uint(&values, frames.formats);
    (void)link_request(s, STORE_REPORT, buf_slice(&values)); /* else the next one */
}

/* --- the state and its own hashes --- */

void scrub_tick(struct server *s)
{
    uint64_t now = server_now_ms(s), every = s->options.scrub_every_ms != 0 ? s->options.scrub_every_ms : SCRUB_EVERY_MS;
    size_t step = s->options.scrub_step_bytes != 0 ? s->options.scrub_step_bytes : SCRUB_STEP_BYTES;
    struct err why;
    bool whole;
    if (s->quarantined || (!s->scrub.running && s->scrub.began_ms != 0 && now - s->scrub.began_ms < every))
        return;
    if (!s->scrub.running)
        s->scrub.began_ms = now;
    s->scrub.running = true;
    if (apply_scrub(s->options.apply, step, &whole, &why) != 0) {
        s->metrics.scrub_failures++;
        log_error(s->env->log, "the state does not match its hash", "member=%016llx revision=%lld why=\"%s\"",
                  (unsigned long long)s->options.member_id, (long long)mvcc_revision(server_store(s)), why.message);
        server_quarantine(s, why.message);
    } else if (whole) {
        s->scrub.running = false;
        s->metrics.scrubs++;
    }
}

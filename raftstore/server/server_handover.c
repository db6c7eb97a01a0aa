/* A leader whose disk is full or slow transfers leadership to a member with a better one. The server's tick calls it.
 * Only a leader whose log is used up chooses a member with a full disk, so leadership cannot alternate between a full and a
 * slow one. */
#include "common/base.h"

#include "raftstore/server/server_internal.h"

#define PAUSE_MS 3000 /* between attempts: writes wait while a transfer is in progress */

static bool has_space(struct server *s, uint64_t member)
{
    for (size_t i = 0; i < s->report_count; i++)
        if (s->reports[i].member == member)
            return !s->reports[i].low;
    return false;
}

/* False if a new leader would refuse writes too. */
static bool majority_has_space(struct server *s)
{
    size_t silent, voters;
    const size_t low = reports_low(s, &silent, &voters);
    return voters - low - silent >= voters / 2 + 1;
}

/* False if a new leader would wait for slow disks too. Its election would then only stop the writes for several syncs. */
static bool majority_is_faster(struct server *s)
{
    const struct server_consensus *consensus = &s->options.consensus;
    const struct configuration *c = server_configuration(s, true);
    size_t voters = 0, faster = 0;
    if (consensus->outpaced == NULL)
        return false;

    for (const struct member *m = c->members; m < c->members + c->count; m++) {
        voters += m->voter;
        faster += m->voter && consensus->outpaced(consensus->impl, m->id);
    }
    return faster >= voters / 2 + 1;
}

/* 0: no member would be a better leader. */
static uint64_t successor(struct server *s)
{
    const struct server_consensus *consensus = &s->options.consensus;
    const struct configuration *c = server_configuration(s, true);
    const bool is_better = s->space.low ? majority_has_space(s) : majority_is_faster(s);
    if (!is_better && !(space_is_used_up(s) && reports_others_have_log_space(s))) /* they could still delete */
        return 0;
    for (const struct member *m = c->members; m < c->members + c->count; m++)
        if (m->voter && !m->witness && (is_better ? has_space(s, m->id) : reports_log_has_space(s, m->id)) &&
            consensus->in_sync(consensus->impl, m->id) && (s->space.low || consensus->outpaced(consensus->impl, m->id)))
            return m->id;
    return 0;
}

void handover_tick(struct server *s)
{
    const struct server_consensus *consensus = &s->options.consensus;
    const uint64_t now = server_now_ms(s);
    struct err why;
    if (!server_leads(s) || consensus->transfer == NULL || consensus->transferring(consensus->impl) ||
        now < s->handover_ms)
        return;
    const uint64_t to = successor(s);
    if (to == 0)
        return;
    s->handover_ms = now + PAUSE_MS;
    const int status = consensus->transfer(consensus->impl, to, &why);
    log_warn(s->env->log,
             s->space.low ? "the leader's disk is nearly full: transferring leadership"
                          : "the leader's disk is slow: transferring leadership",
             "to=%016llx result=\"%s\"", (unsigned long long)to, status == 0 ? "started" : why.message);
}

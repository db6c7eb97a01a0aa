/* Decides when this member has been removed. The proof is a committed configuration that lacks it, after one that had
 * it. The leader sends nothing to a removed member, so that proof mostly comes with a peer's refusal. */
#include "common/base.h"

#include "raftstore/consensus/driver_parts.h"

static void report(struct driver *d)
{
    if (!d->removal.reported && d->options.removed != NULL)
        d->options.removed(d->options.arg);
    d->removal.reported = true;
}

void driver_removal_follow(struct driver *d)
{
    const uint64_t since = consensus_member_since(d->consensus);
    uint64_t index;
    (void)consensus_configuration(d->consensus, &index);
    d->removal.member_since = MIN(d->removal.member_since, since);
    if (since == UINT64_MAX && index > d->removal.member_since)
        report(d);
}

/* A removal that all other voters have cannot be lost any more. */
static bool all_refuse(struct driver *d, uint64_t member)
{
    const struct configuration *c = consensus_newest(d->consensus, NULL);
    const struct member *m = configuration_member(c, member), *self = configuration_member(c, d->options.member_id);
    for (size_t i = 0; i < d->removal.refuser_count; i++)
        if (d->removal.refusers[i] == member)
            return false;
    if (m == NULL || !m->voter || self == NULL || d->removal.refuser_count == ARRAY_LEN(d->removal.refusers))
        return false;
    d->removal.refusers[d->removal.refuser_count++] = member;
    return d->removal.refuser_count + self->voter >= configuration_voters(c);
}

void driver_peer_refused(struct driver *d, uint64_t member, uint64_t index, bool committed)
{
    if (d->close.begun || d->failed)
        return;
    driver_removal_follow(d);
    if (index > d->removal.member_since && (committed || all_refuse(d, member)))
        report(d);
}

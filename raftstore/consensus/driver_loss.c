/* Measures the kernel's retransmissions on the connections to the peers, for loss.h. Claims travel in the timed pings of
 * driver_delays.c. */
#include "common/base.h"

#include "raftstore/consensus/driver_parts.h"

#define SAMPLE_MS 100

static struct loss_view view(const struct driver *d)
{
    return (struct loss_view){.links = d->loss.links,
                              .link_count = ARRAY_LEN(d->loss.links),
                              .now_ms = d->loss.sampled_ms,
                              .is_voter = d->loss.is_voter};
}

static void measure(struct driver *d, uint64_t now_ms)
{
    const struct configuration *c = consensus_newest(d->consensus, NULL);
    const struct member *self = configuration_member(c, d->options.member_id);
    d->loss.is_voter = self != NULL && self->voter;

    for (size_t i = 0; i < ARRAY_LEN(d->loss.links); i++) {
        const uint64_t member = d->delays.peers[i].member;
        struct net_segments since;
        if (member == 0 || member == d->options.member_id)
            continue;

        const bool is_measured = d->transport.ops->segments(d->transport.impl, member, &since);
        d->loss.links[i].is_voter = c->members[i].voter;
        loss_link_note(&d->loss.links[i], is_measured ? &since : NULL, now_ms);
        /* The kernel of a frozen peer still acknowledges. */
        d->loss.links[i].is_up &= driver_delays_responds(d, member);
    }
}

void driver_loss_update(struct driver *d, uint64_t now_ms)
{
    if (d->transport.ops->segments == NULL || now_ms - d->loss.sampled_ms < SAMPLE_MS)
        return;

    d->loss.sampled_ms = now_ms;
    measure(d, now_ms);

    const bool was_lossy = d->loss.verdict.is_lossy;
    const uint64_t commit_index = consensus_commit_index(d->consensus);
    struct loss_view v = view(d);
    v.has_led = consensus_role(d->consensus) == ROLE_LEADER && commit_index > d->loss.commit_index;
    v.follows = consensus_role(d->consensus) == ROLE_FOLLOWER && consensus_leader(d->consensus) != 0;
    d->loss.commit_index = commit_index;
    d->loss.verdict = loss_decide(d->loss.verdict, v);
    if (d->loss.verdict.is_lossy && !was_lossy)
        log_warn(d->env->log, "this member's network loses packets: leaving the lead and the clients to the others",
                 "leader=%016llx", (unsigned long long)consensus_leader(d->consensus));
    else if (!d->loss.verdict.is_lossy && was_lossy)
        log_info(d->env->log, "this member takes part again", "needed=%d", d->loss.verdict.is_needed);
}

bool driver_loss_is_suspected(const struct driver *d) { return loss_is_suspected(view(d)); }

uint64_t driver_loss_claim(const struct driver *d, size_t place)
{
    const bool can_lead = d->loss.is_voter && !d->options.witness && d->catch_up == CATCH_UP_DONE &&
                          driver_stalled_ms(d) == 0 && !driver_disk_hangs(d);
    return can_lead && loss_claims(view(d), &d->loss.links[place]) ? PEER_ROUND_NOT_NEEDED : 0;
}

void driver_loss_pinged(struct driver *d, uint64_t from, uint64_t round)
{
    for (size_t i = 0; i < ARRAY_LEN(d->loss.links); i++)
        if (d->delays.peers[i].member == from)
            d->loss.links[i].claim_ends_ms =
                (round & PEER_ROUND_NOT_NEEDED) != 0 ? driver_now_ms(d) + LOSS_CLAIM_MS : 0;
}

/* Raft tolerates the loss of any message. Without appends, the followers elect another leader. */
bool driver_loss_withholds(const struct driver *d, const struct peer_message *m)
{
    return loss_yields(d->loss.verdict, d->loss.sampled_ms) && m->kind == PEER_CONSENSUS &&
           (m->consensus.kind == MESSAGE_APPEND || m->consensus.kind == MESSAGE_REQUEST_VOTE);
}

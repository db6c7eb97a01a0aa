/* See loss.h.
 *
 * A lossy member learns little from others in time, so it judges its links itself. It relies on a peer's claim only to
 * know that it is not needed. A peer stops claiming that at fewer losses than make a member lossy, so a network that is
 * bad for all makes none lossy. A member with a claim has a clean majority, and so is not lossy itself. */
#include "common/base.h"

#include "raftstore/consensus/loss.h"

#define UNCLEAN_LOSSES 2 /* in a link's history; a partition or a sudden delay causes one */
#define LOSSY_LOSSES 3
#define FORGET_MS 10000
/* A link that is merely full also drops packets, but it drops a small share, and delivers many. */
#define HELD_UP_SHARE 4
#define HELD_UP_DELIVERED_MAX 16

void loss_link_note(struct loss_link *l, const struct net_segments *since, uint64_t now_ms)
{
    if (now_ms - l->lost_ms >= FORGET_MS)
        l->history = 0;
    l->retransmitted = since == NULL ? 0 : l->retransmitted + since->retransmitted;
    l->is_up = since != NULL;
    if (since == NULL || since->delivered == 0)
        return;

    const bool was_held_up =
        since->delivered <= HELD_UP_DELIVERED_MAX && (uint64_t)HELD_UP_SHARE * l->retransmitted >= since->delivered;
    l->history = (uint8_t)(l->history << 1U | was_held_up);
    l->retransmitted = 0;
    if (was_held_up)
        l->lost_ms = now_ms;
}

static int losses(const struct loss_link *l) { return __builtin_popcount(l->history); }

static bool is_clean(const struct loss_link *l)
{
    return l->is_up && (uint64_t)losses(l) + l->retransmitted < UNCLEAN_LOSSES;
}

bool loss_is_suspected(struct loss_view v)
{
    for (size_t i = 0; i < v.link_count; i++)
        if (v.links[i].history != 0 || v.links[i].retransmitted != 0)
            return true;
    return false;
}

bool loss_has_clean_majority(struct loss_view v, const struct loss_link *excluded)
{
    size_t voters = v.is_voter, clean = v.is_voter;
    for (size_t i = 0; i < v.link_count; i++) {
        const struct loss_link *l = &v.links[i];
        voters += l->is_voter;
        clean += l->is_voter && l != excluded && is_clean(l);
    }
    return clean > voters / 2;
}

struct loss_verdict loss_decide(struct loss_verdict before, struct loss_view v, uint64_t now_ms)
{
    bool has_lossy_link = false, is_claimed = false;
    for (size_t i = 0; i < v.link_count; i++) {
        has_lossy_link |= losses(&v.links[i]) >= LOSSY_LOSSES;
        is_claimed |= now_ms < v.links[i].claim_ends_ms;
    }

    if (loss_has_clean_majority(v, NULL)) {
        const bool recovers = now_ms - before.unclean_ms < LOSS_RECOVERY_MS;
        return (struct loss_verdict){before.is_lossy && is_claimed && recovers, before.unclean_ms};
    }
    return (struct loss_verdict){is_claimed && (before.is_lossy || has_lossy_link), now_ms};
}

/* The rules for packet loss; see loss.h.
 *
 * A lossy member learns little from others in time, so it judges its links itself. It relies on a peer's claim only to
 * know that it is not needed. A claim needs links without any loss, so a network that stays bad for all has
 * hardly any.
 *
 * Good links do not prove that the others can elect a leader. So a member yields only briefly, and stops being lossy
 * if it leads afterwards. */
#include "common/base.h"

#include "raftstore/consensus/loss.h"

#define UNCLEAN_LOSSES 2 /* in a link's history; a partition or a sudden delay causes one */
#define LOSSY_LOSSES 4
#define FORGET_MS 10000
/* A link that is merely full also drops packets, but it drops a small share, and delivers many. */
#define HELD_UP_SHARE 4
#define HELD_UP_DELIVERED_MAX 16
/* A quiet link has had no chance to lose a packet. */
#define SPOTLESS_STREAK 8
#define STREAK_GAP_MS 600

void loss_link_note(struct loss_link *l, const struct net_segments *since, uint64_t now_ms)
{
    if (now_ms >= l->spotless_at_ms)
        l->history = 0;
    if (now_ms - l->delivered_ms > STREAK_GAP_MS)
        l->streak = 0;
    l->retransmitted = since == NULL ? 0 : l->retransmitted + since->retransmitted;
    l->is_up = since != NULL;
    if (since == NULL || since->delivered == 0)
        return;

    const bool was_held_up =
        since->delivered <= HELD_UP_DELIVERED_MAX && (uint64_t)HELD_UP_SHARE * l->retransmitted >= since->delivered;
    l->history = (uint8_t)(l->history << 1U | was_held_up);
    l->streak = MIN(l->streak + 1, SPOTLESS_STREAK);
    l->retransmitted = 0;
    l->delivered_ms = now_ms;
    if (was_held_up)
        l->spotless_at_ms = now_ms + FORGET_MS;
}

static int losses(const struct loss_link *l) { return __builtin_popcount(l->history); }

enum grade { GRADE_LOSING, GRADE_SILENT, GRADE_CLEAN, GRADE_SPOTLESS };

static enum grade grade(const struct loss_link *l, uint64_t now_ms)
{
    if (losses(l) >= UNCLEAN_LOSSES)
        return GRADE_LOSING;
    if (!l->is_up || l->retransmitted >= UNCLEAN_LOSSES)
        return GRADE_SILENT;
    const bool is_spotless = now_ms >= l->spotless_at_ms && l->streak == SPOTLESS_STREAK && l->retransmitted == 0;
    return is_spotless ? GRADE_SPOTLESS : GRADE_CLEAN;
}

static bool has_majority(struct loss_view v, enum grade least, const struct loss_link *excluded)
{
    size_t voters = v.is_voter, good = v.is_voter;
    for (size_t i = 0; i < v.link_count; i++) {
        const struct loss_link *l = &v.links[i];
        voters += l->is_voter;
        good += l->is_voter && l != excluded && grade(l, v.now_ms) >= least;
    }
    return good > voters / 2;
}

bool loss_is_suspected(struct loss_view v)
{
    for (size_t i = 0; i < v.link_count; i++)
        if (v.links[i].history != 0 || v.links[i].retransmitted != 0)
            return true;
    return false;
}

bool loss_claims(struct loss_view v, const struct loss_link *peer) { return has_majority(v, GRADE_SPOTLESS, peer); }

/* A silent link is no evidence against this member: its peer may have died. */
static bool shows_own_loss(struct loss_view v)
{
    bool has_lossy_link = false;
    for (size_t i = 0; i < v.link_count; i++)
        has_lossy_link |= losses(&v.links[i]) >= LOSSY_LOSSES;
    return has_lossy_link && !has_majority(v, GRADE_SILENT, NULL);
}

static bool is_claimed(struct loss_view v)
{
    for (size_t i = 0; i < v.link_count; i++)
        if (v.now_ms < v.links[i].claim_ends_ms)
            return true;
    return false;
}

struct loss_verdict loss_decide(struct loss_verdict before, struct loss_view v)
{
    struct loss_verdict next = before;
    const bool may_yield = before.yield_ends_ms == 0 || v.now_ms >= before.yield_ends_ms + LOSS_PAUSE_MS;
    if (!has_majority(v, GRADE_CLEAN, NULL))
        next.unclean_ms = v.now_ms;
    next.is_needed = before.is_needed && !may_yield && !v.follows;
    next.is_needed |= before.is_lossy && v.has_led && v.now_ms >= before.yield_ends_ms;

    const bool lasts = before.is_lossy && v.now_ms - next.unclean_ms < LOSS_RECOVERY_MS;
    next.is_lossy = is_claimed(v) && !next.is_needed && (lasts || shows_own_loss(v));
    if (next.is_lossy && !before.is_lossy && may_yield)
        next.yield_ends_ms = v.now_ms + LOSS_YIELD_MS;
    return next;
}

bool loss_yields(struct loss_verdict verdict, uint64_t now_ms)
{
    return verdict.is_lossy && now_ms < verdict.yield_ends_ms;
}

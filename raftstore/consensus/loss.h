/* Decides whether a member is lossy: its own network loses packets, while a majority works without it. Pure.
 * driver_loss.c supplies the measurements. */
#ifndef RAFTSTORE_CONSENSUS_LOSS_H
#define RAFTSTORE_CONSENSUS_LOSS_H

#include "common/base.h"
#include "common/env/net.h"

#define LOSS_CLAIM_MS 10000   /* how long a peer's claim counts */
#define LOSS_RECOVERY_MS 5000 /* with a clean majority, until a member is no longer lossy */

/* The connection to one peer. */
struct loss_link {
    uint8_t history;        /* a bit for each of the last deliveries, set if it was held up by a loss */
    uint32_t retransmitted; /* since the last delivery */
    uint64_t lost_ms;       /* when the last bit was set */
    uint64_t claim_ends_ms; /* until then, the peer claims to have a clean majority without this member */
    bool is_up, is_voter;
};

struct loss_view {
    const struct loss_link *links;
    size_t link_count;
    bool is_voter; /* this member */
};

struct loss_verdict {
    bool is_lossy;
    uint64_t unclean_ms; /* when it last had no clean majority */
};

/* `since` counts from the previous call. NULL: there is no connection. */
void loss_link_note(struct loss_link *l, const struct net_segments *since, uint64_t now_ms);
bool loss_is_suspected(struct loss_view v); /* so the links need more traffic, to be measured sooner */
/* True if this member and the voters behind its clean links are a majority without `excluded`, which may be NULL. */
bool loss_has_clean_majority(struct loss_view v, const struct loss_link *excluded);
struct loss_verdict loss_decide(struct loss_verdict before, struct loss_view v, uint64_t now_ms);

#endif

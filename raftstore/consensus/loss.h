/* Decides whether a member is lossy: its own network loses packets, while a majority works without it. Pure.
 * driver_loss.c supplies the measurements. */
#ifndef RAFTSTORE_CONSENSUS_LOSS_H
#define RAFTSTORE_CONSENSUS_LOSS_H

#include "common/base.h"
#include "common/env/net.h"

#define LOSS_CLAIM_MS 10000   /* how long a peer's claim counts */
#define LOSS_RECOVERY_MS 5000 /* with a clean majority, until a member is no longer lossy */
#define LOSS_YIELD_MS 3000    /* in which the others can elect a leader */
#define LOSS_PAUSE_MS 60000   /* from one such time to the next */

/* The connection to one peer. */
struct loss_link {
    uint8_t history;         /* a bit for each of the last deliveries, set if it was held up by a loss */
    int streak;              /* deliveries in quick succession without a loss */
    uint32_t retransmitted;  /* since the last delivery */
    uint64_t delivered_ms;   /* the last delivery */
    uint64_t spotless_at_ms; /* when the last loss will be forgotten */
    uint64_t claim_ends_ms;  /* until then, the peer claims to have a majority without this member */
    bool is_up, is_voter;
};

struct loss_view {
    const struct loss_link *links;
    size_t link_count;
    uint64_t now_ms;
    bool is_voter; /* this member */
    bool has_led;  /* since the previous decision, it has committed an entry as the leader */
    bool follows;  /* another leader */
};

struct loss_verdict {
    bool is_lossy;
    bool is_needed;         /* it has yielded, and the others have not taken over */
    uint64_t unclean_ms;    /* when it last had no clean majority */
    uint64_t yield_ends_ms; /* 0: it has never yielded */
};

/* `since` counts from the previous call. NULL: there is no connection. */
void loss_link_note(struct loss_link *l, const struct net_segments *since, uint64_t now_ms);
bool loss_is_suspected(struct loss_view v); /* so the links need more traffic, to be measured sooner */
/* True if this member and the voters behind its spotless links are a majority without that peer. */
bool loss_claims(struct loss_view v, const struct loss_link *peer);
struct loss_verdict loss_decide(struct loss_verdict before, struct loss_view v);
bool loss_yields(struct loss_verdict verdict, uint64_t now_ms); /* so it must not lead */

#endif

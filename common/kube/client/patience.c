/* An adaptive timeout; see patience.h. */
#include "common/base.h"
#include "common/kube/client/patience.h"

/* An expiry may have been an outage, so one quick response undoes it. A slow response shows a slow peer. */
#define DOUBTS_AFTER_SLOW_RESPONSE 3

static bool can_double(const struct patience *p)
{
    return patience_factor(p) < (p->factor_max != 0 ? p->factor_max : PATIENCE_FACTOR_MAX);
}

static bool is_quick(const struct patience *p, uint64_t took_ms) { return took_ms < patience_ms(p) / 8; }

void patience_expired(struct patience *p, unsigned factor)
{
    if (factor >= patience_factor(p) && can_double(p))
        p->doublings++;
}

void patience_responded(struct patience *p, uint64_t took_ms)
{
    ASSERT(p->base_ms > 0);

    while (took_ms > patience_ms(p) / 2 && can_double(p))
        p->doublings++;

    if (!is_quick(p, took_ms))
        p->doubts = DOUBTS_AFTER_SLOW_RESPONSE;
    else if (p->doubts > 0)
        p->doubts--;

    while (p->doubts == 0 && p->doublings > 0 && is_quick(p, took_ms))
        p->doublings--;
}

uint64_t patience_lasting_ms(struct patience *p, uint64_t took_ms)
{
    const uint64_t lasting_ms = MIN(took_ms, p->last_ms);
    p->last_ms = took_ms;
    return lasting_ms;
}

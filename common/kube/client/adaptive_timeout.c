/* An adaptive timeout; see adaptive_timeout.h. */
#include "common/base.h"
#include "common/kube/client/adaptive_timeout.h"

/* An expiry may have been an outage, so one quick response undoes it. A slow response shows a slow peer. */
#define QUICK_NEEDED_AFTER_SLOW_RESPONSE 3

static bool can_double(const struct adaptive_timeout *p)
{
    return adaptive_timeout_factor(p) < (p->factor_max != 0 ? p->factor_max : ADAPTIVE_TIMEOUT_FACTOR_MAX);
}

static bool is_quick(const struct adaptive_timeout *p, uint64_t took_ms)
{
    return took_ms < adaptive_timeout_ms(p) / 8;
}

void adaptive_timeout_expired(struct adaptive_timeout *p, unsigned factor)
{
    if (factor >= adaptive_timeout_factor(p) && can_double(p))
        p->doublings++;
}

void adaptive_timeout_responded(struct adaptive_timeout *p, uint64_t took_ms)
{
    ASSERT(p->base_ms > 0);

    while (took_ms > adaptive_timeout_ms(p) / 2 && can_double(p))
        p->doublings++;

    if (!is_quick(p, took_ms))
        p->quick_needed = QUICK_NEEDED_AFTER_SLOW_RESPONSE;
    else if (p->quick_needed > 0)
        p->quick_needed--;

    while (p->quick_needed == 0 && p->doublings > 0 && is_quick(p, took_ms))
        p->doublings--;
}

uint64_t adaptive_timeout_lasting_ms(struct adaptive_timeout *p, uint64_t took_ms)
{
    const uint64_t lasting_ms = MIN(took_ms, p->last_ms);
    p->last_ms = took_ms;
    return lasting_ms;
}

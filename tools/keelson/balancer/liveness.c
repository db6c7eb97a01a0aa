/* Adapts the timeout of an API server's probes, and compares servers; see liveness.h. */
#include "common/base.h"
#include "tools/keelson/balancer/liveness.h"

#define FAILURES_MIN 2
#define MARGIN 4 /* a probe takes three round trips on a new connection, and one on an open connection */

static unsigned bounded(uint64_t timeout_ms)
{
    return (unsigned)MIN(MAX(timeout_ms, (uint64_t)LIVENESS_TIMEOUT_MIN_MS), (uint64_t)LIVENESS_TIMEOUT_MAX_MS);
}

void liveness_respond(struct liveness *l, uint64_t now_ms)
{
    ASSERT(now_ms >= l->asked_ms);

    l->failures = 0;
    l->responded_ms = now_ms;
    l->took_ms = now_ms - l->asked_ms;
    l->timeout_ms = bounded(MAX(MARGIN * l->took_ms, (uint64_t)l->timeout_ms / 2));
}

void liveness_fail(struct liveness *l, uint64_t now_ms)
{
    ASSERT(now_ms >= l->asked_ms);

    if (l->failures++ == 0) {
        l->failed_ms = now_ms;
        l->waited_ms = 0;
    }
    l->waited_ms += MIN(now_ms - l->asked_ms, (uint64_t)l->timeout_ms); /* the rest is a pause of this process */
}

void liveness_time_out(struct liveness *l, uint64_t now_ms)
{
    /* What arrives early in a probe may have been sent before the server failed. */
    const bool has_progress = l->received_ms > l->asked_ms + l->timeout_ms / 2;
    if (has_progress)
        l->failures = 0;
    else
        liveness_fail(l, now_ms);

    /* The first failure keeps the timeout, so that a failover takes two short ones. */
    if (has_progress || liveness_is_failing(l))
        l->timeout_ms = bounded(2 * (uint64_t)l->timeout_ms);
}

void liveness_limit(struct liveness *l, const struct liveness *better)
{
    l->timeout_ms = MIN(l->timeout_ms, MARGIN * better->timeout_ms);
}

bool liveness_is_failing(const struct liveness *l) { return l->failures >= FAILURES_MIN; }

bool liveness_is_silent(const struct liveness *l)
{
    return liveness_is_failing(l) && l->waited_ms >= LIVENESS_SILENCE_MS;
}

bool liveness_is_outdone(const struct liveness *l, const struct liveness *other)
{
    return liveness_is_failing(l) && other->failures == 0 && other->responded_ms - other->took_ms >= l->failed_ms &&
           MARGIN * other->took_ms <= l->waited_ms;
}

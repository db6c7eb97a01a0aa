/* Adapts the timeout of an API server's probes, and compares servers; see liveness.h. */
#include "common/base.h"
#include "tools/keelson/balancer/liveness.h"

#define FAILURES_MIN 2
#define MARGIN 4 /* a probe takes three round trips on a new connection, and one on an open connection */
#define LIMIT_DOUBLINGS 2
#define PROBATION_RESPONSES 2 /* the first probe may have begun just before a burst */

struct liveness liveness_new(void)
{
    const unsigned factor_max = LIVENESS_TIMEOUT_MAX_MS / LIVENESS_TIMEOUT_MIN_MS;
    return (struct liveness){.timeout = {.base_ms = LIVENESS_TIMEOUT_MIN_MS, .factor_max = factor_max}};
}

unsigned liveness_timeout_ms(const struct liveness *l) { return adaptive_timeout_ms(&l->timeout); }

void liveness_respond(struct liveness *l, uint64_t now_ms)
{
    ASSERT(now_ms >= l->asked_ms);

    const uint64_t took_ms = now_ms - l->asked_ms;
    const bool was_slower = l->took_ms > 2 * took_ms + LIVENESS_TIMEOUT_MIN_MS / MARGIN;
    if (l->failures > 0 || was_slower)
        l->recovered_ms = l->asked_ms;

    if (l->probation > 0)
        l->probation = took_ms < FAILURES_MIN * LIVENESS_TIMEOUT_MIN_MS ? l->probation - 1 : PROBATION_RESPONSES;

    l->failures = 0;
    l->responded_ms = now_ms;
    l->took_ms = took_ms;
    adaptive_timeout_responded(&l->timeout, took_ms * MARGIN / 2); /* which doubles it again */
}

void liveness_fail(struct liveness *l, uint64_t now_ms)
{
    ASSERT(now_ms >= l->asked_ms);

    if (l->probation > 0)
        l->probation = PROBATION_RESPONSES;
    if (l->failures++ == 0) {
        l->failed_ms = now_ms;
        l->waited_ms = l->longest_ms = 0;
    }
    l->unanswered_ms = l->asked_ms;

    /* This process may have paused. */
    const uint64_t took_ms = MIN(now_ms - l->asked_ms, (uint64_t)liveness_timeout_ms(l));
    l->waited_ms += took_ms;
    l->longest_ms = MAX(l->longest_ms, took_ms);
}

void liveness_time_out(struct liveness *l, uint64_t now_ms)
{
    /* What arrives early in a probe may have been sent before the server failed. */
    const bool has_progress = l->received_ms > l->asked_ms + liveness_timeout_ms(l) / 2;
    if (has_progress)
        l->failures = 0;
    else
        liveness_fail(l, now_ms);

    /* The first failure keeps the timeout, so that a failover takes two short ones. */
    if (has_progress || liveness_is_failing(l))
        adaptive_timeout_expired(&l->timeout, adaptive_timeout_factor(&l->timeout));
}

void liveness_limit(struct liveness *l, const struct liveness *better)
{
    l->timeout.doublings = MIN(l->timeout.doublings, better->timeout.doublings + LIMIT_DOUBLINGS);
    l->probation = PROBATION_RESPONSES;
}

bool liveness_is_failing(const struct liveness *l) { return l->failures >= FAILURES_MIN; }

bool liveness_is_silent(const struct liveness *l)
{
    return liveness_is_failing(l) && l->waited_ms >= LIVENESS_SILENCE_MS;
}

bool liveness_is_outdone(const struct liveness *l, const struct liveness *other)
{
    /* A delay of this host's own link may have ended, so earlier failures prove nothing. */
    if (l->unanswered_ms < other->recovered_ms)
        return false;

    return liveness_is_failing(l) && other->failures == 0 && other->responded_ms - other->took_ms >= l->failed_ms &&
           MARGIN * other->took_ms <= l->longest_ms;
}

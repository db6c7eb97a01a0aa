/* Tracks failed sandbox starts; see health.h. */
#include "common/base.h"
#include "nodeagent/node/health.h"

#include <stdio.h>

#include "common/map.h"

void health_started(struct health *h) { *h = (struct health){0}; }

void health_failed(struct health *h, const char *uid, const char *why, uint64_t now_ms)
{
    uint64_t pod = hash_bytes(slice_str(uid));
    bool known = false;
    if (now_ms - h->failed_at_ms > HEALTH_KEEPS_MS)
        h->failed_count = 0;
    for (size_t i = 0; i < h->failed_count; i++)
        known |= h->failed[i] == pod;
    if (!known && h->failed_count < HEALTH_PODS)
        h->failed[h->failed_count++] = pod;
    h->failed_at_ms = now_ms;
    (void)snprintf(h->why, sizeof h->why, "%s", why);
}

const char *health_problem(const struct health *h, uint64_t now_ms)
{
    return h->failed_count == HEALTH_PODS && now_ms - h->failed_at_ms <= HEALTH_KEEPS_MS ? h->why : NULL;
}

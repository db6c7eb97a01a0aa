/* Polls a resource that is computed on each read and cannot be watched, such as metrics. It lists into a cache at
 * intervals, and only where the resource is needed. A failed list leaves no old objects in the cache, so no
 * controller decides on stale figures. runtime.c calls it. */
#ifndef CONTROLLERS_ENGINE_POLL_H
#define CONTROLLERS_ENGINE_POLL_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/kube/client/cache.h"
#include "common/kube/client/client.h"

#define POLL_LISTS_MAX 64           /* read concurrently */
#define POLL_RESPONSE_MAX (4 << 20) /* response size for a request with an owner */

struct poll;

struct poll_options {
    unsigned every_ms;                        /* 0: the caller begins each round */
    unsigned timeout_ms;                      /* duration of one request */
    void (*lists)(void *arg, struct poll *p); /* calls poll_add for what this round needs */
    /* Once for each owner whose requests have all ended. Then with NULL, if the round had requests without one. */
    void (*read)(void *arg, const char *owner);
    void (*ended)(void *arg); /* after each round, also an empty one; may be NULL */
    void *arg;
};

/* Without an `owner`, the response is a list such as "/api/v1/namespaces/a/pods", or a Scale. Its objects are cached when
 * the round ends.
 *
 * With an `owner`, the response is cached at once, so that a slow one delays no other owner. Its key is "OWNER PATH", and
 * it has either "items" or "error". It is dropped when the next round begins. One poll has only one sort of requests. */
void poll_add(struct poll *p, const char *path, const char *owner);
void poll_begin(struct poll *p);          /* does nothing while a round is in progress */
void poll_begin_early(struct poll *p);    /* the same, besides the rounds by the clock */
bool poll_is_early(const struct poll *p); /* whether the latest round is such a one */
bool poll_is_busy(const struct poll *p);

struct poll *poll_new(struct env *env, struct kube_client *client, const struct poll_options *o);
struct cache *poll_cache(struct poll *p); /* read-only */
void poll_close(struct poll *p, void (*closed)(void *arg), void *arg);

#endif

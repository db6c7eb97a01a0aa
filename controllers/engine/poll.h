/* Polls a resource that is computed on each read and cannot be watched, such as metrics. It lists into a cache at
 * intervals, and only where the resource is needed. A failed list leaves no old objects in the cache, so no
 * controller decides on stale figures. runtime.c calls it. */
#ifndef CONTROLLERS_ENGINE_POLL_H
#define CONTROLLERS_ENGINE_POLL_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/kube/client/cache.h"
#include "common/kube/client/client.h"

#define POLL_LISTS_MAX 64   /* read concurrently */
#define POLL_PATHS_MAX 1024 /* read in one round */

struct poll;

struct poll_options {
    unsigned every_ms;
    /* Returns at most POLL_PATHS_MAX paths to list now, such as "/api/v1/namespaces/a/pods". They live in the arena.
     * Without paths, this round is skipped. */
    size_t (*lists)(void *arg, struct arena *arena, const char *ret_paths[POLL_PATHS_MAX]);
    void (*read)(void *arg); /* when all lists have completed or failed */
    void *arg;
};

struct poll *poll_new(struct env *env, struct kube_client *client, const struct poll_options *o);
struct cache *poll_cache(struct poll *p); /* read-only */
void poll_close(struct poll *p, void (*closed)(void *arg), void *arg);

#endif

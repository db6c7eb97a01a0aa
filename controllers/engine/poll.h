/* A resource that is computed when it is read and cannot be watched: listed at intervals into a cache, and only where
 * somebody needs it. What a list that failed would have told is not in the cache: nobody decides on figures that are
 * old. */
#ifndef CONTROLLERS_ENGINE_POLL_H
#define CONTROLLERS_ENGINE_POLL_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/kube/client/cache.h"
#include "common/kube/client/client.h"

#define POLL_LISTS_MAX 64 /* read side by side */

struct poll;

struct poll_options {
    unsigned every_ms;
    /* Appends the paths of the lists that are needed now, at most POLL_LISTS_MAX: "/api/v1/namespaces/a/pods". None:
     * this time nothing is asked. They live in the arena. */
    size_t (*lists)(void *arg, struct arena *arena, const char *ret_paths[POLL_LISTS_MAX]);
    void (*read)(void *arg); /* when all of them have been answered, also those that failed */
    void *arg;
};

struct poll *poll_new(struct env *env, struct kube_client *client, const struct poll_options *o);
struct cache *poll_cache(struct poll *p); /* to be read only */
void poll_close(struct poll *p, void (*closed)(void *arg), void *arg);

#endif

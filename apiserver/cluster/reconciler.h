/* Schedules the passes of a background task that follows watch caches: after a change, on request, or after a delay.
 * The task embeds it. */
#ifndef APISERVER_CLUSTER_RECONCILER_H
#define APISERVER_CLUSTER_RECONCILER_H

#include "apiserver/cache/watch_cache.h"
#include "common/env/loop.h"

struct reconciler {
    struct loop *loop;
    struct deferred pass;
    struct timer delay;
    struct reconciler_watch {
        struct cache_watcher watcher;
        struct reconciler *owner;
    } watches[2];
};

void reconciler_start(struct reconciler *r, struct loop *loop, void (*pass)(struct deferred *)); /* with a first pass */
void reconciler_stop(struct reconciler *r);
void reconciler_wake(struct reconciler *r);
void reconciler_wake_after(struct reconciler *r, uint64_t ms);
/* Makes every change of `c` cause a pass. Each pass calls it, with one `slot` for each cache, because a cache that is
 * filled again drops its watchers. False: the cache is not synced. */
bool reconciler_watch(struct reconciler *r, size_t slot, struct watch_cache *c);

#endif

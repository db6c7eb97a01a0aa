/* Schedules the passes of the background tasks in this directory. */
#include "common/base.h"

#include "apiserver/cluster/reconciler.h"

void reconciler_wake(struct reconciler *r) { loop_defer(r->loop, &r->pass); }
void reconciler_wake_after(struct reconciler *r, uint64_t ms) { loop_timer_start(r->loop, &r->delay, ms); }

static void on_delay(struct timer *t) { reconciler_wake(container_of(t, struct reconciler, delay)); }

static void on_change(struct cache_watcher *w)
{
    reconciler_wake(container_of(w, struct reconciler_watch, watcher)->owner);
}

static void on_lost(struct cache_watcher *w, UNUSED int64_t oldest)
{
    watch_cache_leave(w);
    on_change(w);
}

bool reconciler_watch(struct reconciler *r, size_t slot, struct watch_cache *c)
{
    ASSERT(slot < ARRAY_LEN(r->watches));
    struct cache_watcher *w = &r->watches[slot].watcher;
    return !list_empty(&w->link) || watch_cache_join(c, w, watch_cache_revision(c), NULL) == 0;
}

void reconciler_start(struct reconciler *r, struct loop *loop, void (*pass)(struct deferred *))
{
    r->loop = loop;
    for (size_t i = 0; i < ARRAY_LEN(r->watches); i++) {
        r->watches[i] = (struct reconciler_watch){{.wake = on_change, .lost = on_lost}, r};
        list_init(&r->watches[i].watcher.link);
    }
    deferred_init(&r->pass, pass);
    timer_init(&r->delay, on_delay);
    reconciler_wake(r);
}

void reconciler_stop(struct reconciler *r)
{
    loop_undefer(r->loop, &r->pass);
    loop_timer_stop(r->loop, &r->delay);
    for (size_t i = 0; i < ARRAY_LEN(r->watches); i++)
        watch_cache_leave(&r->watches[i].watcher);
}

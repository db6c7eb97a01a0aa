/* The watchers of one cache that have read all events and want only objects with one value of a field, such as the
 * pods of one node. An event finds them by its values, so it costs the same however many watch other objects. */
#ifndef APISERVER_CACHE_WATCHER_INDEX_H
#define APISERVER_CACHE_WATCHER_INDEX_H

#include "apiserver/cache/watch_cache.h"
#include "common/base.h"
#include "common/map.h"

/* Zero-initialized is empty, and it holds no memory without watchers. */
struct watcher_index {
    struct map groups; /* field number and value → struct watcher_group */
    uint64_t fields;   /* a bit for each field that a group has used */
};

/* Puts a watcher into the group for its selection, where it stays until watcher_index_leave. It gets no group if the
 * selection requires no value. */
void watcher_index_join(struct watcher_index *s, struct cache_watcher *w, const struct kind *k,
                        const struct selection *selection);
void watcher_index_leave(struct cache_watcher *w); /* harmless for a watcher without a group */
/* Moves the watcher's link to its group. */
void watcher_index_rest(struct cache_watcher *w);
/* Moves those that may select `o` to the list `awake`, with `sequence` as their next event. `o` NULL: all. */
void watcher_index_wake(struct watcher_index *s, const struct cached *o, uint64_t sequence, struct list *awake);

/* A Bloom filter of the object's name, namespace and first selectable field; 0 for NULL. A watcher that resumes skips
 * most events by it, without reading their objects. */
uint64_t watcher_index_signature(const struct cached *o);

#endif

/* The watchers of one cache that have read all events and want only objects with one value of a field, such as the
 * pods of one node. An event finds them by its values, so it costs the same however many watch other objects. */
#ifndef APISERVER_SLEEPERS_H
#define APISERVER_SLEEPERS_H

#include "apiserver/cache/watch_cache.h"
#include "common/base.h"
#include "common/map.h"

/* Zero-initialized is empty, and it holds no memory without watchers. */
struct sleepers {
    struct map groups; /* field number and value → struct sleeper_group */
    uint64_t fields;   /* a bit for each field that a group has used */
};

/* Puts a watcher into the group for its selection, where it stays until sleepers_leave. It gets no group if the
 * selection requires no value. */
void sleepers_join(struct sleepers *s, struct cache_watcher *w, const struct kind *k,
                   const struct selection *selection);
void sleepers_leave(struct cache_watcher *w); /* harmless for a watcher without a group */
/* Moves the watcher's link to its group. */
void sleepers_rest(struct cache_watcher *w);
/* Moves those that may select `o` to the list `awake`, with `sequence` as their next event. `o` NULL: all. */
void sleepers_wake(struct sleepers *s, const struct cached *o, uint64_t sequence, struct list *awake);

#endif

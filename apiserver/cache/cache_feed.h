/* What a cache gets from the store, where only a webhook can make of it what the cache shows: batches, taken in their
 * order, each once all of it is converted. While the webhook fails, the first one is tried again and the others wait.
 */
#ifndef APISERVER_CACHE_FEED_H
#define APISERVER_CACHE_FEED_H

#include "apiserver/cache/converter.h"
#include "common/env/env.h"
#include "common/list.h"
#include "common/mem.h"
#include "raftstore/api/client.h"

struct feed_batch {
    struct list link;
    struct arena memory;
    struct kv_event *events; /* with values as the cache's kind has them, once it is taken */
    size_t count, bytes;
    int64_t revision;
    bool is_page, more; /* of the initial list, and there is more of it */
};

struct cache_feed {
    struct env *env;
    const struct kind *kind; /* that the cache shows */
    struct converter by;
    void (*take)(void *arg, const struct feed_batch *b);
    void (*trouble)(void *arg, const struct err *why); /* it will be tried again */
    void (*idle)(void *arg);                           /* what was under way when it was cleared has ended */
    void *arg;

    struct list batches; /* private from here */
    size_t bytes;
    struct feed_batch *current; /* being converted */
    bool dropped;               /* and nobody wants it any more */
    struct conversion conversion;
    struct slice *texts;
    struct buf *originals, *converted;
    size_t original_count; /* `texts` has only those that are stored in another version */
    struct timer retry;
};

void feed_init(struct cache_feed *f); /* what is above is set */
/* `b` says what it is; its events are copied. */
void feed_add(struct cache_feed *f, const struct feed_batch *b);
void feed_clear(struct cache_feed *f);
bool feed_is_idle(const struct cache_feed *f);

#endif

/* Remembers the values that this API server has written lately. They soon come back from the store, and a watch cache
 * need not check them again. That check is a third of what a write costs each sibling process. Pure. */
#ifndef APISERVER_CACHE_WRITTEN_H
#define APISERVER_CACHE_WRITTEN_H

#include "common/base.h"

struct board;
struct siblings;
struct watch_cache;

#define WRITTEN_KEPT 64

/* The values of one resource. Zero-initialised but for `prefix`. */
struct written {
    struct slice prefix;       /* what its keys begin with; borrowed */
    const struct board *board; /* has the values of all resources and processes (common/siblings.h); may be NULL */
    uint64_t hashes[WRITTEN_KEPT];
    size_t next;
};

void written_add(struct written *w, struct slice value);
bool written_has(const struct written *w, struct slice value); /* false says nothing */

/* The cache also trusts what these processes have written. `s` may be NULL. */
void watch_cache_share(struct watch_cache *c, struct siblings *s);

#endif

/* A page of a cache as it was at a recent revision, from its objects and its ring. Without it, thousands of nodes would
 * read the later pages of their lists from the store whenever one object changes. read/read.c calls it. */
#ifndef APISERVER_CACHE_EARLIER_PAGE_H
#define APISERVER_CACHE_EARLIER_PAGE_H

#include "apiserver/cache/watch_cache.h"
#include "common/base.h"

struct earlier_page_options {
    const struct kind *kind;
    const struct selection *selection;
    struct slice start;
    size_t limit;
    int64_t revision; /* not beyond the cache's */
};

/* As watch_cache_select, but `rest` is 0. False: the ring does not reach that revision. */
MUST_USE bool earlier_page(struct watch_cache *c, const struct earlier_page_options *o, struct cache_page *ret);

#endif

/* A cached object in netproxy's view (common/kube/netproxy_view.h). The text is made at its first use, and is kept as
 * long as that version of the object. All lists and watches share it. */
#ifndef APISERVER_CACHE_CACHED_VIEW_H
#define APISERVER_CACHE_CACHED_VIEW_H

#include "apiserver/cache/watch_cache.h"
#include "common/base.h"

typedef void cached_view_fn(struct slice json, struct buf *out);

cached_view_fn *cached_view_of(const struct kind *k); /* NULL: netproxy does not watch this kind */

/* Borrowed from `o`. If the text is made now, the size of the object's JSON is added to *work. */
struct bytes *cached_view(struct cached *o, cached_view_fn *reduce, size_t *work);

/* Every such text begins with this, the resourceVersion's digits, and what cached_view_rest returns. */
#define CACHED_VIEW_HEAD "{\"metadata\":{\"resourceVersion\":\""
struct slice cached_view_rest(const struct bytes *view);

/* What lists and watches have derived from a version of an object. */
struct cached_forms {
    struct bytes *view;         /* NULL: not yet */
    struct kept_item *items[2]; /* kept_items.h */
    uint32_t item_bytes[2];
};
struct cached_forms *cached_forms(struct cached *o); /* cached.c, which knows the object's layout */

#endif

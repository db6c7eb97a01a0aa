/* Collects the events of one cache as netproxy's view shows them, and keeps only the last of each object. Pure.
 * fanout.c calls it.
 *
 * A client may lose its connection after any line and resume there. Each object that it then has in an old state must
 * have a visible event after that revision. So a line has the revision of the object's last visible event, and changes
 * that cancel each other are still sent. */
#ifndef APISERVER_CACHE_VIEW_CHANGES_H
#define APISERVER_CACHE_VIEW_CHANGES_H

#include "apiserver/cache/cached_view.h"
#include "common/base.h"

/* What a watcher sees of a cache. */
struct view_filter {
    const struct kind *kind;
    cached_view_fn *reduce;
    const struct selection *selection;
};

struct view_changes {
    struct map by_key;   /* key → struct view_change */
    struct list ordered; /* the same, by revision */
    size_t bytes;        /* the size of their objects */
    int64_t first, last; /* revisions of the visible events, including replaced ones; 0: there are none */
};

void view_changes_init(struct view_changes *c);
void view_changes_release(struct view_changes *c); /* it is then empty, and can be used again */
/* Returns the bytes of JSON that it had to reduce. */
size_t view_changes_add(struct view_changes *c, const struct view_filter *f, const struct cache_event *e);
struct bytes *view_changes_print(const struct view_changes *c); /* as lines of watch events */

#endif

/* Sends a cache's changes to the watches of netproxy's view (common/kube/netproxy_view.h). read/watch.c calls it.
 *
 * All watches without a selection are members of one fan-out, so an event costs nothing for each of them. A round
 * writes one shared batch to every member. A write costs far more than its bytes, so a pause separates the starts of
 * two rounds. It grows with the members, and changes after a quiet period go out at once. */
#ifndef APISERVER_CACHE_FANOUT_H
#define APISERVER_CACHE_FANOUT_H

#include "apiserver/cache/view_changes.h"
#include "common/base.h"

#define FANOUT_PAUSE_MS_EACH 6   /* for each member */
#define FANOUT_PAUSE_MS_MAX 1000 /* kube-proxy's default minSyncPeriod */
/* Both are shorter for the kinds that NetworkPolicies read, because a new pod is unprotected until it is known. */
#define FANOUT_POLICY_DIVISOR 10

struct fanout;
struct fanout_member;

struct fanout_member_ops {
    bool (*has_room)(struct fanout_member *m); /* after false, call fanout_resume when there is */
    void (*write)(struct fanout_member *m, struct bytes *lines, size_t count);
    void (*lost)(struct fanout_member *m); /* the changes that it needs are gone; it has left */
};

struct fanout_member {
    const struct fanout_member_ops *ops; /* the caller sets it, and zeroes the rest */
    struct fanout *fanout;               /* NULL: it has not joined, or has left */
    struct list link;
    int64_t revision; /* it has all visible changes up to this one */
};

struct fanout_options {
    struct loop *loop;
    struct watch_cache *cache;
    struct view_filter filter; /* its selection must last until the member leaves */
    int64_t revision;          /* as for watch_cache_join */
};

/* ERR_EXPIRED, with the text of a 410. No callback runs inside any of these functions. */
int fanout_join(struct fanout_member *m, const struct fanout_options *o, struct err *reterr);
void fanout_leave(struct fanout_member *m); /* may be repeated */
void fanout_resume(struct fanout_member *m);
int64_t fanout_revision(const struct fanout_member *m); /* the newest at which its client could resume */

struct fanout **watch_cache_fanout(struct watch_cache *c); /* watch_cache.c: where the shared one is kept */

#endif

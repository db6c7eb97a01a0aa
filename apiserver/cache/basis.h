/* The basis of a decision: what it has read from the watch caches. A cache may lag or not be loaded, so the decision
 * counts only once the store has confirmed its basis. request/confirm.c does that for a response, and
 * write/write_guards.c inside a transaction.
 *
 * The lookups here return nothing for "unknown", as for "absent". Their callers need not tell the two apart, because
 * an unknown result is never confirmed. */
#ifndef APISERVER_CACHE_BASIS_H
#define APISERVER_CACHE_BASIS_H

#include "apiserver/cache/registry.h"
#include "common/mem.h"

#define BASIS_KEYS_MAX 16  /* keys per cache; further ones become one BASIS_WIDE */
#define BASIS_LOSSES_MAX 3 /* after so many, a transaction no longer compares what was read from that cache */

enum basis_type {
    BASIS_OBJECT,
    BASIS_MISS,
    BASIS_RANGE,      /* a transaction sees additions and changes in it, but no deletions */
    BASIS_WIDE,       /* a range that no transaction compares */
    BASIS_INCOMPLETE, /* an index of the cache was being built */
};

struct basis_read {
    struct watch_cache *cache;
    struct slice key; /* in the cache; of a range: its namespace, or empty */
    int64_t as_of;    /* the result held at this revision; 0: it was unknown */
    int64_t revision; /* mod revision of the object */
    enum basis_type type;
};

/* A key of a paused cache, as read from the store. It outlasts the request's restarts. */
struct basis_direct {
    struct basis_read read; /* what the cache had said */
    int64_t as_of;          /* 0: the store's value is unknown */
    struct cached *object;  /* a reference; NULL: absent */
    struct basis_direct *next;
};

/* Zero-initialized is empty. Lowering `count` forgets the latest reads. */
struct basis {
    struct basis_read *reads;
    size_t count, capacity;
    int64_t floor;           /* a revision of the store since the request arrived; 0: none is known */
    struct basis_loss *lost; /* how often each cache has invalidated the decision */
    struct basis_kept *kept;
    struct basis_direct *direct; /* the newest first */
    struct arena memory;
};

void basis_release(struct basis *b);                        /* it is empty again */
void basis_keep(struct basis *b, struct registry_entry *e); /* its cache stays open until the release */
/* Copies the key. A repeated read keeps its first result. It reads no cache, so a job may call it. */
void basis_add(struct basis *b, struct basis_read read);
void basis_forget(struct basis *b, size_t from, size_t to);

/* These record the present state of the cache. */
void basis_object(struct basis *b, struct watch_cache *c, const struct cached *o);
void basis_range(struct basis *b, struct watch_cache *c, struct slice namespace, enum basis_type type);
struct cached *basis_get(struct basis *b, struct watch_cache *c, struct slice key); /* as watch_cache_get */
/* As watch_cache_select, without limits. */
void basis_list(struct basis *b, struct watch_cache *c, const struct selection *s, struct cache_page *ret);

static inline bool basis_is_confirmed(const struct basis *b, const struct basis_read *read)
{
    return b->floor > 0 && read->as_of >= b->floor;
}
bool basis_has_unknown(const struct basis *b);
bool basis_has_paused(const struct basis *b);
bool basis_is_contested(const struct basis *b, const struct watch_cache *c); /* see BASIS_LOSSES_MAX */

enum basis_state {
    BASIS_HOLDS,
    BASIS_BEHIND,  /* the floor is not known, or *ret_cache has not reached it */
    BASIS_CHANGED, /* in *ret_cache */
    BASIS_UNAVAILABLE,
};
/* Compares the reads that are not confirmed yet with the caches. */
enum basis_state basis_check(struct basis *b, struct watch_cache **ret_cache);
/* After BASIS_CHANGED: counts a loss for each cache that has changed. */
void basis_count_losses(struct basis *b);

/* Adds an unconfirmed key of `c` as b->direct, for the caller to read. False: no such key is left. */
bool basis_add_direct(struct basis *b, const struct watch_cache *c);
bool basis_direct_confirms(const struct basis_direct *d, const struct basis_read *read);

#endif

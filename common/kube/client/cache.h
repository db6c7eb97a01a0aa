/* Objects of one resource by key, and by what others ask for: owner, namespace, node, claim, labels, and whose selector
 * fits.
 * The indexes are kept with every change; an object whose places stay the same costs them nothing. */
#ifndef COMMON_KUBE_CLIENT_CACHE_H
#define COMMON_KUBE_CLIENT_CACHE_H

#include "common/base.h"
#include "common/kube/object.h"
#include "common/map.h"

struct selector;

/* How the resource writes spec.selector, if it selects by labels. */
enum cache_selects { CACHE_SELECTS_NOTHING, CACHE_SELECTS_BY_MAP, CACHE_SELECTS_BY_SELECTOR };

/* Zero-initialised is an empty one without indexes: only cache_get, cache_put, cache_remove and cache_each then. */
struct cache {
    struct map objects; /* key → struct object * */
    struct map sets;    /* what they have in common → struct cache_set * */
    struct buf scratch;
    bool indexed;
    enum cache_selects selects;
};

typedef void cache_each_fn(void *arg, struct object *o);

void cache_release(struct cache *c);                               /* gives its references back */
struct object *cache_get(const struct cache *c, struct slice key); /* borrowed; NULL when absent */
/* Takes the reference to `o`; returns the object replaced, now the caller's, or NULL. */
struct object *cache_put(struct cache *c, struct object *o);
struct object *cache_remove(struct cache *c, struct slice key); /* the caller's; NULL when absent */

/* Each calls `each` for all of a sort; the cache must not change meanwhile. */
void cache_each(const struct cache *c, cache_each_fn *each, void *arg);
void cache_owned(const struct cache *c, struct slice owner_uid, cache_each_fn *each, void *arg); /* by any reference */
/* Is there one of an owner's for which `is` holds? */
bool cache_owns_any(const struct cache *c, struct slice owner_uid, bool (*is)(void *arg, struct object *o), void *arg);
void cache_in(const struct cache *c, struct slice namespace, cache_each_fn *each, void *arg);
size_t cache_count_in(const struct cache *c, struct slice namespace);
void cache_on_node(const struct cache *c, struct slice node, cache_each_fn *each, void *arg);
/* Pods that use a PersistentVolumeClaim, or PersistentVolumes that are for it. */
void cache_claiming(const struct cache *c, struct slice namespace, struct slice claim, cache_each_fn *each, void *arg);
/* Of a namespace those whose labels match. */
void cache_matching(const struct cache *c, struct slice namespace, const struct selector *s, cache_each_fn *each,
                    void *arg);
/* Of a namespace those whose spec.selector matches these labels, given as an object that has them. */
void cache_selecting(const struct cache *c, const struct object *labelled, cache_each_fn *each, void *arg);
/* The parsed spec.selector of an object in the cache; NULL when it has none that selects anything. */
const struct selector *cache_selector(const struct object *o);

#endif

/* The objects of one resource, by key and with indexes by owner, namespace, node, PersistentVolumeClaim, label,
 * selector and reference. Informers fill it. Every change updates the indexes, at no cost if the indexed fields are unchanged. */
#ifndef COMMON_KUBE_CLIENT_CACHE_H
#define COMMON_KUBE_CLIENT_CACHE_H

#include "common/base.h"
#include "common/kube/object.h"
#include "common/map.h"

struct selector;

/* The form of the resource's spec.selector, if it has one. */
enum cache_selects { CACHE_SELECTS_NOTHING, CACHE_SELECTS_BY_MAP, CACHE_SELECTS_BY_SELECTOR };

/* Appends the names under which cache_referring finds the object, each followed by a line break. */
typedef void cache_references_fn(const struct object *o, struct buf *out);

/* A zeroed cache is empty and has no indexes. It supports only cache_get, cache_put, cache_remove and cache_each. */
struct cache {
    struct map objects; /* key → struct object * */
    struct map sets;    /* index key → struct cache_set * */
    struct buf scratch;
    bool indexed;
    enum cache_selects selects;
    cache_references_fn *references; /* NULL: objects have none */
};

typedef void cache_each_fn(void *arg, struct object *o);

void cache_release(struct cache *c);                               /* drops its references */
struct object *cache_get(const struct cache *c, struct slice key); /* borrowed; NULL when absent */
/* Takes the reference to `o`; returns the object replaced, now the caller's, or NULL. */
struct object *cache_put(struct cache *c, struct object *o);
struct object *cache_remove(struct cache *c, struct slice key); /* the caller's; NULL when absent */

/* These functions call `each` for every match. The cache must not change meanwhile. */
void cache_each(const struct cache *c, cache_each_fn *each, void *arg);
void cache_owned(const struct cache *c, struct slice owner_uid, cache_each_fn *each,
                 void *arg); /* by any owner reference */
/* True if `is` holds for any object of this owner. */
bool cache_owns_any(const struct cache *c, struct slice owner_uid, bool (*is)(void *arg, struct object *o), void *arg);
void cache_in(const struct cache *c, struct slice namespace, cache_each_fn *each, void *arg);
size_t cache_count_in(const struct cache *c, struct slice namespace);
void cache_on_node(const struct cache *c, struct slice node, cache_each_fn *each, void *arg);
/* Pods that use a PersistentVolumeClaim, or PersistentVolumes that are for it. */
void cache_claiming(const struct cache *c, struct slice namespace, struct slice claim, cache_each_fn *each, void *arg);
void cache_referring(const struct cache *c, struct slice reference, cache_each_fn *each, void *arg);
/* The objects in a namespace whose labels match. */
void cache_matching(const struct cache *c, struct slice namespace, const struct selector *s, cache_each_fn *each,
                    void *arg);
/* The objects in a namespace whose spec.selector matches the labels of the given object. */
void cache_selecting(const struct cache *c, const struct object *labelled, cache_each_fn *each, void *arg);
/* The parsed spec.selector of an object in the cache; NULL when it has none that selects anything. */
const struct selector *cache_selector(const struct object *o);

#endif

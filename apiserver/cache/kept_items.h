/* Keeps cached objects as items of protobuf lists, compressed, so that the next list only copies them. One limit covers
 * all resources of an API server. Beyond it, an object keeps only its item's size. An item is dropped when its version
 * of the object is replaced. Only the loop calls these. */
#ifndef APISERVER_CACHE_KEPT_ITEMS_H
#define APISERVER_CACHE_KEPT_ITEMS_H

#include "common/base.h"

#define KEPT_ITEMS_BYTES_MAX (3 * 1024 * 1024)

struct cached;
struct kind;

/* Zeroed, it is empty. It outlives the objects. */
struct kept_items {
    struct compressor *compressor; /* NULL while nothing is kept */
    size_t bytes;
};

/* `partial`: the item has only the object's metadata. */
void kept_items_add(struct kept_items *all, const struct kind *k, struct cached *o, bool partial, struct slice item);
void kept_items_drop(struct cached *o); /* the sizes stay */

size_t kept_item_size(struct cached *o, bool partial); /* 0: it was never added */
bool kept_item_exists(struct cached *o, bool partial);
void kept_item_copy(struct cached *o, bool partial, char *to);

#endif

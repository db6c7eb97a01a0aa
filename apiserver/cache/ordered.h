/* The objects of a watch cache, sorted by key. The pointers are kept in blocks, so an insertion among half a million
 * objects moves at most 8 KiB. */
#ifndef APISERVER_ORDERED_H
#define APISERVER_ORDERED_H

#include "apiserver/cache/watch_cache.h"
#include "common/base.h"

#define ORDERED_BLOCK 512

struct ordered_slot {
    struct cached *object;
    uint64_t tag; /* ordered_tag of its first selectable field, such as a pod's node */
};

struct ordered_block {
    struct ordered_slot *slots; /* never empty */
    uint32_t count, capacity;   /* up to ORDERED_BLOCK: most resources have few objects */
};

/* Zero-initialised is empty. */
struct ordered {
    struct ordered_block *blocks;
    size_t block_count, block_capacity, count;
};

/* The position that an object has or would have. Valid until the next insertion or removal. */
struct ordered_place {
    size_t block, at;
};

struct ordered_place ordered_find(const struct ordered *o, struct slice key, bool *ret_found);
size_t ordered_rank(const struct ordered *o, struct ordered_place p); /* the number of objects before it */
/* Returns the object at the position and advances; NULL at the end. */
struct cached *ordered_next(const struct ordered *o, struct ordered_place *p);

uint64_t ordered_tag(struct slice value);
/* Advances to the next object with the tag, but by at most `most` objects. Returns their number. It reads no object,
 * so it avoids a miss of the CPU's cache for each. */
size_t ordered_skip(const struct ordered *o, struct ordered_place *p, uint64_t tag, size_t most);

/* Takes the reference. Returns the replaced object, whose reference passes to the caller, or NULL. */
struct cached *ordered_put(struct ordered *o, struct cached *object);
struct cached *ordered_remove(struct ordered *o, struct slice key); /* the same */
bool ordered_shrink(struct ordered *o, size_t count); /* drops about so many of the last objects; true: some are left */
void ordered_clear(struct ordered *o);                /* releases all references */

#endif

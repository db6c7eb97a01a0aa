/* Hash map from bytes to a pointer. Keys are copied; values are the caller's. The order of iteration is the
 * order of insertion, so it never depends on addresses or on a hash seed. Zero-initialised is empty. */
#ifndef COMMON_MAP_H
#define COMMON_MAP_H

#include "common/base.h"

struct map_entry {
    char *key; /* owned and terminated, unless the map borrows */
    size_t key_size;
    void *value;
    uint64_t hash;
};

struct map {
    struct map_entry *entries; /* in order of insertion; removed ones have a NULL key */
    uint32_t *slots;           /* index + 1 into entries, 0 when free */
    size_t size;               /* live entries */
    size_t used;               /* entries including removed ones */
    size_t capacity;           /* of entries; slots hold twice as many */
    struct map_before *before; /* the table that this one replaces; NULL once all its entries are here */
    bool borrows;              /* its keys (map_put_borrowed) */
};

void *map_get(const struct map *m, struct slice key);             /* NULL when absent */
void *map_put(struct map *m, struct slice key, void *value);      /* returns the value replaced, or NULL */
void *map_remove(struct map *m, struct slice key);                /* returns the value removed, or NULL */
/* As map_put, but `key` is not copied. Its bytes must stay until the entry is removed or put again; map_release does not read
 * them. A map uses only one of the two functions. */
void *map_put_borrowed(struct map *m, struct slice key, void *value);
void map_release(struct map *m);
/* For a map of counts, whose values are numbers instead of pointers. A key with a count of 0 is absent. */
void map_count(struct map *m, struct slice key, bool up);
static inline size_t map_counted(const struct map *m, struct slice key) { return (uintptr_t)map_get(m, key); }

/* Iteration: `for (size_t i = 0; (e = map_next(m, &i)) != NULL;)`. Removing entries meanwhile is allowed, adding is not. */
struct map_entry *map_next(const struct map *m, size_t *at);

static inline struct slice map_key(const struct map_entry *e) { return (struct slice){e->key, e->key_size}; }

uint64_t hash_bytes(struct slice s); /* FNV-1a, 64 bits: stable across runs and machines */

/* Passes every value to `free_value`, in order, and then releases the map. A macro, so that the function keeps its
 * parameter's type. `m` is evaluated more than once. */
#define MAP_RELEASE_WITH(m, free_value)                              \
    do {                                                             \
        struct map_entry *entry_;                                    \
        for (size_t at_ = 0; (entry_ = map_next(m, &at_)) != NULL;)  \
            free_value(entry_->value);                               \
        map_release(m);                                              \
    } while (0)

#endif

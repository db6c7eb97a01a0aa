/* A map from bytes to a pointer that threads share, for what is compiled at first use. Entries are only added. It has
 * no lock, so the event loop never waits for a worker. Zero-initialised is empty. */
#ifndef COMMON_SHARED_MAP_H
#define COMMON_SHARED_MAP_H

#include "common/base.h"

#include <stdatomic.h>

struct shared_node;

struct shared_map {
    _Atomic(struct shared_node *) root;
    atomic_size_t size;
};

void *shared_map_get(struct shared_map *m, struct slice key); /* NULL when absent */
/* Takes `value`, and returns the key's value. If another thread was first, that is its value, and `value` is freed. */
void *shared_map_add(struct shared_map *m, struct slice key, void *value, void (*free_value)(void *value));
void shared_map_release(struct shared_map *m, void (*free_value)(void *value)); /* no other thread may use it */

#endif

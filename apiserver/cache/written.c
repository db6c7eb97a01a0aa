/* A page of the board is a table of hashes, in which a new one replaces whatever had its slot. */
#include "common/base.h"

#include "apiserver/cache/written.h"
#include "common/siblings.h"
#include "common/table_hash.h"

#include <stdatomic.h>

#define SLOTS 2048

_Static_assert(SLOTS * sizeof(uint64_t) <= BOARD_PAGE_BYTES, "a page holds the table");

/* It is never 0, which an unused slot has. */
static uint64_t hash_of(const struct written *w, struct slice value)
{
    return (table_hash(value) ^ table_hash(w->prefix)) | UINT64_C(1) << 63;
}

void written_add(struct written *w, struct slice value)
{
    const uint64_t hash = hash_of(w, value);
    w->hashes[w->next++ % WRITTEN_KEPT] = hash;
    if (w->board != NULL)
        atomic_store_explicit((_Atomic uint64_t *)board_own(w->board) + hash % SLOTS, hash, memory_order_relaxed);
}

bool written_has(const struct written *w, struct slice value)
{
    const uint64_t hash = hash_of(w, value);
    const _Atomic uint64_t *page;
    for (size_t i = 0; i < WRITTEN_KEPT; i++)
        if (w->hashes[i] == hash)
            return true;
    for (size_t at = 0; (page = board_next(w->board, &at)) != NULL;)
        if (atomic_load_explicit(&page[hash % SLOTS], memory_order_relaxed) == hash)
            return true;
    return false;
}

/* A ledger's page is a count-min sketch. Unlike a table it cannot fill up, and a reader never sees an entry move. */
#include "common/base.h"

#include "common/ledger.h"
#include "common/siblings.h"
#include "common/table_hash.h"

#include <stdatomic.h>

#define ROWS 2
#define COLUMNS 4096

struct ledger_page {
    _Atomic uint32_t used;
    _Atomic uint32_t held[ROWS][COLUMNS];
};

_Static_assert(sizeof(struct ledger_page) <= BOARD_PAGE_BYTES, "a page holds a ledger");

/* Forked processes have the same seed, and users do not know it. */
static size_t column_of(uint64_t hash, size_t row) { return (hash >> (32 * row)) % COLUMNS; }

void ledger_add(const struct board *b, struct slice holder, int64_t amount)
{
    if (b == NULL || amount == 0)
        return;
    struct ledger_page *page = board_own(b);
    const uint64_t hash = table_hash(holder);
    for (size_t row = 0; row < ROWS; row++)
        atomic_fetch_add(&page->held[row][column_of(hash, row)], (uint32_t)amount);
    const int64_t used = atomic_fetch_add(&page->used, (uint32_t)amount) + amount;
    ASSERT(used >= 0 && used <= UINT32_MAX);
}

size_t ledger_used_elsewhere(const struct board *b)
{
    const struct ledger_page *page;
    size_t sum = 0;
    for (size_t at = 0; (page = board_next(b, &at)) != NULL;)
        sum += atomic_load(&page->used);
    return sum;
}

size_t ledger_held_elsewhere(const struct board *b, struct slice holder)
{
    const uint64_t hash = b == NULL ? 0 : table_hash(holder);
    const struct ledger_page *page;
    size_t sum = 0;
    for (size_t at = 0; (page = board_next(b, &at)) != NULL;) {
        uint32_t least = UINT32_MAX;
        for (size_t row = 0; row < ROWS; row++) {
            const uint32_t held = atomic_load(&page->held[row][column_of(hash, row)]);
            least = MIN(least, held);
        }
        sum += least;
    }
    return sum;
}

/* A page of the board is a hash table of levels. An entry is never emptied, so a search may stop at an empty one. An
 * idle entry may be given to another level. */
#include "common/base.h"

#include "apiserver/flow/seats.h"
#include "common/siblings.h"

#include <stdatomic.h>

#define PROBES_MAX 64
#define LAST UINT64_MAX /* the virtual time of a request that overtakes none */

struct entry {
    _Alignas(64) _Atomic uint64_t level; /* the hash of its name; 0: empty */
    _Atomic uint32_t seats;              /* in use or claimed */
    _Atomic uint32_t wanted;             /* by the next request; 0: none waits */
    _Atomic uint64_t next, now;          /* virtual: the time of that request's queue, and the level's */
    _Atomic uint64_t posted_ms;
};

#define ENTRIES (BOARD_PAGE_BYTES / sizeof(struct entry))

static uint64_t key_of(const struct flow_level *l) { return l->queues.level_hash | UINT64_C(1) << 63; }

static const struct entry *find(const struct entry *page, uint64_t key)
{
    for (size_t i = 0; i < PROBES_MAX; i++) {
        const struct entry *e = &page[(key + i) % ENTRIES];
        const uint64_t level = atomic_load(&e->level);
        if (level == key || level == 0)
            return level == key ? e : NULL;
    }
    return NULL;
}

/* NULL if hundreds of levels are busy in this process. The others then do not see this one's seats. */
static struct entry *own_entry(const struct board *b, uint64_t key)
{
    struct entry *page = board_own(b), *e = (struct entry *)find(page, key);
    for (size_t i = 0; e == NULL && i < PROBES_MAX; i++) {
        struct entry *idle = &page[(key + i) % ENTRIES];
        if (atomic_load(&idle->seats) == 0 && atomic_load(&idle->wanted) == 0) {
            atomic_store(&idle->now, 0);
            atomic_store(&idle->level, key);
            e = idle;
        }
    }
    return e;
}

static void post(const struct board *b, const struct flow_level *l, unsigned claimed, uint64_t now_ms)
{
    struct entry *e = b == NULL ? NULL : own_entry(b, key_of(l));
    if (e == NULL)
        return;
    const struct flow_queues *q = &l->queues;
    const struct flow_place *next = flow_queues_peek(q);
    atomic_store_explicit(&e->next, next == NULL ? 0 : q->all[next->queue].had, memory_order_relaxed);
    atomic_store_explicit(&e->now, q->now, memory_order_relaxed);
    atomic_store_explicit(&e->posted_ms, now_ms, memory_order_relaxed);
    atomic_store_explicit(&e->wanted, next == NULL ? 0 : next->seats, memory_order_release);
    atomic_store(&e->seats, q->seats + claimed); /* ordered before this process reads the others' seats */
}

void flow_seats_post(const struct board *b, const struct flow_level *l, uint64_t now_ms) { post(b, l, 0, now_ms); }

/* Returns the seats that other processes want for requests before the virtual time `time`. */
static unsigned read_level(const struct board *b, struct flow_level *l, uint64_t time, uint64_t now_ms)
{
    const uint64_t key = b == NULL ? 0 : key_of(l);
    struct flow_queues *q = &l->queues;
    const struct entry *page;
    unsigned wanted_before = 0;
    q->seats_elsewhere = 0;
    for (size_t at = 0; (page = board_next(b, &at)) != NULL;) {
        const struct entry *e = find(page, key);
        if (e == NULL)
            continue;
        q->seats_elsewhere += atomic_load(&e->seats);
        const unsigned wanted = atomic_load(&e->wanted);
        const uint64_t now = atomic_load(&e->now), next = atomic_load(&e->next);
        const bool is_before = next < time || (next == time && at - 1 < b->siblings->own);
        q->now = MAX(q->now, now);
        if (is_before && now_ms < atomic_load(&e->posted_ms) + FLOW_SILENT_MS)
            wanted_before += wanted;
    }
    return wanted_before;
}

bool flow_seats_read(const struct board *b, const struct flow_levels *all, uint64_t now_ms)
{
    bool any_waits = false;
    for (size_t i = 0; b != NULL && i < all->count; i++)
        any_waits = read_level(b, all->list[i], LAST, now_ms) > 0 || any_waits;
    return any_waits;
}

static unsigned claim(const struct board *b, struct flow_levels *all, struct flow_level *l, unsigned seats,
                      uint64_t time, uint64_t now_ms)
{
    post(b, l, seats, now_ms);
    const unsigned left = read_level(b, l, time, now_ms);
    if (flow_level_used(l) + left + seats <= l->nominal)
        return seats;
    (void)flow_seats_read(b, all, now_ms); /* borrowing depends on all levels */
    const unsigned free = flow_levels_free(all, l);
    return free - MIN(free, left);
}

unsigned flow_seats_claim(const struct board *b, struct flow_levels *all, struct flow_level *l, unsigned seats,
                          uint64_t now_ms)
{
    return claim(b, all, l, seats, LAST, now_ms);
}

unsigned flow_seats_claim_next(const struct board *b, struct flow_levels *all, struct flow_level *l, uint64_t now_ms)
{
    const struct flow_place *next = flow_queues_peek(&l->queues);
    ASSERT(next != NULL);
    return claim(b, all, l, next->seats, l->queues.all[next->queue].had, now_ms);
}

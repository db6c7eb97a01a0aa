#include "common/base.h"

#include "common/map.h"
#include "common/mem.h"
#include "common/table_hash.h"

uint64_t hash_bytes(struct slice s)
{
    uint64_t hash = 0xcbf29ce484222325u;
    for (size_t i = 0; i < s.size; i++)
        hash = (hash ^ (uint8_t)s.data[i]) * 0x100000001b3u;
    return hash;
}

#define MOVED_AT_ONCE 4096 /* a table of so many is replaced in one go */
#define MOVED_BY_A_PUT 8

/* A large table is left bit by bit, so that no single put pays for all. Its entries take the first `room` places of the new
 * one, in their order, and what is put meanwhile goes behind them. */
struct map_before {
    struct map_entry *entries; /* from `next` on; those before have moved */
    uint32_t *slots;
    size_t used, capacity, next;
    size_t room, moved;
};

/* The slot that holds `key`, or the free one where it would go. */
static size_t find_slot(const struct map_entry *entries, const uint32_t *slots, size_t capacity, struct slice key, uint64_t hash)
{
    const size_t mask = capacity * 2 - 1;
    for (size_t at = (size_t)hash & mask;; at = (at + 1) & mask) {
        if (slots[at] == 0)
            return at;
        const struct map_entry *e = &entries[slots[at] - 1];
        if (e->key != NULL && e->hash == hash && slice_equal(map_key(e), key))
            return at;
    }
}

static struct map_entry *find(const struct map *m, struct slice key, uint64_t hash)
{
    const struct map_before *b = m->before;
    if (m->size == 0)
        return NULL;
    uint32_t slot = m->slots[find_slot(m->entries, m->slots, m->capacity, key, hash)];
    if (slot != 0)
        return &m->entries[slot - 1];
    slot = b == NULL ? 0 : b->slots[find_slot(b->entries, b->slots, b->capacity, key, hash)];
    return slot == 0 ? NULL : &b->entries[slot - 1];
}

static void move(struct map *m, size_t count)
{
    struct map_before *b = m->before;
    for (; count > 0 && b->next < b->used; count--) {
        struct map_entry *e = &b->entries[b->next++];
        if (e->key == NULL)
            continue;
        m->entries[b->moved] = *e;
        m->slots[find_slot(m->entries, m->slots, m->capacity, map_key(e), e->hash)] = (uint32_t)++b->moved;
        e->key = NULL;
    }
    if (b->next < b->used)
        return;
    memset(m->entries + b->moved, 0, (b->room - b->moved) * sizeof m->entries[0]); /* places of those removed meanwhile */
    mem_free(b->entries);
    mem_free(b->slots);
    mem_free(b);
    m->before = NULL;
}

static void replace_table(struct map *m)
{
    const size_t capacity = m->capacity == 0 ? 8 : m->size * 2 > m->capacity ? m->capacity * 2 : m->capacity;
    ASSERT(m->before == NULL); /* half of this table was free when it began, and each put has moved several */
    m->before = mem_alloc(sizeof *m->before);
    *m->before = (struct map_before){m->entries, m->slots, m->used, m->capacity, 0, m->size, 0};
    m->entries = mem_alloc(capacity * sizeof m->entries[0]);
    m->slots = mem_zalloc(capacity * 2 * sizeof m->slots[0]);
    m->capacity = capacity;
    m->used = m->size;
    if (m->used <= MOVED_AT_ONCE)
        move(m, SIZE_MAX);
}

void *map_get(const struct map *m, struct slice key)
{
    const struct map_entry *e = find(m, key, table_hash(key));
    return e == NULL ? NULL : e->value;
}

static void *put(struct map *m, struct slice key, void *value, bool borrows)
{
    const uint64_t hash = table_hash(key);
    struct map_entry *e = find(m, key, hash);
    ASSERT(m->size == 0 || m->borrows == borrows);
    m->borrows = borrows;
    if (e != NULL) {
        void *old = e->value;
        e->key = borrows ? (char *)(uintptr_t)key.data : e->key;
        e->value = value;
        return old;
    }
    if (m->before != NULL)
        move(m, MOVED_BY_A_PUT);
    if (m->used == m->capacity)
        replace_table(m);
    const size_t at = find_slot(m->entries, m->slots, m->capacity, key, hash);
    m->entries[m->used] = (struct map_entry){borrows ? (char *)(uintptr_t)key.data : mem_slice_dup(key), key.size, value, hash};
    m->slots[at] = (uint32_t)++m->used;
    m->size++;
    return NULL;
}

void *map_put(struct map *m, struct slice key, void *value) { return put(m, key, value, false); }

void *map_put_borrowed(struct map *m, struct slice key, void *value)
{
    ASSERT(key.data != NULL);
    return put(m, key, value, true);
}

void *map_remove(struct map *m, struct slice key)
{
    struct map_entry *e = find(m, key, table_hash(key));
    if (e == NULL)
        return NULL;
    void *value = e->value;
    if (!m->borrows)
        mem_free(e->key);
    *e = (struct map_entry){0};
    m->size--;
    return value;
}

void map_release(struct map *m)
{
    const struct map_entry *e;
    for (size_t at = 0; !m->borrows && (e = map_next(m, &at)) != NULL;)
        mem_free(e->key);
    if (m->before != NULL) {
        mem_free(m->before->entries);
        mem_free(m->before->slots);
        mem_free(m->before);
    }
    mem_free(m->entries);
    mem_free(m->slots);
    *m = (struct map){0};
}

/* The i-th place in order of insertion: what has moved, what has not, what came since. */
static struct map_entry *place(const struct map *m, size_t i)
{
    const struct map_before *b = m->before;
    if (b == NULL || i < b->moved)
        return i < m->used ? &m->entries[i] : NULL;
    i -= b->moved;
    if (i < b->used - b->next)
        return &b->entries[b->next + i];
    i = i - (b->used - b->next) + b->room;
    return i < m->used ? &m->entries[i] : NULL;
}

struct map_entry *map_next(const struct map *m, size_t *at)
{
    struct map_entry *e;
    while ((e = place(m, *at)) != NULL) {
        (*at)++;
        if (e->key != NULL)
            return e;
    }
    return NULL;
}

void map_count(struct map *m, struct slice key, bool up)
{
    const size_t before = map_counted(m, key);
    ASSERT(up || before > 0);
    if (!up && before == 1)
        (void)map_remove(m, key); /* it exists */
    else
        (void)map_put(m, key, (void *)(uintptr_t)(up ? before + 1 : before - 1)); /* the old count */
}

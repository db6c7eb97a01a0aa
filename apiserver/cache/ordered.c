/* A sorted sequence of pointers, in blocks. */
#include "common/base.h"

#include "apiserver/cache/ordered.h"
#include "common/mem.h"
#include "common/table_hash.h"

/* Objects are scattered in memory and an iteration reads each, so it prefetches this many ahead. */
#define AHEAD 12

static struct slice first_key(const struct ordered_block *b) { return cached_key(b->slots[0].object); }
static struct slice last_key(const struct ordered_block *b) { return cached_key(b->slots[b->count - 1].object); }

/* Each step of a search misses the CPU's cache. Fetching both objects that the next step may need overlaps the misses. */
static void prefetch_key(const struct cached *o) { __builtin_prefetch(o->key); }

/* The last block that begins at or before the key; the first one when none does. */
static size_t block_of(const struct ordered *o, struct slice key)
{
    size_t low = 0, high = o->block_count;
    if (high > 0 && slice_compare(first_key(&o->blocks[high - 1]), key) <= 0)
        return high - 1; /* the initial list arrives sorted */
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (slice_compare(first_key(&o->blocks[middle]), key) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low == 0 ? 0 : low - 1;
}

struct ordered_place ordered_find(const struct ordered *o, struct slice key, bool *ret_found)
{
    struct ordered_place p = {.block = block_of(o, key), .at = 0};
    *ret_found = false;
    if (o->block_count == 0)
        return p;
    const struct ordered_block *b = &o->blocks[p.block];
    size_t high = b->count;
    if (slice_compare(last_key(b), key) < 0)
        p.at = high;
    while (p.at < high) {
        size_t middle = p.at + (high - p.at) / 2;
        prefetch_key(b->slots[(p.at + middle) / 2].object);
        prefetch_key(b->slots[MIN((middle + 1 + high) / 2, high - 1)].object);
        int order = slice_compare(cached_key(b->slots[middle].object), key);
        if (order == 0) {
            *ret_found = true;
            p.at = middle;
            return p;
        }
        if (order < 0)
            p.at = middle + 1;
        else
            high = middle;
    }
    return p;
}

size_t ordered_rank(const struct ordered *o, struct ordered_place p)
{
    size_t before = p.at;
    for (size_t i = 0; i < p.block; i++)
        before += o->blocks[i].count;
    return before;
}

struct cached *ordered_next(const struct ordered *o, struct ordered_place *p)
{
    if (p->block < o->block_count && p->at == o->blocks[p->block].count)
        *p = (struct ordered_place){p->block + 1, 0};
    if (p->block == o->block_count)
        return NULL;
    const struct ordered_block *b = &o->blocks[p->block];
    if (p->at + AHEAD < b->count)
        __builtin_prefetch(b->slots[p->at + AHEAD].object, 1);
    return b->slots[p->at++].object;
}

uint64_t ordered_tag(struct slice value) { return table_hash(value); }

size_t ordered_skip(const struct ordered *o, struct ordered_place *p, uint64_t tag, size_t most)
{
    size_t skipped = 0;
    for (; p->block < o->block_count; *p = (struct ordered_place){p->block + 1, 0}) {
        const struct ordered_block *b = &o->blocks[p->block];
        const size_t end = p->at + MIN(b->count - p->at, most - skipped);
        size_t at = p->at;
        while (at < end && b->slots[at].tag != tag)
            at++;

        skipped += at - p->at;
        p->at = at;
        if (at < b->count)
            break;
    }
    return skipped;
}

static void reserve(struct ordered_block *b, size_t count)
{
    if (count <= b->capacity)
        return;
    b->capacity = MIN(MAX(b->capacity * 2, MAX((uint32_t)count, 4u)), (uint32_t)ORDERED_BLOCK);
    b->slots = mem_realloc(b->slots, b->capacity * sizeof(struct ordered_slot));
}

static void add_block(struct ordered *o, size_t at)
{
    if (o->block_count == o->block_capacity) {
        o->block_capacity = MAX(o->block_capacity * 2, (size_t)4);
        o->blocks = mem_realloc(o->blocks, o->block_capacity * sizeof o->blocks[0]);
    }
    memmove(o->blocks + at + 1, o->blocks + at, (o->block_count - at) * sizeof o->blocks[0]);
    o->blocks[at] = (struct ordered_block){.slots = NULL};
    o->block_count++;
}

static void drop_block(struct ordered *o, size_t at)
{
    mem_free(o->blocks[at].slots);
    o->block_count--;
    memmove(o->blocks + at, o->blocks + at + 1, (o->block_count - at) * sizeof o->blocks[0]);
}

/* Splits a full block in half. An insertion at the very end starts a new block instead, so that the earlier ones
 * stay full. */
static struct ordered_place split_if_full(struct ordered *o, struct ordered_place p)
{
    struct ordered_block *b = &o->blocks[p.block];
    if (b->count < ORDERED_BLOCK)
        return p;
    add_block(o, p.block + 1);
    if (p.at == ORDERED_BLOCK && p.block + 2 == o->block_count)
        return (struct ordered_place){p.block + 1, 0};
    struct ordered_block *next = &o->blocks[p.block + 1];
    b = next - 1;
    reserve(next, ORDERED_BLOCK);
    next->count = b->count / 2;
    b->count -= next->count;
    memcpy(next->slots, b->slots + b->count, next->count * sizeof(struct ordered_slot));
    return p.at <= b->count ? p : (struct ordered_place){p.block + 1, p.at - b->count};
}

struct cached *ordered_put(struct ordered *o, struct cached *object)
{
    const struct ordered_slot slot = {object, object->field_count > 0 ? ordered_tag(cached_field_at(object, 0)) : 0};
    bool found;
    struct ordered_place p = ordered_find(o, cached_key(object), &found);
    if (found) {
        struct cached *old = o->blocks[p.block].slots[p.at].object;
        o->blocks[p.block].slots[p.at] = slot;
        return old;
    }
    if (o->block_count == 0)
        add_block(o, 0);
    p = split_if_full(o, p);
    struct ordered_block *b = &o->blocks[p.block];
    reserve(b, b->count + 1);
    memmove(b->slots + p.at + 1, b->slots + p.at, (b->count - p.at) * sizeof(struct ordered_slot));
    b->slots[p.at] = slot;
    b->count++;
    o->count++;
    return NULL;
}

struct cached *ordered_remove(struct ordered *o, struct slice key)
{
    bool found;
    const struct ordered_place p = ordered_find(o, key, &found);
    if (!found)
        return NULL;
    struct ordered_block *b = &o->blocks[p.block], *next = b + 1;
    struct cached *old = b->slots[p.at].object;
    b->count--;
    o->count--;
    memmove(b->slots + p.at, b->slots + p.at + 1, (b->count - p.at) * sizeof(struct ordered_slot));
    if (b->count == 0) {
        drop_block(o, p.block);
    } else if (p.block + 1 < o->block_count && b->count + next->count <= ORDERED_BLOCK / 2) {
        reserve(b, b->count + next->count);
        memcpy(b->slots + b->count, next->slots, next->count * sizeof(struct ordered_slot));
        b->count += next->count;
        drop_block(o, p.block + 1);
    }
    return old;
}

bool ordered_shrink(struct ordered *o, size_t count)
{
    while (o->block_count > 0 && count > 0) {
        const struct ordered_block *b = &o->blocks[o->block_count - 1];
        for (size_t n = 0; n < b->count; n++)
            cached_unref(b->slots[n].object);
        o->count -= b->count;
        count -= MIN(count, (size_t)b->count);
        drop_block(o, o->block_count - 1);
    }
    return o->block_count > 0;
}

void ordered_clear(struct ordered *o)
{
    for (size_t i = 0; i < o->block_count; i++) {
        for (size_t n = 0; n < o->blocks[i].count; n++)
            cached_unref(o->blocks[i].slots[n].object);
        mem_free(o->blocks[i].slots);
    }
    mem_free(o->blocks);
    *o = (struct ordered){.blocks = NULL};
}

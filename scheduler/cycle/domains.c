/* Topology domains; see domains.h. */
#include "common/base.h"

#include "common/mem.h"
#include "scheduler/cycle/snapshot.h"

static void domains_free(struct domains *d)
{
    map_release(&d->numbers);
    mem_free(d->of);
    mem_free(d->sizes);
    mem_free(d);
}

void domains_release(struct map *all) { MAP_RELEASE_WITH(all, domains_free); }

static void widen(struct domains *d, uint32_t slots)
{
    if (slots <= d->slots)
        return;
    d->of = mem_realloc(d->of, slots * sizeof d->of[0]);
    memset(d->of + d->slots, 0, (slots - d->slots) * sizeof d->of[0]);
    d->slots = slots;
}

static uint32_t new_number(struct domains *d, struct slice value)
{
    if (++d->count >= d->capacity) {
        const uint32_t from = d->capacity;
        d->capacity = MAX(from * 2, (uint32_t)8);
        d->sizes = mem_realloc(d->sizes, d->capacity * sizeof d->sizes[0]);
        memset(d->sizes + from, 0, (d->capacity - from) * sizeof d->sizes[0]);
    }
    (void)map_put(&d->numbers, value, (void *)(uintptr_t)d->count); /* it was not there */
    return d->count;
}

static void number(struct domains *d, struct slice key, const struct node_info *node)
{
    const struct json *value = node->known ? json_get_slice(node->labels, key) : NULL;
    const uint32_t before = d->of[node->slot];
    uint32_t own = value == NULL ? 0 : (uint32_t)(uintptr_t)map_get(&d->numbers, json_string(value));
    if (value != NULL && own == 0)
        own = new_number(d, json_string(value));
    if (own == before)
        return;
    d->of[node->slot] = own;
    if (before != 0)
        d->live -= --d->sizes[before] == 0;
    if (own != 0)
        d->live += d->sizes[own]++ == 0;
}

const struct domains *domains_by(struct snapshot *s, struct slice key)
{
    struct domains *d = map_get(&s->domains, key);
    if (d != NULL) {
        widen(d, s->table.capacity); /* pods may name nodes that are not known yet */
        return d;
    }
    d = NEW(struct domains);
    widen(d, s->table.capacity);
    for (uint32_t i = 0; i < s->table.used; i++)
        if (s->by_slot[i] != NULL)
            number(d, key, s->by_slot[i]);
    (void)map_put(&s->domains, key, d); /* it was not there */
    return d;
}

void domains_begin(struct snapshot *s)
{
    if (s->domains.size > DOMAIN_KEYS_MAX)
        domains_release(&s->domains);
}

void domains_set_node(struct snapshot *s, const struct node_info *node)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&s->domains, &at)) != NULL;) {
        struct domains *d = e->value;
        widen(d, s->table.capacity);
        number(d, map_key(e), node);
        /* Values of deleted nodes keep their numbers, so the domains are renumbered from time to time. */
        if (d->count > 2 * s->table.used + 64)
            domains_free(map_remove(&s->domains, map_key(e)));
    }
}

/* The cache of node-only results; see shapes.h. */
#include "common/base.h"

#include "common/mem.h"
#include "scheduler/cycle/framework.h"
#include "scheduler/cycle/plugins/plugins.h"

void shapes_release(struct shapes *all)
{
    for (size_t i = 0; i < SHAPES_MAX; i++) {
        mem_free(all->all[i].verdicts);
        mem_free(all->all[i].score);
        for (size_t r = 0; r < SHAPE_RATES_MAX; r++)
            mem_free(all->all[i].rates[r]);
    }
}

void shapes_forget(struct shapes *all, uint32_t slot)
{
    for (size_t i = 0; i < SHAPES_MAX; i++)
        if (slot < all->all[i].slots)
            all->all[i].verdicts[slot] = VERDICT_UNKNOWN;
}

/* Returns the shape with this hash, or else the least recently used one. */
static struct shape *find(struct shapes *all, uint64_t hash)
{
    struct shape *oldest = &all->all[0];
    for (size_t i = 0; i < SHAPES_MAX; i++) {
        if (all->all[i].hash == hash && all->all[i].last_use > 0)
            return &all->all[i];
        if (all->all[i].last_use < oldest->last_use)
            oldest = &all->all[i];
    }
    oldest->hash = hash;
    if (oldest->slots > 0)
        memset(oldest->verdicts, VERDICT_UNKNOWN, oldest->slots);
    memset(oldest->rated, 0, sizeof oldest->rated);
    return oldest;
}

static void widen_rates(int32_t **rates, uint32_t from, uint32_t to)
{
    *rates = mem_realloc(*rates, to * sizeof(int32_t));
    memset(*rates + from, 0, (to - from) * sizeof(int32_t));
}

static void widen(struct shape *shape, uint32_t slots)
{
    shape->verdicts = mem_realloc(shape->verdicts, slots);
    memset(shape->verdicts + shape->slots, VERDICT_UNKNOWN, slots - shape->slots);
    widen_rates(&shape->score, shape->slots, slots);
    for (size_t r = 0; r < SHAPE_RATES_MAX; r++)
        widen_rates(&shape->rates[r], shape->slots, slots);
    shape->slots = slots;
}

static void judge(struct shape *shape, struct cycle *c, const struct node_info *node)
{
    const uint32_t slot = node->slot;
    size_t scaled = 0;
    shape->verdicts[slot] = 0;
    shape->score[slot] = 0;
    for (size_t i = 0; scheduler_plugins()[i] != NULL; i++) {
        const struct plugin *p = scheduler_plugins()[i];
        if (p->of_node && p->fits != NULL && plugin_filters(c->pod, i) && shape->verdicts[slot] == 0 &&
            !p->fits(c, NULL, node))
            shape->verdicts[slot] = (uint8_t)(i + 1);
        if (!p->of_node || p->rate == NULL)
            continue;
        const int32_t rate = p->rate(c, NULL, node);
        if (p->rating == RATING_PERCENT) {
            shape->score[slot] += plugin_weight(c->pod, i) * rate;
            continue;
        }
        ASSERT(scaled < SHAPE_RATES_MAX);
        shape->rated[scaled] |= rate != 0;
        shape->rates[scaled++][slot] = rate;
    }
}

const struct shape *shapes_of(struct snapshot *s, struct pod_info *pod)
{
    struct shape *shape = find(&s->shapes, pod->shape);
    struct cycle c = {.snapshot = s, .table = &s->table, .pod = pod};
    shape->last_use = ++s->shapes.uses;
    if (shape->slots < s->table.capacity)
        widen(shape, s->table.capacity);
    if (s->table.used == 0)
        return shape;
    const uint8_t *end = shape->verdicts + s->table.used;
    for (uint8_t *at = shape->verdicts; (at = memchr(at, VERDICT_UNKNOWN, (size_t)(end - at))) != NULL; at++) {
        uint32_t slot = (uint32_t)(at - shape->verdicts);
        if (!s->table.there[slot])
            *at = VERDICT_ABSENT;
        else if (cycle_spend_on_node(pod, s->by_slot[slot]))
            judge(shape, &c, s->by_slot[slot]);
        else
            return NULL;
    }
    return shape;
}

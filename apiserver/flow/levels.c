/* Divides seats, event-loop time and worker time among priority levels. */
#include "common/base.h"

#include "apiserver/flow/levels.h"
#include "common/mem.h"
#include "common/table_hash.h"

#define TIME_SCALE 64 /* keeps a short time divided by a large weight above zero */

struct flow_level *flow_level_new(struct slice name)
{
    struct flow_level *l = NEW(struct flow_level);
    l->name = mem_slice_dup(name);
    l->references = 1;
    for (size_t i = 0; i < FLOW_RESOURCES; i++)
        list_init(&l->use[i].pieces);
    flow_queues_init(&l->queues, &(struct flow_limits){.queues = 0});
    l->queues.level_hash = table_hash(name);
    return l;
}

struct flow_level *flow_level_ref(struct flow_level *level)
{
    level->references++;
    return level;
}

void flow_level_unref(struct flow_level *level)
{
    if (level == NULL || --level->references > 0)
        return;
    for (size_t i = 0; i < FLOW_RESOURCES; i++)
        ASSERT(list_empty(&level->use[i].pieces));
    flow_queues_release(&level->queues);
    mem_free(level->name);
    mem_free(level->uid);
    mem_free(level);
}

void flow_level_read(const struct json *object, struct flow_level *level)
{
    bool exempt = slice_is(json_string_at(object, "spec.type"), "Exempt");
    const struct json *spec = json_at(object, exempt ? "spec.exempt" : "spec.limited");
    const struct json *response = json_get(spec, "limitResponse"), *queuing = json_get(response, "queuing");
    struct flow_limits limits = {.exempt = exempt};
    if (!exempt && slice_is(json_string_at(response, "type"), "Queue"))
        limits = (struct flow_limits){.queues = (unsigned)json_int_at(queuing, "queues", 64),
                                      .hand = (unsigned)json_int_at(queuing, "handSize", 8),
                                      .length = (unsigned)json_int_at(queuing, "queueLengthLimit", 50)};
    mem_free(level->uid);
    level->uid = mem_slice_dup(json_string_at(object, "metadata.uid"));
    level->shares = (unsigned)json_int_at(spec, "nominalConcurrencyShares", exempt ? 0 : 30);
    level->lendable_percent = (unsigned)json_int_at(spec, "lendablePercent", 0);
    level->borrowing_percent = json_int_at(spec, "borrowingLimitPercent", -1);
    flow_queues_limit(&level->queues, &limits);
}

void flow_levels_divide(struct flow_levels *all)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < all->count; i++)
        sum += all->list[i]->shares;
    for (size_t i = 0; i < all->count; i++) {
        struct flow_level *l = all->list[i];
        l->nominal = sum == 0 ? 0 : (unsigned)((l->shares * (uint64_t)all->seats + sum - 1) / sum);
        l->lendable = (unsigned)(((uint64_t)l->nominal * l->lendable_percent + 50) / 100);
        uint64_t most = (l->nominal * (uint64_t)MAX(l->borrowing_percent, (int64_t)0) + 50) / 100;
        l->borrowing = l->borrowing_percent < 0 ? FLOW_NO_LIMIT : (unsigned)MIN(most, (uint64_t)all->seats);
    }
}

unsigned flow_level_used(const struct flow_level *level) { return level->queues.seats + level->queues.seats_elsewhere; }

static unsigned unused(const struct flow_level *l) { return l->nominal - MIN(l->nominal, flow_level_used(l)); }

/* An exempt level never counts as borrowing, so no request waits because of it. */
static unsigned borrowed(const struct flow_level *l)
{
    return l->queues.limits.exempt ? 0 : flow_level_used(l) - MIN(l->nominal, flow_level_used(l));
}

unsigned flow_levels_lent(const struct flow_levels *all)
{
    unsigned sum = 0;
    for (size_t i = 0; i < all->count; i++)
        sum += borrowed(all->list[i]);
    return sum;
}

unsigned flow_levels_free(const struct flow_levels *all, const struct flow_level *level)
{
    unsigned offered = 0, lent = flow_levels_lent(all), own = unused(level), had = borrowed(level);
    for (size_t i = 0; i < all->count; i++)
        if (all->list[i] != level)
            offered += MIN(all->list[i]->lendable, unused(all->list[i]));
    unsigned more = offered - MIN(offered, lent);
    return own + MIN(more, level->borrowing - MIN(level->borrowing, had));
}

unsigned flow_level_width(const struct flow_level *level, size_t objects)
{
    unsigned most = MIN(MAX((level->nominal * 15 + 99) / 100, 1u), (unsigned)FLOW_SEATS_MAX);
    return (unsigned)MIN(MAX((objects + FLOW_OBJECTS_OF_SEAT - 1) / FLOW_OBJECTS_OF_SEAT, (size_t)1), (size_t)most);
}

/* --- the time of the loop and of the workers --- */

static uint64_t *queue_time(const struct flow_piece *p) { return &p->level->queues.all[p->queue].time[p->resource]; }

void flow_levels_await(struct flow_levels *all, struct flow_piece *p)
{
    struct flow_use *use = &p->level->use[p->resource];
    ASSERT(list_empty(&p->link));
    if (list_empty(&use->pieces))
        use->time = MAX(use->time, all->time[p->resource]); /* idle time earns no credit */
    *queue_time(p) = MAX(*queue_time(p), use->queue_time);
    p->number = p->number == 0 ? ++all->requests : p->number;
    list_push_back(&use->pieces, &p->link);
    all->piece_count[p->resource]++;
}

void flow_levels_forget(struct flow_levels *all, struct flow_piece *p)
{
    if (list_empty(&p->link))
        return;
    list_remove(&p->link);
    all->piece_count[p->resource]--;
}

/* The oldest request of the queue that has used the least time. Half a response is useless, so one is finished
 * before the next. */
static struct flow_piece *piece_of(struct flow_level *l, enum flow_resource resource)
{
    struct flow_piece *next = LIST_FIRST(&l->use[resource].pieces, struct flow_piece, link);
    if (l->queues.limits.exempt)
        return next; /* exempt requests share one queue, which may be very long */
    LIST_FOR_EACH(node, &l->use[resource].pieces)
    {
        struct flow_piece *p = container_of(node, struct flow_piece, link);
        if (*queue_time(p) < *queue_time(next) || (p->queue == next->queue && p->number < next->number))
            next = p;
    }
    return next;
}

struct flow_level *flow_levels_due(const struct flow_levels *all, enum flow_resource resource)
{
    struct flow_level *next = NULL;
    for (size_t i = 0; i < all->count; i++) {
        const struct flow_use *use = &all->list[i]->use[resource];
        if (!list_empty(&use->pieces) && (next == NULL || use->time < next->use[resource].time))
            next = all->list[i];
    }
    return next;
}

struct flow_piece *flow_levels_next(struct flow_levels *all, enum flow_resource resource)
{
    struct flow_level *next = flow_levels_due(all, resource);
    if (next == NULL)
        return NULL;
    struct flow_use *use = &next->use[resource];
    struct flow_piece *p = piece_of(next, resource);
    all->time[resource] = MAX(all->time[resource], use->time);
    use->queue_time = MAX(use->queue_time, *queue_time(p));
    flow_levels_forget(all, p);
    return p;
}

/* An exempt level weighs as much as all others together. */
void flow_levels_charge(struct flow_levels *all, const struct flow_piece *p, uint64_t ns)
{
    struct flow_level *l = p->level;
    const uint64_t weight = MAX(l->queues.limits.exempt ? all->seats : l->nominal, 1u);
    l->use[p->resource].time += ns * TIME_SCALE / weight;
    *queue_time(p) += ns;
}

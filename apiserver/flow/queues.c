/* Shuffle sharding and fair queueing within one priority level. */
#include "common/base.h"

#include "apiserver/flow/queues.h"
#include "common/ledger.h"
#include "common/mem.h"
#include "common/transition.h"

#define GUESS_MS 3 /* charged when a request starts, and corrected when it completes */

void flow_queues_limit(struct flow_queues *q, const struct flow_limits *limits)
{
    unsigned count = MAX(MIN(limits->queues, (unsigned)FLOW_QUEUES_MAX), 1u);
    q->limits = *limits;
    q->limits.queues = limits->queues == 0 ? 0 : count;
    q->limits.hand = MAX(MIN(MIN(limits->hand, count), (unsigned)FLOW_HAND_MAX), 1u);
    if (count <= q->count)
        return;
    struct flow_queue *all = mem_zalloc(count * sizeof *all);
    for (unsigned i = 0; i < count; i++) {
        if (i < q->count)
            all[i] = q->all[i];
        list_init(&all[i].waiting);
        if (i < q->count)
            list_splice(&all[i].waiting, &q->all[i].waiting);
    }
    mem_free(q->all);
    q->all = all;
    q->count = count;
}

void flow_queues_init(struct flow_queues *q, const struct flow_limits *limits)
{
    *q = (struct flow_queues){.all = NULL};
    list_init(&q->waiting);
    list_init(&q->working);
    flow_queues_limit(q, limits);
}

void flow_queues_release(struct flow_queues *q)
{
    ASSERT(q->waiting_count == 0 && q->working_count == 0);
    mem_free(q->all);
    q->all = NULL;
}

static unsigned length_elsewhere(const struct flow_queues *q, unsigned queue)
{
    const uint64_t name[] = {q->level_hash, queue};
    return (unsigned)ledger_held_elsewhere(q->lengths, slice_of(name, sizeof name));
}

static void length_add(struct flow_queues *q, unsigned queue, int amount)
{
    const uint64_t name[] = {q->level_hash, queue};
    ledger_add(q->lengths, slice_of(name, sizeof name), amount);
    q->all[queue].length += (unsigned)amount;
    q->waiting_count += (unsigned)amount;
}

/* The queue with the fewest seats in the flow's hand. The hand is dealt without replacement: card i is one of the
 * remaining queues. For a request that must wait, the requests that wait in other processes count too. */
static unsigned deal(const struct flow_queues *q, uint64_t flow, bool waits)
{
    unsigned hand[FLOW_HAND_MAX], best = 0, least = 0, queues = MAX(q->limits.queues, 1u);
    for (unsigned i = 0; i < q->limits.hand; i++) {
        unsigned card = (unsigned)(flow % (queues - i)), at = 0;
        flow /= queues - i;
        for (; at < i && hand[at] <= card; at++)
            card++;
        memmove(&hand[at + 1], &hand[at], (i - at) * sizeof hand[0]);
        hand[at] = card;
        const unsigned load = q->all[card].seats + (waits ? length_elsewhere(q, card) : 0);
        if (i == 0 || load < least) {
            best = card;
            least = load;
        }
    }
    ASSERT(best < q->count);
    return best;
}

/* A request that is alone may run even if it needs more seats than exist. A level with no seats runs nothing. */
static bool fits(const struct flow_queues *q, unsigned seats, unsigned free)
{
    return q->limits.exempt || seats <= free || (q->seats + q->seats_elsewhere == 0 && free > 0);
}

static void take_seats(struct flow_queues *q, struct flow_place *p, uint64_t now_ms)
{
    struct flow_queue *queue = &q->all[p->queue];
    q->now = MAX(q->now, queue->had);
    q->last = p->queue;
    queue->had += (uint64_t)p->seats * GUESS_MS;
    queue->busy++;
    q->seats += p->seats;
    q->working_count++;
    TRANSITION(p->state, FROM(FLOW_OUT, FLOW_WAITS), FLOW_HAS_SEATS);
    p->since_ms = now_ms;
    list_push_back(&q->working, &p->in_level);
}

enum flow_verdict flow_queues_arrive(struct flow_queues *q, struct flow_place *p, uint64_t flow, unsigned seats,
                                     unsigned free, uint64_t now_ms)
{
    ASSERT(p->state == FLOW_OUT && seats > 0);
    bool goes = q->limits.exempt || (q->waiting_count == 0 && fits(q, seats, free));
    if (!goes && q->limits.queues == 0)
        return FLOW_NO_SEAT;
    p->queue = q->limits.exempt ? 0 : deal(q, flow, !goes);
    struct flow_queue *queue = &q->all[p->queue];
    if (!goes && queue->length + length_elsewhere(q, p->queue) >= q->limits.length)
        return FLOW_QUEUE_FULL;
    if (queue->length + queue->busy == 0)
        queue->had = MAX(queue->had, q->now); /* idle time earns no credit */
    p->seats = seats;
    queue->seats += seats;
    list_init(&p->in_queue);
    if (goes) {
        take_seats(q, p, now_ms);
        return FLOW_GOES;
    }
    p->state = FLOW_WAITS;
    p->since_ms = now_ms;
    length_add(q, p->queue, 1);
    list_push_back(&queue->waiting, &p->in_queue);
    list_push_back(&q->waiting, &p->in_level);
    return FLOW_QUEUED;
}

static void stop_waiting(struct flow_queues *q, struct flow_place *p)
{
    list_remove(&p->in_queue);
    list_remove(&p->in_level);
    length_add(q, p->queue, -1);
}

struct flow_place *flow_queues_peek(const struct flow_queues *q)
{
    struct flow_queue *next = NULL;
    if (q->waiting_count == 0)
        return NULL;
    for (unsigned i = 1; i <= q->count; i++) { /* ties are broken round robin */
        struct flow_queue *one = &q->all[(q->last + i) % q->count];
        if (one->length > 0 && (next == NULL || one->had < next->had))
            next = one;
    }
    ASSERT(next != NULL);
    return container_of(next->waiting.next, struct flow_place, in_queue);
}

struct flow_place *flow_queues_next(struct flow_queues *q, unsigned free, uint64_t now_ms)
{
    struct flow_place *p = flow_queues_peek(q);
    if (p == NULL || !fits(q, p->seats, free))
        return NULL;
    stop_waiting(q, p);
    p->waited_ms = now_ms - p->since_ms;
    take_seats(q, p, now_ms);
    return p;
}

void flow_queues_leave(struct flow_queues *q, struct flow_place *p, uint64_t now_ms)
{
    struct flow_queue *queue = &q->all[p->queue];
    if (p->state == FLOW_OUT)
        return;
    if (p->state == FLOW_WAITS) {
        stop_waiting(q, p);
    } else {
        ASSERT(queue->busy > 0 && q->working_count > 0 && q->seats >= p->seats);
        list_remove(&p->in_queue); /* the caller may have linked it into its list of dispatched requests */
        list_remove(&p->in_level);
        queue->busy--;
        q->working_count--;
        q->seats -= p->seats;
        queue->had += p->seats * (now_ms - p->since_ms);
        queue->had -= MIN(queue->had, (uint64_t)p->seats * GUESS_MS);
    }
    ASSERT(queue->seats >= p->seats);
    queue->seats -= p->seats;
    p->state = FLOW_OUT;
}

static struct flow_place *since(const struct list *places, uint64_t ms, uint64_t now_ms)
{
    struct flow_place *p = LIST_FIRST(places, struct flow_place, in_level);
    return p != NULL && now_ms - p->since_ms >= ms ? p : NULL;
}

struct flow_place *flow_queues_expired(const struct flow_queues *q, uint64_t now_ms)
{
    return since(&q->waiting, FLOW_WAIT_MS, now_ms);
}

struct flow_place *flow_queues_slow(const struct flow_queues *q, uint64_t now_ms)
{
    return since(&q->working, FLOW_SEAT_MS, now_ms);
}

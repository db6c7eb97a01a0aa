#include "common/base.h"

#include "common/fair_share.h"
#include "common/kube/client/share.h"
#include "common/kube/client/workqueue.h"
#include "common/list.h"
#include "common/map.h"
#include "common/mem.h"

#define BACKOFF_MIN_MS 5
#define BACKOFF_MAX_MS 1000000
#define UNHURRIED_EVERY 8

/* Ready keys of one rank. Queues have few. */
struct rank {
    int64_t value;
    struct list ready;
    struct rank *lower;
};

struct item {
    struct workqueue *queue;
    char *key;
    struct list ready; /* in its rank's list, in `unhurried`, in its tenant's list of `parked`, or self-linked */
    bool is_unhurried; /* it is in that list */
    struct fair_claim share;
    int64_t rank;
    struct timer later, rest;
    bool active, again;  /* handed out; added meanwhile, or while it rests */
    uint64_t rest_ms;    /* after its end */
    uint64_t since_ns;   /* ready, or active */
    unsigned failures;
};

struct workqueue {
    struct env *env;
    unsigned concurrency;
    bool paused;
    void (*work)(void *arg, struct slice key);
    void *arg;
    struct map items; /* key → struct item *: everything queued, delayed, active or with failures to remember */
    struct rank *highest;
    struct list unhurried;
    unsigned taken; /* keys so far */
    struct fair_pool shares; /* of active keys; no capacity: tenants are not told apart */
    struct map parked;       /* tenant → struct list * of ready keys that wait until one of its active keys is done */
    struct workqueue_stats stats;
    struct deferred turn;
};

static struct item *first_ready(const struct workqueue *q)
{
    struct item *unhurried = list_empty(&q->unhurried) ? NULL : container_of(q->unhurried.next, struct item, ready);
    if (unhurried != NULL && q->taken % UNHURRIED_EVERY == UNHURRIED_EVERY - 1)
        return unhurried;
    for (const struct rank *r = q->highest; r != NULL; r = r->lower)
        if (!list_empty(&r->ready))
            return container_of(r->ready.next, struct item, ready);
    return unhurried;
}

static struct rank *rank_of(struct workqueue *q, int64_t value)
{
    struct rank **at = &q->highest;
    while (*at != NULL && (*at)->value > value)
        at = &(*at)->lower;
    if (*at != NULL && (*at)->value == value)
        return *at;
    struct rank *r = NEW(struct rank);
    r->value = value;
    r->lower = *at;
    list_init(&r->ready);
    return *at = r;
}

static void schedule(struct workqueue *q)
{
    if (!q->paused && first_ready(q) != NULL && q->stats.active < q->concurrency)
        loop_defer(&q->env->loop, &q->turn);
}

/* `work` may end it at once, and the item with it. */
static void begin(struct workqueue *q, struct item *item)
{
    const uint64_t now = clock_monotonic_ns(&q->env->clock);
    durations_add(&q->stats.queued, now - item->since_ns);
    item->active = true;
    item->since_ns = now;
    q->stats.depth--;
    q->stats.active++;
    q->stats.active_since_ns += now;
}

struct slice workqueue_tenant(struct slice key)
{
    const struct slice first = slice_of(key.data, slice_find(key, '/'));
    const size_t bar = slice_find(first, '|');
    return bar < first.size ? slice_from(first, bar + 1) : first;
}

static bool take_share_or_park(struct workqueue *q, struct item *item)
{
    const struct slice tenant = workqueue_tenant(slice_str(item->key));
    if (q->shares.capacity == 0 || fair_take(&q->shares, tenant, FAIR_HALF, &item->share))
        return true;
    struct list *parked = map_get(&q->parked, tenant);
    if (parked == NULL) {
        parked = NEW(struct list);
        list_init(parked);
        map_put(&q->parked, tenant, parked);
    }
    list_push_back(parked, &item->ready);
    return false;
}

/* Two keys return for each that is done, so that a tenant grows back to its share when others leave. */
static void unpark(struct workqueue *q, struct slice tenant)
{
    struct list *parked = map_get(&q->parked, tenant);
    if (parked == NULL)
        return;
    for (int i = 0; i < 2 && !list_empty(parked); i++) {
        struct item *item = container_of(parked->next, struct item, ready);
        list_remove(&item->ready);
        list_push_back(&rank_of(q, item->rank)->ready, &item->ready);
    }
    if (list_empty(parked))
        mem_free(map_remove(&q->parked, tenant));
}

static void hand_out(struct deferred *d)
{
    struct workqueue *q = container_of(d, struct workqueue, turn);
    struct share share = share_begin(q->env);
    struct item *item;
    while (!q->paused && q->stats.active < q->concurrency && (item = first_ready(q)) != NULL) {
        list_remove(&item->ready);
        item->is_unhurried = false;
        q->taken++;
        if (take_share_or_park(q, item)) {
            begin(q, item);
            q->work(q->arg, slice_str(item->key));
        }
        if (share_is_over(&share)) {
            schedule(q);
            return;
        }
    }
}

static void hurry(struct item *item)
{
    if (!item->is_unhurried)
        return;
    item->is_unhurried = false;
    list_remove(&item->ready);
    list_push_back(&rank_of(item->queue, item->rank)->ready, &item->ready);
}

static void make_ready(struct item *item)
{
    hurry(item);
    loop_timer_stop(&item->queue->env->loop, &item->later);
    if (item->active || timer_armed(&item->rest))
        item->again = true;
    else if (list_empty(&item->ready)) {
        list_push_back(&rank_of(item->queue, item->rank)->ready, &item->ready);
        item->since_ns = clock_monotonic_ns(&item->queue->env->clock);
        item->queue->stats.depth++;
        item->queue->stats.adds++;
    }
    schedule(item->queue);
}

static void delay_over(struct timer *t) { make_ready(container_of(t, struct item, later)); }

static void forget_if_idle(struct item *item);

static void rested(struct timer *t)
{
    struct item *item = container_of(t, struct item, rest);
    if (item->again) {
        item->again = false;
        make_ready(item);
    } else {
        forget_if_idle(item);
    }
}

static struct item *item_of(struct workqueue *q, struct slice key)
{
    struct item *item = map_get(&q->items, key);
    if (item != NULL)
        return item;
    item = NEW(struct item);
    item->queue = q;
    item->key = mem_slice_dup(key);
    list_init(&item->ready);
    timer_init(&item->later, delay_over);
    timer_init(&item->rest, rested);
    map_put(&q->items, key, item);
    return item;
}

static void item_free(struct item *item)
{
    loop_timer_stop(&item->queue->env->loop, &item->later);
    loop_timer_stop(&item->queue->env->loop, &item->rest);
    list_remove(&item->ready);
    fair_leave(&item->share);
    mem_free(item->key);
    mem_free(item);
}

static void forget_if_idle(struct item *item)
{
    struct workqueue *q = item->queue;
    if (item->active || item->failures > 0 || !list_empty(&item->ready) || timer_armed(&item->later) || timer_armed(&item->rest))
        return;
    map_remove(&q->items, slice_str(item->key));
    item_free(item);
}

struct workqueue *workqueue_new(struct env *env, unsigned concurrency, void (*work)(void *arg, struct slice key), void *arg)
{
    ASSERT(concurrency > 0);
    struct workqueue *q = NEW(struct workqueue);
    q->env = env;
    q->concurrency = concurrency;
    q->work = work;
    q->arg = arg;
    list_init(&q->unhurried);
    deferred_init(&q->turn, hand_out);
    return q;
}

void workqueue_share(struct workqueue *q) { q->shares.capacity = q->concurrency; }

void workqueue_add(struct workqueue *q, struct slice key) { make_ready(item_of(q, key)); }

void workqueue_add_unhurried(struct workqueue *q, struct slice key)
{
    struct item *item = item_of(q, key);
    if (!list_empty(&item->ready))
        return;
    make_ready(item);
    if (list_empty(&item->ready))
        return; /* it is handed out, or rests */
    item->is_unhurried = true;
    list_remove(&item->ready);
    list_push_back(&q->unhurried, &item->ready);
}

void workqueue_remove(struct workqueue *q, struct slice key)
{
    struct item *item = map_remove(&q->items, key);
    if (item == NULL)
        return;
    ASSERT(!item->active);
    q->stats.depth -= !list_empty(&item->ready);
    item_free(item);
}

void workqueue_rank(struct workqueue *q, struct slice key, int64_t rank)
{
    struct item *item = item_of(q, key);
    hurry(item);
    const bool ready = !list_empty(&item->ready);
    if (item->rank == rank)
        return;
    item->rank = rank;
    list_remove(&item->ready);
    if (ready)
        list_push_back(&rank_of(q, rank)->ready, &item->ready);
}

void workqueue_add_after(struct workqueue *q, struct slice key, uint64_t delay_ms)
{
    struct item *item = item_of(q, key);
    hurry(item);
    if (!list_empty(&item->ready))
        return;
    uint64_t deadline = clock_monotonic_ms(&q->env->clock) + delay_ms;
    if (!timer_armed(&item->later) || item->later.deadline_ms > deadline)
        loop_timer_start(&q->env->loop, &item->later, delay_ms);
}

bool workqueue_is_pending(const struct workqueue *q, struct slice key, uint64_t within_ms)
{
    const struct item *item = map_get(&q->items, key);
    return item != NULL && (item->active || item->again || item->failures > 0 || !list_empty(&item->ready) ||
                            (timer_armed(&item->later) && item->later.deadline_ms <= clock_monotonic_ms(&q->env->clock) + within_ms));
}

static uint64_t backoff_ms(unsigned failures)
{
    return failures > 18 ? BACKOFF_MAX_MS : MIN((uint64_t)BACKOFF_MIN_MS << (failures - 1), (uint64_t)BACKOFF_MAX_MS);
}

void workqueue_done(struct workqueue *q, struct slice key, bool success)
{
    struct item *item = map_get(&q->items, key);
    ASSERT(item != NULL && item->active);
    item->active = false;
    fair_leave(&item->share);
    unpark(q, workqueue_tenant(key));
    q->stats.active--;
    q->stats.active_since_ns -= item->since_ns;
    durations_add(&q->stats.worked, clock_monotonic_ns(&q->env->clock) - item->since_ns);
    q->stats.retries += !success;
    item->failures = success ? 0 : item->failures + 1;
    if (item->rest_ms > 0)
        loop_timer_start(&q->env->loop, &item->rest, item->rest_ms);
    item->rest_ms = 0;
    if (item->again) {
        item->again = false;
        make_ready(item);
    } else if (!success) {
        workqueue_add_after(q, key, backoff_ms(item->failures));
    } else {
        forget_if_idle(item);
    }
    schedule(q);
}

void workqueue_rest(struct workqueue *q, struct slice key, uint64_t rest_ms)
{
    struct item *item = map_get(&q->items, key);
    ASSERT(item != NULL && item->active);
    item->rest_ms = rest_ms;
}

void workqueue_pause(struct workqueue *q, bool paused)
{
    q->paused = paused;
    schedule(q);
}

size_t workqueue_length(const struct workqueue *q) { return q->items.size; }
const struct workqueue_stats *workqueue_stats(const struct workqueue *q) { return &q->stats; }

void workqueue_free(struct workqueue *q)
{
    if (q == NULL)
        return;
    MAP_RELEASE_WITH(&q->items, item_free);
    MAP_RELEASE_WITH(&q->parked, mem_free);
    for (struct rank *r = q->highest, *lower; r != NULL; r = lower) {
        lower = r->lower;
        mem_free(r);
    }
    loop_undefer(&q->env->loop, &q->turn);
    mem_free(q);
}

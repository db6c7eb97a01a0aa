/* Deletes expired Events that have no lease, because an apiserver without a TTL or a manual edit stored them. It deletes
 * a few per transaction and pauses in between, so that a large backlog loads neither the store nor the watchers. An
 * Event with a lease expires before it would be found here.
 *
 *   idle ──SWEEP_MS──▶ scanning ──last page──▶ idle
 *                        ▲  └──expired Events──▶ deleting
 *                        └────────PAUSE_MS──────────┘ */
#include "common/base.h"

#include "apiserver/cluster/cluster.h"
#include "apiserver/request/request.h"
#include "common/env/clock.h"
#include "common/mem.h"

#define SWEEP_MS 300000
#define PAUSE_MS 200
#define PAGE_EVENTS 500 /* examined in one event-loop iteration */
#define REMOVED_AT_ONCE 100
_Static_assert(REMOVED_AT_ONCE <= KV_TXN_OPS_MAX, "one transaction");
#define SLACK_MS 180000 /* added to the TTL: leases last a little longer, and clocks of masters differ */

struct old_events {
    struct apiserver *api;
    struct timer timer;
    struct buf next; /* the key to go on from; empty: the first */
    size_t removed;  /* in this round */
};

static int64_t time_of(const struct json *text)
{
    int64_t us = 0;
    return time_parse(json_string(text), &us) == 0 ? us : 0;
}

/* The time of the server's last write, in microseconds. Timestamps from clients are ignored. */
static int64_t written_us(const struct cached *o)
{
    struct json_doc *d = json_doc_new();
    struct json *tree = NULL;
    int code = json_parse(d, bytes_slice(o->json), &tree, NULL);
    ASSERT(code == 0); /* the cache has validated it */
    int64_t newest = time_of(json_at(tree, "metadata.creationTimestamp"));
    struct json_iterator i = json_iterate(json_at(tree, "metadata.managedFields"));
    while (json_next(&i))
        newest = MAX(newest, time_of(json_get(i.value, "time")));
    json_doc_free(d);
    return newest;
}

static void rest(struct old_events *e)
{
    if (e->removed > 0)
        log_info(e->api->env->log, "deleted expired Events that had no lease", "count=%zu", e->removed);
    e->removed = 0;
    buf_reset(&e->next);
    loop_timer_start(&e->api->env->loop, &e->timer, SWEEP_MS);
}

static void removed(struct apiserver *a, struct store_call *call, int status, const struct err *why)
{
    struct old_events *e = a->old_events;
    (void)call;
    if (status != 0) {
        log_warn(a->env->log, "cannot delete expired Events; retrying later", "why=\"%s\"",
                 why == NULL ? err_text(status) : why->message);
        rest(e);
    } else {
        loop_timer_start(&a->env->loop, &e->timer, PAUSE_MS);
    }
}

/* Each deletion is conditional on the revision, because a later write attaches a lease. */
static void remove_events(struct old_events *e, struct cached *const *list, size_t n)
{
    struct arena memory = {0};
    struct kv_op *ops = arena_alloc(&memory, n * sizeof *ops);
    for (size_t i = 0; i < n; i++) {
        struct kv_compare *same = arena_alloc(&memory, sizeof *same);
        struct kv_op *gone = arena_alloc(&memory, sizeof *gone);
        struct slice key = slice_str(arena_printf(&memory, "/registry/%s/%s", kind_event.storage_prefix, list[i]->key));
        *same = (struct kv_compare){
            .span = {key, {NULL, 0}}, .target = KV_COMPARE_MOD, .result = KV_EQUAL, .number = list[i]->revision};
        *gone = (struct kv_op){.kind = KV_OP_DELETE, .delete = {.span = {key, {NULL, 0}}}};
        ops[i] = (struct kv_op){.kind = KV_OP_TXN,
                                .txn = {.compares = same, .success = gone, .compare_count = 1, .success_count = 1}};
    }
    store_txn(e->api->store, &own_op(e->api, removed)->call, &(struct kv_txn){.success = ops, .success_count = n},
              STORE_TIMEOUT_MS);
    e->removed += n;
    arena_clear(&memory);
}

static void look(struct timer *t)
{
    struct old_events *e = container_of(t, struct old_events, timer);
    struct apiserver *a = e->api;
    struct selection all = {.namespace = {NULL, 0}};
    struct cached *old[REMOVED_AT_ONCE];
    struct cache_page page;
    int64_t before_us = (clock_wall_ms(&a->env->clock) - (int64_t)a->event_ttl_ms - SLACK_MS) * 1000;
    size_t n = 0, at;
    watch_cache_page(a->caches[kinds_index(&kind_event)], &all, buf_slice(&e->next), PAGE_EVENTS, &page);
    for (at = 0; at < page.count && n < REMOVED_AT_ONCE; at++)
        if (written_us(page.objects[at]) < before_us)
            old[n++] = page.objects[at];
    const struct cached *next = at < page.count ? page.objects[at] : page.next;
    buf_reset(&e->next);
    if (next != NULL)
        buf_append_slice(&e->next, cached_key(next));
    if (n > 0)
        remove_events(e, old, n);
    else if (next != NULL)
        loop_timer_start(&a->env->loop, &e->timer, 1);
    else
        rest(e);
    for (size_t i = 0; i < page.count; i++)
        cached_unref(page.objects[i]);
    mem_free(page.objects);
}

void old_events_start(struct apiserver *a)
{
    struct old_events *e = a->old_events = NEW(struct old_events);
    e->api = a;
    timer_init(&e->timer, look);
    /* The jitter keeps replicas that start together from racing. */
    loop_timer_start(&a->env->loop, &e->timer, random_below(&a->env->random, SWEEP_MS / 10));
}

void old_events_stop(struct apiserver *a)
{
    if (a->old_events != NULL)
        loop_timer_stop(&a->env->loop, &a->old_events->timer);
}

void old_events_free(struct old_events *e)
{
    if (e == NULL)
        return;
    buf_release(&e->next);
    mem_free(e);
}

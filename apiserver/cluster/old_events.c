/* Deletes expired Events that have no lease, because an apiserver without a TTL or a manual edit stored them. It deletes
 * a few per transaction and pauses in between, so that a large backlog loads neither the store nor the watchers. It
 * reads only keys from the store, and the values of a page only if it has an Event without a lease.
 *
 *   idle ──SWEEP_MS──▶ scanning ──last page──▶ idle
 *                        ▲  └──expired Events──▶ deleting
 *                        └────────PAUSE_MS──────────┘ */
#include "common/base.h"

#include "apiserver/cluster/cluster.h"
#include "apiserver/request/request.h"
#include "common/env/steady_clock.h"
#include "common/mem.h"

#define SWEEP_MS 300000
#define PAUSE_MS 200
#define PAGE_EVENTS 500 /* read at a time */
#define REMOVED_AT_ONCE 100
_Static_assert(REMOVED_AT_ONCE <= KV_TXN_OPS_MAX, "one transaction");
#define SLACK_MS 180000 /* added to the TTL: leases last a little longer, and clocks of masters differ */

struct old_events {
    struct apiserver *api;
    struct timer timer;
    struct steady_clock clock;
    struct buf next; /* the key to go on from; empty: the first */
    size_t removed;  /* in this round */
    bool values;     /* the next page is read with them */
};

static int64_t time_of(const struct json *text)
{
    int64_t us = 0;
    return time_parse(json_string(text), &us) == 0 ? us : 0;
}

/* The time of the server's last write, in microseconds. Timestamps from clients are ignored. An unreadable Event stays. */
static int64_t written_us(struct slice stored)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *tree = NULL;
    if (json_parse(d, stored, &tree, NULL) != 0)
        return INT64_MAX;
    int64_t newest = time_of(json_at(tree, "metadata.creationTimestamp"));
    struct json_iterator i = json_iterate(json_at(tree, "metadata.managedFields"));
    while (json_next(&i))
        newest = MAX(newest, time_of(json_get(i.value, "time")));
    return newest;
}

static void rest(struct old_events *e)
{
    if (e->removed > 0)
        log_info(e->api->env->log, "deleted expired Events that had no lease", "count=%zu", e->removed);
    e->removed = 0;
    e->values = false;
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
static void remove_events(struct old_events *e, const struct kv *const *list, size_t n)
{
    struct arena memory = {0};
    struct kv_op *ops = arena_alloc(&memory, n * sizeof *ops);
    for (size_t i = 0; i < n; i++) {
        struct kv_compare *same = arena_alloc(&memory, sizeof *same);
        struct kv_op *gone = arena_alloc(&memory, sizeof *gone);
        const struct slice key = list[i]->key;
        *same = (struct kv_compare){
            .span = {key, {NULL, 0}}, .target = KV_COMPARE_MOD, .result = KV_EQUAL, .number = list[i]->mod_revision};
        *gone = (struct kv_op){.kind = KV_OP_DELETE, .delete = {.span = {key, {NULL, 0}}}};
        ops[i] = (struct kv_op){.kind = KV_OP_TXN,
                                .txn = {.compares = same, .success = gone, .compare_count = 1, .success_count = 1}};
    }
    store_txn(e->api->store, &own_op(e->api, removed)->call, &(struct kv_txn){.success = ops, .success_count = n},
              STORE_TIMEOUT_MS);
    e->removed += n;
    arena_clear(&memory);
}

static bool all_have_leases(const struct kv_range_result *page)
{
    for (size_t i = 0; i < page->kv_count; i++)
        if (page->kvs[i].lease == 0)
            return false;
    return true;
}

static void sweep_page(struct old_events *e, const struct kv_range_result *page)
{
    struct apiserver *a = e->api;
    const struct kv *old[REMOVED_AT_ONCE];
    const int64_t age_max_ms = (int64_t)a->event_ttl_ms + SLACK_MS;
    size_t n = 0, at;
    for (at = 0; at < page->kv_count && n < REMOVED_AT_ONCE; at++)
        if (page->kvs[at].lease == 0 &&
            steady_clock_age_ms(&e->clock, &a->env->clock, written_us(page->kvs[at].value) / 1000) > age_max_ms)
            old[n++] = &page->kvs[at];
    if (at == 0 || (n == 0 && !page->more)) {
        rest(e);
        return;
    }
    buf_reset(&e->next);
    buf_append_slice(&e->next, page->kvs[at - 1].key);
    buf_append_char(&e->next, '\0'); /* the smallest key behind it */
    e->values = n > 0;
    if (n > 0)
        remove_events(e, old, n);
    else
        loop_timer_start(&a->env->loop, &e->timer, 1);
}

static void listed(struct apiserver *a, struct store_call *call, int status, const struct err *why)
{
    struct old_events *e = a->old_events;
    if (status != 0) {
        log_warn(a->env->log, "cannot look for expired Events; retrying later", "why=\"%s\"",
                 why == NULL ? err_text(status) : why->message);
        rest(e);
        return;
    }
    if (e->next.size == 0)
        watch_cache_counted(a->caches[kinds_index(&kind_event)], (size_t)call->range.count);
    if (e->values || all_have_leases(&call->range)) {
        sweep_page(e, &call->range);
        return;
    }
    e->values = true;
    loop_timer_start(&a->env->loop, &e->timer, 1);
}

static void look(struct timer *t)
{
    struct old_events *e = container_of(t, struct old_events, timer);
    (void)steady_clock_ms(&e->clock, &e->api->env->clock); /* also while there is no Event to judge */
    SCOPED_TEXT char *first = mem_printf("/registry/%s/", kind_event.storage_prefix);
    SCOPED_TEXT char *end = mem_printf("/registry/%s0", kind_event.storage_prefix); /* '0' follows '/' */
    const struct kv_range range = {.span = {e->next.size > 0 ? buf_slice(&e->next) : slice_str(first), slice_str(end)},
                                   .limit = PAGE_EVENTS,
                                   .keys_only = !e->values};
    store_range(e->api->store, &own_op(e->api, listed)->call, &range, STORE_TIMEOUT_MS);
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

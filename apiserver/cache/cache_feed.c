/* Queues batches of store events and converts them in order. */
#include "common/base.h"

#include "apiserver/cache/cache_feed.h"
#include "apiserver/cache/stored.h"
#include "apiserver/cache/stored_scan.h"
#include "apiserver/fields/convert.h"
#include "apiserver/fields/limits.h"

static void run(struct cache_feed *f);

static void batch_free(struct cache_feed *f, struct feed_batch *b)
{
    f->bytes -= b->bytes;
    list_remove(&b->link);
    arena_clear(&b->memory);
    mem_free(b);
}

static void texts_free(struct cache_feed *f)
{
    for (size_t i = 0; i < f->original_count; i++)
        buf_release(&f->originals[i]);
    for (size_t i = 0; i < f->conversion.count; i++)
        buf_release(&f->converted[i]);
    mem_free(f->texts);
    mem_free(f->originals);
    mem_free(f->converted);
    f->texts = NULL;
    f->originals = f->converted = NULL;
}

/* The converted objects are in the order that begin() collected. Unreadable ones stay empty, so that the cache
 * records them as damaged. */
static void put_in(struct cache_feed *f, struct feed_batch *b)
{
    size_t n = 0, at = 0, requested = 0;
    for (size_t i = 0; i < b->count; i++) {
        struct kv_event e = b->events[i];
        if (!e.is_delete && e.kv.value.size > 0) {
            e.kv.value = buf_slice(&f->originals[at++]);
            if (requested < f->conversion.count && f->texts[requested].data == e.kv.value.data)
                e.kv.value = buf_slice(&f->converted[requested++]);
        }
        b->events[n++] = e;
    }
    b->count = n;
}

static void deliver(struct cache_feed *f, struct feed_batch *b)
{
    put_in(f, b);
    f->take(f->arg, b);
    texts_free(f);
    batch_free(f, b);
}

static void converted(struct conversion *c, int status, const struct err *why)
{
    struct cache_feed *f = c->data;
    struct feed_batch *b = f->current;
    f->current = NULL;
    if (f->dropped) {
        texts_free(f);
        batch_free(f, b);
        f->dropped = false;
        if (list_empty(&f->batches))
            f->idle(f->arg); /* may free `f` */
        else
            run(f);
        return;
    }
    if (status != 0) {
        texts_free(f);
        list_push_front(&f->batches, &b->link);
        loop_timer_start(&f->env->loop, &f->retry, CACHE_RETRY_MS);
        f->trouble(f->arg, why);
        return;
    }
    deliver(f, b);
    run(f);
}

static void begin(struct cache_feed *f, struct feed_batch *b)
{
    const struct kind *from = NULL, *own;
    size_t n = 0;
    f->original_count = 0;
    f->texts = mem_alloc((b->count + 1) * sizeof *f->texts);
    f->originals = mem_zalloc((b->count + 1) * sizeof *f->originals);
    f->converted = mem_zalloc((b->count + 1) * sizeof *f->converted);
    for (size_t i = 0; i < b->count; i++) {
        struct kv *kv = &b->events[i].kv;
        if (b->events[i].is_delete || kv->value.size == 0)
            continue;
        struct buf *original = &f->originals[f->original_count];
        if (convert_for_webhook(f->kind, kv->value, original, &own, NULL) != 0) {
            buf_release(original);
            kv->value.size = 0;
            continue;
        }
        f->original_count++;
        if (convert_needs_webhook(f->kind, kv->value)) {
            f->texts[n++] = buf_slice(original);
            from = own;
        }
    }
    f->conversion = (struct conversion){.from = from,
                                        .to = f->kind,
                                        .objects = f->texts,
                                        .count = n,
                                        .converted = f->converted,
                                        .done = converted,
                                        .data = f};
    list_remove(&b->link);
    if (n == 0) {
        deliver(f, b);
        return;
    }
    f->current = b;
    f->by.start(f->by.impl, &f->conversion);
}

static void run(struct cache_feed *f)
{
    while (f->current == NULL && !timer_armed(&f->retry) && !list_empty(&f->batches))
        begin(f, LIST_FIRST(&f->batches, struct feed_batch, link));
}

static void retry(struct timer *t) { run(container_of(t, struct cache_feed, retry)); }

void feed_init(struct cache_feed *f)
{
    list_init(&f->batches);
    timer_init(&f->retry, retry);
}

/* Empty for a deletion, and for a damaged object, which would make the webhook fail its whole batch. */
static struct slice normalized(const struct kind *k, const struct kv *kv, struct arena *memory)
{
    const struct slice key = stored_short_key(k, kv->key);
    struct buf normal = {0};
    if (stored_is_normal(k, key, kv->value))
        return arena_slice(memory, kv->value);
    if (stored_normalize(k, key, kv->value, &normal, NULL) != 0)
        return SLICE("");
    const struct slice copy = arena_slice(memory, buf_slice(&normal));
    buf_release(&normal);
    return copy;
}

void feed_add(struct cache_feed *f, const struct feed_batch *like)
{
    struct feed_batch *b = NEW(struct feed_batch);
    *b = (struct feed_batch){
        .count = like->count, .revision = like->revision, .is_page = like->is_page, .more = like->more};
    b->events = arena_alloc(&b->memory, (b->count + 1) * sizeof *b->events);
    for (size_t i = 0; i < b->count; i++) {
        const struct kv *kv = &like->events[i].kv;
        b->events[i] = (struct kv_event){.is_delete = like->events[i].is_delete, .kv = *kv};
        b->events[i].kv.key.data = arena_dup(&b->memory, kv->key.data, kv->key.size);
        b->events[i].kv.value = normalized(f->kind, kv, &b->memory);
        b->bytes += kv->key.size + kv->value.size + sizeof *b->events;
    }
    f->bytes += b->bytes;
    list_push_back(&f->batches, &b->link);
    run(f);
}

void feed_clear(struct cache_feed *f)
{
    while (!list_empty(&f->batches))
        batch_free(f, LIST_FIRST(&f->batches, struct feed_batch, link));
    loop_timer_stop(&f->env->loop, &f->retry);
    f->dropped = f->current != NULL;
}

bool feed_is_idle(const struct cache_feed *f) { return f->current == NULL && list_empty(&f->batches); }

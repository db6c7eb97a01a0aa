/* Unschedulable pods; see backlog.h. */
#include "common/base.h"

#include "common/encoding/json_scan.h"
#include "common/mem.h"
#include "scheduler/loop/backlog.h"

#include <stdlib.h>

/* During a pod's backoff, newer pods would take what it waits for. So it applies only beyond this rate of retries. */
#define EARLY_EVERY_MS 5
#define EARLY_BURST 1000
#define EARLY_TIME_FACTOR 4 /* slow retries get a quarter of the time, or they would starve less important pods */
#define BACKOFF_MIN_MS 1000
#define BACKOFF_MAX_MS 10000
#define COSTLY_MS 5
#define CONTINUATIONS_MAX 500 /* cycles per pod; each takes some milliseconds */

struct waiting {
    char *reason; /* as last reported */
    uint64_t arrival, not_before_ms;
    uint64_t cycle_ns; /* the duration of its last cycle */
    bool erred;        /* `tries` counts errors, and not cycles without a node */
    unsigned tries, continuations;
    bool woken; /* it is in the queue, or will be after its backoff */
    struct told told;
    int64_t priority, generation;
    bool room, nodes, newcomers, devices; /* may help */
    uint64_t *storage;                    /* hashes of the storage objects that may help it */
    size_t storage_count;
};

enum sort { CLAIM = 1, CLASS, VOLUME, RESOURCE_CLAIM };

static uint64_t hash_of(enum sort sort, struct slice name) { return hash_bytes(name) * 31 + sort; }

static void waiting_free(struct waiting *w)
{
    if (w != NULL) {
        mem_free(w->reason);
        mem_free(w->storage);
    }
    mem_free(w);
}

void backlog_release(struct backlog *b)
{
    MAP_RELEASE_WITH(&b->pods, waiting_free);
    map_release(&b->rests);
    map_release(&b->storage);
}

void backlog_remove(struct backlog *b, struct slice key) { waiting_free(map_remove(&b->pods, key)); }

/* Records each claim, and for an unbound claim everything that may provide its volume. */
static void note_storage(struct waiting *w, const struct pod_info *pod)
{
    w->storage = mem_realloc(w->storage, pod->claim_count * 3 * sizeof w->storage[0]);
    for (size_t i = 0; i < pod->claim_count; i++) {
        const struct pod_claim *c = &pod->claims[i];
        w->storage[w->storage_count++] = hash_of(CLAIM, slice_str(c->key));
        if (c->object != NULL && !c->bound)
            w->storage[w->storage_count++] = hash_of(CLASS, c->facts.class);
        if (c->volume_name.size > 0)
            w->storage[w->storage_count++] = hash_of(VOLUME, c->volume_name);
    }
}

static void note_resource_claims(struct waiting *w, const struct pod_devices *p)
{
    w->storage = mem_realloc(w->storage, (w->storage_count + p->count + 1) * sizeof w->storage[0]);
    for (size_t i = 0; i < p->count; i++)
        w->storage[w->storage_count++] = hash_of(RESOURCE_CLAIM, slice_str(p->claims[i].key));
}

static void note_help(struct waiting *w, const struct decision *d, const struct pod_info *pod)
{
    w->storage_count = 0;
    w->nodes = d != NULL && d->obstacle == NULL;
    w->room = d != NULL && (d->eviction_helps > 0 || d->newcomers_help);
    w->newcomers = d != NULL && d->newcomers_help;
    w->devices = d != NULL && pod != NULL && pod->devices != NULL;
    if (d == NULL)
        return;
    if (d->storage_helps)
        note_storage(w, pod);
    if (w->devices)
        note_resource_claims(w, pod->devices);
}

static uint64_t backoff_ms(const struct backlog *b, unsigned tries)
{
    const uint64_t least = b->backoff_min_ms > 0 ? b->backoff_min_ms : BACKOFF_MIN_MS;
    const uint64_t most = b->backoff_max_ms > 0 ? b->backoff_max_ms : BACKOFF_MAX_MS;
    return MIN(least << MIN(tries - 1, 16u), most);
}

static struct waiting *waiting_of(struct backlog *b, const char *key)
{
    struct waiting *w = map_get(&b->pods, slice_str(key));
    if (w == NULL) {
        w = NEW(struct waiting);
        w->arrival = b->arrivals++;
        map_put(&b->pods, slice_str(key), w);
    }
    return w;
}

void backlog_hold(struct backlog *b, const struct pod_info *pod)
{
    struct waiting *w = waiting_of(b, pod->key);
    note_help(w, NULL, pod);
    w->woken = true; /* it does not count as unschedulable */
    w->priority = pod->priority;
    w->storage = mem_realloc(w->storage, sizeof w->storage[0]);
    w->storage[w->storage_count++] = hash_of(RESOURCE_CLAIM, slice_str(pod->awaited_claim));
}

void backlog_charge(struct backlog *b, const struct pod_info *pod, uint64_t now_ms)
{
    const uint64_t spent_ms = cycle_work_spent(pod) / WORK_PER_MS;
    if (spent_ms < COSTLY_MS)
        return;
    (void)map_put(&b->rests, pod->namespace, (void *)(uintptr_t)(now_ms + spent_ms)); /* a number */
    b->rested_ms = MAX(b->rested_ms, now_ms + spent_ms);
}

uint64_t backlog_rest_ms(struct backlog *b, struct slice namespace, uint64_t now_ms)
{
    if (b->rests.size > 0 && now_ms >= b->rested_ms)
        map_release(&b->rests);
    return MAX((uint64_t)(uintptr_t)map_get(&b->rests, namespace), now_ms) - now_ms;
}

bool backlog_continue(struct backlog *b, const char *key)
{
    struct waiting *w = waiting_of(b, key);
    w->woken = true;
    w->continuations += w->continuations < CONTINUATIONS_MAX;
    return w->continuations < CONTINUATIONS_MAX;
}

bool backlog_put(struct backlog *b, const char *key, const char *text, const struct decision *d,
                 const struct pod_info *pod, uint64_t now_ms)
{
    struct waiting *w = waiting_of(b, key);
    const bool same_spec = pod == NULL || pod->generation == w->generation;
    w->generation = pod == NULL ? w->generation : pod->generation;
    w->tries = w->erred == (d == NULL) ? w->tries + 1 : 1;
    w->erred = d == NULL;
    w->woken = d == NULL;
    w->priority = pod == NULL ? w->priority : pod->priority;
    w->not_before_ms = now_ms + backoff_ms(b, w->tries);
    note_help(w, d, pod);
    if (same_spec && w->reason != NULL && strcmp(w->reason, text) == 0)
        return false;
    mem_free(w->reason);
    w->reason = mem_strdup(text);
    return true;
}

void backlog_note_cycle(struct backlog *b, const char *key, uint64_t ns) { waiting_of(b, key)->cycle_ns = ns; }

struct told *backlog_told(struct backlog *b, const char *key)
{
    return &((struct waiting *)map_get(&b->pods, slice_str(key)))->told;
}

void backlog_count(const struct backlog *b, uint64_t now_ms, size_t *ret_waiting, size_t *ret_delayed)
{
    struct map_entry *e;
    *ret_waiting = *ret_delayed = 0;
    for (size_t at = 0; (e = map_next(&b->pods, &at)) != NULL;) {
        const struct waiting *w = e->value;
        *ret_waiting += !w->woken;
        *ret_delayed += w->woken && w->not_before_ms > now_ms;
    }
}

uint64_t backlog_delay_ms(const struct backlog *b, const char *key, uint64_t now_ms)
{
    const struct waiting *w = map_get(&b->pods, slice_str(key));
    return w != NULL && w->not_before_ms > now_ms ? w->not_before_ms - now_ms : 0;
}

static void changed(struct backlog *b, enum sort sort, struct slice name)
{
    const uint64_t hash = hash_of(sort, name);
    if (b->pods.size > 0)
        map_put(&b->storage, slice_of(&hash, sizeof hash), b);
}

void backlog_claim_changed(struct backlog *b, const struct object *claim) { changed(b, CLAIM, slice_str(claim->key)); }

void backlog_resource_claim_changed(struct backlog *b, const struct object *claim)
{
    changed(b, RESOURCE_CLAIM, slice_str(claim->key));
}

void backlog_class_changed(struct backlog *b, const struct object *class) { changed(b, CLASS, class->name); }

void backlog_capacity_changed(struct backlog *b, const struct object *capacity)
{
    static const char *const path[] = {"storageClassName"};
    struct slice class = {0};
    if (json_pick(bytes_slice(capacity->json), path, 1, &class, NULL) == 0)
        changed(b, CLASS, json_unquoted(class));
}

void backlog_volume_changed(struct backlog *b, const struct object *old, const struct object *new)
{
    const struct object *volume = new != NULL ? new : old;
    if (b->pods.size == 0)
        return;
    changed(b, VOLUME, volume->name);
    SCOPED_TEXT char *claim = storage_claim_of(volume);
    if (claim != NULL) {
        changed(b, CLAIM, slice_str(claim));
    } else if (new != NULL) {
        SCOPED_DOC struct json_doc *d = json_doc_new();
        changed(b, CLASS, storage_class_name(object_tree(new, d)));
    }
}

void backlog_given_back(struct backlog *b, const struct pod_info *pod)
{
    b->room = true;
    b->devices |= pod->devices != NULL;
    for (size_t i = 0; i < pod->claim_count; i++)
        changed(b, CLASS, pod->claims[i].facts.class);
}

static bool is_helped(const struct backlog *b, const struct waiting *w)
{
    if ((b->room && w->room) || (b->nodes && w->nodes) || (b->pods_came && w->newcomers) || (b->devices && w->devices))
        return true;
    for (size_t i = 0; b->storage.size > 0 && i < w->storage_count; i++)
        if (map_get(&b->storage, slice_of(&w->storage[i], sizeof w->storage[i])) != NULL)
            return true;
    return false;
}

static int by_turn(const void *a, const void *b)
{
    const struct waiting *x = (*(struct map_entry *const *)a)->value, *y = (*(struct map_entry *const *)b)->value;
    if (x->priority != y->priority)
        return x->priority > y->priority ? -1 : 1;
    return (x->arrival > y->arrival) - (x->arrival < y->arrival);
}

static void enqueue(struct backlog *b, const struct map_entry *e, struct workqueue *q, uint64_t now_ms)
{
    struct waiting *w = e->value;
    if (w->not_before_ms > now_ms && !w->erred && rate_limit_allows(&b->early, now_ms, EARLY_EVERY_MS, EARLY_BURST)) {
        rate_limit_count(&b->early, now_ms, MAX(w->cycle_ns * EARLY_TIME_FACTOR / 1000000, (uint64_t)EARLY_EVERY_MS));
        w->not_before_ms = now_ms;
    }

    w->woken = true;
    workqueue_rank(q, map_key(e), w->priority);
    if (w->not_before_ms > now_ms)
        workqueue_add_after(q, map_key(e), w->not_before_ms - now_ms);
    else
        workqueue_add(q, map_key(e));
}

size_t backlog_wake(struct backlog *b, bool all, struct workqueue *q, uint64_t now_ms)
{
    struct map_entry *e, **helped = mem_alloc((b->pods.size + 1) * sizeof(struct map_entry *));
    size_t count = 0, woken = 0;
    for (size_t at = 0; (e = map_next(&b->pods, &at)) != NULL;) {
        const struct waiting *w = e->value;
        if (!all && !is_helped(b, w))
            continue;
        woken += !w->woken;
        helped[count++] = e;
    }

    qsort(helped, count, sizeof(struct map_entry *), by_turn);
    for (size_t i = 0; i < count; i++)
        enqueue(b, helped[i], q, now_ms);
    mem_free(helped);

    b->room = b->nodes = b->pods_came = b->devices = false;
    map_release(&b->storage);
    return woken;
}

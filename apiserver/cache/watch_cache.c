/*   loading ──page──▶ loading ──last page──▶ live ──store compacted past us──▶ loading
 *
 *   dormant ──somebody waits──▶ loading        live ──unused for DORMANT_AFTER_MS──▶ dormant      (kind.cached_on_demand)
 *
 *   live or loading ──a value cannot be decrypted──▶ paused ──its key is readable or gone──▶ live or loading again
 *
 * Loading lists the prefix page by page at one revision; live follows the store's watch from the next one. Events go into a ring; `sequence` numbers them, so a watcher is one number.
 *
 * A new list is collected beside the objects, and replaces them in one step.
 *
 * Freshness: a linearizable read of the store tells revision R; the watch's progress tells that all events up to P were
 * delivered. The cache may answer when its revision is R or more. The read usually brings P along; else P is asked for. */
#include "common/base.h"

#include "apiserver/cache/cache_feed.h"
#include "apiserver/cache/fanout.h"
#include "apiserver/cache/kept_items.h"
#include "apiserver/cache/ordered.h"
#include "apiserver/cache/watcher_index.h"
#include "apiserver/cache/stored.h"
#include "apiserver/cache/watch_cache.h"
#include "apiserver/cache/written.h"
#include "apiserver/kinds/kinds.h"
#include "apiserver/fields/limits.h"
#include "apiserver/kinds/kinds.h"
#include "common/closing.h"
#include "common/encoding/compressor.h"
#include "common/mem.h"
#include "common/siblings.h"
#include "common/transition.h"

#include <inttypes.h>
#include <stdlib.h>

#define RING_BEGIN 64
#define RING_AGE_MS 300000   /* older events go, so that memory is level after some minutes of a steady load */
#define RING_EVENTS_KEPT 100 /* however old they are, as in Kubernetes */
#define DORMANT_AFTER_MS 600000 /* far longer than a request reads a cache that it has waited for */
#define PACK_SOON_MS 10 /* while the object is still in the CPU's cache */
#define PAUSE_PATIENCE_MS 5000 /* enough for a call of a KMS plugin with the default timeout, and a second one */
#define SHRINK_OBJECTS 8192
#define TAGGED_OBJECTS_USUAL ((size_t)128) /* a node has up to 110 pods by default */
#define PLAIN_BYTES (32 * 1024) /* the first objects stay as they are: a compressor takes more, and most resources have few */
_Static_assert((RING_EVENTS_MAX & (RING_EVENTS_MAX - 1)) == 0 && RING_EVENTS_MAX >= RING_BEGIN, "it doubles up to there");

enum fetch_type { FETCH_PAGE, FETCH_FRESH, FETCH_PAUSED_KEY };

enum pause_state {
    PAUSE_NONE,
    PAUSE_OF_WATCH,  /* the watch will continue after `revision` */
    PAUSE_OF_LIST,   /* it will list again */
    PAUSE_RELISTING, /* that list has met no such value yet */
};

struct fetch {
    struct store_call call;
    struct watch_cache *cache;
    struct list link;
    struct deferred over; /* the library still owns the call's arena when done runs */
    enum fetch_type type;
};

#define FOREIGN_BYTES_MAX (32 * 1024 * 1024) /* of events that wait for the conversion webhook; with more the cache is filled anew */

struct watch_cache {
    struct env *env;
    struct store_client *store;
    const struct kind *kind;
    char *prefix, *prefix_end; /* "/registry/pods/", "/registry/pods0" */
    bool live;                 /* the watch is on; objects are whole */
    bool watching;             /* on_closed is due */
    int64_t revision; /* everything up to it is in; 0: the objects are unknown */
    int64_t asked_for; /* the revision that progress was last requested for */
    struct kv_span span;
    int64_t changed;  /* of the newest event, or of the initial list */
    struct ordered objects, listed; /* listed: so far, while loading */
    struct map damaged, listed_damaged;
    int64_t damaged_changed; /* the revision at which `damaged` last changed */
    uint64_t changes;
    struct written written;
    struct cache_event **ring;
    size_t ring_capacity; /* a power of two; grows up to RING_EVENTS_MAX */
    uint64_t head, tail; /* events are tail … head-1 */
    size_t ring_bytes;
    int64_t *events_room;
    int64_t floor; /* events after it are in the ring */
    struct store_watch watch;
    struct timer retry, again; /* again: the progress asked for was older than what someone waits for */
    struct buf page_key;
    int64_t page_revision;
    struct list watchers, waiting, wanting; /* wanting: for the next freshness read */
    struct watcher_index watcher_index;               /* further watchers */
    struct fanout *fanout;                  /* one of the watchers; NULL: no netproxy watches */
    struct list reading;                    /* the freshness read in flight serves them */
    bool fresh_in_flight;
    struct list fetching;
    size_t fetches;
    struct compressor *compressor; /* NULL: there were too few bytes so far */
    size_t plain_bytes;
    struct timer pack;
    uint64_t packed;       /* events before it, and their objects, are compressed */
    struct opened *opened; /* for callers who have their `json` until they return */
    struct cache_feed *feed; /* of a foreign kind: everything comes through it; NULL: straight */
    struct err trouble;      /* code 0: none */
    enum pause_state paused;
    struct cache_pause pause; /* the present or last one */
    int64_t resumed_at;       /* the store's revision when its watch last continued after a pause */
    bool overrun;            /* too much waits there: the watch ends */
    bool on_demand, dormant; /* dormant: it holds nothing, and its watch has ended or is about to */
    struct timer unused;
    struct cache_wait before_cut;
    size_t counted; /* objects in the store, as last heard while it was not live */
    struct closing close;
};

struct opened {
    struct loop *loop;
    struct deferred over;
    struct cached **objects;
    size_t count, capacity;
};

static void load(struct watch_cache *c);
static void lose_watchers(struct watch_cache *c);
static void ask_fresh(struct watch_cache *c);

bool watch_cache_asks(const struct watch_cache *c) { return c->fresh_in_flight; }
bool watch_cache_synced(const struct watch_cache *c) { return c->live; }
int64_t watch_cache_revision(const struct watch_cache *c) { return c->revision; }
struct kv_span watch_cache_span(const struct watch_cache *c) { return c->span; }
int64_t watch_cache_changed(const struct watch_cache *c) { return c->changed; }
uint64_t watch_cache_changes(const struct watch_cache *c) { return c->changes; }
size_t watch_cache_count(const struct watch_cache *c) { return c->objects.count; }

struct fanout **watch_cache_fanout(struct watch_cache *c) { return &c->fanout; }

bool watch_cache_on_demand(const struct watch_cache *c) { return c->on_demand; }
size_t watch_cache_stored(const struct watch_cache *c) { return c->live || !c->on_demand ? c->objects.count : c->counted; }
void watch_cache_counted(struct watch_cache *c, size_t stored) { c->counted = stored; }

static void opened_over(struct deferred *d)
{
    struct opened *all = container_of(d, struct opened, over);
    for (size_t i = 0; i < all->count; i++) {
        cached_close(all->objects[i]);
        cached_unref(all->objects[i]);
    }
    all->count = 0;
}

static struct cached *open_object(const struct watch_cache *c, struct cached *o)
{
    struct opened *all = c->opened;
    if (o->json != NULL)
        return o;
    o->json = cached_json(o);
    if (all->count == all->capacity) {
        all->capacity = MAX(all->capacity * 2, (size_t)16);
        all->objects = mem_realloc(all->objects, all->capacity * sizeof(struct cached *));
    }
    all->objects[all->count++] = cached_ref(o);
    loop_defer(all->loop, &all->over);
    return o;
}

static struct cached *find(const struct watch_cache *c, struct slice key)
{
    bool found;
    struct ordered_place p = ordered_find(&c->objects, key, &found);
    return found ? ordered_next(&c->objects, &p) : NULL;
}

enum cache_result watch_cache_get(const struct watch_cache *c, struct slice key, struct cached **ret)
{
    struct cached *o = c->revision == 0 ? NULL : find(c, key);
    *ret = o == NULL ? NULL : open_object(c, o);
    return c->revision == 0 ? CACHE_UNKNOWN : o == NULL ? CACHE_ABSENT : CACHE_FOUND;
}

bool watch_cache_key_changed(const struct watch_cache *c, struct slice key, int64_t revision, int64_t as_of)
{
    if (as_of >= c->changed)
        return false;
    const struct cached *o = find(c, key);
    return as_of < c->damaged_changed || revision != (o == NULL ? 0 : o->revision);
}

/* Takes the reference of `o`; returns the object replaced, or NULL, as a reference of the caller's. */
static struct cached *put_object(struct watch_cache *c, struct cached *o)
{
    c->changes++;
    return ordered_put(&c->objects, o);
}

static struct cached *remove_object(struct watch_cache *c, struct slice key)
{
    struct cached *old = ordered_remove(&c->objects, key);
    c->changes += old != NULL;
    return old;
}

static void frames_drop(struct cache_event *e)
{
    for (size_t t = 0; e->frames != NULL && t < EVENT_TYPES; t++) {
        for (size_t f = 0; f < EVENT_FORMATS; f++)
            bytes_unref(e->frames->of[t][f]);
    }
    mem_free(e->frames);
    e->frames = NULL;
}

static void event_free(struct cache_event *e)
{
    frames_drop(e);
    cached_unref(e->object);
    cached_unref(e->previous);
    mem_free(e);
}

#define CACHED_BYTES 512 /* of an object beside its text, about */

static size_t bytes_of(const struct cached *o) { return o->json_size + CACHED_BYTES; }

/* What only the ring holds: itself, and states that the objects are in no longer. */
static size_t held_by(const struct cache_event *e)
{
    return sizeof *e + (e->previous == NULL ? 0 : bytes_of(e->previous)) + (e->is_delete ? bytes_of(e->object) : 0);
}

static struct cache_event **ring_slot(const struct watch_cache *c, uint64_t sequence)
{
    return &c->ring[sequence & (c->ring_capacity - 1)];
}

bool watch_cache_range_changed(const struct watch_cache *c, struct slice namespace, int64_t as_of)
{
    if (as_of < c->floor || as_of < c->damaged_changed)
        return true;
    for (uint64_t i = c->head; i > c->tail && (*ring_slot(c, i - 1))->revision > as_of; i--)
        if (namespace.size == 0 || slice_equal((*ring_slot(c, i - 1))->object->namespace, namespace))
            return true;
    return false;
}

/* Most resources hardly ever change, and there may be a thousand of them. */
static void grow_ring(struct watch_cache *c)
{
    struct watch_cache old = *c;
    c->ring_capacity *= 2;
    c->ring = mem_zalloc(c->ring_capacity * sizeof(struct cache_event *));
    for (uint64_t i = c->tail; i < c->head; i++)
        *ring_slot(c, i) = *ring_slot(&old, i);
    mem_free(old.ring);
}

static void pack_object(struct watch_cache *c, struct cached *o)
{
    if (c->compressor == NULL && (c->plain_bytes += o->json_size) > PLAIN_BYTES)
        c->compressor = compressor_new();
    if (c->compressor != NULL)
        cached_pack(o, c->compressor);
}

/* All who watch have most likely had it. Whoever comes later, as after a short break, reads what is compressed. */
static void pack_event(struct watch_cache *c, struct cache_event *e)
{
    frames_drop(e);
    pack_object(c, e->object);
    if (e->previous != NULL) {
        pack_object(c, e->previous);
        kept_items_drop(e->previous);
    }
}

static uint64_t first_unread(const struct watch_cache *c)
{
    uint64_t sequence = c->head;
    for (const struct list *node = c->watchers.next; node != &c->watchers; node = node->next)
        sequence = MIN(sequence, container_of(node, struct cache_watcher, link)->sequence);
    return sequence;
}

static void pack_fire(struct timer *t)
{
    struct watch_cache *c = container_of(t, struct watch_cache, pack);
    uint64_t now = clock_monotonic_ms(&c->env->clock), pause = PACK_SOON_MS;
    const uint64_t unread = first_unread(c);
    for (int i = 0; i < PACK_EVENTS && c->packed < c->head; i++) {
        struct cache_event *e = *ring_slot(c, c->packed);
        if (c->packed >= unread && e->seen_ms + PACK_AFTER_MS > now) {
            pause = PACK_PAUSE_MS;
            break;
        }
        pack_event(c, e);
        c->packed++;
    }
    if (c->packed < c->head)
        loop_timer_start(&c->env->loop, &c->pack, pause);
}

static void ring_charge(struct watch_cache *c, int64_t bytes)
{
    c->ring_bytes += (size_t)bytes;
    *c->events_room -= bytes;
}

static void drop_oldest(struct watch_cache *c)
{
    if (c->packed == c->tail)
        pack_event(c, *ring_slot(c, c->packed++)); /* its object stays */
    struct cache_event *e = *ring_slot(c, c->tail);
    *ring_slot(c, c->tail) = NULL;
    ring_charge(c, -(int64_t)held_by(e));
    c->floor = e->revision;
    c->tail++;
    event_free(e);
}

static bool ring_is_over(const struct watch_cache *c, uint64_t now_ms)
{
    if (c->head == c->tail)
        return false;
    const uint64_t age_ms = now_ms - (*ring_slot(c, c->tail))->seen_ms;
    const bool stale = age_ms > RING_FRESH_MS;
    if (age_ms > RING_AGE_MS && (c->head - c->tail > RING_EVENTS_KEPT || c->kind == &kind_secret))
        return true;
    if ((int64_t)c->ring_bytes > *c->events_room) /* the largest rings give way first, so a quiet one keeps its events */
        return true;
    return c->head - c->tail == RING_EVENTS_MAX || c->ring_bytes > (stale ? RING_BYTES_KEPT : RING_BYTES_MAX);
}

static void trim_ring(struct watch_cache *c)
{
    uint64_t now = clock_monotonic_ms(&c->env->clock);
    while (ring_is_over(c, now))
        drop_oldest(c);
}

static void push_event(struct watch_cache *c, struct cache_event *e)
{
    e->seen_ms = clock_monotonic_ms(&c->env->clock);
    e->signature = watcher_index_signature(e->object) | watcher_index_signature(e->previous);
    trim_ring(c);
    if (c->head - c->tail == c->ring_capacity)
        grow_ring(c);
    watcher_index_wake(&c->watcher_index, e->object, c->head, &c->watchers);
    if (e->previous != NULL)
        watcher_index_wake(&c->watcher_index, e->previous, c->head, &c->watchers);
    *ring_slot(c, c->head++) = e;
    ring_charge(c, (int64_t)held_by(e));
    if (!timer_armed(&c->pack))
        loop_timer_start(&c->env->loop, &c->pack, PACK_SOON_MS);
}

static void clear_listed(struct watch_cache *c)
{
    ordered_clear(&c->listed);
    MAP_RELEASE_WITH(&c->listed_damaged, bytes_unref);
    c->listed_damaged = (struct map){0};
}

static void forget_events(struct watch_cache *c)
{
    c->packed = c->head; /* in vain now */
    while (c->tail < c->head)
        drop_oldest(c);
}

static void clear(struct watch_cache *c)
{
    ordered_clear(&c->objects);
    MAP_RELEASE_WITH(&c->damaged, bytes_unref);
    c->damaged = (struct map){0};
    c->changes++;
    forget_events(c);
}

static struct slice key_of(const struct watch_cache *c, struct slice key)
{
    return slice_from(key, MIN(c->span.key.size, key.size));
}

/* Each of several processes has only some of the watchers. Compressing soon saves memory, and finds the object still in
 * the CPU's cache. */
void watch_cache_share(struct watch_cache *c, struct siblings *s)
{
    c->written.board = siblings_board(s, "written");
}

void watch_cache_wrote(struct watch_cache *c, struct slice stored)
{
    if (c->live)
        written_add(&c->written, stored);
}

const struct map *watch_cache_damaged(const struct watch_cache *c) { return &c->damaged; }

bool watch_cache_has_checked(const struct watch_cache *c, struct slice key, int64_t revision)
{
    const struct cached *o = find(c, key);
    return o != NULL && o->revision == revision && o->verbatim;
}

/* A stored value that cannot be read must not stop the rest; it is logged and left out. */
static struct cached *ingest(struct watch_cache *c, const struct kv *kv, struct map *damaged)
{
    struct cached *o;
    struct err why;
    int (*make)(const struct kind *, struct slice, struct slice, int64_t, bool, struct cached **, struct err *) =
        c->feed != NULL ? cached_new_converted : cached_new;
    if (make(c->kind, key_of(c, kv->key), kv->value, kv->mod_revision, written_has(&c->written, kv->value), &o, &why) == 0)
        return o;
    const struct slice key = key_of(c, kv->key);
    SCOPED_TEXT char *text = stored_key_text(c->kind, key);
    log_error(c->env->log, "unreadable object in the store", "key=%s why=\"%s\"", text, why.message);
    bytes_unref(map_put(damaged, key, bytes_new(key)));
    return NULL;
}

static void wait_finish(struct cache_wait *w, int status)
{
    list_remove(&w->link);
    loop_timer_stop(&w->cache->env->loop, &w->timer);
    w->status = status;
    loop_defer(&w->cache->env->loop, &w->now);
}

static void release_waits(struct watch_cache *c)
{
    if (!c->live)
        return;
    LIST_FOR_EACH(node, &c->waiting)
    {
        struct cache_wait *w = container_of(node, struct cache_wait, link);
        if (w->revision <= c->revision)
            wait_finish(w, 0);
    }
}

static void moved(struct watch_cache *c)
{
    release_waits(c);
    LIST_FOR_EACH(node, &c->watchers)
    {
        struct cache_watcher *w = container_of(node, struct cache_watcher, link);
        w->wake(w);
    }
}

static struct cache_event *apply_event(struct watch_cache *c, const struct kv_event *e)
{
    struct cache_event *event = NULL;
    struct bytes *was_damaged = c->damaged.size > 0 ? map_remove(&c->damaged, key_of(c, e->kv.key)) : NULL;
    struct cached *o = e->is_delete ? NULL : ingest(c, &e->kv, &c->damaged);
    if (was_damaged != NULL || (o == NULL && !e->is_delete)) {
        c->damaged_changed = e->kv.mod_revision;
        c->changes++;
        bytes_unref(was_damaged);
    }
    if (o == NULL) {
        struct cached *old = remove_object(c, key_of(c, e->kv.key)), *last = NULL;
        if (old == NULL)
            return NULL;
        SCOPED(buf_release) struct buf text = {0};
        struct bytes *json = cached_json(old);
        /* The last state under the deletion's revision: the one place where a held object is made anew. */
        unsplice_revision(bytes_slice(json), &text);
        bytes_unref(json);
        (void)cached_new_converted(c->kind, cached_key(old), buf_slice(&text), e->kv.mod_revision, true, &last,
                                   NULL); /* NULL: left out */
        event = NEW(struct cache_event);
        *event = (struct cache_event){
            .object = last == NULL ? cached_ref(old) : last, .previous = old, .is_delete = true, .is_damage = !e->is_delete};
    } else {
        event = NEW(struct cache_event);
        event->object = cached_ref(o);
        event->previous = put_object(c, o);
    }
    event->revision = e->kv.mod_revision;
    return event;
}

static void take_events(struct watch_cache *c, int64_t revision, const struct kv_event *events, size_t n)
{
    bool has_healed = false;
    for (size_t i = 0; i < n; i++) {
        const size_t damaged = c->damaged.size;
        struct cache_event *e = apply_event(c, &events[i]);
        if (e != NULL)
            push_event(c, e);
        has_healed |= c->damaged.size < damaged;
        c->changed = MAX(c->changed, events[i].kv.mod_revision);
    }
    c->revision = MAX(c->revision, revision);
    if (has_healed) { /* watchers have kept a version that this cache lacks, so no event can lead on from it */
        forget_events(c);
        c->floor = c->changed;
        lose_watchers(c);
    }
    moved(c);
}

/* --- values that cannot be decrypted --- */

const struct cache_pause *watch_cache_paused(const struct watch_cache *c) { return c->paused == PAUSE_NONE ? NULL : &c->pause; }

bool watch_cache_has_backlog(const struct watch_cache *c) { return c->paused != PAUSE_NONE || c->revision < c->resumed_at; }

bool watch_cache_decode(const struct watch_cache *c, const struct kv *kv, struct cached **ret)
{
    struct err why;
    if (c->feed != NULL || stored_is_encrypted(kv->value))
        return false;

    if (cached_new(c->kind, key_of(c, kv->key), kv->value, kv->mod_revision, false, ret, &why) != 0)
        *ret = NULL;
    return true;
}

static bool pause_is_long(const struct watch_cache *c)
{
    return c->paused != PAUSE_NONE && clock_monotonic_ms(&c->env->clock) - c->pause.since_ms >= PAUSE_PATIENCE_MS;
}

/* Called only at each retry, because some callers wait again at once. */
static void fail_paused_waits(struct watch_cache *c)
{
    while (pause_is_long(c) && !list_empty(&c->waiting))
        wait_finish(LIST_FIRST(&c->waiting, struct cache_wait, link), ERR_INTERNAL);
}

static void pause_begin(struct watch_cache *c, const struct kv *kv, enum pause_state state)
{
    c->paused = state;
    if (kv->mod_revision == c->pause.revision && slice_equal(kv->key, buf_slice(&c->pause.key)))
        return;

    c->pause.revision = kv->mod_revision;
    c->pause.since_ms = clock_monotonic_ms(&c->env->clock);
    buf_reset(&c->pause.key);
    buf_append_slice(&c->pause.key, kv->key);
    stored_explain_encrypted(c->kind, kv->value, &c->pause.why);

    SCOPED_TEXT char *text = stored_key_text(c->kind, key_of(c, kv->key));
    log_error(c->env->log, "a cache waits until a stored value can be decrypted", "key=%s why=\"%s\"", text, c->pause.why.message);
}

void watch_cache_pause(struct watch_cache *c, const struct kv *encrypted)
{
    if (!c->live || c->overrun || c->close.begun)
        return;

    pause_begin(c, encrypted, PAUSE_OF_WATCH);
    c->live = false;
    store_watch_stop(c->store, &c->watch);
    if (c->feed != NULL)
        feed_clear(c->feed);
}

/* True if the list in progress is void. */
static bool pauses_list(struct watch_cache *c, const struct kv *kvs, size_t n)
{
    const struct kv *encrypted = c->paused == PAUSE_OF_LIST ? NULL : stored_find_encrypted(kvs, n);
    if (encrypted != NULL)
        pause_begin(c, encrypted, PAUSE_OF_LIST);
    return c->paused == PAUSE_OF_LIST;
}

static void paused_watch_closed(struct watch_cache *c)
{
    /* It has continued in vain: the object was replaced or deleted, and only a list gets past its old version. */
    if (pause_is_long(c)) {
        TRANSITION(c->paused, FROM(PAUSE_OF_WATCH), PAUSE_OF_LIST);
        lose_watchers(c);
    }
    loop_timer_start(&c->env->loop, &c->retry, CACHE_RETRY_MS);
}

/* --- the watch and the list --- */

static void on_events(struct store_watch *w, int64_t revision, const struct kv_event *events, size_t n)
{
    struct watch_cache *c = w->data;
    for (size_t i = 0; i < n; i++)
        if (!events[i].is_delete && stored_is_encrypted(events[i].kv.value))
            watch_cache_pause(c, &events[i].kv);
    if (c->close.begun || c->overrun || !c->live)
        return;
    if (c->feed == NULL) {
        take_events(c, revision, events, n);
        return;
    }
    feed_add(c->feed, &(struct feed_batch){.events = (struct kv_event *)(uintptr_t)events, .count = n, .revision = revision});
    c->overrun = c->feed->bytes > FOREIGN_BYTES_MAX;
    if (c->overrun)
        store_watch_stop(c->store, &c->watch);
}

static void on_progress(struct store_watch *w, int64_t revision)
{
    struct watch_cache *c = w->data;
    c->asked_for = 0;
    if (c->close.begun || c->overrun || !c->live)
        return;
    if (c->feed != NULL && !feed_is_idle(c->feed)) { /* it has not come so far yet */
        feed_add(c->feed, &(struct feed_batch){.revision = revision});
        return;
    }
    c->revision = MAX(c->revision, revision);
    trim_ring(c); /* also where nothing comes any more */
    moved(c);
    if (!list_empty(&c->waiting) && !timer_armed(&c->again))
        loop_timer_start(&c->env->loop, &c->again, PROGRESS_AGAIN_MS);
}

bool watch_cache_reach(struct watch_cache *c, int64_t revision)
{
    if (c->revision >= revision || !c->live || c->overrun || c->close.begun)
        return c->revision >= revision;
    if (c->feed == NULL || feed_is_idle(c->feed))
        c->revision = MAX(c->revision, store_watch_revision(&c->watch));
    if (c->revision < revision && c->asked_for != revision) {
        c->asked_for = revision;
        store_watch_progress(c->store, &c->watch);
    }
    return c->revision >= revision;
}

static void again_fire(struct timer *t)
{
    struct watch_cache *c = container_of(t, struct watch_cache, again);
    if (c->live && !list_empty(&c->waiting))
        store_watch_progress(c->store, &c->watch);
}

static void lose_watchers(struct watch_cache *c)
{
    watcher_index_wake(&c->watcher_index, NULL, c->head, &c->watchers);
    LIST_FOR_EACH(node, &c->watchers)
    {
        struct cache_watcher *w = container_of(node, struct cache_watcher, link);
        watch_cache_leave(w);
        w->lost(w, c->revision);
    }
}

void watch_cache_cut(struct watch_cache *c) { lose_watchers(c); }

static void cut_now(struct cache_wait *w, int status UNUSED) { lose_watchers(container_of(w, struct watch_cache, before_cut)); }

void watch_cache_cut_when_fresh(struct watch_cache *c)
{
    c->before_cut.done = cut_now;
    if (c->live && !c->close.begun)
        watch_cache_wait_fresh(c, &c->before_cut);
    else
        lose_watchers(c);
}

static void finish_close(struct watch_cache *c)
{
    if (!c->close.begun || c->watching || c->fetches > 0 || (c->feed != NULL && !feed_is_idle(c->feed)))
        return;
    clear(c);
    clear_listed(c);
    mem_free(c->feed);
    loop_undefer(&c->env->loop, &c->opened->over);
    opened_over(&c->opened->over);
    mem_free(c->opened->objects);
    mem_free(c->opened);
    compressor_free(c->compressor);
    mem_free(c->ring);
    mem_free(c->prefix);
    mem_free(c->prefix_end);
    buf_release(&c->page_key);
    buf_release(&c->pause.key);
    closing_free(c->close, c);
}

static void on_closed(struct store_watch *w, int status, int64_t compact_revision, const struct err *why)
{
    struct watch_cache *c = w->data;
    const bool was_live = c->live;
    c->watching = false;
    c->live = false;
    if (c->close.begun) {
        finish_close(c);
        return;
    }
    if (c->paused == PAUSE_OF_WATCH) {
        paused_watch_closed(c);
        return;
    }
    if (!was_live) { /* it was stopped for lack of use */
        if (!c->dormant)
            load(c);
        return;
    }
    log_warn(c->env->log, "the watch of the store was closed; listing again",
             "resource=%s code=%d compacted=%" PRId64 " why=\"%s\"", c->kind->plural, status, compact_revision,
             why == NULL ? "" : why->message);
    lose_watchers(c);
    if (c->feed != NULL)
        feed_clear(c->feed);
    load(c);
}

static void follow_store(struct watch_cache *c)
{
    c->watch =
        (struct store_watch){.on_events = on_events, .on_progress = on_progress, .on_closed = on_closed, .data = c};
    struct store_watch_options o = {
        .span = c->span,
        .start_revision = c->revision + 1,
        .progress_ms = STORE_PROGRESS_MS,
    };
    c->watching = true;
    c->live = true;
    c->paused = PAUSE_NONE;
    c->asked_for = 0;
    store_watch_start(c->store, &c->watch, &o);
    log_info(c->env->log, "cache synced", "resource=%s objects=%zu revision=%" PRId64, c->kind->plural, c->objects.count,
             c->revision);
    moved(c);
    if (!list_empty(&c->waiting) || watch_cache_has_backlog(c))
        store_watch_progress(c->store, &c->watch);
}

static void start_watch(struct watch_cache *c)
{
    clear(c);
    c->objects = c->listed;
    c->damaged = c->listed_damaged;
    c->listed = (struct ordered){0};
    c->listed_damaged = (struct map){0};
    c->revision = c->floor = c->changed = c->damaged_changed = c->page_revision;
    follow_store(c);
}

static void paused_key_read(struct watch_cache *c, const struct store_call *call, int status)
{
    const struct kv *encrypted = status != 0 ? NULL : stored_find_encrypted(call->range.kvs, call->range.kv_count);
    if (encrypted != NULL) /* its key may have decrypted other values since */
        stored_explain_encrypted(c->kind, encrypted->value, &c->pause.why);
    if (status != 0 || encrypted != NULL) {
        fail_paused_waits(c);
        loop_timer_start(&c->env->loop, &c->retry, CACHE_RETRY_MS);
    } else if (c->paused == PAUSE_OF_WATCH) {
        c->resumed_at = call->header.revision;
        follow_store(c);
    } else {
        TRANSITION(c->paused, FROM(PAUSE_OF_LIST), PAUSE_RELISTING);
        load(c);
    }
}

static void fetch_over(struct deferred *d)
{
    struct fetch *f = container_of(d, struct fetch, over);
    struct watch_cache *c = f->cache;
    mem_free(f);
    c->fetches--;
    finish_close(c);
}

static void fetch_page(struct watch_cache *c);

static void take(struct watch_cache *c, const struct kv *kvs, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        struct cached *o = ingest(c, &kvs[i], &c->listed_damaged);
        if (o == NULL)
            continue;
        struct cached *old = find(c, cached_key(o));
        if (old != NULL && old->revision == o->revision && old->json_size == o->json_size) { /* both lists share it */
            cached_unref(o);
            o = cached_ref(old);
        }
        pack_object(c, o);
        cached_unref(ordered_put(&c->listed, o));
    }
}

/* `last`: key of the page's last object, empty when it has none. */
static void page_over(struct watch_cache *c, bool more, struct slice last)
{
    if (!more || last.size == 0) {
        start_watch(c);
        return;
    }
    buf_reset(&c->page_key);
    buf_append_slice(&c->page_key, last);
    buf_append_char(&c->page_key, '\0'); /* the smallest key behind it */
    fetch_page(c);
}

static void feed_page(struct watch_cache *c, const struct kv_range_result *page)
{
    struct kv_event *events = mem_zalloc((page->kv_count + 1) * sizeof *events);
    struct slice last = page->kv_count == 0 ? (struct slice){NULL, 0} : page->kvs[page->kv_count - 1].key;
    for (size_t i = 0; i < page->kv_count; i++)
        events[i].kv = page->kvs[i];
    buf_reset(&c->page_key);
    buf_append_slice(&c->page_key, last);
    feed_add(c->feed, &(struct feed_batch){.events = events, .count = page->kv_count, .is_page = true, .more = page->more});
    mem_free(events);
}

static void page_done(struct watch_cache *c, struct store_call *call, int status, const struct err *why)
{
    if (c->on_demand && (status == ERR_COMPACTED || status == ERR_FUTURE_REVISION)) { /* a watcher named the revision */
        loop_timer_start(&c->env->loop, &c->retry, 0);
        return;
    }
    if (status != 0) {
        log_warn(c->env->log, "cannot list the store yet", "resource=%s why=\"%s\"", c->kind->plural,
                 why == NULL ? "" : why->message);
        loop_timer_start(&c->env->loop, &c->retry, CACHE_RETRY_MS);
        return;
    }
    if (pauses_list(c, call->range.kvs, call->range.kv_count)) {
        clear_listed(c);
        loop_timer_start(&c->env->loop, &c->retry, CACHE_RETRY_MS);
        return;
    }
    if (c->page_revision == 0)
        c->page_revision = call->header.revision;
    if (c->feed != NULL) {
        feed_page(c, &call->range);
        return;
    }
    take(c, call->range.kvs, call->range.kv_count);
    page_over(c, call->range.more, call->range.kv_count == 0 ? (struct slice){NULL, 0} : call->range.kvs[call->range.kv_count - 1].key);
}

/* --- what comes through a webhook --- */

static void feed_take(void *arg, const struct feed_batch *b)
{
    struct watch_cache *c = arg;
    struct buf last = c->page_key;
    c->trouble.code = 0;
    if (!b->is_page) {
        take_events(c, b->revision, b->events, b->count);
        return;
    }
    for (size_t i = 0; i < b->count; i++)
        take(c, &b->events[i].kv, 1);
    c->page_key = (struct buf){0};
    page_over(c, b->more, buf_slice(&last));
    buf_release(&last);
}

/* Who waits for something new is told now, not when his time is over. */
static void feed_trouble(void *arg, const struct err *why)
{
    struct watch_cache *c = arg;
    if (c->trouble.code == 0)
        log_warn(c->env->log, "cannot convert objects", "resource=%s version=%s why=\"%s\"", c->kind->plural, c->kind->version,
                 why->message);
    c->trouble = *why;
    LIST_FOR_EACH(node, &c->waiting)
    wait_finish(container_of(node, struct cache_wait, link), ERR_UNAVAILABLE);
}

static void feed_idle(void *arg) { finish_close(arg); }

const struct err *watch_cache_trouble(const struct watch_cache *c) { return c->trouble.code == 0 ? NULL : &c->trouble; }

static void page_part(struct store_call *call, const struct kv *kvs, size_t n)
{
    struct watch_cache *c = container_of(call, struct fetch, call)->cache;
    if (!c->close.begun && !pauses_list(c, kvs, n))
        take(c, kvs, n);
}

static void fresh_done(struct watch_cache *c, struct store_call *call, int status)
{
    c->fresh_in_flight = false;
    LIST_FOR_EACH(node, &c->reading)
    {
        struct cache_wait *w = container_of(node, struct cache_wait, link);
        if (status != 0) {
            wait_finish(w, status == ERR_CANCELED ? ERR_CANCELED : ERR_UNAVAILABLE);
            continue;
        }
        w->revision = call->header.revision;
        list_remove(&w->link);
        list_push_back(&c->waiting, &w->link);
    }
    if (status == 0 && watch_cache_reach(c, call->header.revision))
        release_waits(c);
    if (!list_empty(&c->wanting))
        ask_fresh(c);
}

static void fetch_done(struct store_call *call, int status, const struct err *why)
{
    struct fetch *f = container_of(call, struct fetch, call);
    struct watch_cache *c = f->cache;
    list_remove(&f->link);
    loop_defer(&c->env->loop, &f->over);
    if (c->close.begun)
        return;
    if (f->type == FETCH_FRESH)
        fresh_done(c, call, status);
    else if (f->type == FETCH_PAUSED_KEY)
        paused_key_read(c, call, status);
    else
        page_done(c, call, status, why);
}

static struct fetch *fetch_new(struct watch_cache *c, enum fetch_type type)
{
    struct fetch *f = NEW(struct fetch);
    f->cache = c;
    f->type = type;
    f->call.done = fetch_done;
    deferred_init(&f->over, fetch_over);
    list_push_back(&c->fetching, &f->link);
    c->fetches++;
    return f;
}

static void fetch_page(struct watch_cache *c)
{
    struct kv_range range = {
        .span = {buf_slice(&c->page_key), slice_str(c->prefix_end)},
        .limit = c->feed != NULL ? CONVERSION_OBJECTS_MAX : CACHE_PAGE_OBJECTS,
        .revision = c->page_revision,
    };
    struct fetch *f = fetch_new(c, FETCH_PAGE);
    f->call.part = c->feed != NULL ? NULL : page_part; /* read in while the store sends the next ones */
    store_range(c->store, &f->call, &range, CACHE_LOAD_MS);
}

/* `revision` 0: the newest. */
static void load_at(struct watch_cache *c, int64_t revision)
{
    clear_listed(c);
    c->overrun = false;
    c->page_revision = revision;
    buf_reset(&c->page_key);
    buf_append_str(&c->page_key, c->prefix);
    fetch_page(c);
}

static void load(struct watch_cache *c) { load_at(c, 0); }

void watch_cache_demand(struct watch_cache *c, int64_t revision)
{
    if (!c->on_demand || c->close.begun)
        return;
    loop_timer_start(&c->env->loop, &c->unused, DORMANT_AFTER_MS);
    if (c->dormant && !c->watching) /* else when the old watch has ended */
        load_at(c, revision);
    c->dormant = false;
}

/* A large cache is freed in pieces. */
static void unused_fire(struct timer *t)
{
    struct watch_cache *c = container_of(t, struct watch_cache, unused);
    if (!c->dormant && (!c->live || !list_empty(&c->watchers) || c->watcher_index.groups.size > 0)) {
        loop_timer_start(&c->env->loop, &c->unused, DORMANT_AFTER_MS);
        return;
    }
    if (!c->dormant) {
        c->counted = c->objects.count;
        c->dormant = true;
        c->revision = 0;
        c->live = false;
        store_watch_stop(c->store, &c->watch);
    }
    if (ordered_shrink(&c->objects, SHRINK_OBJECTS))
        loop_timer_start(&c->env->loop, &c->unused, 1);
    else
        clear(c);
}

static void retry_fire(struct timer *t)
{
    struct watch_cache *c = container_of(t, struct watch_cache, retry);
    const struct kv_range paused_key = {.span = {.key = buf_slice(&c->pause.key)}};
    if (c->paused == PAUSE_OF_WATCH || c->paused == PAUSE_OF_LIST)
        store_range(c->store, &fetch_new(c, FETCH_PAUSED_KEY)->call, &paused_key, STORE_TIMEOUT_MS);
    else
        load(c);
}

struct watch_cache *watch_cache_new_foreign(struct env *env, struct store_client *store, const struct kind *k,
                                            const struct converter *by, int64_t *events_room)
{
    struct watch_cache *c = NEW(struct watch_cache);
    c->env = env;
    c->store = store;
    c->kind = k;
    c->prefix = mem_printf("/registry/%s/", k->storage_prefix);
    c->prefix_end = mem_printf("/registry/%s0", k->storage_prefix); /* '0' follows '/' */
    c->span = (struct kv_span){slice_str(c->prefix), slice_str(c->prefix_end)};
    c->written.prefix = c->span.key;
    c->events_room = events_room;
    c->ring_capacity = RING_BEGIN;
    c->ring = mem_zalloc(RING_BEGIN * sizeof(struct cache_event *));
    list_init(&c->watchers);
    list_init(&c->waiting);
    list_init(&c->wanting);
    list_init(&c->reading);
    list_init(&c->fetching);
    timer_init(&c->retry, retry_fire);
    timer_init(&c->again, again_fire);
    timer_init(&c->pack, pack_fire);
    timer_init(&c->unused, unused_fire);
    c->on_demand = c->dormant = kinds_stored(k)->cached_on_demand;
    c->opened = NEW(struct opened);
    c->opened->loop = &env->loop;
    deferred_init(&c->opened->over, opened_over);
    if (by != NULL) {
        c->feed = NEW(struct cache_feed);
        *c->feed = (struct cache_feed){
            .env = env, .kind = k, .by = *by, .take = feed_take, .trouble = feed_trouble, .idle = feed_idle, .arg = c};
        feed_init(c->feed);
    }
    if (!c->dormant)
        load(c);
    return c;
}

void watch_cache_close(struct watch_cache *c, void (*closed)(void *arg), void *arg)
{
    ASSERT(!c->close.begun);
    closing_begin(&c->close, closed, arg);
    watch_cache_wait_cancel(&c->before_cut);
    lose_watchers(c);
    loop_timer_stop(&c->env->loop, &c->retry);
    loop_timer_stop(&c->env->loop, &c->again);
    loop_timer_stop(&c->env->loop, &c->pack);
    loop_timer_stop(&c->env->loop, &c->unused);
    LIST_FOR_EACH(node, &c->fetching)
    store_cancel(c->store, &container_of(node, struct fetch, link)->call);
    if (c->feed != NULL)
        feed_clear(c->feed);
    if (c->live && !c->overrun)
        store_watch_stop(c->store, &c->watch);
    finish_close(c);
}

static void wait_timeout(struct timer *t)
{
    struct cache_wait *w = container_of(t, struct cache_wait, timer);
    wait_finish(w, w->cache->paused != PAUSE_NONE ? ERR_INTERNAL : ERR_TIMEOUT);
}

static void wait_now(struct deferred *d)
{
    struct cache_wait *w = container_of(d, struct cache_wait, now);
    w->cache = NULL; /* it may go before who has waited */
    w->done(w, w->status);
}

static void wait_init(struct watch_cache *c, struct cache_wait *w, uint64_t timeout_ms)
{
    watch_cache_demand(c, 0);
    w->cache = c;
    list_init(&w->link);
    timer_init(&w->timer, wait_timeout);
    deferred_init(&w->now, wait_now);
    loop_timer_start(&c->env->loop, &w->timer, timeout_ms);
}

void watch_cache_wait(struct watch_cache *c, struct cache_wait *w, int64_t revision, uint64_t timeout_ms)
{
    wait_init(c, w, timeout_ms);
    w->revision = revision;
    list_push_back(&c->waiting, &w->link);
    if (watch_cache_reach(c, revision))
        release_waits(c);
}

static void ask_fresh(struct watch_cache *c)
{
    struct kv_range range = {.span = {slice_str(c->prefix), {NULL, 0}}, .count_only = true};
    list_splice(&c->reading, &c->wanting);
    c->fresh_in_flight = true;
    store_range(c->store, &fetch_new(c, FETCH_FRESH)->call, &range, STORE_TIMEOUT_MS);
}

/* One read serves all who came before it was sent; who comes later waits for the next. */
void watch_cache_wait_fresh(struct watch_cache *c, struct cache_wait *w)
{
    wait_init(c, w, FRESH_WAIT_MS);
    list_push_back(&c->wanting, &w->link);
    if (!c->fresh_in_flight)
        ask_fresh(c);
}

void watch_cache_wait_cancel(struct cache_wait *w)
{
    if (w->cache == NULL)
        return;
    list_remove(&w->link);
    loop_timer_stop(&w->cache->env->loop, &w->timer);
    loop_undefer(&w->cache->env->loop, &w->now);
    w->cache = NULL; /* it may be freed before the next call */
}

/* Where the objects lie that can be selected, and how many: keys of one namespace stand together ("ns/" up to "ns0"), and
 * one that is asked for by name is found at once. */
static size_t span_of(const struct watch_cache *c, const struct selection *s, struct ordered_place *ret)
{
    struct buf bound = {0};
    bool found;
    size_t count = c->objects.count;
    const char *name = selector_required(&s->fields, "metadata.name");
    *ret = (struct ordered_place){0, 0};
    if (count == 0)
        return 0;
    if (s->namespace.size > 0) {
        buf_append_slice(&bound, s->namespace);
        buf_append_char(&bound, '/');
    }
    if (name != NULL && (s->namespace.size > 0 || !c->kind->namespaced)) {
        buf_append_str(&bound, name);
        *ret = ordered_find(&c->objects, buf_slice(&bound), &found);
        count = found ? 1 : 0;
    } else if (s->namespace.size > 0) {
        *ret = ordered_find(&c->objects, buf_slice(&bound), &found);
        bound.data[bound.size - 1] = '0'; /* '0' follows '/' */
        struct ordered_place end = ordered_find(&c->objects, buf_slice(&bound), &found);
        count = ordered_rank(&c->objects, end) - ordered_rank(&c->objects, *ret);
    }
    buf_release(&bound);
    return count;
}

size_t watch_cache_count_in(const struct watch_cache *c, struct slice namespace)
{
    const struct selection all = {.namespace = namespace};
    struct ordered_place from;
    return span_of(c, &all, &from);
}

/* Leaves out what stands before `start`. */
static size_t begin_at(const struct watch_cache *c, struct slice start, struct ordered_place *from, size_t most)
{
    bool found;
    const struct ordered_place p = ordered_find(&c->objects, start, &found);
    const size_t passed = ordered_rank(&c->objects, p), before = ordered_rank(&c->objects, *from);
    if (passed <= before)
        return most;
    *from = p;
    return most - MIN(most, passed - before);
}

/* The value that the selection requires of the field that ordered.h tags. NULL: any. */
static const char *tagged_value(const struct kind *k, const struct selection *s)
{
    const char *label = k->selectable == NULL ? NULL : k->selectable[0].label;
    return label == NULL ? NULL : selector_required(&s->fields, label);
}

bool watch_cache_select(const struct watch_cache *c, const struct selection *s, struct slice start, size_t limit,
                        struct cache_page *ret)
{
    struct ordered_place at;
    if (c->revision == 0) {
        *ret = (struct cache_page){.count = 0};
        return false;
    }
    size_t most = span_of(c, s, &at);
    if (start.size > 0)
        most = begin_at(c, start, &at, most);

    const char *value = tagged_value(c->kind, s);
    const uint64_t tag = value == NULL ? 0 : ordered_tag(slice_str(value));
    size_t capacity = MIN(most, value != NULL ? TAGGED_OBJECTS_USUAL : limit > 0 ? limit : most);
    *ret = (struct cache_page){.objects = mem_alloc(capacity * sizeof(struct cached *))};
    for (; most > 0 && ret->next == NULL; most--) {
        if (value != NULL)
            most -= ordered_skip(&c->objects, &at, tag, most - 1);
        struct cached *o = ordered_next(&c->objects, &at);
        if (!selection_matches(s, c->kind, o))
            continue;
        if (limit > 0 && ret->count == limit) {
            ret->next = o;
            ret->rest = most;
        } else {
            ARRAY_GROW(ret->objects, ret->count, capacity, 1);
            ret->objects[ret->count++] = cached_ref(o);
        }
    }
    return true;
}

bool watch_cache_page(const struct watch_cache *c, const struct selection *s, struct slice start, size_t limit,
                      struct cache_page *ret)
{
    const bool known = watch_cache_select(c, s, start, limit, ret);
    for (size_t i = 0; i < ret->count; i++)
        open_object(c, ret->objects[i]);
    return known;
}

void cache_page_release(struct cache_page *page)
{
    for (size_t i = 0; i < page->count; i++)
        cached_unref(page->objects[i]);
    mem_free(page->objects);
}

bool watch_cache_remembers(struct watch_cache *c, int64_t revision)
{
    if (c->kind == &kind_secret) /* otherwise only a new event trims the ring */
        trim_ring(c);
    return revision >= c->floor;
}

int watch_cache_join(struct watch_cache *c, struct cache_watcher *w, int64_t revision, struct err *reterr)
{
    list_init(&w->link);
    if ((!c->live && c->paused != PAUSE_OF_WATCH) || !watch_cache_remembers(c, revision))
        return err_set(reterr, ERR_EXPIRED, "too old resource version: %" PRId64 " (%" PRId64 ")", revision, c->floor);
    uint64_t low = c->tail, high = c->head;
    while (low < high) {
        uint64_t middle = low + (high - low) / 2;
        if ((*ring_slot(c, middle))->revision <= revision)
            low = middle + 1;
        else
            high = middle;
    }
    w->sequence = low;
    w->after = revision; /* may be one that this cache has not come to yet */
    list_push_back(&c->watchers, &w->link);
    return 0;
}

void watch_cache_leave(struct cache_watcher *w)
{
    list_remove(&w->link);
    watcher_index_leave(w);
}

void watch_cache_narrow(struct watch_cache *c, struct cache_watcher *w, const struct selection *s)
{
    ASSERT(w->group == NULL && !list_empty(&w->link));
    watcher_index_join(&c->watcher_index, w, c->kind, s);
}

bool watch_cache_has_read_all(const struct watch_cache *c, const struct cache_watcher *w)
{
    if (w->is_asleep || w->sequence == c->head)
        return true;
    return w->sequence >= c->tail && (*ring_slot(c, c->head - 1))->revision <= w->after;
}

struct cache_event *watch_cache_next(struct watch_cache *c, struct cache_watcher *w, bool *ret_lost)
{
    *ret_lost = !w->is_asleep && w->sequence < c->tail;
    if (w->is_asleep)
        return NULL;
    const uint64_t wanted = w->group != NULL ? w->signature : 0;
    while (!*ret_lost && w->sequence != c->head) {
        struct cache_event *e = *ring_slot(c, w->sequence++);
        if (e->revision > w->after && (e->signature & wanted) == wanted)
            return e;
    }
    if (!*ret_lost && w->group != NULL)
        watcher_index_rest(w);
    return NULL;
}

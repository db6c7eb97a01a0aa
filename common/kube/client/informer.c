#include "common/base.h"

#include "common/closing.h"
#include "common/encoding/compressor.h"
#include "common/encoding/json_scan.h"
#include "common/kube/client/informer.h"
#include "common/kube/client/elect_signs.h"
#include "common/kube/client/informer_accept.h"
#include "common/kube/client/informer_catch_up.h"
#include "common/kube/client/reduce.h"
#include "common/kube/client/seen_versions.h"
#include "common/kube/client/share.h"
#include "common/mem.h"
#include "common/transition.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define INFORMER_PAGE 200 /* objects of a first page */
#define INFORMER_PAGE_MAX 4000
#define INFORMER_PAGE_BYTES (1024 * 1024)         /* what later ones aim at */
#define INFORMER_PAGE_BYTES_MAX (4 * 1024 * 1024) /* a longer one is asked for again in smaller ones */
#ifdef KEELSON_SLOW_CHECKS
#define PLAIN_OBJECTS_MAX 0 /* so that tests meet packed objects */
#else
#define PLAIN_OBJECTS_MAX 256 /* so few do not pay for a compressor's tables */
#endif
#define INFORMER_RETRY_MIN_MS 100
#define INFORMER_RETRY_MAX_MS 5000
#define INFORMER_STEP_MIN 512     /* changes of a list that are applied in one iteration, however long they take */
#define INFORMER_FIRST_ATTEMPTS 3 /* of a first list that may fall back to a replica's cache */
#define INFORMER_ACCEPT_MS 2000   /* a watch that catches up and is not accepted in this time gives way to a list */
#define INFORMER_BOOKMARK_MS 500  /* so does an accepted one that is silent for this time */
#define INFORMER_OUTAGES_MAX 2    /* such lists that fail before it does */

/*  listing ──▶ sweeping ──▶ replacing ──▶ watching ──▶ pausing ──▶ watching (resume from the last version)
 *     ▲                                                   └──────▶ listing  (the version is too old, or a list failed)
 *
 * listing: the next page is on its way while one is taken in, a share of each turn. A synced informer only stages what
 * differs. sweeping: it notes the keys that no page had. replacing: both are applied to the cache.
 * From any of them it may go over to fed, and from there to pausing. fed: filling until all was fed that there is.
 */
enum informer_state {
    INFORMER_LISTING,
    INFORMER_SWEEPING,
    INFORMER_REPLACING,
    INFORMER_WATCHING,
    INFORMER_PAUSING,
    INFORMER_FILLING,
    INFORMER_FED,
    INFORMER_CLOSING
};

struct informer {
    struct kube_client *client;
    struct env *env;
    struct informer_options options;
    char *path, *selectors; /* selectors: "&fieldSelector=…", encoded */
    const char *accept;     /* NULL: by the options */
    struct cache cache;
    struct seen_versions seen; /* of objects that have passed */
    enum informer_state state;
    bool synced, relist, absent;
    bool failing, holds; /* holds: `replacing` was called with true */
    unsigned outages;    /* lists that found the store unavailable */
    uint64_t watched_ms; /* when the last watch began */
    void (*interrupted)(void *arg); /* may be NULL */
    struct buf staged;   /* pointers to the list's new and changed objects, in its order */
    struct buf missing;  /* keys that it lacks, each with its NUL */
    size_t staged_at, missing_at; /* bytes that are applied */
    char *version;                     /* all up to it was seen */
    char *list_version, *continuation; /* of the list under way; the next page's, NULL: there is none */
    unsigned retry_ms;
    unsigned limit;     /* objects of the next page */
    uint32_t list;      /* the list under way */
    struct buf arrived; /* a page that waits; empty: none */
    struct buf page;    /* the one being taken in */
    struct slice items; /* of `page` */
    size_t at;          /* in `items`, or in the cache when sweeping */
    size_t seen_at;     /* in `seen`, after the cache */
    struct buf kept;    /* what is kept of the object at hand */
    struct compressor *compressor; /* NULL: objects are not packed yet */
    struct deferred work;
    struct kube_call call;
    struct kube_stream stream;
    struct timer pause;
    uint64_t wanted;            /* the version of informer_catch_up */
    void (*reached)(void *arg); /* NULL: no version is awaited */
    struct timer patience;      /* runs during a watch that catches up */
    bool hurries;               /* the next pause is skipped */
    struct deferred closed_turn;
    bool busy; /* a call or a stream is open */
    struct closing close;
};

static void set_text(char **text, struct slice value)
{
    mem_free(*text);
    *text = value.size == 0 ? NULL : mem_slice_dup(value);
}

static void remember_version(struct informer *i, struct slice version)
{
    if (version.size > 0)
        set_text(&i->version, version);
}

static void report(struct informer *i, struct object *old, struct object *new)
{
    if (i->options.changed != NULL)
        i->options.changed(i->options.arg, old, new);
}

static void set_failing(struct informer *i, bool failing)
{
    struct kube_informer_counts *counts = kube_client_informers(i->client);
    if (!i->options.optional)
        counts->failing = counts->failing - i->failing + failing;
    i->failing = failing;
}

static void set_holding(struct informer *i, bool holds)
{
    if (i->holds == holds)
        return;
    i->holds = holds;
    if (i->options.replacing != NULL && i->state != INFORMER_CLOSING)
        i->options.replacing(i->options.arg, holds);
}

/* Marks the cached object of this key as part of the current list. True if it has this version already. */
static bool mark_listed(struct informer *i, struct object *old, const struct object *o)
{
    if (old == NULL)
        return seen_versions_again(&i->seen, o, i->list);
    old->list = i->list;
    return strcmp(old->resource_version, o->resource_version) == 0 && strcmp(old->uid, o->uid) == 0;
}

/* Takes the reference to `o`. */
static void upsert(struct informer *i, struct object *o)
{
    struct object *old = cache_get(&i->cache, slice_str(o->key));
    if (mark_listed(i, old, o)) {
        object_unref(o);
        return;
    }
    const bool passes = i->options.passes != NULL && i->options.passes(o);
    object_seen(o, old, (int64_t)clock_monotonic_ms(&i->env->clock) * 1000);
    o->list = i->list;
    if (passes) {
        seen_versions_put(&i->seen, o, i->list);
        old = cache_remove(&i->cache, slice_str(o->key));
    } else {
        (void)seen_versions_remove(&i->seen, slice_str(o->key)); /* most never were there */
        old = cache_put(&i->cache, o);
    }
    report(i, old, o);
    object_unref(old);
    if (passes)
        object_unref(o);
}

static void remove_key(struct informer *i, struct slice key)
{
    struct object *old = cache_remove(&i->cache, key);
    if (old == NULL && seen_versions_remove(&i->seen, key))
        i->options.gone(i->options.arg, key);
    if (old == NULL)
        return;
    report(i, old, NULL);
    object_unref(old);
}

/* Takes the reference to `o`. Before the first list is complete, there is no content to keep. */
static void take_listed(struct informer *i, struct object *o)
{
    if (!i->synced)
        upsert(i, o);
    else if (mark_listed(i, cache_get(&i->cache, slice_str(o->key)), o))
        object_unref(o);
    else
        buf_append(&i->staged, &o, sizeof o);
}

static struct object *next_staged(struct informer *i)
{
    struct object *o = NULL;
    if (i->staged_at < i->staged.size) {
        memcpy(&o, i->staged.data + i->staged_at, sizeof o);
        i->staged_at += sizeof o;
    }
    return o;
}

/* Checks whether the list had one more known key. False: all are checked. */
static bool sweep_next(struct informer *i)
{
    const struct map_entry *e = map_next(&i->cache.objects, &i->at);
    if (e != NULL && ((const struct object *)e->value)->list == i->list)
        return true;
    const struct slice key = e != NULL ? map_key(e) : seen_versions_missing(&i->seen, i->list, &i->seen_at);
    if (key.data == NULL)
        return false;
    buf_append_slice(&i->missing, key);
    buf_append_char(&i->missing, '\0');
    return true;
}

/* Applies one change of the list. False: all are applied. */
static bool replace_next(struct informer *i)
{
    struct object *o = next_staged(i);
    if (o != NULL) {
        upsert(i, o);
        return true;
    }
    if (i->missing_at == i->missing.size)
        return false;
    const struct slice key = slice_str(i->missing.data + i->missing_at);
    i->missing_at += key.size + 1;
    remove_key(i, key);
    return true;
}

static void list_next(struct informer *i);
static void watch(struct informer *i);

static void forget_pages(struct informer *i)
{
    loop_undefer(&i->env->loop, &i->work);
    buf_release(&i->arrived);
    buf_release(&i->page);
    i->items = (struct slice){0};
    for (struct object *o; (o = next_staged(i)) != NULL;)
        object_unref(o);
    buf_release(&i->staged);
    buf_release(&i->missing);
    i->at = i->seen_at = i->staged_at = i->missing_at = 0;
    set_holding(i, false);
}

static void pause_then(struct informer *i, bool relist)
{
    if (i->state == INFORMER_CLOSING)
        return;
    forget_pages(i);
    TRANSITION(i->state, FROM(INFORMER_LISTING, INFORMER_WATCHING), INFORMER_PAUSING);
    i->relist = relist;
    loop_timer_stop(&i->env->loop, &i->patience);
    loop_timer_start(&i->env->loop, &i->pause, i->hurries ? 0 : i->retry_ms);
    i->hurries = false;
    i->retry_ms = MIN(i->retry_ms * 2, (unsigned)INFORMER_RETRY_MAX_MS);
}

static void check_reached(struct informer *i)
{
    void (*reached)(void *arg) = i->reached;
    if (reached == NULL || i->state == INFORMER_CLOSING || !i->synced || informer_version(i) < i->wanted)
        return;
    i->reached = NULL;
    loop_timer_stop(&i->env->loop, &i->patience);
    reached(i->options.arg);
}

static void restart_watch(struct informer *i)
{
    i->hurries = true;
    kube_watch_stop(i->client, &i->stream);
}

static void lose_patience(struct timer *t)
{
    struct informer *i = container_of(t, struct informer, patience);
    i->relist = true;
    restart_watch(i);
}

static void await_bookmark(struct informer *i)
{
    if (timer_armed(&i->patience))
        loop_timer_start(&i->env->loop, &i->patience, INFORMER_BOOKMARK_MS);
}

void informer_catch_up(struct informer *i, uint64_t version, void (*reached)(void *arg))
{
    ASSERT(i->reached == NULL && !informer_is_fed(i));
    i->wanted = version;
    i->reached = reached;
    check_reached(i);
    if (i->reached != NULL && i->state == INFORMER_WATCHING)
        restart_watch(i);
    else if (i->reached != NULL && i->state == INFORMER_PAUSING)
        loop_timer_start(&i->env->loop, &i->pause, 0);
}

static void begin_list(struct informer *i)
{
    TRANSITION(i->state, FROM(INFORMER_LISTING, INFORMER_PAUSING), INFORMER_LISTING);
    i->list++;
    set_text(&i->continuation, (struct slice){0});
    list_next(i);
}

static void pause_over(struct timer *t)
{
    struct informer *i = container_of(t, struct informer, pause);
    if (i->busy) /* what was under way before it was fed has not ended */
        loop_timer_start(&i->env->loop, &i->pause, INFORMER_RETRY_MIN_MS);
    else if (i->relist)
        begin_list(i);
    else
        watch(i);
}

static int read_object(struct informer *i, struct slice text, struct object **ret, struct err *reterr)
{
    if (i->compressor == NULL && i->options.outline != NULL && i->cache.objects.size + 1 > PLAIN_OBJECTS_MAX)
        i->compressor = compressor_new();
    return i->compressor != NULL ? outline_object(i->options.outline, i->compressor, text, &i->kept, ret, reterr)
                                 : reduce_object(i->options.reduce, text, &i->kept, ret, reterr);
}

static void is_whole(struct informer *i)
{
    if (i->synced)
        return;
    i->synced = true;
    if (i->options.synced != NULL)
        i->options.synced(i->options.arg);
}

static void finish_list(struct informer *i)
{
    forget_pages(i);
    buf_release(&i->kept);
    remember_version(i, slice_str(i->list_version));
    i->retry_ms = INFORMER_RETRY_MIN_MS;
    is_whole(i);
    check_reached(i);
    if (i->state != INFORMER_CLOSING)
        watch(i);
}

static void replace(struct informer *i)
{
    struct share share = share_begin(i->env);
    for (size_t n = 1; i->state == INFORMER_REPLACING && replace_next(i); n++)
        if ((i->holds || n >= INFORMER_STEP_MIN) && share_is_over(&share) && i->state == INFORMER_REPLACING) {
            set_holding(i, true);
            loop_defer(&i->env->loop, &i->work);
            return;
        }
    if (i->state == INFORMER_REPLACING)
        finish_list(i);
}

static void sweep(struct informer *i)
{
    struct share share = share_begin(i->env);
    while (sweep_next(i))
        if (share_is_over(&share)) {
            loop_defer(&i->env->loop, &i->work);
            return;
        }
    TRANSITION(i->state, FROM(INFORMER_SWEEPING), INFORMER_REPLACING);
    replace(i);
}

/* Takes up the page that has arrived, and asks for the one after it. False when it is no list. */
static bool turn_page(struct informer *i)
{
    static const char *const paths[] = {"items", "metadata.resourceVersion", "metadata.continue"};
    struct slice v[ARRAY_LEN(paths)];
    buf_release(&i->page);
    i->page = i->arrived;
    i->arrived = (struct buf){0};
    if (json_pick(buf_slice(&i->page), paths, ARRAY_LEN(paths), v, NULL) != 0 || v[0].size == 0 || v[1].size < 2)
        return false;
    i->items = v[0];
    i->at = 0;
    set_text(&i->list_version, json_unquoted(v[1]));
    set_text(&i->continuation, json_unquoted(v[2]));
    if (i->continuation != NULL)
        list_next(i);
    return true;
}

static void list_is_bad(struct informer *i, const char *why)
{
    log_warn(i->env->log, "list failed", "path=%s limit=%u reason=\"%s\"", i->path, i->limit, why);
    set_failing(i, true);
    pause_then(i, true);
}

static void take_items(struct informer *i)
{
    struct share share = share_begin(i->env);
    struct slice text;
    while (i->state == INFORMER_LISTING && json_pick_element(i->items, &i->at, &text)) {
        struct object *o;
        if (read_object(i, text, &o, NULL) ==
            0) /* an unnamed item cannot be cached, and never came from an apiserver of ours */
            take_listed(i, o);
        if (share_is_over(&share)) {
            loop_defer(&i->env->loop, &i->work);
            return;
        }
    }
    if (i->state != INFORMER_LISTING)
        return;
    i->items = (struct slice){0};
    if (i->arrived.size > 0 && !turn_page(i)) {
        list_is_bad(i, "no list");
    } else if (i->items.size > 0) {
        loop_defer(&i->env->loop, &i->work);
    } else if (!i->busy) {
        TRANSITION(i->state, FROM(INFORMER_LISTING), INFORMER_SWEEPING);
        i->at = 0;
        loop_defer(&i->env->loop, &i->work);
    }
}

static void work(struct deferred *d)
{
    struct informer *i = container_of(d, struct informer, work);
    if (i->state == INFORMER_LISTING)
        take_items(i);
    else if (i->state == INFORMER_SWEEPING)
        sweep(i);
    else if (i->state == INFORMER_REPLACING)
        replace(i);
}

static void end_if_closing(struct informer *i)
{
    if (i->state == INFORMER_CLOSING && !i->busy)
        loop_defer(&i->env->loop, &i->closed_turn);
}

/* The next page is as large as it may be, by what this one weighs. */
static void judge_size(struct informer *i, size_t bytes)
{
    uint64_t fits = (uint64_t)i->limit * INFORMER_PAGE_BYTES / (bytes + 1);
    i->limit = (unsigned)MAX(MIN(MIN(fits, (uint64_t)i->limit * 4), (uint64_t)INFORMER_PAGE_MAX), (uint64_t)1);
}

static bool is_unserved(const struct informer *i, int status)
{
    return i->options.absent != NULL && (status == ERR_NOT_FOUND || status == ERR_FORBIDDEN);
}

static void await_resource(struct informer *i, const struct err *why)
{
    i->retry_ms = INFORMER_RETRY_MAX_MS;
    pause_then(i, true);
    if (i->absent || i->synced)
        return;
    i->absent = true;
    log_info(i->env->log, "resource is not served yet", "path=%s reason=\"%s\"", i->path, why->message);
    i->options.absent(i->options.arg);
}

static void listed(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct informer *i = call->data;
    i->busy = false;
    i->outages += status == ERR_UNAVAILABLE || status == ERR_TIMEOUT;
    if (i->state != INFORMER_LISTING) {
        end_if_closing(i);
    } else if ((status == ERR_TOO_LARGE || status == ERR_TIMEOUT) && i->limit > 1) {
        set_failing(i, status == ERR_TIMEOUT);
        i->limit = MAX(i->limit / 8, 1u);
        log_info(i->env->log, "list page is too large or too slow, retrying with a smaller limit", "path=%s next_limit=%u", i->path, i->limit);
        list_next(i);
    } else if (is_unserved(i, status)) {
        await_resource(i, why);
    } else if (status != 0 || body.size == 0) {
        list_is_bad(i, status != 0 ? why->message : "nothing came");
    } else {
        set_failing(i, false);
        judge_size(i, body.size);
        i->arrived = *call->answer;
        *call->answer = (struct buf){0};
        loop_defer(&i->env->loop, &i->work);
    }
}

/* A replica's cache may be older than what this process, or the one before it, has acted on. It is only better than
 * nothing: a netproxy that starts while the store is unavailable must still serve. */
static void list_next(struct informer *i)
{
    const bool may_fall_back = !i->options.newest && !i->synced && i->list_version == NULL;
    struct buf path = {0};
    buf_printf(&path, "%s?limit=%u%s", i->path, i->limit, i->selectors);
    if (i->continuation != NULL) {
        buf_append_str(&path, "&continue=");
        http_percent_encode(slice_str(i->continuation), &path);
    } else if (may_fall_back && i->outages >= INFORMER_OUTAGES_MAX) {
        buf_append_str(&path, "&resourceVersion=0");
    }
    i->busy = true;
    i->call = (struct kube_call){
        .done = listed,
        .data = i,
        .accept = i->options.metadata_only ? KUBE_METADATA_LIST : i->accept,
        .body_bytes_max = i->limit > 1 ? INFORMER_PAGE_BYTES_MAX : 0,
        .gives_up = i->limit > 1,
        .attempts_max = may_fall_back ? INFORMER_FIRST_ATTEMPTS : 0,
    };
    kube_get(i->client, &i->call, path.data);
    buf_release(&path);
}

static void take_object(struct informer *i, struct slice text, bool deleted)
{
    struct object *o;
    struct err why;
    if (read_object(i, text, &o, &why) != 0) {
        log_warn(i->env->log, "watch sent an invalid object", "path=%s reason=\"%s\"", i->path, why.message);
        return;
    }
    remember_version(i, slice_str(o->resource_version));
    if (deleted) {
        remove_key(i, slice_str(o->key));
        object_unref(o);
    } else {
        upsert(i, o);
    }
}

static void event(struct kube_stream *s, struct slice type, struct slice text)
{
    static const char *const paths[] = {"metadata.resourceVersion", "code"};
    struct informer *i = s->data;
    struct slice v[ARRAY_LEN(paths)];
    if (!slice_is(type, "ERROR"))
        i->retry_ms = INFORMER_RETRY_MIN_MS;
    if (slice_is(type, "ADDED") || slice_is(type, "MODIFIED") || slice_is(type, "DELETED")) {
        take_object(i, text, slice_is(type, "DELETED"));
    } else if (json_pick(text, paths, ARRAY_LEN(paths), v, NULL) != 0) {
        log_warn(i->env->log, "watch sent an invalid object", "path=%s type=%.*s", i->path, SLICE_ARGS(type));
    } else if (slice_is(type, "BOOKMARK")) {
        remember_version(i, json_unquoted(v[0]));
    } else if (slice_is(type, "ERROR")) {
        i->relist = slice_is(v[1], "410");
        set_failing(i, !i->relist);
        kube_watch_stop(i->client, s);
    }
    check_reached(i);
    await_bookmark(i);
}

static void watch_accepted(struct kube_stream *s)
{
    set_failing(s->data, false);
    await_bookmark(s->data);
}

static void watch_closed(struct kube_stream *s, int status, const struct err *why)
{
    struct informer *i = s->data;
    i->busy = false;
    if (status != 0 && status != ERR_CANCELED && status != ERR_EOF)
        log_info(i->env->log, "watch ended", "path=%s reason=\"%s\"", i->path, why->message);
    if (i->state != INFORMER_WATCHING) {
        end_if_closing(i);
        return;
    }
    if (status != 0 && status != ERR_CANCELED && status != ERR_EXPIRED)
        set_failing(i, true);
    if (clock_monotonic_ms(&i->env->clock) - i->watched_ms >= INFORMER_RETRY_MAX_MS) /* it may have had no event */
        i->retry_ms = INFORMER_RETRY_MIN_MS;
    pause_then(i, i->relist || status == ERR_EXPIRED || is_unserved(i, status));
    if (status != 0 && i->interrupted != NULL)
        i->interrupted(i->options.arg);
}

void informer_on_interruption(struct informer *i, void (*interrupted)(void *arg)) { i->interrupted = interrupted; }

static void watch(struct informer *i)
{
    struct buf path = {0};
    TRANSITION(i->state, FROM(INFORMER_REPLACING, INFORMER_PAUSING), INFORMER_WATCHING);
    i->relist = false;
    i->watched_ms = clock_monotonic_ms(&i->env->clock);
    buf_printf(&path, "%s?watch=true&allowWatchBookmarks=true&timeoutSeconds=%d&resourceVersion=%s%s", i->path,
               300 + (int)random_below(&i->env->random, 300), i->version == NULL ? "0" : i->version, i->selectors);
    if (i->reached != NULL) {
        buf_append_str(&path, "&catchUp=true");
        loop_timer_start(&i->env->loop, &i->patience, INFORMER_ACCEPT_MS);
    }
    i->busy = true;
    i->stream = (struct kube_stream){.on_event = event,
                                     .accepted = watch_accepted,
                                     .closed = watch_closed,
                                     .data = i,
                                     .accept = i->options.metadata_only ? KUBE_METADATA : i->accept};
    kube_watch(i->client, &i->stream, path.data);
    buf_release(&path);
}

static char *encode_selectors(const struct informer_options *o)
{
    struct buf text = {0};
    if (o->field_selector != NULL) {
        buf_append_str(&text, "&fieldSelector=");
        http_percent_encode(slice_str(o->field_selector), &text);
    }
    if (o->label_selector != NULL) {
        buf_append_str(&text, "&labelSelector=");
        http_percent_encode(slice_str(o->label_selector), &text);
    }
    char *selectors = mem_slice_dup(buf_slice(&text));
    buf_release(&text);
    return selectors;
}

/* A large cache goes in pieces, too. */
static void informer_free(struct deferred *d)
{
    struct informer *i = container_of(d, struct informer, closed_turn);
    struct share share = share_begin(i->env);
    struct map_entry *e;
    while ((e = map_next(&i->cache.objects, &i->at)) != NULL) {
        const struct object *o = e->value;
        object_unref(cache_remove(&i->cache, slice_str(o->key)));
        if (share_is_over(&share)) {
            loop_defer(&i->env->loop, &i->closed_turn);
            return;
        }
    }
    cache_release(&i->cache);
    seen_versions_release(&i->seen);
    buf_release(&i->kept);
    compressor_free(i->compressor);
    mem_free(i->path);
    mem_free(i->selectors);
    mem_free(i->version);
    mem_free(i->list_version);
    mem_free(i->continuation);
    closing_free(i->close, i);
}

struct informer *informer_new(struct kube_client *c, const struct informer_options *o) { return informer_new_accepting(c, o, NULL); }

struct informer *informer_new_accepting(struct kube_client *c, const struct informer_options *o, const char *accept)
{
    struct informer *i = NEW(struct informer);
    ASSERT(accept == NULL || !o->metadata_only);
    i->accept = accept;
    i->client = c;
    i->env = kube_client_env(c);
    i->options = *o;
    i->cache.indexed = o->indexed;
    i->cache.selects = o->selects;
    i->cache.references = o->references;
    i->path = mem_strdup(o->path);
    i->selectors = encode_selectors(o);
    i->retry_ms = INFORMER_RETRY_MIN_MS;
    i->limit = INFORMER_PAGE;
    kube_client_informers(c)->all += !o->optional;
    timer_init(&i->pause, pause_over);
    timer_init(&i->patience, lose_patience);
    deferred_init(&i->work, work);
    deferred_init(&i->closed_turn, informer_free);
    if (o->fed)
        i->state = INFORMER_FED;
    else
        begin_list(i);
    return i;
}

bool informer_synced(const struct informer *i) { return i->synced; }
bool informer_is_absent(const struct informer *i) { return i->absent; }
struct object *informer_get(const struct informer *i, struct slice key) { return cache_get(&i->cache, key); }

uint64_t informer_version(const struct informer *i)
{
    return i->version == NULL || !i->synced ? 0 : strtoull(i->version, NULL, 10);
}

const struct map *informer_objects(const struct informer *i) { return &i->cache.objects; }
struct cache *informer_cache(struct informer *i) { return &i->cache; }

/* Ends what it has under way. */
static void go_over(struct informer *i, enum informer_state to)
{
    enum informer_state was = i->state;
    i->state = to;
    set_failing(i, false);
    loop_timer_stop(&i->env->loop, &i->pause);
    loop_timer_stop(&i->env->loop, &i->patience);
    forget_pages(i);
    if (was == INFORMER_LISTING && i->busy)
        kube_cancel(i->client, &i->call);
    else if (was == INFORMER_WATCHING && i->busy)
        kube_watch_stop(i->client, &i->stream);
}

bool informer_is_fed(const struct informer *i) { return i->state == INFORMER_FILLING || i->state == INFORMER_FED; }

void informer_feed_begin(struct informer *i)
{
    go_over(i, INFORMER_FILLING);
    i->list++;
}

/* A stream that was resumed may tell again what was told before it broke. */
void informer_feed(struct informer *i, struct slice text, bool deleted)
{
    static const char *const paths[] = {"metadata.resourceVersion"};
    struct slice version;
    struct object *o;
    if (i->state == INFORMER_FILLING && read_object(i, text, &o, NULL) == 0)
        take_listed(i, o);
    else if (i->state == INFORMER_FED && json_pick(text, paths, 1, &version, NULL) == 0 && version.size > 2 &&
             strtoull(version.data + 1, NULL, 10) > informer_version(i))
        take_object(i, text, deleted);
}

/* At once, as the next thing that is fed may be a change; there is something to look for only the second time. */
void informer_feed_whole(struct informer *i)
{
    if (i->state != INFORMER_FILLING)
        return;
    i->state = INFORMER_FED;
    buf_release(&i->kept);
    while (i->list > 1 && sweep_next(i))
        continue;
    while (replace_next(i))
        continue;
    forget_pages(i);
    is_whole(i);
}

void informer_feed_seen(struct informer *i, uint64_t version)
{
    char text[24];
    if (i->state != INFORMER_FED || !i->synced || version <= informer_version(i))
        return;
    (void)snprintf(text, sizeof text, "%" PRIu64, version); /* fits */
    remember_version(i, slice_str(text));
}

void informer_close(struct informer *i, void (*closed)(void *arg), void *arg)
{
    closing_begin(&i->close, closed, arg);
    kube_client_informers(i->client)->all -= !i->options.optional;
    go_over(i, INFORMER_CLOSING);
    end_if_closing(i);
}

/* Streams the metadata of all custom resources: GET /keelson.io/v1/metadata?watch=true. Without it, the garbage
 * collector would need one mostly idle watch for each CRD. Each resource is in one of three lists:
 *
 *   due ──its cache is new enough──▶ ready ──everything is sent──▶ quiet
 *    ▲                                │ ▲──────────an event─────────┘ │
 *    └───────its cache was reset, or its CRD changed──────────────────┘
 *
 * For each resource the stream sends BEGIN, an ADDED for each existing object, WHOLE, and then the changes. GONE means
 * that its CRD was deleted or serves no version. A resource that cannot resume at the client's revision starts again
 * while the others continue, so the client never has to list everything. Objects are read in their storage version, so
 * no webhook is called. */
#include "common/base.h"

#include "apiserver/auth/authz/authz.h"
#include "apiserver/cluster/cluster.h"
#include "apiserver/flow/flow.h"
#include "apiserver/read/heartbeat.h"
#include "apiserver/read/read.h"
#include "apiserver/request/request.h"
#include "common/encoding/json_scan.h"
#include "common/kube/object.h"
#include "common/kube/client/share.h"
#include "common/map.h"
#include "common/mem.h"

#include <inttypes.h>
#include <stdio.h>

#define LOOK_SOON_MS 20 /* CRDs usually arrive in bursts */
#define CACHES_AHEAD 16 /* caches that start to sync while the stream waits for one */

/* The state of one resource in the stream. */
struct sent {
    struct metadata_stream *stream;
    struct list link;             /* entry in `due`, `ready` or `quiet` */
    struct registry_entry *entry; /* the storage version's entry; holds a reference */
    struct cache_watcher watcher; /* joined unless it is due */
    int64_t since;                /* the client has everything up to this revision; 0: nothing */
    uint64_t round;               /* the last scan that saw its CRD */
    bool whole;                   /* only changes remain to be sent; otherwise `initial` comes first */
    struct cached **initial;
    size_t initial_count, initial_next;
};

struct metadata_stream {
    struct api_request *request;
    struct list link; /* entry in the apiserver */
    struct map sent;  /* CRD name → struct sent */
    struct list due, ready, quiet;
    struct sent *waits; /* the first of `due`, whose cache is awaited */
    struct deferred turn;
    struct timer look, bookmark, timeout;
    struct heartbeat heartbeat;
    int64_t least; /* the store's revision at the request; no older cache is read */
    int64_t since; /* the client's revision, for the first scan */
    int64_t all;   /* the revision of the last bookmark; 0: none yet */
    uint64_t timeout_ms, round;
    struct buf scratch;
};

static void forget_initial(struct sent *k)
{
    for (size_t i = k->initial_next; i < k->initial_count; i++)
        cached_unref(k->initial[i]);
    mem_free(k->initial);
    k->initial = NULL;
    k->initial_count = k->initial_next = 0;
}

/* Sends the resource from the beginning, once its cache is synced. */
static void restart(struct sent *k)
{
    forget_initial(k);
    watch_cache_leave(&k->watcher);
    k->whole = false;
    k->since = 0;
    list_remove(&k->link);
    list_push_back(&k->stream->due, &k->link);
}

static void sent_free(struct sent *k)
{
    if (k->stream->waits == k) {
        watch_cache_wait_cancel(&k->stream->request->wait);
        k->stream->waits = NULL;
    }
    forget_initial(k);
    watch_cache_leave(&k->watcher);
    list_remove(&k->link);
    registry_unref(k->entry);
    mem_free(k);
}

void metadata_free(struct metadata_stream *s)
{
    struct map_entry *e;
    if (s == NULL)
        return;
    struct loop *loop = &s->request->api->env->loop;
    loop_undefer(loop, &s->turn);
    loop_timer_stop(loop, &s->look);
    loop_timer_stop(loop, &s->bookmark);
    heartbeat_stop(&s->heartbeat);
    loop_timer_stop(loop, &s->timeout);
    list_remove(&s->link);
    for (size_t i = 0; (e = map_next(&s->sent, &i)) != NULL;)
        sent_free(e->value);
    map_release(&s->sent);
    buf_release(&s->scratch);
    metric_add(s->request->api->count.watches, -1);
    mem_free(s);
}

/* --- output --- */

static void send(struct metadata_stream *s, const struct buf *line)
{
    struct bytes *frame = bytes_new(buf_slice(line));
    http_write(s->request->x, frame);
    bytes_unref(frame);
    metric_add(s->request->api->count.watch_events, 1);
}

/* `metadata`: JSON. */
static void send_line(struct sent *k, const char *type, struct slice metadata)
{
    const struct kind *kind = k->entry->kind;
    SCOPED(buf_release) struct buf line = {0};
    buf_printf(&line,
               "{\"type\":\"%s\",\"object\":{\"resource\":\"%s.%s\",\"kind\":\"%s\",\"apiVersion\":\"%s/%s\","
               "\"metadata\":%.*s}}\n",
               type, kind->plural, kind->group, kind->name, kind->group, kind->version, SLICE_ARGS(metadata));
    send(k->stream, &line);
}

static void send_revision(struct sent *k, const char *type, int64_t revision)
{
    char metadata[64];
    int n = snprintf(metadata, sizeof metadata, "{\"resourceVersion\":\"%" PRId64 "\"}", revision); /* fits */
    send_line(k, type, slice_of(metadata, (size_t)n));
}

static void send_object(struct sent *k, const char *type, const struct cached *o)
{
    static const char *const paths[] = {"metadata"};
    struct slice metadata;
    struct bytes *json = cached_json(o);
    int code = json_pick(bytes_slice(json), paths, 1, &metadata, NULL);
    ASSERT(code == 0 && metadata.size > 0); /* our own bytes, read once already at ingest */
    buf_reset(&k->stream->scratch);
    metadata_without_managers(metadata, &k->stream->scratch);
    send_line(k, type, buf_slice(&k->stream->scratch));
    bytes_unref(json);
}

static void send_bookmark(struct metadata_stream *s)
{
    SCOPED(buf_release) struct buf line = {0};
    buf_printf(
        &line,
        "{\"type\":\"BOOKMARK\",\"object\":{\"kind\":\"PartialObjectMetadata\",\"apiVersion\":\"meta.k8s.io/v1\","
        "\"metadata\":{\"resourceVersion\":\"%" PRId64 "\"}}}\n",
        s->all);
    send(s, &line);
}

/* Sends the next line of one resource. False: nothing is left. */
static bool send_next(struct sent *k)
{
    static const char *const changes[] = {"MODIFIED", "ADDED", "DELETED"};
    struct watch_cache *c = k->entry->cache;
    bool lost;
    if (k->initial_next < k->initial_count) {
        struct cached *o = k->initial[k->initial_next++];
        send_object(k, "ADDED", o);
        cached_unref(o);
        return true;
    }
    if (!k->whole) {
        forget_initial(k);
        k->whole = true;
        send_revision(k, "WHOLE", k->watcher.after);
        return true;
    }
    struct cache_event *e = watch_cache_next(c, &k->watcher, &lost);
    if (lost) { /* the client was too slow, and the cache has dropped events */
        limit_hit(&k->stream->request->api->count.limits, LIMIT_WATCH_RING);
        restart(k);
        loop_timer_start(&k->stream->request->api->env->loop, &k->stream->look, 0);
        return true;
    }
    if (e != NULL && !e->is_damage)
        send_object(k, changes[e->is_delete ? 2 : e->previous == NULL ? 1 : 0], e->object);
    return e != NULL;
}

/* True if everything is sent. `all` is then the revision that was reached. */
static bool complete(struct metadata_stream *s)
{
    int64_t all = definitions_served(s->request->api);
    if (!list_empty(&s->due) || !list_empty(&s->ready) || timer_armed(&s->look))
        return false;
    LIST_FOR_EACH(node, &s->quiet)
    all = MIN(all, watch_cache_revision(container_of(node, struct sent, link)->entry->cache));
    s->all = MAX(s->all, all);
    return s->all > 0;
}

/* Sends for one time slice of each event-loop iteration, while the client keeps reading. */
static void pump(struct metadata_stream *s)
{
    struct api_request *r = s->request;
    struct share share = share_begin(r->api->env);
    while (r->x != NULL && !list_empty(&s->ready) && r->x->pending_bytes < STREAM_WINDOW_BYTES) {
        struct sent *k = LIST_FIRST(&s->ready, struct sent, link);
        if (!send_next(k)) {
            list_remove(&k->link);
            list_push_back(&s->quiet, &k->link);
        }
        if (share_is_over(&share)) {
            loop_defer(&r->api->env->loop, &s->turn);
            return;
        }
    }
    if (r->x != NULL && s->all == 0 && complete(s))
        send_bookmark(s);
}

static void turn(struct deferred *d) { pump(container_of(d, struct metadata_stream, turn)); }

static void drained(struct http_exchange *x)
{
    struct api_request *r = x->data;
    if (r->metadata != NULL)
        loop_defer(&r->api->env->loop, &r->metadata->turn);
}

/* --- resources and their caches --- */

static void wake(struct cache_watcher *w)
{
    struct sent *k = container_of(w, struct sent, watcher);
    list_remove(&k->link);
    list_push_back(&k->stream->ready, &k->link);
    loop_defer(&k->stream->request->api->env->loop, &k->stream->turn);
}

static void lost(struct cache_watcher *w, int64_t oldest)
{
    struct sent *k = container_of(w, struct sent, watcher);
    (void)oldest;
    restart(k);
    /* No delay: the objects of a terminating CRD may vanish soon, and their deletions must be sent. */
    loop_timer_start(&k->stream->request->api->env->loop, &k->stream->look, 0);
}

static void wait_for_next(struct metadata_stream *s);

/* Called when the cache of the first of `due` is new enough. */
static void filled(struct api_request *r, int status)
{
    struct metadata_stream *s = r->metadata;
    struct sent *k = s->waits;
    struct watch_cache *c = k->entry->cache;
    const struct selection everything = {.namespace = {NULL, 0}};
    struct cache_page page;
    s->waits = NULL;
    if (status != 0 || !watch_cache_synced(c)) {
        restart(k); /* after the others */
        loop_timer_start(&r->api->env->loop, &s->look, CACHE_RETRY_MS);
        return;
    }
    k->whole = k->since > 0 && watch_cache_join(c, &k->watcher, k->since, NULL) == 0;
    if (!k->whole) {
        const bool known = watch_cache_select(c, &everything, (struct slice){NULL, 0}, 0, &page);
        k->initial = page.objects;
        k->initial_count = page.count;
        int code = watch_cache_join(c, &k->watcher, watch_cache_revision(c), NULL);
        ASSERT(known && code == 0); /* it is synced */
        send_revision(k, "BEGIN", k->watcher.after);
    }
    wake(&k->watcher);
    wait_for_next(s);
}

static void wait_for_next(struct metadata_stream *s)
{
    struct api_request *r = s->request;
    size_t ahead = 0;
    if (s->waits != NULL || r->x == NULL || r->api->closing || list_empty(&s->due))
        return;
    LIST_FOR_EACH(node, &s->due)
    if (ahead++ < CACHES_AHEAD)
        (void)api_cache(r->api, container_of(node, struct sent, link)->entry); /* starts to sync */
    s->waits = LIST_FIRST(&s->due, struct sent, link);
    request_wait(r, s->waits->entry->cache, s->least, FRESH_WAIT_MS, filled);
}

/* The client's revision applies only to a CRD that has not changed since. */
static int64_t known_since(const struct metadata_stream *s, struct slice definition)
{
    const struct apiserver *a = s->request->api;
    struct cached *o;
    const bool found = watch_cache_get(api_cache_of(a, &kind_customresourcedefinition), definition, &o) == CACHE_FOUND;
    return found && o->revision <= s->since ? s->since : 0;
}

static void see(void *arg, struct slice definition, struct registry_entry *stored)
{
    struct metadata_stream *s = arg;
    struct sent *k = map_get(&s->sent, definition);
    if (k == NULL) {
        k = NEW(struct sent);
        *k = (struct sent){.stream = s, .since = known_since(s, definition), .watcher = {.wake = wake, .lost = lost}};
        list_init(&k->link);
        list_init(&k->watcher.link);
        k->entry = registry_ref(stored);
        list_push_back(&s->due, &k->link);
        (void)map_put(&s->sent, definition, k); /* the key is new */
    } else if (k->entry != stored && k != s->waits) {
        restart(k);
        registry_unref(k->entry);
        k->entry = registry_ref(stored);
    } else if (k->entry != stored) { /* after that wait has completed */
        loop_timer_start(&s->request->api->env->loop, &s->look, LOOK_SOON_MS);
    }
    k->round = s->round;
}

static void look(struct metadata_stream *s)
{
    struct map_entry *e;
    s->round++;
    registry_definitions(s->request->api->registry, see, s);
    s->since = 0;
    for (size_t i = 0; (e = map_next(&s->sent, &i)) != NULL;) {
        struct sent *k = e->value;
        if (k->round == s->round)
            continue;
        send_revision(k, "GONE", definitions_served(s->request->api));
        (void)map_remove(&s->sent, map_key(e)); /* `k` */
        sent_free(k);
    }
    wait_for_next(s);
    loop_defer(&s->request->api->env->loop, &s->turn);
}

static void look_fire(struct timer *t)
{
    struct metadata_stream *s = container_of(t, struct metadata_stream, look);
    if (s->request->x != NULL)
        look(s);
}

void metadata_definitions_changed(struct apiserver *a)
{
    LIST_FOR_EACH(node, &a->metadata_streams)
    {
        struct metadata_stream *s = container_of(node, struct metadata_stream, link);
        if (!timer_armed(&s->look))
            loop_timer_start(&a->env->loop, &s->look, LOOK_SOON_MS);
    }
}

/* --- beginning and end --- */

static void on_bookmark(struct timer *t)
{
    struct metadata_stream *s = container_of(t, struct metadata_stream, bookmark);
    if (s->request->x == NULL)
        return;
    pump(s);
    (void)complete(s); /* if not, the bookmark still shows that the stream is alive */
    send_bookmark(s);
    loop_timer_start(&s->request->api->env->loop, &s->bookmark, s->request->api->bookmark_ms);
}

static void on_timeout(struct timer *t)
{
    struct metadata_stream *s = container_of(t, struct metadata_stream, timeout);
    if (s->request->x == NULL)
        return;
    if (complete(s))
        send_bookmark(s);
    request_end_stream(s->request, true);
}

static void begin(struct api_request *r, int status)
{
    if (status != 0) {
        request_fail_wait(r, status);
        return;
    }
    struct metadata_stream *s = r->metadata;
    const struct watch_cache *definitions = r->api->caches[kinds_index(&kind_customresourcedefinition)];
    struct loop *loop = &r->api->env->loop;
    s->least = watch_cache_revision(definitions);
    if (s->since > s->least)
        s->since = 0; /* the store was restored to an older revision */
    request_begin_stream(r, "application/json");
    heartbeat_start(&s->heartbeat, r);
    flow_leave(r); /* the remaining work is incremental and split into pieces */
    if (r->x == NULL)
        return;
    r->x->drained = drained;
    list_push_back(&r->api->metadata_streams, &s->link);
    loop_timer_start(loop, &s->timeout, s->timeout_ms);
    loop_timer_start(loop, &s->bookmark, r->api->bookmark_ms);
    look(s);
}

static int parameters(struct api_request *r, struct metadata_stream *s)
{
    static const char *const selectors[] = {"fieldSelector", "labelSelector"};
    struct buf text = {0};
    int code = 0;
    for (size_t i = 0; i < ARRAY_LEN(selectors); i++) /* the request was authorized for all objects */
        if (request_query(r, selectors[i], &text) && text.size > 0)
            code =
                failure_set(&r->failure, ERR_BAD_REQUEST, "%s is not supported by the metadata stream", selectors[i]);
    buf_release(&text);
    if (code == 0)
        code = request_query_revision(r, false, &s->since);
    if (code == 0)
        code = request_query_watch_timeout(r, &s->timeout_ms);
    return code;
}

void metadata_begin(struct api_request *r)
{
    if (r->route.verb != ROUTE_WATCH) {
        if (r->route.verb == ROUTE_LIST)
            failure_set(&r->failure, ERR_BAD_REQUEST,
                        "the metadata stream is a watch: add watch=true; it begins with all existing objects");
        else
            failure_generic(&r->failure, ERR_METHOD);
        request_fail(r);
        return;
    }
    if (!authorizer_may_read(r->api->authorizer, &r->user, "list", NULL, SLICE(""), SLICE(""))) {
        request_fail_with(r, ERR_FORBIDDEN,
                          "the stream begins with all objects, so it needs the verb list on all resources");
        return;
    }
    struct metadata_stream *s = r->metadata = NEW(struct metadata_stream);
    s->request = r;
    list_init(&s->link);
    list_init(&s->due);
    list_init(&s->ready);
    list_init(&s->quiet);
    deferred_init(&s->turn, turn);
    timer_init(&s->look, look_fire);
    timer_init(&s->bookmark, on_bookmark);
    timer_init(&s->timeout, on_timeout);
    metric_add(r->api->count.watches, 1);
    if (parameters(r, s) != 0)
        request_fail(r);
    else if (!request_refuse_if_lost(r))
        request_wait_fresh(r, api_cache_of(r->api, &kind_customresourcedefinition), begin);
}

/*   waiting ──cache is new enough──▶ initial ──all current objects written──▶ live ──timeout, too old, client left──▶
 * over
 *
 * A watcher is a cursor over the cache's ring. It writes while the client takes what was written (STREAM_WINDOW_BYTES),
 * and goes on when the exchange has drained; one that falls off the ring gets 410 and ends. A live watch of
 * netproxy's view is a member of a fan-out instead. */
#include "common/base.h"

#include "apiserver/cache/fanout.h"
#include "apiserver/cluster/roll_call.h"
#include "apiserver/flow/flow.h"
#include "apiserver/flow/shares.h"
#include "apiserver/read/heartbeat.h"
#include "apiserver/read/read.h"
#include "apiserver/read/view.h"
#include "apiserver/read/watch_rights.h"
#include "apiserver/request/damaged.h"
#include "apiserver/request/protobuf.h"
#include "apiserver/request/watch_socket.h"
#include "common/encoding/base64.h"
#include "common/encoding/gzip.h"
#include "common/kube/heartbeat.h"
#include "common/kube/object.h"
#include "common/kube/query.h"
#include "common/kube/selector_index.h"
#include "common/mem.h"

#include <inttypes.h>
#include <stdlib.h>

#define FELL_BEHIND "too old resource version: this watch fell behind; list again"
#define KEPT_EVENTS_MIN 64 /* fewer initial events are not worth the memory of kept items */
#define VIEW_WINDOW_BYTES (64 * 1024) /* small, because only unwritten changes are merged */
#define GZIP_PIECE_BYTES (128 * 1024) /* of initial events */

struct watch_stream {
    struct api_request *request;
    struct cache_watcher watcher;
    cached_view_fn *view;        /* NULL: the standard form */
    struct fanout_member member; /* replaces `watcher` for a view */
    struct selection selection;
    struct fair_claim terms;
    struct watch_rights *rights;     /* of a watch of Secrets; may be NULL */
    struct buf namespace;            /* of the selection, once the request's head is gone */
    bool live, bookmarks, described; /* described: a Table's columns were sent */
    bool over_socket;
    bool is_lean;                    /* its events omit managedFields */
    bool catches_up;                 /* a bookmark is due once all that preceded the request is sent */
    struct roll_call *roll_call;     /* started if the client leaves; NULL: none */
    bool from_now;                   /* begins at the newest revision, or at the one of the initial events */
    bool initial_events;             /* begins with what is there */
    bool tells_end;                  /* and tells, with a bookmark, when that was all (KEP-3157) */
    int64_t revision;                /* asked for, then the initial snapshot's */
    int64_t last_sent;               /* highest revision the client knows of; with a view: by a bookmark */
    struct cached **initial;
    size_t initial_count, initial_next;
    struct proto_memo *memo; /* while many initial events are translated; else NULL */
    bool compresses;
    struct gzip_pieces gzip;
    struct buf uncompressed; /* initial events that wait for more */
    struct heartbeat heartbeat;
    struct timer timeout, bookmark;
    uint64_t timeout_ms;
};

static void drop_memo(struct watch_stream *w)
{
    if (w->memo != NULL)
        proto_memo_release(w->memo);
    mem_free(w->memo);
    w->memo = NULL;
}

void watch_stream_free(struct watch_stream *w)
{
    if (w == NULL)
        return;
    struct loop *loop = &w->request->api->env->loop;
    loop_timer_stop(loop, &w->timeout);
    loop_timer_stop(loop, &w->bookmark);
    watch_cache_leave(&w->watcher);
    fanout_leave(&w->member);
    for (size_t i = w->initial_next; i < w->initial_count; i++)
        cached_unref(w->initial[i]);
    mem_free(w->initial);
    drop_memo(w);
    if (w->live && w->roll_call != NULL)
        roll_call_start(w->roll_call);
    heartbeat_stop(&w->heartbeat);
    selection_release(&w->selection);
    fair_leave(&w->terms);
    watch_rights_free(w->rights);
    buf_release(&w->namespace);
    buf_release(&w->uncompressed);
    metric_add(w->request->api->count.watches, -1);
    mem_free(w);
}

static const char *const type_names[] = {
    [EVENT_ADDED] = "ADDED", [EVENT_MODIFIED] = "MODIFIED", [EVENT_DELETED] = "DELETED"};

void watch_frames_make(struct apiserver *a)
{
    struct buf out = {0};
    for (size_t t = 0; t < EVENT_TYPES; t++) {
        buf_reset(&out);
        buf_printf(&out, "{\"type\":\"%s\",\"object\":", type_names[t]);
        a->event_heads[t] = bytes_new(buf_slice(&out));
    }
    a->event_end = bytes_new(SLICE("}\n"));
    buf_release(&out);
}

void watch_frames_free(struct apiserver *a)
{
    for (size_t t = 0; t < EVENT_TYPES; t++)
        bytes_unref(a->event_heads[t]);
    bytes_unref(a->event_end);
}

/* `object` has the watch's format. */
static struct bytes *frame_around(const struct watch_stream *w, const char *type, struct slice object)
{
    if (w->request->accept.protobuf)
        return protobuf_event(type, object, !w->over_socket);

    struct bytes *frame = bytes_alloc(strlen("{\"type\":\"\",\"object\":}\n") + strlen(type) + object.size);
    char *at = stpcpy(stpcpy(stpcpy(frame->data, "{\"type\":\""), type), "\",\"object\":");
    stpcpy(mempcpy(at, object.data, object.size), "}\n");
    return frame;
}

static struct bytes *frame_new(struct watch_stream *w, enum event_type type, struct slice json, bool columns)
{
    struct api_request *r = w->request;
    if (r->accept.format == EVENT_JSON)
        return frame_around(w, type_names[type], json);

    struct buf object = {0};
    format_object(r->route.kind, r->accept.format, json, clock_wall_ms(&r->api->env->clock), columns, &object);
    struct bytes *frame = frame_around(w, type_names[type], buf_slice(&object));
    buf_release(&object);
    return frame;
}

static void write_compressed(struct watch_stream *w, bool is_last)
{
    SCOPED(buf_release) struct buf out = {0};
    if (w->uncompressed.size > 0)
        gzip_piece(&w->gzip, buf_slice(&w->uncompressed), &out);
    if (is_last)
        gzip_pieces_end(&w->gzip, &out);
    buf_release(&w->uncompressed);

    struct bytes *piece = bytes_new(buf_slice(&out));
    http_write(w->request->x, piece);
    bytes_unref(piece);
}

static void write_parts(struct watch_stream *w, struct bytes *const *parts, size_t n)
{
    for (size_t i = 0; w->compresses && i < n; i++)
        buf_append_slice(&w->uncompressed, bytes_slice(parts[i]));

    if (!w->compresses && n == 1)
        http_write(w->request->x, parts[0]);
    else if (!w->compresses)
        http_write_all(w->request->x, parts, n);
    else if (w->initial_next == w->initial_count || w->uncompressed.size >= GZIP_PIECE_BYTES)
        write_compressed(w, false);
}

/* An error or a bookmark, which the metric of events does not count. */
static void send_notice(struct watch_stream *w, const char *type, struct slice object)
{
    struct bytes *frame = frame_around(w, type, object);
    write_parts(w, &frame, 1);
    bytes_unref(frame);
}

static void send(struct watch_stream *w, struct bytes *frame)
{
    write_parts(w, &frame, 1);
    metric_add(w->request->api->count.watch_events, 1);
}

/* An object's own bytes between two that all watches share. */
static void send_shared(struct watch_stream *w, enum event_type type, const struct cached *o)
{
    struct apiserver *a = w->request->api;
    struct bytes *json = cached_json(o);
    struct bytes *const parts[] = {a->event_heads[type], json, a->event_end};
    write_parts(w, parts, ARRAY_LEN(parts));
    bytes_unref(json);
    metric_add(a->count.watch_events, 1);
}

static struct bytes *object_frame(struct watch_stream *w, enum event_type type, const struct cached *o, bool columns)
{
    struct bytes *json = cached_json(o), *frame = frame_new(w, type, bytes_slice(json), columns);
    bytes_unref(json);
    return frame;
}

/* What leaves a selection by a change is told of as it was when it still belonged there, under the change's revision.
 */
static struct bytes *event_frame(struct watch_stream *w, const struct cache_event *e, enum event_type type,
                                 bool columns)
{
    if (type != EVENT_DELETED || e->is_delete)
        return object_frame(w, type, e->object, columns);
    struct buf last = {0};
    struct bytes *previous = cached_json(e->previous);
    restamp_revision(bytes_slice(previous), e->revision, &last);
    bytes_unref(previous);
    struct bytes *frame = frame_new(w, type, buf_slice(&last), columns);
    buf_release(&last);
    return frame;
}

/* The standard form of an addition or a modification needs no frame, so its place is free. */
static void send_lean(struct watch_stream *w, struct cache_event *e, enum event_type type)
{
    if (e->frames == NULL)
        e->frames = NEW(struct event_frames);
    struct bytes **shared = &e->frames->of[type][EVENT_JSON];
    if (*shared == NULL) {
        struct bytes *json = cached_json(e->object);
        struct buf out = {0};
        buf_reserve(&out, json->size + w->request->api->event_heads[type]->size + 2);
        buf_append_slice(&out, bytes_slice(w->request->api->event_heads[type]));
        object_without_managers(bytes_slice(json), &out);
        buf_append_str(&out, "}\n");
        *shared = bytes_new(buf_slice(&out));
        buf_release(&out);
        bytes_unref(json);
    }
    send(w, *shared);
}

/* The index in struct event_frames. */
static enum event_format frame_format(const struct watch_stream *w)
{
    const struct accepted *a = &w->request->accept;
    if (!a->protobuf)
        return a->format;
    return a->format == EVENT_PARTIAL ? EVENT_PROTOBUF_PARTIAL : EVENT_PROTOBUF;
}

/* JSON goes out as the cache holds it. Other forms are framed once per type and format for all watchers. Two frames are
 * not shared: a Table's first event has the columns, and protobuf over a WebSocket has no length. */
static void send_event(struct watch_stream *w, struct cache_event *e, enum event_type type)
{
    const enum event_format format = frame_format(w);
    if ((w->request->accept.table && !w->described) || (w->request->accept.protobuf && w->over_socket)) {
        struct bytes *frame = event_frame(w, e, type, true);
        send(w, frame);
        bytes_unref(frame);
        w->described = true;
        return;
    }
    if (w->is_lean && type != EVENT_DELETED) {
        send_lean(w, e, type);
        return;
    }
    if (format == EVENT_JSON && (type != EVENT_DELETED || e->is_delete)) {
        send_shared(w, type, e->object);
        return;
    }
    if (e->frames == NULL)
        e->frames = NEW(struct event_frames);
    if (e->frames->of[type][format] == NULL)
        e->frames->of[type][format] = event_frame(w, e, type, false);
    send(w, e->frames->of[type][format]);
}

/* Releases `f`. */
static void send_error(struct watch_stream *w, struct failure *f)
{
    struct buf out = {0};
    limit_hit(&w->request->api->count.limits, f->limit);
    status_failure(f, &out);
    out.size--; /* its newline */
    send_notice(w, "ERROR", buf_slice(&out));
    buf_release(&out);
    failure_release(f);
}

static void finish(struct watch_stream *w)
{
    struct loop *loop = &w->request->api->env->loop;
    loop_timer_stop(loop, &w->timeout);
    loop_timer_stop(loop, &w->bookmark);
    watch_cache_leave(&w->watcher);
    fanout_leave(&w->member);
    w->roll_call = NULL;
    if (w->compresses && w->request->x != NULL)
        write_compressed(w, true);
    request_end_stream(w->request, true);
}

/* Initial events are not in the order of their revisions, so a client must not resume after only some of them. A
 * watch-list client knows that from the missing bookmark. */
void watch_stream_end(struct watch_stream *w)
{
    if (w->initial_next < w->initial_count && !w->tells_end) {
        struct failure f = {0};
        failure_set(&f, ERR_EXPIRED, "the watch ended before all existing objects were sent; list again");
        send_error(w, &f);
    }
    finish(w);
}

/* An empty list of what is watched, for clients that build lists from watches without knowing the kind. */
static void append_blueprint(struct watch_stream *w, struct buf *out)
{
    const struct kind *k = w->request->route.kind;
    char version[API_VERSION_MAX];
    struct buf list = {0}, encoded = {0};
    if (w->request->accept.format == EVENT_PARTIAL)
        buf_append_str(&list, "{\"kind\":\"PartialObjectMetadataList\",\"apiVersion\":\"meta.k8s.io/v1\"");
    else
        buf_printf(&list, "{\"kind\":\"%s%s\",\"apiVersion\":\"%s\"", KIND_LIST_ARGS(k), kinds_api_version(k, version));
    buf_append_str(&list, ",\"metadata\":{},\"items\":[]}");
    buf_append_str(out, ",\"kubernetes.io/initial-events-list-blueprint\":\"");
    base64_append(out, buf_slice(w->request->accept.protobuf && protobuf_response(buf_slice(&list), &encoded) ? &encoded : &list));
    buf_release(&encoded);
    buf_append_char(out, '"');
    buf_release(&list);
}

static void bookmark_object(struct watch_stream *w, int64_t revision, bool ends_initial, struct buf *out)
{
    char version[API_VERSION_MAX];
    const struct kind *k = w->request->route.kind;
    bool partial = w->request->accept.format == EVENT_PARTIAL;
    buf_printf(out, "{\"kind\":\"%s\",\"apiVersion\":\"%s\",\"metadata\":{\"resourceVersion\":\"%" PRId64 "\"",
               partial ? "PartialObjectMetadata" : k->name, partial ? "meta.k8s.io/v1" : kinds_api_version(k, version),
               revision);
    if (ends_initial) {
        buf_append_str(out, ",\"annotations\":{\"k8s.io/initial-events-end\":\"true\"");
        if (!w->request->accept.table)
            append_blueprint(w, out);
        buf_append_char(out, '}');
    }
    buf_append_str(out, "}}");
}

/* In a Table, the bookmark is the only row. The row that ends a list always has its metadata, for the annotation. */
static void send_bookmark(struct watch_stream *w, int64_t revision, bool ends_initial)
{
    const struct api_request *r = w->request;
    struct buf object = {0}, out = {0};
    bookmark_object(w, revision, ends_initial, &object);
    if (r->accept.table) {
        format_object(r->route.kind, ends_initial && r->accept.format != EVENT_TABLE_OBJECT ? EVENT_TABLE : r->accept.format,
                      buf_slice(&object), clock_wall_ms(&r->api->env->clock), !w->described, &out);
        w->described = true;
    }
    send_notice(w, "BOOKMARK", buf_slice(r->accept.table ? &out : &object));
    buf_release(&object);
    buf_release(&out);
}

static bool view_has_room(struct fanout_member *m)
{
    const struct http_exchange *x = container_of(m, struct watch_stream, member)->request->x;
    return x != NULL && x->pending_bytes < VIEW_WINDOW_BYTES;
}

/* Sends a bookmark, unless the client has yet to take earlier events. */
static void send_progress(struct watch_stream *w)
{
    const struct watch_cache *c = request_cache(w->request);
    if (!w->live)
        return;
    if (w->view != NULL && view_has_room(&w->member))
        send_bookmark(w, w->last_sent = MAX(fanout_revision(&w->member), w->last_sent), false);
    else if (w->view == NULL && watch_cache_has_read_all(c, &w->watcher))
        send_bookmark(w, w->last_sent = MAX(watch_cache_revision(c), w->last_sent), false);
}

static void cut(struct watch_stream *w, const char *text)
{
    struct failure f = {0};
    metric_add(w->request->api->count.watch_cuts, 1);
    failure_set(&f, ERR_EXPIRED, "%s", text);
    failure_limit(&f, LIMIT_WATCH_RING);
    send_error(w, &f);
    finish(w);
}

static void pump_live(struct watch_stream *w)
{
    struct watch_cache *c = request_cache(w->request);
    while (w->request->x != NULL && w->request->x->pending_bytes < STREAM_WINDOW_BYTES) {
        bool lost;
        enum event_type type;
        struct cache_event *e = watch_cache_next(c, &w->watcher, &lost);
        if (lost) {
            cut(w, FELL_BEHIND);
            return;
        }
        if (e == NULL && w->catches_up) {
            w->catches_up = false;
            send_progress(w);
        }
        if (e == NULL)
            return;
        if (!watch_rights_hold(w->rights)) {
            finish(w);
            return;
        }
        if (event_type_for(e, &w->selection, w->request->route.kind, &type)) {
            send_event(w, e, type);
            w->last_sent = e->revision;
        }
    }
}

static void view_write(struct fanout_member *m, struct bytes *lines, size_t count)
{
    struct api_request *r = container_of(m, struct watch_stream, member)->request;
    http_write(r->x, lines);
    metric_add(r->api->count.watch_events, (int64_t)count);
}

static void view_lost(struct fanout_member *m)
{
    struct watch_stream *w = container_of(m, struct watch_stream, member);
    if (w->request->x != NULL)
        cut(w, FELL_BEHIND);
}

/* Events that a view or a selector omits still fill the ring. With an old revision, the client could not resume. */
static void heartbeat_sent(struct heartbeat *h)
{
    struct watch_stream *w = container_of(h, struct watch_stream, heartbeat);
    if (w->bookmarks && watch_cache_changed(request_cache(w->request)) > w->last_sent)
        send_progress(w);
}

/* The selection's namespace is borrowed from the request's head until then. */
static void keep_namespace(struct watch_stream *w)
{
    buf_append_slice(&w->namespace, w->selection.namespace);
    w->selection.namespace = buf_slice(&w->namespace);
}

static int join(struct watch_stream *w, struct err *reterr)
{
    static const struct fanout_member_ops ops = {view_has_room, view_write, view_lost};
    struct api_request *r = w->request;
    struct watch_cache *c = request_cache(r);
    w->heartbeat.beats = heartbeat_sent;
    if (w->view != NULL) {
        if (w->selection.namespace.size > 0)
            keep_namespace(w);
        w->member.ops = &ops;
        return fanout_join(&w->member, &(struct fanout_options){&r->api->env->loop, c, {r->route.kind, w->view, &w->selection}, w->revision}, reterr);
    }
    const int rv = watch_cache_join(c, &w->watcher, w->revision, reterr);
    if (rv == 0)
        watch_cache_narrow(c, &w->watcher, &w->selection);
    return rv;
}

static void go_live(struct watch_stream *w)
{
    struct err why;
    drop_memo(w);
    if (join(w, &why) != 0) {
        cut(w, why.message);
        return;
    }
    w->live = true;
    flow_leave(w->request); /* what comes now costs as it happens, not as somebody asks */
    /* Who asks was judged, and need not be remembered for as long as the watch lasts. */
    w->request->user = (struct user){0};
    json_doc_free(w->request->doc);
    w->request->doc = NULL;
    w->last_sent = w->revision;
    if (w->tells_end)
        send_bookmark(w, w->revision, true);
    if (w->view == NULL)
        pump_live(w);
}

/* A streaming list in protobuf shares its items with other lists. */
static struct bytes *item_frame(struct watch_stream *w, struct cached *o, size_t *work)
{
    struct api_request *r = w->request;
    const bool partial = r->accept.format == EVENT_PARTIAL;
    const struct kind *k = r->route.kind;
    char *place;

    if (kept_item_exists(o, partial)) {
        struct bytes *frame = protobuf_item_event(k, partial, kept_item_size(o, partial), !w->over_socket, &place);
        kept_item_copy(o, partial, place);
        return frame;
    }

    struct buf item = {0};
    struct bytes *json = cached_json(o);
    protobuf_list_item(k, partial, bytes_slice(json), w->memo, &item);
    bytes_unref(json);
    *work += o->json_size - MIN((size_t)o->json_size, item.size); /* the caller counts what is sent */
    if (w->initial_count >= KEPT_EVENTS_MIN)
        kept_items_add(&r->api->kept_items, k, o, partial, buf_slice(&item));

    struct bytes *frame = protobuf_item_event(k, partial, item.size, !w->over_socket, &place);
    memcpy(place, item.data, item.size);
    buf_release(&item);
    return frame;
}

static void send_initial(struct watch_stream *w, struct cached *o, size_t *work)
{
    struct apiserver *a = w->request->api;
    if (w->view != NULL) {
        struct bytes *const parts[] = {a->event_heads[EVENT_ADDED], cached_view(o, w->view, work), a->event_end};
        http_write_all(w->request->x, parts, ARRAY_LEN(parts));
        metric_add(a->count.watch_events, 1);
        return;
    }
    if (frame_format(w) == EVENT_JSON) {
        send_shared(w, EVENT_ADDED, o);
        return;
    }
    struct bytes *frame = w->request->accept.protobuf
                              ? item_frame(w, o, work)
                              : object_frame(w, EVENT_ADDED, o, w->request->accept.table && !w->described);
    w->described = true;
    send(w, frame);
    bytes_unref(frame);
}

static void pump(struct watch_stream *w);
static void pump_piece(struct api_request *r) { pump(r->watch); }

static void pump(struct watch_stream *w)
{
    struct api_request *r = w->request;
    size_t before = r->x == NULL ? 0 : r->x->pending_bytes, work = 0;
    while (r->x != NULL && w->initial_next < w->initial_count && r->x->pending_bytes < STREAM_WINDOW_BYTES) {
        struct cached *o = w->initial[w->initial_next++];
        send_initial(w, o, &work);
        work += w->compresses ? o->json_size : 0;
        cached_unref(o);
        if (flow_cuts(r) && r->x != NULL && r->x->pending_bytes - before + work >= RESPONSE_CHUNK_BYTES) {
            flow_sends(r, r->x->pending_bytes - before);
            flow_work(r, pump_piece);
            return;
        }
    }
    if (w->request->x == NULL || w->initial_next < w->initial_count)
        return;
    if (!w->live)
        go_live(w);
    else if (w->view != NULL)
        fanout_resume(&w->member);
    else
        pump_live(w);
}

static void wake(struct cache_watcher *watcher)
{
    struct watch_stream *w = container_of(watcher, struct watch_stream, watcher);
    if (w->request->x != NULL)
        pump_live(w);
}

static void lost(struct cache_watcher *watcher, int64_t oldest)
{
    struct watch_stream *w = container_of(watcher, struct watch_stream, watcher);
    (void)oldest;
    if (w->request->x != NULL)
        cut(w, "too old resource version: the server's history was rebuilt; list again");
}

static void drained(struct http_exchange *x)
{
    struct api_request *r = x->data;
    if (r->watch != NULL && r->watch->live)
        pump(r->watch);
    else if (r->watch != NULL)
        flow_work(r, pump_piece);
}

static void on_timeout(struct timer *t)
{
    struct watch_stream *w = container_of(t, struct watch_stream, timeout);
    if (w->request->x == NULL)
        return;
    if (w->bookmarks)
        send_progress(w);
    finish(w);
}

static void on_bookmark(struct timer *t)
{
    struct watch_stream *w = container_of(t, struct watch_stream, bookmark);
    if (w->request->x == NULL)
        return;
    send_progress(w);
    loop_timer_start(&w->request->api->env->loop, &w->bookmark, w->request->api->bookmark_ms);
}

static bool begin_stream(struct watch_stream *w)
{
    struct api_request *r = w->request;
    if (!watch_socket_wanted(r)) {
        /* Views and heartbeats are written elsewhere. Only keelson's own clients ask for them. */
        const struct http_request *q = &r->x->request;
        w->compresses = w->tells_end && w->view == NULL && request_takes_gzip(r) &&
                        http_header_get(q->headers, q->header_count, HEARTBEAT_HEADER).size == 0;
        request_begin_coded(r, r->accept.protobuf ? PROTOBUF_TYPE ";stream=watch" : "application/json", w->compresses);
        heartbeat_start(&w->heartbeat, r);
        return true;
    }
    keep_namespace(w);
    w->over_socket = true;
    return r->accept.protobuf ? watch_socket_begin_bytes(r) : watch_socket_begin(r);
}

static void select_initial(struct watch_stream *w, const struct watch_cache *c)
{
    struct cache_page all;
    const bool known = watch_cache_select(c, &w->selection, (struct slice){NULL, 0}, 0, &all);
    ASSERT(known); /* it was waited for */
    w->initial = all.objects;
    w->initial_count = all.count;
    if (w->request->accept.protobuf && all.count >= KEPT_EVENTS_MIN)
        w->memo = NEW(struct proto_memo);
}

/* As in Kubernetes, a list from a future revision fails inside the stream. */
static void end_too_new(struct watch_stream *w, int64_t newest)
{
    struct failure f = {0};
    if (!begin_stream(w) || w->request->x == NULL)
        return;
    failure_too_new(&f, w->revision, newest);
    send_error(w, &f);
    finish(w);
}

static void begin(struct api_request *r, int status)
{
    struct watch_stream *w = r->watch;
    struct watch_cache *c = request_cache(r);
    struct loop *loop = &r->api->env->loop;
    if (request_refuse_if_lost(r))
        return;
    if (status == ERR_TIMEOUT && watch_cache_synced(c) && w->revision > watch_cache_revision(c)) {
        end_too_new(w, watch_cache_revision(c));
        return;
    }
    if (status != 0) {
        request_fail_wait(r, status);
        return;
    }
    if (w->initial_events && damaged_check_list(r, &w->selection) != 0) {
        request_fail(r);
        return;
    }
    if (w->from_now)
        w->revision = watch_cache_revision(c);
    if (w->initial_events)
        select_initial(w, c);
    if (r->route.kind == &kind_secret)
        w->rights = watch_rights_new(&r->basis);
    if (!begin_stream(w) || r->x == NULL)
        return;
    loop_timer_start(loop, &w->timeout, w->timeout_ms);
    if (w->bookmarks)
        loop_timer_start(loop, &w->bookmark, r->api->bookmark_ms);
    if (w->initial_count == 0)
        pump(w);
    else
        flow_work(r, pump_piece);
}

/* sendInitialEvents and resourceVersionMatch, which go together only. */
static int initial_parameters(struct api_request *r, struct watch_stream *w, bool *ret_given, bool *ret_sends)
{
    struct buf text = {0};
    *ret_given = request_query(r, "sendInitialEvents", &text);
    *ret_sends = query_bool(r->x->request.query, "sendInitialEvents");
    bool has_match = request_query(r, "resourceVersionMatch", &text) && text.size > 0;
    bool not_older = has_match && strcmp(text.data, "NotOlderThan") == 0;
    buf_release(&text);
    if (*ret_given && !not_older)
        return list_options_invalid(r, "resourceVersionMatch",
                                    "sendInitialEvents requires setting resourceVersionMatch to NotOlderThan");
    if (!*ret_given && has_match)
        return list_options_invalid(r, "resourceVersionMatch",
                                    "resourceVersionMatch is forbidden for watch unless sendInitialEvents is provided");
    w->tells_end = *ret_sends && query_bool(r->x->request.query, "allowWatchBookmarks");
    return 0;
}

static int parameters(struct api_request *r, struct watch_stream *w)
{
    bool given, sends;
    int code = initial_parameters(r, w, &given, &sends);
    if (code == 0)
        code = request_selection(r, &w->selection);
    if (code == 0)
        code = request_query_revision(r, true, &w->revision);
    if (code == 0)
        code = request_query_watch_timeout(r, &w->timeout_ms);
    w->from_now = w->revision == 0 || sends;
    w->initial_events = given ? sends : w->revision == 0;
    w->bookmarks = query_bool(r->x->request.query, "allowWatchBookmarks");
    w->catches_up = query_bool(r->x->request.query, "catchUp");
    return code;
}

/* /api/v1/pods/x?watch=1 and /api/v1/watch/…/x: one object is a field selector. */
static int select_name(struct api_request *r, struct watch_stream *w)
{
    struct buf text = {0};
    struct selector one = {0};
    if (r->route.name.size == 0)
        return 0;
    selector_index_free(w->selection.field_index);
    w->selection.field_index = NULL;
    selector_release(&w->selection.fields);
    buf_printf(&text, "metadata.name=%.*s", SLICE_ARGS(r->route.name));
    struct err why;
    int code = selector_parse_fields(buf_slice(&text), &one, &why);
    buf_release(&text);
    w->selection.fields = one;
    return code == 0 ? 0 : failure_from(&r->failure, &why);
}

/* Each event is matched with all watches at once, so their terms are a shared resource. */
static bool take_terms(struct api_request *r, struct watch_stream *w)
{
    const size_t terms = w->selection.labels.count + w->selection.fields.count;
    if (terms <= SELECTOR_TERMS_FEW)
        return true;
    const struct share_holder h = share_holder_of(&r->user);
    fair_join(&r->api->term_shares, h.name, h.percent, &w->terms);
    return fair_grow(&w->terms, terms - SELECTOR_TERMS_FEW);
}

void watch_begin(struct api_request *r)
{
    struct watch_stream *w = NEW(struct watch_stream);
    struct watch_cache *c = request_cache(r);
    struct buf text = {0};
    w->request = r;
    w->view = view_requested(r);
    w->is_lean = view_is_lean(r);
    w->watcher.wake = wake;
    w->watcher.lost = lost;
    list_init(&w->watcher.link);
    timer_init(&w->timeout, on_timeout);
    timer_init(&w->bookmark, on_bookmark);
    r->watch = w;
    r->x->drained = drained;
    metric_add(r->api->count.watches, 1);
    bool any = request_query(r, "resourceVersion", &text) && strcmp(text.data, "0") == 0;
    buf_release(&text);
    if (parameters(r, w) != 0 || select_name(r, w) != 0) {
        request_fail(r);
        return;
    }
    if (request_refuse_if_lost(r))
        return;
    if (!take_terms(r, w)) {
        request_fail_crowded(r, LIMIT_WATCHED_TERMS);
        return;
    }
    watch_cache_demand(c, w->from_now ? 0 : w->revision);
    w->roll_call = roll_call_of_watch(r, &w->selection);
    if ((w->from_now && w->revision == 0 && !any) || (w->catches_up && !w->from_now))
        request_wait_fresh(r, c, begin);
    else if (w->from_now && w->revision > 0)
        request_wait(r, c, w->revision, FUTURE_WAIT_MS, begin);
    else
        request_wait(r, c, 0, FRESH_WAIT_MS, begin);
}

/* etcd's Watch service: one stream has any number of watches, and the server uses the same IDs. front.c and
 * methods.c call it. */
#include "common/base.h"
#include "raftstore/api/store_limits.h"
#include "raftstore/etcd/messages.h"
#include "raftstore/etcd/methods.h"

#define PROGRESS_MS 5000 /* interval of progress notifications, if requested */
#define OF_THE_STREAM ((uint64_t)-1)

struct etcd_watch {
    uint64_t id;
    bool fragment;          /* the events of one revision may be split over several responses */
    bool notify, confirmed; /* confirmed: its creation has been confirmed */
    unsigned requested;     /* progress requests that the stream is waiting for */
    struct buf held;        /* events of a revision that is not complete yet */
};

/* The response to a progress request waits for the progress of every watch, including those created meanwhile,
 * because clients apply it to all their watches. */
struct etcd_watches {
    struct map by_id;
    uint64_t next_id;
    size_t awaited;
    int64_t sent; /* the highest revision of any event or progress notification */
    bool is_slow; /* judged only between revisions, because a large one would be sent again and again */
};

static struct etcd_call *of_caller(struct caller *c) { return container_of(c, struct etcd_call, caller); }

static struct slice key_of(const uint64_t *id) { return slice_of(id, sizeof *id); }
static struct etcd_watch *find(const struct etcd_call *c, uint64_t id)
{
    return map_get(&c->watches->by_id, key_of(&id));
}

/* --- responses --- */

static struct buf *begin(struct etcd_call *c, uint64_t id, int64_t revision, size_t *ret_mark)
{
    struct kv_header h = caller_header(&c->caller);
    if (revision > 0)
        h.revision = revision;
    if (revision > c->watches->sent)
        c->watches->is_slow = grpc_unsent(&c->grpc) > caller_unsent_bytes_max(&c->caller);
    c->watches->sent = MAX(c->watches->sent, revision);
    struct buf *out = etcd_response_begin(c, &h, ret_mark);
    proto_put_uint(out, 2, id);
    return out;
}

/* A client that does not read is disconnected. It reconnects and resumes from the last revision that it has seen. */
static void end(struct etcd_call *c, size_t mark)
{
    etcd_response_end(c, mark);
    if ((!c->watches->is_slow && grpc_unsent(&c->grpc) <= CONNECTION_PENDING_BYTES_MAX) || c->caller.closing)
        return;
    log_warn(etcd_of(c)->env->log, "closed the watch of a client that is not reading", "address=%s unsent_bytes=%zu",
             c->caller.peer->address, grpc_unsent(&c->grpc));
    c->caller.closing = true;
    etcd_of(c)->limits.own[ETCD_LIMIT_SLOW_WATCH]++;
    grpc_cut(&c->grpc);
}

/* Confirms the watch's creation, once, before any other response for it. */
static void confirm(struct etcd_call *c, struct etcd_watch *w)
{
    size_t mark;
    if (w->confirmed)
        return;
    w->confirmed = true;
    proto_put_uint(begin(c, w->id, 0, &mark), 3, true);
    end(c, mark);
}

static void send_events(struct etcd_call *c, struct etcd_watch *w, int64_t revision, bool more, struct slice events)
{
    size_t mark;
    struct buf *out = begin(c, w->id, revision, &mark);
    proto_put_uint(out, 7, more);
    buf_append_slice(out, events);
    end(c, mark);
}

/* A client resumes after the last revision of which it saw an event, so all events of a revision go in one response. */
void etcd_watch_events(struct caller *caller, uint64_t id, int64_t revision, bool last, size_t n, struct slice events)
{
    struct etcd_call *c = of_caller(caller);
    struct etcd_watch *w = find(c, id);
    (void)n;
    confirm(c, w);
    if (w->fragment || (last && w->held.size == 0)) {
        send_events(c, w, revision, !last, events);
        return;
    }
    buf_append_slice(&w->held, events);
    if (!last)
        return;
    send_events(c, w, revision, false, buf_slice(&w->held));
    buf_release(&w->held);
}

static void send_progress(struct etcd_call *c, uint64_t id, int64_t revision)
{
    size_t mark;
    (void)begin(c, id, revision, &mark);
    end(c, mark);
}

static void ask(struct etcd_call *c, struct etcd_watch *w)
{
    w->requested++;
    c->watches->awaited++;
    serve_watch_ask(&c->caller, w->id);
}

static void ask_progress(struct etcd_call *c)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&c->watches->by_id, &at)) != NULL;)
        ask(c, e->value);
}

/* A client resumes all its watches after the reported revision. It would lose events if a watch were behind that
 * revision, and get them twice if one were ahead. Watches move on while others are awaited, so it is taken last. */
static void progress_received(struct etcd_call *c, struct etcd_watch *w)
{
    struct etcd_watches *all = c->watches;
    struct map_entry *e;
    int64_t least = INT64_MAX;
    w->requested--;
    if (--all->awaited > 0 || all->by_id.size == 0)
        return;
    for (size_t at = 0; (e = map_next(&all->by_id, &at)) != NULL;) {
        const int64_t delivered = serve_watch_delivered(&c->caller, ((struct etcd_watch *)e->value)->id);
        least = MIN(least, delivered);
    }
    if (least >= all->sent)
        send_progress(c, OF_THE_STREAM, least);
    else
        ask_progress(c);
}

void etcd_watch_progress(struct caller *caller, uint64_t id, int64_t revision, bool requested)
{
    struct etcd_call *c = of_caller(caller);
    struct etcd_watch *w = find(c, id);
    confirm(c, w);
    if (requested)
        progress_received(c, w);
    else if (w->notify)
        send_progress(c, id, revision);
}

static void drop(struct etcd_watch *w)
{
    buf_release(&w->held);
    mem_free(w);
}

void etcd_watch_closed(struct caller *caller, uint64_t id, int status, int64_t compact_revision, const char *message)
{
    struct etcd_call *c = of_caller(caller);
    struct etcd_watch *w = find(c, id);
    const struct store_error_row *row = store_error_find(slice_str(message));
    size_t mark;
    /* A watch that was never created has no ID, and etcd formats its reason as gRPC's libraries print an error. */
    struct buf *out = begin(c, w->confirmed ? id : OF_THE_STREAM, 0, &mark);
    proto_put_uint(out, 3, !w->confirmed);
    proto_put_uint(out, 4, true);
    if (!w->confirmed && row != NULL) {
        SCOPED(buf_release) struct buf reason = {0};
        buf_printf(&reason, "rpc error: code = %s desc = %s", grpc_name((enum grpc_status)row->grpc_code), row->text);
        proto_put_bytes(out, 6, buf_slice(&reason));
    } else if (status == ERR_COMPACTED)
        proto_put_uint(out, 5, (uint64_t)compact_revision);
    else if (status != ERR_CANCELED)
        proto_put_bytes(out, 6, slice_str(row != NULL ? row->text : message));
    end(c, mark);
    (void)map_remove(&c->watches->by_id, key_of(&id)); /* is `w` */
    while (w->requested > 0)
        progress_received(c, w);
    drop(w);
}

/* --- requests --- */

static void refuse_create(struct etcd_call *c, const char *reason)
{
    size_t mark;
    struct buf *out = begin(c, OF_THE_STREAM, 0, &mark);
    proto_put_uint(out, 3, true);
    proto_put_uint(out, 4, true);
    proto_put_bytes(out, 6, slice_str(reason));
    end(c, mark);
}

static void create(struct etcd_call *c, struct slice message)
{
    struct etcd_watches *all = c->watches;
    struct proto_reader r = proto_reader(message);
    struct proto_field f;
    struct watch_request request = {.id = 0};
    struct etcd_watch *w = NEW(struct etcd_watch);
    while (proto_next(&r, &f)) {
        switch (f.number) {
        case 1: request.span.key = f.bytes; break;
        case 2: request.span.end = f.bytes; break;
        case 3: request.start_revision = (int64_t)f.value; break;
        case 4: w->notify = f.value != 0; break;
        case 5: /* repeated or packed */
            for (size_t i = 0; i < f.bytes.size; i++)
                request.filters |= f.bytes.data[i] == 0 ? WATCH_NO_PUT : WATCH_NO_DELETE;
            if (f.wire == PROTO_VARINT)
                request.filters |= f.value == 0 ? WATCH_NO_PUT : WATCH_NO_DELETE;
            break;
        case 6: request.prev_kv = f.value != 0; break;
        case 7: request.id = f.value; break;
        case 8: w->fragment = f.value != 0; break;
        default: break;
        }
    }
    if (request.span.key.size == 0)
        request.span.key = slice_of("\0", 1); /* from the first key */
    const bool twice = request.id != 0 && find(c, request.id) != NULL;
    const struct slice last = request.span.end;
    const bool is_empty =
        last.size > 0 && !slice_equal(last, slice_of("\0", 1)) && slice_compare(request.span.key, last) >= 0;
    if (request.start_revision < 0 || is_empty || twice) {
        refuse_create(c, request.start_revision < 0 ? store_error_row(STORE_COMPACTED)->text
                         : is_empty                 ? "mvcc: watcher range is empty"
                                                    : "mvcc: duplicate watch ID provided on the WatchStream");
        mem_free(w);
        return;
    }
    while (request.id == 0 && find(c, all->next_id) != NULL)
        all->next_id++;
    w->id = request.id = request.id != 0 ? request.id : all->next_id++;
    request.progress_ms = w->notify ? PROGRESS_MS : 0;
    (void)map_put(&all->by_id, key_of(&w->id), w); /* the ID is unused */
    serve_watch(&c->caller, &request);
    w = find(c, request.id);
    if (w != NULL) {
        confirm(c, w);
        if (all->awaited > 0)
            ask(c, w);
    } else if (request.id + 1 == all->next_id) { /* it was rejected, so its ID is reused */
        all->next_id--;
    }
}

void etcd_watch_message(struct etcd_call *c, struct slice message)
{
    struct proto_reader r = proto_reader(message);
    struct proto_field f;
    struct etcd_fields fields;
    if (c->watches == NULL)
        c->watches = NEW(struct etcd_watches);
    const bool asks = proto_next(&r, &f); /* for anything */
    if (r.bad || (asks && f.number == 2 && !etcd_read_fields(f.bytes, &fields)))
        etcd_malformed(c);
    else if (!asks)
        return;
    else if (f.number == 1)
        create(c, f.bytes);
    else if (f.number == 2)
        serve_watch_stop(&c->caller, fields.number[1]);
    else if (f.number == 3)
        ask_progress(c);
}

/* A client that has closed its side still receives events. */
void etcd_watch_half_closed(struct etcd_call *c) { (void)c; }

void etcd_watches_free(struct etcd_call *c)
{
    if (c->watches == NULL)
        return;
    MAP_RELEASE_WITH(&c->watches->by_id, drop);
    mem_free(c->watches);
}

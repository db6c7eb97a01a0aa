#include "common/base.h"

#include "raftstore/server/frames.h"

#include "raftstore/server/server.h"
#include "common/mem.h"
#include "common/encoding/wire/frame.h"
#include "raftstore/server/store_api.h"
#include "raftstore/api/store_errors.h"
#include "raftstore/api/store_limits.h"
#include "raftstore/server/roles.h"

struct frames {
    struct frames_options options;
    struct net_listener listener;
    struct list connections, dirty;
    size_t connection_count;
    struct deferred flush;
    struct frames_metrics metrics;
    bool closing, listener_closed;
};

#define REASSURE_MS 250

struct connection {
    struct caller caller;
    struct net_conn net;
    struct frames *frames;
    struct buf in, out;     /* out: frames of this turn */
    struct list link;       /* in frames->connections */
    struct list dirty;      /* in frames->dirty while `out` holds something; awaited ones first */
    uint64_t heard_ms;
    uint64_t unanswered_ms; /* since when a frame has been arriving without a pong */
    int64_t watched;        /* last reported for all its watches; INT64_MAX: never, because one has had the ID 0 */
    unsigned formats;       /* that its client reads */
    size_t unsent_max;      /* above it the client counts as too slow; see too_slow */
    bool open, welcomed;
    bool reads_memory;      /* in a status; a client of 1.2.0 rejects values that it does not know */
    bool greeted;           /* with a name, which is being looked into */
    bool awaited;           /* `out` holds more than events: an answer */
    void *guest;            /* it speaks another protocol; NULL: ours, or nothing yet */
};

static struct connection *of_caller(struct caller *c) { return container_of(c, struct connection, caller); }
static uint64_t now_ms(const struct frames *f) { return clock_monotonic_ms(&f->options.env->clock); }

/* --- frames out --- */

static void conn_close(struct connection *c, bool flush)
{
    struct net *net = &c->frames->options.env->net;
    if (c->caller.closing)
        return;
    c->caller.closing = true;
    if (c->guest != NULL)
        c->frames->options.guests.farewell(c->guest);
    if (flush && c->out.size > 0) {
        struct slice part = buf_slice(&c->out);
        net_write(net, &c->net, &part, 1);
        buf_reset(&c->out);
    }
    net_close(net, &c->net, flush);
}

void frames_guest_close(struct net_conn *net) { conn_close(container_of(net, struct connection, net), true); }

static size_t conn_frame(struct connection *c, enum store_frame type)
{
    size_t mark = frame_begin(&c->out);
    wire_begin(&c->out, type);
    if (type != STORE_EVENTS && !c->awaited) {
        c->awaited = true;
        list_remove(&c->dirty);
        list_push_front(&c->frames->dirty, &c->dirty);
    }
    return mark;
}

static void conn_frame_end(struct connection *c, size_t mark)
{
    struct frames *f = c->frames;
    frame_end(&c->out, mark);
    if (list_empty(&c->dirty))
        list_push_back(&f->dirty, &c->dirty);
    loop_defer(&f->options.env->loop, &f->flush);
}

static size_t conn_unsent(const struct connection *c) { return c->out.size + c->net.write_bytes_pending; }

/* Judged by what the client has not taken of earlier turns. What one turn has for it may be more than the bound by itself: the
 * events of a revision are never parted, and would be sent again and again to a client that is cut off for their size. */
static bool too_slow(struct connection *c)
{
    size_t bound = caller_unsent_bytes_max(&c->caller);
    if (c->net.write_bytes_pending <= bound / 2)
        c->unsent_max = MAX(bound, conn_unsent(c) + bound / 2);
    return conn_unsent(c) > c->unsent_max;
}

static void conn_flush(struct connection *c)
{
    struct frames *f = c->frames;
    list_remove(&c->dirty);
    if (c->caller.closing)
        return;
    if (too_slow(c)) {
        f->metrics.slow_closed++;
        log_warn(f->options.env->log, "closed the connection of a client that is not reading", "address=%s unsent_bytes=%zu", c->net.peer.address,
                 conn_unsent(c));
        conn_close(c, false);
        return;
    }
    struct slice part = buf_slice(&c->out);
    c->awaited = false;
    net_write(&f->options.env->net, &c->net, &part, 1);
    buf_reset(&c->out);
    if (c->out.capacity > STORE_PART_BYTES)
        buf_release(&c->out);
    if (c->net.write_bytes_pending == 0) /* then nothing will drain; and what stood in `out` may have made it full */
        caller_drained(&c->caller);
}

/* All that somebody waits for, which stands first, and a part of the rest: an event for thousands of watchers is spread over
 * turns, between which the next write is served. */
static void run_flush(struct deferred *d)
{
    struct frames *f = container_of(d, struct frames, flush);
    size_t events = 0;
    LIST_FOR_EACH(node, &f->dirty)
    {
        struct connection *c = container_of(node, struct connection, dirty);
        if (!c->awaited && events > FLUSH_TURN_BYTES) {
            loop_defer(&f->options.env->loop, &f->flush);
            return;
        }
        events += c->awaited ? 0 : c->out.size + FLUSH_CONNECTION_BYTES;
        conn_flush(c);
    }
}

/* --- answers --- */

static size_t result_frame(struct connection *c, uint64_t id, const struct kv_header *h)
{
    size_t mark = conn_frame(c, STORE_RESULT);
    pack_uint(&c->out, id);
    pack_uint(&c->out, h->term);
    return mark;
}

static size_t answer_begin(struct connection *c, uint64_t id, const struct kv_header *h, enum store_result_kind kind)
{
    size_t mark = result_frame(c, id, h);
    result_begin(&c->out, h->revision, kind);
    return mark;
}

static void welcome(struct connection *c);

static void put_error(struct caller *caller, uint64_t id, const struct kv_header *h, int status, const char *message)
{
    struct connection *c = of_caller(caller);
    if (!c->welcomed) { /* it is about who he says he is */
        if (store_error_find(slice_str(message)) == store_error_row(STORE_AUTH_NOT_ENABLED))
            welcome(c);
        else
            caller->front->refuse(caller, status, message);
        return;
    }
    size_t mark = result_frame(c, id, h);
    result_error(&c->out, h->revision, status, message);
    conn_frame_end(c, mark);
}

static void put_written(struct caller *caller, uint64_t id, const struct kv_header *h, struct slice result)
{
    struct connection *c = of_caller(caller);
    size_t mark = result_frame(c, id, h);
    buf_append_slice(&c->out, result); /* the protocol is the state machine's own encoding */
    conn_frame_end(c, mark);
}

static void put_progress(struct caller *caller, uint64_t watch, int64_t revision, bool asked);

/* The progress of all watches comes first, so one read shows an API server that all its caches are current. */
static void put_range(struct caller *caller, uint64_t id, const struct kv_header *h, const struct kv_range_result *last)
{
    struct connection *c = of_caller(caller);
    const int64_t watched = caller_watched(caller);
    if (watched > c->watched) {
        c->watched = watched;
        put_progress(caller, 0, watched, false);
    }
    size_t mark = answer_begin(c, id, h, RESULT_RANGE);
    range_result_encode(&c->out, last);
    conn_frame_end(c, mark);
}

static void put_status(struct caller *caller, uint64_t id, const struct kv_header *h, const struct member_status *m)
{
    struct connection *c = of_caller(caller);
    const struct driver_status *d = &m->consensus;
    const uint64_t numbers[] = {d->member_id,  d->leader,         d->term,      d->commit_index,
                                d->applied_index, d->last_index,  d->snapshot_index, d->log_bytes,
                                (uint64_t)m->compact_revision, m->state_bytes, (uint64_t)d->role, m->learner,
                                m->connections, m->watches, m->requests_total, m->disk_free_bytes,
                                m->formats, m->formats_logged, d->witness, d->needed};
    size_t mark = answer_begin(c, id, h, RESULT_STATUS);
    for (size_t i = 0; i < ARRAY_LEN(numbers); i++)
        pack_uint(&c->out, numbers[i]);
    pack_bool(&c->out, d->stalled_ms > 0);
    pack_bool(&c->out, d->disk_hangs);
    pack_bool(&c->out, m->over_quota);
    pack_bool(&c->out, d->is_lossy);
    if (c->reads_memory) {
        pack_uint(&c->out, m->data_bytes);
        pack_uint(&c->out, m->data_bytes_max);
        pack_bool(&c->out, m->calls_archiver);
        pack_uint(&c->out, m->quota_bytes);
    }
    conn_frame_end(c, mark);
}

static void put_hash(struct caller *caller, uint64_t id, const struct kv_header *h, const struct member_hash *m)
{
    struct connection *c = of_caller(caller);
    size_t mark = answer_begin(c, id, h, RESULT_HASHKV);
    pack_uint(&c->out, m->keys);
    pack_int(&c->out, m->compact_revision);
    pack_uint(&c->out, m->index);
    pack_uint(&c->out, m->state);
    conn_frame_end(c, mark);
}

static void put_leases(struct caller *caller, uint64_t id, const struct kv_header *h, const struct lease_list *l)
{
    struct connection *c = of_caller(caller);
    size_t mark = answer_begin(c, id, h, RESULT_LEASES);
    pack_uint(&c->out, l->count);
    for (size_t i = 0; i < l->count; i++)
        lease_encode(&c->out, l->leases[i], l->now_ms, l->with_keys);
    conn_frame_end(c, mark);
}

static void put_members(struct caller *caller, uint64_t id, const struct kv_header *h, const struct configuration *members)
{
    struct connection *c = of_caller(caller);
    size_t mark = answer_begin(c, id, h, RESULT_MEMBERS);
    members_encode(&c->out, members);
    conn_frame_end(c, mark);
}

static void put_snapshot(struct caller *caller, uint64_t id, const struct kv_header *h, struct slice bytes, bool last)
{
    struct connection *c = of_caller(caller);
    size_t mark = answer_begin(c, id, h, RESULT_SNAPSHOT);
    pack_bytes(&c->out, bytes);
    pack_bool(&c->out, last);
    conn_frame_end(c, mark);
}

static void put_part(struct caller *caller, uint64_t id, const struct kv *kvs, size_t n)
{
    struct connection *c = of_caller(caller);
    size_t mark = conn_frame(c, STORE_RANGE_PART);
    pack_uint(&c->out, id);
    pack_uint(&c->out, n);
    for (size_t i = 0; i < n; i++)
        kv_encode(&c->out, &kvs[i]);
    conn_frame_end(c, mark);
}

/* --- watches --- */

static void put_events(struct caller *caller, uint64_t watch, int64_t revision, bool end, size_t n, struct slice events)
{
    struct connection *c = of_caller(caller);
    size_t mark = conn_frame(c, STORE_EVENTS);
    pack_uint(&c->out, watch);
    pack_int(&c->out, revision);
    pack_bool(&c->out, end);
    pack_uint(&c->out, n);
    buf_append_slice(&c->out, events);
    conn_frame_end(c, mark);
}

static void put_progress(struct caller *caller, uint64_t watch, int64_t revision, bool asked)
{
    struct connection *c = of_caller(caller);
    size_t mark = conn_frame(c, STORE_PROGRESS);
    pack_uint(&c->out, watch);
    pack_int(&c->out, revision);
    pack_bool(&c->out, asked);
    conn_frame_end(c, mark);
}

static void put_closed(struct caller *caller, uint64_t watch, int status, int64_t compact_revision, const char *message)
{
    struct connection *c = of_caller(caller);
    size_t mark = conn_frame(c, STORE_CLOSED);
    pack_uint(&c->out, watch);
    pack_int(&c->out, status);
    pack_int(&c->out, compact_revision);
    pack_bytes(&c->out, slice_str(message));
    conn_frame_end(c, mark);
}

static bool is_full(const struct caller *caller)
{
    const struct connection *c = container_of(caller, struct connection, caller);
    return conn_unsent(c) > MIN((size_t)CONNECTION_PART_WINDOW, caller_unsent_bytes_max(&c->caller) / 2);
}

static void refuse(struct caller *caller, int status, const char *message)
{
    struct connection *c = of_caller(caller);
    if (caller->closing || c->guest != NULL) /* each call of a guest is a caller, and is refused in its own protocol */
        return;
    size_t mark = conn_frame(c, STORE_REFUSED);
    pack_int(&c->out, status);
    pack_bytes(&c->out, slice_str(message));
    conn_frame_end(c, mark);
    if (strcmp(message, SERVER_CATCHING_UP_TEXT) != 0 && strcmp(message, STORE_STALLED_TEXT) != 0) /* every client repeats these */
        log_warn(c->frames->options.env->log, "refused a client", "address=%s why=\"%s\"", c->net.peer.address, message);
    conn_close(c, true);
}

/* Who has given his name with the hello is let in under it. */
static void put_token(struct caller *caller, uint64_t id, const struct kv_header *h, struct slice token)
{
    (void)id, (void)h, (void)token; /* of other connections */
    welcome(of_caller(caller));
}

static const struct caller_front front = {
    .error = put_error, .written = put_written, .range = put_range, .status = put_status, .hash = put_hash, .leases = put_leases,
    .members = put_members, .token = put_token, .snapshot = put_snapshot, .part = put_part, .format = CALLER_FRAMES, .event_encode = event_encode,
    .events = put_events, .progress = put_progress, .closed = put_closed, .full = is_full, .refuse = refuse};

/* --- frames in: who it is --- */

static void welcome(struct connection *c)
{
    const struct frames_options *o = &c->frames->options;
    size_t mark = conn_frame(c, STORE_WELCOME);
    pack_bytes(&c->out, slice_of(o->cluster_id, STORE_ID_BYTES));
    pack_uint(&c->out, o->member_id);
    pack_uint(&c->out, KV_REQUEST_BYTES_MAX);
    conn_frame_end(c, mark);
    c->welcomed = true;
}

static void on_hello(struct connection *c, struct unpack *u)
{
    const struct frames_options *o = &c->frames->options;
    struct slice cluster = unpack_bytes(u);
    struct err why;
    if (unpack_done(u)) {
        refuse(&c->caller, ERR_FORMAT, "this client " STORE_TOO_OLD_TEXT);
        return;
    }
    const uint64_t formats = unpack_uint(u);
    const bool is_user = !u->bad && u->in.size > 0;
    struct slice name = is_user ? unpack_bytes(u) : SLICE(""), password = is_user ? unpack_bytes(u) : SLICE("");
    if (u->bad || (cluster.size != 0 && cluster.size != STORE_ID_BYTES) || c->greeted) {
        refuse(&c->caller, ERR_INVALID, "malformed hello");
        return;
    }
    if (cluster.size != 0 && memcmp(cluster.data, o->cluster_id, STORE_ID_BYTES) != 0) {
        refuse(&c->caller, ERR_IDENTITY, "etcdserver: cluster ID mismatch: this member belongs to another cluster; check the endpoints");
        return;
    }
    int status = server_trusted(o->server, &why);
    if (status != 0) {
        refuse(&c->caller, status, why.message);
        return;
    }
    c->formats = (unsigned)MIN(formats, (uint64_t)o->formats);
    c->greeted = is_user;
    if (is_user)
        serve_authenticate(&c->caller, 0, name, password);
    else
        welcome(c);
}

static void put_pong(struct connection *c, uint64_t number)
{
    size_t mark = conn_frame(c, STORE_PONG);
    pack_uint(&c->out, number);
    conn_frame_end(c, mark);
}

static void on_ping(struct connection *c, struct unpack *u) { put_pong(c, unpack_uint(u)); }

/* On a slow link, a client's pings wait behind its long request. It would take the silence for a dead member. */
static void reassure(struct connection *c)
{
    if (c->in.size == 0) {
        c->unanswered_ms = c->heard_ms;
    } else if (c->welcomed && !c->caller.closing && c->heard_ms - c->unanswered_ms >= REASSURE_MS) {
        c->unanswered_ms = c->heard_ms;
        put_pong(c, 0);
    }
}

/* --- frames in: requests with an id --- */

static void malformed(struct connection *c, uint64_t id, const char *what)
{
    caller_error(&c->caller, id, ERR_INVALID, what);
}

static void on_range(struct connection *c, uint64_t id, struct unpack *u)
{
    struct kv_range range;
    if (range_decode(u, &range))
        serve_range(&c->caller, id, &range);
    else
        malformed(c, id, "malformed range");
}

static void on_write(struct connection *c, uint64_t id, struct unpack *u)
{
    struct store_command command;
    if (!command_decode(u, &command)) {
        malformed(c, id, "malformed write");
        return;
    }
    command.purpose = purpose_decode(*u);
    serve_write(&c->caller, id, &command);
}

static void on_status(struct connection *c, uint64_t id, struct unpack *u)
{
    const bool reads_conditions = unpack_bool(u), reads_loss = unpack_bool(u);
    if (!reads_conditions || !reads_loss) {
        caller_error(&c->caller, id, ERR_FORMAT, "this client " STORE_TOO_OLD_TEXT);
        return;
    }
    c->reads_memory = u->in.size > 0 && unpack_bool(u);
    if (u->in.size == 0) {
        serve_status(&c->caller, id);
        return;
    }
    const int64_t archived = (int64_t)unpack_below(u, INT64_MAX);
    if (u->bad)
        malformed(c, id, "malformed status request");
    else
        serve_archived(&c->caller, id, archived);
}

static void on_hash(struct connection *c, uint64_t id, struct unpack *u)
{
    (void)u;
    serve_hash(&c->caller, id);
}

static void on_leases(struct connection *c, uint64_t id, struct unpack *u)
{
    int64_t lease = unpack_int(u);
    bool with_keys = unpack_bool(u);
    if (!unpack_done(u))
        malformed(c, id, "malformed lease request");
    else if (lease == 0)
        serve_leases(&c->caller, id, 0, with_keys);
    else
        serve_lease(&c->caller, id, lease, with_keys);
}

static void on_members(struct connection *c, uint64_t id, struct unpack *u)
{
    bool serializable = unpack_bool(u);
    if (!u->bad)
        serve_members(&c->caller, id, serializable);
    else
        malformed(c, id, "malformed member list request");
}

static void on_member(struct connection *c, uint64_t id, struct unpack *u)
{
    struct member_request m;
    if (member_request_decode(u, &m))
        serve_member(&c->caller, id, &m);
    else
        malformed(c, id, "malformed membership request");
}

static void on_snapshot(struct connection *c, uint64_t id, struct unpack *u)
{
    uint64_t number = unpack_uint(u);
    if (!u->bad)
        serve_snapshot(&c->caller, id, number);
    else
        malformed(c, id, "malformed snapshot request");
}

/* --- frames in: watches --- */

static void on_watch(struct connection *c, struct unpack *u)
{
    struct watch_request w = {.id = unpack_uint(u), .span = span_decode(u)};
    w.start_revision = unpack_int(u);
    w.prev_kv = unpack_bool(u);
    w.progress_ms = unpack_below(u, UINT32_MAX);
    w.filters = (unsigned)unpack_below(u, WATCH_FILTERS_END);
    if (w.id == 0)
        c->watched = INT64_MAX;
    if (unpack_done(u))
        serve_watch(&c->caller, &w);
    else
        refuse(&c->caller, ERR_INVALID, "malformed watch");
}

static void on_watch_stop(struct connection *c, struct unpack *u) { serve_watch_stop(&c->caller, unpack_uint(u)); }
static void on_watch_ask(struct connection *c, struct unpack *u) { serve_watch_ask(&c->caller, unpack_uint(u)); }

/* --- frames in --- */

struct frame_row {
    void (*call)(struct connection *c, uint64_t id, struct unpack *u); /* a request: its id comes first; or */
    void (*serve)(struct connection *c, struct unpack *u);
};

static const struct frame_row rows[] = {
    [STORE_HELLO] = {.serve = on_hello},           [STORE_PING] = {.serve = on_ping},
    [STORE_RANGE] = {.call = on_range},            [STORE_WRITE] = {.call = on_write},
    [STORE_STATUS] = {.call = on_status},          [STORE_HASHKV] = {.call = on_hash},
    [STORE_LEASES] = {.call = on_leases},          [STORE_MEMBERS] = {.call = on_members},
    [STORE_MEMBER] = {.call = on_member},          [STORE_SNAPSHOT] = {.call = on_snapshot},
    [STORE_WATCH] = {.serve = on_watch},           [STORE_WATCH_STOP] = {.serve = on_watch_stop},
    [STORE_WATCH_ASK] = {.serve = on_watch_ask},
};

static void on_call(struct connection *c, const struct frame_row *row, struct unpack *u)
{
    uint64_t id = unpack_uint(u);
    if (u->bad)
        refuse(&c->caller, ERR_INVALID, "malformed request");
    else
        row->call(c, id, u);
}

static void on_frame(struct connection *c, struct slice payload)
{
    if (payload.size < 2 || payload.data[0] != STORE_WIRE_FORMAT) {
        refuse(&c->caller, ERR_FORMAT, "unknown frame format: this member supports format 1");
        return;
    }
    uint8_t type = (uint8_t)payload.data[1];
    const struct frame_row *row = type < ARRAY_LEN(rows) ? &rows[type] : NULL;
    struct unpack u = unpack_of(slice_from(payload, 2));
    c->frames->metrics.requests_total++;
    if (!c->welcomed && type != STORE_HELLO)
        refuse(&c->caller, ERR_INVALID, "the first frame must be a hello");
    else if (row == NULL || (row->call == NULL && row->serve == NULL))
        refuse(&c->caller, ERR_INVALID, "unknown frame type");
    else if (row->call != NULL)
        on_call(c, row, &u);
    else
        row->serve(c, &u);
}

/* Whether a guest has taken the bytes. */
static bool guest_read(struct connection *c, struct slice bytes)
{
    const struct frames_guests *guests = &c->frames->options.guests;
    if (c->guest == NULL && !c->welcomed && c->in.size == 0 && guests->first_bytes != NULL && bytes.data[0] != '\0' &&
        strchr(guests->first_bytes, bytes.data[0]) != NULL)
        c->guest = guests->begin(guests->arg, &c->net);
    if (c->guest == NULL)
        return false;
    guests->read(c->guest, bytes);
    return true;
}

static void on_read(struct net_conn *net, struct slice bytes)
{
    struct connection *c = container_of(net, struct connection, net);
    struct err err;
    struct slice payload;
    int rv = 0;
    c->heard_ms = now_ms(c->frames);
    if (guest_read(c, bytes))
        return;
    reassure(c);
    buf_append_slice(&c->in, bytes);
    struct slice rest = buf_slice(&c->in);
    while (!c->caller.closing && (rv = frame_next(&rest, STORE_FRAME_BYTES_MAX, &payload, &err)) == 1)
        on_frame(c, payload);
    if (rv < 0)
        refuse(&c->caller, rv, err.message);
    buf_consume(&c->in, c->in.size - rest.size);
    if (c->in.size == 0 && c->in.capacity > STORE_PART_BYTES)
        buf_release(&c->in);
}

/* --- connections --- */

static void on_open(struct net_conn *net)
{
    struct connection *c = container_of(net, struct connection, net);
    c->open = true;
    c->heard_ms = now_ms(c->frames);
}

static void on_drain(struct net_conn *net)
{
    struct connection *c = container_of(net, struct connection, net);
    if (c->guest != NULL)
        c->frames->options.guests.drained(c->guest);
    else
        caller_drained(&c->caller);
}

/* `closed` may end the server, which the caller must have left by then. */
static void finish_close(struct frames *f)
{
    if (!f->closing || !f->listener_closed || f->connection_count > 0)
        return;
    void (*closed)(void *arg) = f->options.closed;
    void *arg = f->options.arg;
    if (f->options.guests.closed != NULL)
        f->options.guests.closed(f->options.guests.arg);
    loop_undefer(&f->options.env->loop, &f->flush);
    mem_free(f);
    closed(arg);
}

static void on_close(struct net_conn *net, const struct err *why)
{
    struct connection *c = container_of(net, struct connection, net);
    struct frames *f = c->frames;
    if (!c->open && why->code == ERR_TLS)
        log_warn(f->options.env->log, "refused a client's certificate", "address=%s why=\"%s\"", net->peer.address, why->message);
    if (c->guest != NULL)
        f->options.guests.end(c->guest);
    c->caller.closing = true;
    caller_end(&c->caller);
    list_remove(&c->dirty);
    list_remove(&c->link);
    f->connection_count--;
    buf_release(&c->in);
    buf_release(&c->out);
    mem_free(c);
    finish_close(f);
}

static struct net_conn *on_accept(struct net_listener *listener)
{
    static const struct net_conn_callbacks callbacks = {
        .on_open = on_open, .on_read = on_read, .on_drain = on_drain, .on_close = on_close};
    struct frames *f = container_of(listener, struct frames, listener);
    if (f->closing || f->connection_count >= SERVER_CONNECTIONS_MAX)
        return NULL;
    struct connection *c = NEW(struct connection);
    c->net.callbacks = &callbacks;
    c->frames = f;
    c->heard_ms = now_ms(f);
    caller_begin(&c->caller, f->options.server, &front, &c->net.peer);
    list_init(&c->dirty);
    list_push_back(&f->connections, &c->link);
    f->connection_count++;
    return &c->net;
}

/* --- life --- */

static void on_listener_close(struct net_listener *listener)
{
    struct frames *f = container_of(listener, struct frames, listener);
    f->listener_closed = true;
    finish_close(f);
}

int frames_new(const struct frames_options *o, struct frames **ret, struct err *reterr)
{
    struct frames *f = NEW(struct frames);
    f->options = *o;
    list_init(&f->connections);
    list_init(&f->dirty);
    deferred_init(&f->flush, run_flush);
    f->listener = (struct net_listener){.on_accept = on_accept, .on_close = on_listener_close};
    int status = net_listen(&o->env->net, &f->listener, &(struct net_listen_options){.address = o->address, .tls = o->tls}, reterr);
    if (status != 0) {
        mem_free(f);
        return status;
    }
    *ret = f;
    return 0;
}

void frames_tick(struct frames *f)
{
    uint64_t now = now_ms(f);
    LIST_FOR_EACH(node, &f->connections)
    {
        struct connection *c = container_of(node, struct connection, link);
        const bool is_there = c->guest != NULL ? f->options.guests.tick(c->guest) : c->heard_ms + SERVER_SILENCE_MS >= now;
        if (c->open && !is_there)
            conn_close(c, false);
    }
}

void frames_close(struct frames *f)
{
    f->closing = true;
    net_listener_close(&f->options.env->net, &f->listener);
    LIST_FOR_EACH(node, &f->connections)
        conn_close(container_of(node, struct connection, link), true);
}

void frames_metrics(const struct frames *f, struct frames_metrics *ret)
{
    *ret = f->metrics;
    ret->connections = f->connection_count;
    ret->formats = f->options.formats;
    LIST_FOR_EACH(node, &f->connections)
    {
        const struct connection *c = container_of(node, struct connection, link);
        if (c->welcomed && !c->caller.closing)
            ret->formats = MIN(ret->formats, c->formats);
    }
}

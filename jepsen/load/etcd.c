/* The workloads' client for etcd's API; see etcd.h. */
#include "common/base.h"

#include "jepsen/load/etcd.h"

#include "common/closing.h"
#include "common/http/grpc.h"
#include "common/encoding/wire/protobuf_flat.h"

#include <stdio.h>

#define AGAIN_MS 50    /* before another member is tried */
#define PREFIX_BYTES 5 /* size of a gRPC message: the compression flag and the size */

enum method { RANGE, TXN, COMPACT, GRANT, REVOKE, KEEPALIVE };
static const char *const methods[] = {"/etcdserverpb.KV/Range",          "/etcdserverpb.KV/Txn",
                                      "/etcdserverpb.KV/Compact",        "/etcdserverpb.Lease/LeaseGrant",
                                      "/etcdserverpb.Lease/LeaseRevoke", "/etcdserverpb.Lease/LeaseKeepAlive"};

struct watching {
    struct store_watch *watch; /* NULL: none */
    struct http2 connection;
    struct http2_stream stream;
    struct buf said, heard;
    int64_t start_revision, compact_revision;
    int status; /* why the watch is closing */
    struct err why;
};

struct etcd_client {
    struct env *env;
    char *endpoints[STORE_ENDPOINTS_MAX];
    size_t endpoint_count, at;
    bool pinned;
    struct tls *tls;

    struct store_call *call; /* NULL: none */
    enum method method;
    struct grpc_call grpc;
    struct buf request;
    uint64_t end_ms;
    struct timer again;

    struct watching watching;

    struct closing close;
    struct timer finish;
};

/* --- requests --- */

static void put_range(struct buf *out, const struct kv_range *r)
{
    const int64_t numbers[] = {r->limit,
                               r->revision,
                               r->order,
                               r->sort,
                               r->serializable,
                               r->keys_only,
                               r->count_only,
                               r->min_mod_revision,
                               r->max_mod_revision,
                               r->min_create_revision,
                               r->max_create_revision};
    proto_put_bytes(out, 1, r->span.key);
    proto_put_bytes(out, 2, r->span.end);
    for (unsigned i = 0; i < ARRAY_LEN(numbers); i++)
        proto_put_uint(out, 3 + i, (uint64_t)numbers[i]);
}

static void put_compare(struct buf *out, const struct kv_compare *c)
{
    static const unsigned fields[] = {
        [KV_COMPARE_VERSION] = 4, [KV_COMPARE_CREATE] = 5, [KV_COMPARE_MOD] = 6, [KV_COMPARE_LEASE] = 8};
    const size_t mark = proto_begin(out, 1);
    proto_put_uint(out, 1, c->result);
    proto_put_uint(out, 2, c->target);
    proto_put_bytes(out, 3, c->span.key);
    if (c->target == KV_COMPARE_VALUE)
        proto_add_bytes(out, 7, c->value);
    else
        proto_add_uint(out, fields[c->target], (uint64_t)c->number);
    proto_put_bytes(out, 64, c->span.end);
    proto_end(out, mark);
}

static void put_txn(struct buf *out, const struct kv_txn *t);

static void put_op(struct buf *out, unsigned list, const struct kv_op *op)
{
    const size_t mark = proto_begin(out, list), content = proto_begin(out, (unsigned)op->kind + 1);
    switch (op->kind) {
    case KV_OP_RANGE: put_range(out, &op->range); break;
    case KV_OP_PUT:
        proto_put_bytes(out, 1, op->put.key);
        proto_put_bytes(out, 2, op->put.value);
        proto_put_uint(out, 3, (uint64_t)op->put.lease);
        proto_put_uint(out, 4, op->put.prev_kv);
        proto_put_uint(out, 5, op->put.ignore_value);
        proto_put_uint(out, 6, op->put.ignore_lease);
        break;
    case KV_OP_DELETE:
        proto_put_bytes(out, 1, op->delete.span.key);
        proto_put_bytes(out, 2, op->delete.span.end);
        proto_put_uint(out, 3, op->delete.prev_kv);
        break;
    case KV_OP_TXN: put_txn(out, &op->txn); break;
    }
    proto_end(out, content);
    proto_end(out, mark);
}

static void put_txn(struct buf *out, const struct kv_txn *t)
{
    for (size_t i = 0; i < t->compare_count; i++)
        put_compare(out, &t->compares[i]);
    for (size_t i = 0; i < t->success_count; i++)
        put_op(out, 2, &t->success[i]);
    for (size_t i = 0; i < t->failure_count; i++)
        put_op(out, 3, &t->failure[i]);
}

/* --- responses, which are well-formed if `bad` is false at the end --- */

static struct kv read_kv(struct slice message)
{
    struct proto_reader r = proto_reader(message);
    struct proto_field f;
    struct kv kv = {0};
    while (proto_next(&r, &f)) {
        switch (f.number) {
        case 1: kv.key = f.bytes; break;
        case 2: kv.create_revision = (int64_t)f.value; break;
        case 3: kv.mod_revision = (int64_t)f.value; break;
        case 4: kv.version = (int64_t)f.value; break;
        case 5: kv.value = f.bytes; break;
        case 6: kv.lease = (int64_t)f.value; break;
        default: break;
        }
    }
    return kv;
}

static size_t count_of(struct slice message, uint64_t number)
{
    struct proto_reader r = proto_reader(message);
    struct proto_field f;
    size_t n = 0;
    while (proto_next(&r, &f))
        n += f.number == number;
    return n;
}

static int64_t revision_of(struct slice header)
{
    struct proto_reader r = proto_reader(header);
    struct proto_field f;
    int64_t revision = 0;
    while (proto_next(&r, &f))
        if (f.number == 3)
            revision = (int64_t)f.value;
    return revision;
}

static struct kv_range_result read_range(struct slice message, struct arena *arena)
{
    struct kv_range_result all = {.kvs = arena_alloc(arena, (count_of(message, 2) + 1) * sizeof all.kvs[0])};
    struct proto_reader r = proto_reader(message);
    struct proto_field f;
    while (proto_next(&r, &f)) {
        if (f.number == 2)
            all.kvs[all.kv_count++] = read_kv(f.bytes);
        else if (f.number == 3)
            all.more = f.value != 0;
        else if (f.number == 4)
            all.count = (int64_t)f.value;
    }
    return all;
}

static struct kv_txn_result read_txn(struct slice message, struct arena *arena);

static struct kv_op_result read_op(struct slice message, struct arena *arena)
{
    struct kv_op_result result = {0};
    struct proto_reader r = proto_reader(message);
    struct proto_field f = {0}, inner;
    (void)proto_next(&r, &f); /* the only field */
    result.kind = (enum kv_op_kind)(f.number - 1);
    r = proto_reader(f.bytes);
    if (result.kind == KV_OP_RANGE)
        result.range = read_range(f.bytes, arena);
    else if (result.kind == KV_OP_TXN)
        result.txn = read_txn(f.bytes, arena);
    while (result.kind == KV_OP_PUT && proto_next(&r, &inner))
        if (inner.number == 2) {
            result.put.has_prev = true;
            result.put.prev = read_kv(inner.bytes);
        }
    while (result.kind == KV_OP_DELETE && proto_next(&r, &inner))
        if (inner.number == 2)
            result.delete.deleted = (int64_t)inner.value;
    return result;
}

static struct kv_txn_result read_txn(struct slice message, struct arena *arena)
{
    struct kv_txn_result all = {.results = arena_alloc(arena, (count_of(message, 3) + 1) * sizeof all.results[0])};
    struct proto_reader r = proto_reader(message);
    struct proto_field f;
    while (proto_next(&r, &f)) {
        if (f.number == 2)
            all.succeeded = f.value != 0;
        else if (f.number == 3)
            all.results[all.result_count++] = read_op(f.bytes, arena);
    }
    return all;
}

/* Returns a lease's TTL; 0: it has expired. */
static uint64_t read_ttl(struct slice message)
{
    struct proto_reader r = proto_reader(message);
    struct proto_field f;
    uint64_t ttl = 0;
    while (proto_next(&r, &f))
        if (f.number == 3)
            ttl = f.value;
    return ttl;
}

static void take_answer(struct etcd_client *c, struct store_call *call, struct slice message, struct arena *arena)
{
    struct proto_reader r = proto_reader(message);
    struct proto_field f;
    call->header = (struct kv_header){0};
    while (proto_next(&r, &f))
        if (f.number == 1)
            call->header.revision = revision_of(f.bytes);
    if (c->method == RANGE)
        call->range = read_range(message, arena);
    else if (c->method == TXN)
        call->txn = read_txn(message, arena);
    else if (c->method == GRANT || c->method == KEEPALIVE)
        call->leases = (struct store_leases_result){.count = read_ttl(message) > 0};
}

/* --- a call --- */

/* Maps etcd's error texts to a definite rejection. Any other error leaves the outcome unknown. */
static int refusal_of(const struct err *why)
{
    static const char before[] = " desc = ";
    const char *text = strstr(why->message, before);
    const struct store_error_row *row = text == NULL ? NULL : store_error_find(slice_str(text + sizeof before - 1));
    return row == NULL ? ERR_OUTCOME_UNKNOWN : row->status;
}

static void finished(struct timer *t)
{
    struct etcd_client *c = container_of(t, struct etcd_client, finish);
    if (c->call != NULL || c->watching.watch != NULL)
        return; /* their completions also come here */
    for (size_t i = 0; i < c->endpoint_count; i++)
        mem_free(c->endpoints[i]);
    buf_release(&c->request);
    closing_free(c->close, c);
}

static void settle(struct etcd_client *c)
{
    if (c->close.begun)
        loop_timer_start(&c->env->loop, &c->finish, 0);
}

static void next_endpoint(struct etcd_client *c) { c->at = c->pinned ? c->at : (c->at + 1) % c->endpoint_count; }

static void answered(struct grpc_call *g, int status, const struct err *why)
{
    struct etcd_client *c = g->data;
    struct store_call *call = c->call;
    struct arena arena = {0};
    struct buf response = g->response;
    const bool sent = g->stream.sent > 0;
    struct err err = {0};
    if (status != 0) {
        err = *why;
        next_endpoint(c);
    }
    if (status != 0 && !sent && !c->close.begun && clock_monotonic_ms(&c->env->clock) + AGAIN_MS < c->end_ms) {
        loop_timer_start(&c->env->loop, &c->again, AGAIN_MS);
        return;
    }
    if (status == 0)
        take_answer(c, call, buf_slice(&response), &arena);
    else if (status != ERR_CANCELED)
        err.code = status = refusal_of(&err);
    call->sent = sent;
    c->call = NULL; /* `done` may start the next call */
    call->done(call, status, status == 0 ? NULL : &err);
    arena_clear(&arena);
    buf_release(&response);
    settle(c);
}

static void ask(struct timer *t)
{
    struct etcd_client *c = container_of(t, struct etcd_client, again);
    const uint64_t now_ms = clock_monotonic_ms(&c->env->clock);
    c->grpc = (struct grpc_call){.address = c->endpoints[c->at],
                                 .tls = c->tls,
                                 .method = methods[c->method],
                                 .request = buf_slice(&c->request),
                                 .timeout_ms = (unsigned)(c->end_ms > now_ms ? c->end_ms - now_ms : 1),
                                 .done = answered,
                                 .data = c};
    grpc_call_start(c->env, &c->grpc);
}

static struct buf *begin(struct etcd_client *c, struct store_call *call, enum method method, unsigned timeout_ms)
{
    ASSERT(c->call == NULL);
    c->call = call;
    c->method = method;
    c->end_ms = clock_monotonic_ms(&c->env->clock) + timeout_ms;
    buf_reset(&c->request);
    return &c->request;
}

static void ask_number(struct etcd_client *c, struct store_call *call, enum method method, int64_t number,
                       unsigned timeout_ms)
{
    proto_put_uint(begin(c, call, method, timeout_ms), 1, (uint64_t)number);
    ask(&c->again);
}

void etcd_range(struct etcd_client *c, struct store_call *call, const struct kv_range *range, unsigned timeout_ms)
{
    put_range(begin(c, call, RANGE, timeout_ms), range);
    ask(&c->again);
}

void etcd_txn(struct etcd_client *c, struct store_call *call, const struct kv_txn *txn, unsigned timeout_ms)
{
    put_txn(begin(c, call, TXN, timeout_ms), txn);
    ask(&c->again);
}

void etcd_compact(struct etcd_client *c, struct store_call *call, int64_t revision, unsigned timeout_ms)
{
    ask_number(c, call, COMPACT, revision, timeout_ms);
}

void etcd_lease_grant(struct etcd_client *c, struct store_call *call, int64_t id, int64_t ttl_s, unsigned timeout_ms)
{
    struct buf *request = begin(c, call, GRANT, timeout_ms);
    proto_put_uint(request, 1, (uint64_t)ttl_s);
    proto_put_uint(request, 2, (uint64_t)id);
    ask(&c->again);
}

void etcd_lease_revoke(struct etcd_client *c, struct store_call *call, int64_t id, unsigned timeout_ms)
{
    ask_number(c, call, REVOKE, id, timeout_ms);
}

void etcd_lease_keepalive(struct etcd_client *c, struct store_call *call, int64_t id, unsigned timeout_ms)
{
    ask_number(c, call, KEEPALIVE, id, timeout_ms);
}

/* --- a watch --- */

static void end_watch(struct watching *g, int status, const char *why)
{
    if (g->status != 0)
        return; /* only the first status counts */
    g->status = err_set(&g->why, status, "%s", why);
    http2_close(&g->connection);
}

static struct kv_event read_event(struct slice message)
{
    struct proto_reader r = proto_reader(message);
    struct proto_field f;
    struct kv_event e = {0};
    while (proto_next(&r, &f)) {
        if (f.number == 1)
            e.is_delete = f.value != 0;
        else if (f.number == 2)
            e.kv = read_kv(f.bytes);
        else if (f.number == 3) {
            e.has_prev = true;
            e.prev = read_kv(f.bytes);
        }
    }
    return e;
}

/* A response may hold several revisions, each complete. */
static void deliver_events(struct store_watch *w, struct slice message, size_t count)
{
    struct arena arena = {0};
    struct kv_event *events = arena_alloc(&arena, count * sizeof events[0]);
    struct proto_reader r = proto_reader(message);
    struct proto_field f;
    size_t n = 0;
    while (proto_next(&r, &f)) {
        if (f.number != 11)
            continue;
        const struct kv_event e = read_event(f.bytes);
        if (n > 0 && e.kv.mod_revision != events[0].kv.mod_revision) {
            w->on_events(w, events[0].kv.mod_revision, events, n);
            n = 0;
        }
        events[n++] = e;
    }
    w->on_events(w, events[0].kv.mod_revision, events, n);
    arena_clear(&arena);
}

static void heard_message(struct watching *g, struct slice message)
{
    struct proto_reader r = proto_reader(message);
    struct proto_field f;
    struct slice header = {0}, reason = {0};
    const size_t events = count_of(message, 11);
    bool created = false, canceled = false;
    while (proto_next(&r, &f)) {
        switch (f.number) {
        case 1: header = f.bytes; break;
        case 3: created = f.value != 0; break;
        case 4: canceled = f.value != 0; break;
        case 5: g->compact_revision = (int64_t)f.value; break;
        case 6: reason = f.bytes; break;
        default: break;
        }
    }
    if (canceled) {
        char text[ERR_MESSAGE_MAX];
        const struct store_error_row *row = store_error_find(reason);
        (void)snprintf(text, sizeof text, "the watch was canceled: %.*s", SLICE_ARGS(reason));
        end_watch(g, g->compact_revision != 0 ? ERR_COMPACTED : row != NULL ? row->status : ERR_UNAVAILABLE, text);
    } else if (events > 0) {
        deliver_events(g->watch, message, events);
    } else if ((!created || g->start_revision == 0) && g->watch->on_progress != NULL) {
        g->watch->on_progress(g->watch,
                              revision_of(header)); /* a watch without a start revision begins after this one */
    }
}

static void on_data(struct http2_stream *s, struct slice bytes)
{
    struct watching *g = s->data;
    buf_append_slice(&g->heard, bytes);
    while (g->status == 0 && g->heard.size >= PREFIX_BYTES) {
        const size_t size = be32_at(g->heard.data + 1);
        if (g->heard.size - PREFIX_BYTES < size)
            return;
        heard_message(g, slice_of(g->heard.data + PREFIX_BYTES, size));
        buf_consume(&g->heard, PREFIX_BYTES + size);
    }
}

static void on_header(struct http2_stream *s, struct slice name, struct slice value)
{
    (void)s; /* a rejection closes the stream, and arrives as a message first */
    (void)name;
    (void)value;
}

static void on_done(struct http2_stream *s, int status, const struct err *why)
{
    end_watch(s->data, status == 0 ? ERR_UNAVAILABLE : status, status == 0 ? "the watch has ended" : why->message);
}

static void on_watch_closed(struct http2 *h, const struct err *why)
{
    struct watching *g = h->data;
    struct etcd_client *c = container_of(g, struct etcd_client, watching);
    struct store_watch *w = g->watch;
    const struct err reason = g->why;
    (void)why; /* reported by on_done */
    buf_release(&g->said);
    buf_release(&g->heard);
    g->watch = NULL;
    w->on_closed(w, g->status, g->compact_revision, &reason);
    settle(c);
}

/* Requests progress, which arrives once the watch has caught up. */
static void request_progress(struct watching *g)
{
    buf_append_char(&g->said, 0);
    buf_append_be32(&g->said, 2);
    proto_add_bytes(&g->said, 3, SLICE(""));
    g->stream.body = buf_slice(&g->said);
}

static void say_create(struct watching *g, const struct store_watch_options *o)
{
    struct buf request = {0};
    const size_t mark = proto_begin(&request, 1);
    proto_put_bytes(&request, 1, o->span.key);
    proto_put_bytes(&request, 2, o->span.end);
    proto_put_uint(&request, 3, (uint64_t)o->start_revision);
    proto_put_uint(&request, 6, o->prev_kv);
    proto_end(&request, mark);
    buf_append_char(&g->said, 0);
    buf_append_be32(&g->said, (uint32_t)request.size);
    buf_append_slice(&g->said, buf_slice(&request));
    buf_release(&request);
}

void etcd_watch_start(struct etcd_client *c, struct store_watch *w, const struct store_watch_options *o)
{
    struct watching *g = &c->watching;
    const struct http2_header headers[] = {
        {SLICE(":method"), SLICE("POST")},
        {SLICE(":scheme"), c->tls == NULL ? SLICE("http") : SLICE("https")},
        {SLICE(":path"), SLICE("/etcdserverpb.Watch/Watch")},
        {SLICE(":authority"), slice_str(c->endpoints[c->at])},
        {SLICE("content-type"), SLICE("application/grpc")},
        {SLICE("te"), SLICE("trailers")},
    };
    ASSERT(g->watch == NULL);
    *g = (struct watching){.watch = w,
                           .start_revision = o->start_revision,
                           .connection = {.closed = on_watch_closed, .data = g},
                           .stream = {.headers = headers,
                                      .header_count = ARRAY_LEN(headers),
                                      .goes_on = true,
                                      .on_header = on_header,
                                      .on_data = on_data,
                                      .done = on_done,
                                      .data = g}};
    say_create(g, o);
    request_progress(g);
    http2_connect(&g->connection, c->env, &(struct net_connect_options){.address = c->endpoints[c->at], .tls = c->tls});
    http2_request(&g->connection, &g->stream);
    next_endpoint(c);
}

void etcd_watch_stop(struct etcd_client *c)
{
    if (c->watching.watch != NULL)
        end_watch(&c->watching, ERR_CANCELED, "it was stopped");
}

void etcd_watch_progress(struct etcd_client *c)
{
    struct watching *g = &c->watching;
    if (g->watch == NULL || g->status != 0)
        return;
    request_progress(g);
    http2_say(&g->connection, &g->stream);
}

/* --- the client --- */

struct etcd_client *etcd_client_new(struct env *env, const struct store_client_options *o)
{
    struct etcd_client *c = NEW(struct etcd_client);
    c->env = env;
    c->endpoint_count = o->endpoint_count;
    c->pinned = o->pinned;
    c->tls = o->tls;
    for (size_t i = 0; i < o->endpoint_count; i++)
        c->endpoints[i] = mem_strdup(o->endpoints[i]);
    timer_init(&c->again, ask);
    timer_init(&c->finish, finished);
    return c;
}

void etcd_client_close(struct etcd_client *c, void (*closed)(void *arg), void *arg)
{
    closing_begin(&c->close, closed, arg);
    if (c->call != NULL && timer_armed(&c->again)) { /* waiting to try the next member */
        loop_timer_stop(&c->env->loop, &c->again);
        c->end_ms = 0;
        ask(&c->again);
    } else if (c->call != NULL) {
        grpc_call_cancel(&c->grpc);
    }
    etcd_watch_stop(c);
    settle(c);
}

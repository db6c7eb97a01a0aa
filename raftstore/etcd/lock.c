/* etcd's Lock and Election services, with the algorithm of etcd's client libraries. methods.c lists their functions.
 * A contender puts a key under the name, derived from its lease, and the oldest key holds the name. Each contender
 * watches only its predecessor. One that disconnects while it waits has its key deleted.
 *
 *   Lock, Campaign:   (granting ─▶) joining ─▶ (proclaiming ─▶) waiting ─▶ checking ─▶ held
 *                                                                 ▲  │
 *                                                                 └──┘ the predecessor is gone
 *   Leader, Observe:  following */
#include "common/base.h"
#include "common/mem.h"
#include "common/transition.h"
#include "raftstore/api/store_limits.h"
#include "raftstore/etcd/messages.h"
#include "raftstore/etcd/methods.h"

#include <inttypes.h>

#define OWN_LEASE_S 60 /* for a client without a lease; it is never renewed */

struct etcd_place {
    struct caller caller; /* for reads and watches; writes use the call's */
    struct etcd_call *call;
    enum {
        PLACE_GRANTING,
        PLACE_JOINING,
        PLACE_PROCLAIMING,
        PLACE_WAITING,
        PLACE_CHECKING,
        PLACE_HELD,
        PLACE_FOLLOWING
    } state;
    struct buf prefix, end, key, value;
    int64_t lease, created;
    struct kv_header joined;
    bool is_lock, waited;

    struct buf found_key, found; /* from the last read; `found` is encoded as field 2 of a message */
    int64_t found_revision, sent_revision;
    uint64_t watch; /* 0: none */
    struct deferred look;
};

static struct etcd_place *of_caller(struct caller *c) { return container_of(c, struct etcd_place, caller); }

static void look_soon(struct etcd_place *p) { loop_defer(&etcd_of(p->call)->env->loop, &p->look); }

/* --- reads --- */

static void look(struct deferred *d)
{
    struct etcd_place *p = container_of(d, struct etcd_place, look);
    const struct kv_span all = {buf_slice(&p->prefix), buf_slice(&p->end)};
    struct kv_range range = {.span = all, .limit = 1, .sort = KV_SORT_CREATE, .order = KV_ORDER_ASCEND};
    if (p->watch != 0)
        serve_watch_stop(&p->caller, p->watch);
    p->watch = 0;
    buf_reset(&p->found_key);
    buf_reset(&p->found);
    if (p->state == PLACE_WAITING) {
        range.order = KV_ORDER_DESCEND;
        range.max_create_revision = p->created - 1;
        range.keys_only = true;
    } else if (p->state == PLACE_CHECKING) {
        range = (struct kv_range){.span = {.key = buf_slice(&p->key)}, .keys_only = true};
    }
    serve_range(&p->caller, 0, &range);
}

static void watch(struct etcd_place *p, const struct kv_span *span, int64_t revision, unsigned filters)
{
    static const uint64_t id = 1;
    p->watch = id;
    serve_watch(&p->caller,
                &(struct watch_request){.id = id, .span = *span, .start_revision = revision, .filters = filters});
}

static void respond_held(struct etcd_place *p, const struct kv_header *h)
{
    struct etcd_call *c = p->call;
    size_t mark;
    struct buf *out = etcd_response_begin(c, h, &mark);
    TRANSITION(p->state, FROM(PLACE_WAITING, PLACE_CHECKING), PLACE_HELD);
    if (p->is_lock) {
        proto_put_bytes(out, 2, buf_slice(&p->key));
    } else {
        const size_t leader = proto_begin(out, 2);
        proto_put_bytes(out, 1, slice_of(p->prefix.data, p->prefix.size - 1));
        proto_put_bytes(out, 2, buf_slice(&p->key));
        proto_put_uint(out, 3, (uint64_t)p->created);
        proto_put_uint(out, 4, (uint64_t)p->lease);
        proto_end(out, leader);
    }
    etcd_response_end(c, mark);
}

static void send_leader(struct etcd_place *p, const struct kv_header *h)
{
    size_t mark;
    buf_append_slice(etcd_response_begin(p->call, h, &mark), buf_slice(&p->found));
    p->sent_revision = p->found_revision;
    etcd_response_end(p->call, mark);
}

static void follow(struct etcd_place *p, const struct kv_header *h)
{
    const bool is_there = p->found_key.size > 0, streams = p->call->method->half_closed != NULL;
    const struct kv_span all = {buf_slice(&p->prefix), buf_slice(&p->end)}, one = {.key = buf_slice(&p->found_key)};
    if (!is_there && !streams) {
        etcd_fail(p->call, ERR_NOT_FOUND, "election: no leader");
        return;
    }
    if (is_there && p->found_revision != p->sent_revision)
        send_leader(p, h);
    if (streams)
        watch(p, is_there ? &one : &all, h->revision + 1, is_there ? 0 : WATCH_NO_DELETE);
}

/* A large value arrives as a part, followed by an empty result. */
static void on_part(struct caller *caller, uint64_t id, const struct kv *kvs, size_t n)
{
    struct etcd_place *p = of_caller(caller);
    (void)id;
    if (n == 0)
        return;
    buf_append_slice(&p->found_key, kvs[0].key);
    p->found_revision = kvs[0].mod_revision;
    etcd_put_kv(&p->found, 2, &kvs[0]);
}

static void on_range(struct caller *caller, uint64_t id, const struct kv_header *h, const struct kv_range_result *last)
{
    struct etcd_place *p = of_caller(caller);
    on_part(caller, id, last->kvs, last->kv_count);
    const bool found = p->found_key.size > 0;
    if (p->state == PLACE_FOLLOWING) {
        follow(p, h);
    } else if (p->state == PLACE_WAITING && found) {
        p->waited = true;
        watch(p, &(struct kv_span){.key = buf_slice(&p->found_key)}, h->revision + 1, WATCH_NO_PUT);
    } else if (p->state == PLACE_WAITING && p->waited) { /* the lease may have expired meanwhile */
        p->state = PLACE_CHECKING;
        look_soon(p);
    } else if (p->state == PLACE_CHECKING && !found) {
        etcd_fail(p->call, ERR_NOT_FOUND, p->is_lock ? "mutex: session is expired" : "election: session expired");
    } else {
        respond_held(p, p->is_lock && p->waited ? h : &p->joined);
    }
}

static void on_error(struct caller *caller, uint64_t id, const struct kv_header *h, int status, const char *message)
{
    (void)id;
    (void)h;
    etcd_fail(of_caller(caller)->call, status, message);
}

static void on_events(struct caller *caller, uint64_t id, int64_t revision, bool last, size_t n, struct slice events)
{
    (void)id;
    (void)revision;
    (void)last;
    (void)n;
    (void)events; /* only the current state matters */
    look_soon(of_caller(caller));
}

static void on_progress(struct caller *caller, uint64_t id, int64_t revision, bool requested)
{
    (void)caller;
    (void)id;
    (void)revision;
    (void)requested;
}

static void on_closed(struct caller *caller, uint64_t id, int status, int64_t compact_revision, const char *message)
{
    struct etcd_place *p = of_caller(caller);
    (void)id;
    (void)compact_revision;
    if (status == ERR_COMPACTED)
        look_soon(p);
    else if (status != ERR_CANCELED) /* we canceled it ourselves */
        etcd_fail(p->call, status, message);
}

static bool is_full(const struct caller *caller)
{
    return grpc_unsent(&container_of(caller, const struct etcd_place, caller)->call->grpc) > CONNECTION_PART_WINDOW;
}

static void on_refuse(struct caller *caller, int status, const char *message)
{
    etcd_fail(of_caller(caller)->call, status, message);
}

/* --- contenders --- */

static struct etcd_place *place_new(struct etcd_call *c, struct slice name)
{
    static const struct caller_front front = {.error = on_error,
                                              .range = on_range,
                                              .part = on_part,
                                              .format = CALLER_GRPC,
                                              .event_encode = etcd_put_event,
                                              .events = on_events,
                                              .progress = on_progress,
                                              .closed = on_closed,
                                              .full = is_full,
                                              .refuse = on_refuse};
    struct etcd_place *p = NEW(struct etcd_place);
    c->place = p;
    p->call = c;
    buf_append_slice(&p->prefix, name);
    buf_append_char(&p->prefix, '/');
    buf_append_slice(&p->end, name);
    buf_append_char(&p->end, '/' + 1);
    deferred_init(&p->look, look);
    caller_begin(&p->caller, c->caller.server, &front, c->caller.peer);
    p->caller.token = c->caller.token;
    return p;
}

/* Deletes the key only if it has not been re-created. */
static void put_removal(struct buf *out, struct slice key, int64_t created)
{
    const size_t compare = proto_begin(out, 1);
    proto_put_uint(out, 2, KV_COMPARE_CREATE);
    proto_put_bytes(out, 3, key);
    proto_put_uint(out, 5, (uint64_t)created);
    proto_end(out, compare);
    const size_t op = proto_begin(out, 2), removal = proto_begin(out, 3);
    proto_put_bytes(out, 1, key);
    proto_end(out, removal);
    proto_end(out, op);
}

void etcd_place_free(struct etcd_call *c)
{
    struct etcd_place *p = c->place;
    if (p == NULL)
        return;
    c->place = NULL;
    loop_undefer(&etcd_of(c)->env->loop, &p->look);
    caller_end(&p->caller);
    if (p->state == PLACE_WAITING || p->state == PLACE_CHECKING) {
        SCOPED(buf_release) struct buf message = {0};
        put_removal(&message, buf_slice(&p->key), p->created);
        etcd_call_detached(etcd_of(c), "/etcdserverpb.KV/Txn", buf_slice(&message));
    }
    buf_release(&p->prefix);
    buf_release(&p->end);
    buf_release(&p->key);
    buf_release(&p->value);
    buf_release(&p->found_key);
    buf_release(&p->found);
    mem_free(p);
}

/* --- writes --- */

/* Runs `then` if the key was created at that revision, or if it does not exist and `created` is 0. */
static void write_if(struct etcd_call *c, struct slice key, int64_t created, const struct kv_op *then,
                     const struct kv_op *otherwise)
{
    struct etcd_front *f = etcd_of(c);
    const struct kv_compare compare = {.span = {.key = key}, .target = KV_COMPARE_CREATE, .number = created};
    const struct kv_txn txn = {&compare, then, otherwise, 1, 1, otherwise != NULL};
    buf_reset(&f->body);
    txn_encode(&f->body, &txn);
    etcd_write(c, COMMAND_TXN);
}

static void join(struct etcd_place *p)
{
    const struct slice key = buf_slice(&p->key);
    const struct kv_op put = {.kind = KV_OP_PUT, .put = {.key = key, .value = buf_slice(&p->value), .lease = p->lease}};
    const struct kv_op get = {.kind = KV_OP_RANGE, .range = {.span = {.key = key}}};
    TRANSITION(p->state, FROM(PLACE_GRANTING), PLACE_JOINING);
    write_if(p->call, key, 0, &put, &get);
}

static void begin(struct etcd_call *c, struct slice message, bool is_lock)
{
    struct etcd_front *f = etcd_of(c);
    struct etcd_fields fields;
    if (!etcd_take_fields(c, message, &fields))
        return;
    struct etcd_place *p = place_new(c, fields.text[1]);
    const bool has_lease = fields.number[2] != 0;
    p->is_lock = is_lock;
    p->lease = has_lease ? (int64_t)fields.number[2] : (int64_t)(random_u64(&f->env->random) >> 1 | 1);
    buf_append_slice(&p->value, is_lock ? SLICE("") : fields.text[3]);
    buf_append_slice(&p->key, buf_slice(&p->prefix));
    buf_printf(&p->key, "%" PRIx64, (uint64_t)p->lease);
    if (has_lease) {
        join(p);
        return;
    }
    p->state = PLACE_GRANTING;
    buf_reset(&f->body);
    pack_int(&f->body, p->lease);
    pack_int(&f->body, OWN_LEASE_S);
    etcd_write(c, COMMAND_LEASE_GRANT);
}

void etcd_lock(struct etcd_call *c, struct slice message) { begin(c, message, true); }
void etcd_campaign(struct etcd_call *c, struct slice message) { begin(c, message, false); }

/* A client that retries with the same lease keeps its place. In an election, it may have a new value. */
static void joined(struct etcd_place *p, const struct kv_header *h, const struct kv_txn_result *result)
{
    const struct kv *old = result->succeeded ? NULL : &result->results[0].range.kvs[0];
    const bool is_same = old == NULL || p->is_lock || slice_equal(old->value, buf_slice(&p->value));
    p->joined = *h;
    p->created = old == NULL ? h->revision : old->create_revision;
    TRANSITION(p->state, FROM(PLACE_JOINING), is_same ? PLACE_WAITING : PLACE_PROCLAIMING);
}

void etcd_place_written(struct etcd_call *c, const struct kv_header *h, struct unpack *u)
{
    struct etcd_front *f = etcd_of(c);
    struct etcd_place *p = c->place;
    struct kv_txn_result result;
    if (p->state == PLACE_GRANTING) {
        join(p);
        return;
    }
    bool good = txn_result_decode(u, &f->arena, &result);
    ASSERT(good); /* our own state machine encoded it */
    const bool has_gone = p->state == PLACE_PROCLAIMING && !result.succeeded;
    if (p->state == PLACE_JOINING)
        joined(p, h, &result);
    else
        TRANSITION(p->state, FROM(PLACE_PROCLAIMING), PLACE_WAITING);
    arena_clear(&f->arena);
    if (has_gone) {
        etcd_fail(c, ERR_NOT_FOUND, "election: session expired");
    } else if (p->state == PLACE_PROCLAIMING) {
        const struct kv_put put = {.key = buf_slice(&p->key), .value = buf_slice(&p->value), .lease = p->lease};
        write_if(c, put.key, p->created, &(struct kv_op){.kind = KV_OP_PUT, .put = put}, NULL);
    } else {
        look_soon(p);
    }
}

void etcd_unlock(struct etcd_call *c, struct slice message)
{
    etcd_kv_delete(c, message); /* the messages have the same layout */
}

/* --- elections --- */

void etcd_leader(struct etcd_call *c, struct slice message)
{
    struct etcd_fields fields;
    if (!etcd_read_fields(message, &fields)) {
        etcd_malformed(c);
    } else if (c->place == NULL) { /* one election per call */
        struct etcd_place *p = place_new(c, fields.text[1]);
        p->state = PLACE_FOLLOWING;
        look_soon(p);
    }
}

/* Decodes a message whose first field identifies the leader. */
static bool read_leader(struct etcd_call *c, struct slice message, struct etcd_fields *ret, struct slice *ret_value)
{
    struct etcd_fields fields;
    if (!etcd_read_fields(message, &fields) || !etcd_read_fields(fields.text[1], ret)) {
        etcd_malformed(c);
        return false;
    }
    *ret_value = fields.text[2];
    if (fields.text[1].data == NULL)
        etcd_fail(c, ERR_INVALID, "\"leader\" field must be provided");
    return fields.text[1].data != NULL;
}

void etcd_proclaim(struct etcd_call *c, struct slice message)
{
    struct etcd_fields leader;
    struct slice value;
    if (!read_leader(c, message, &leader, &value))
        return;
    const struct kv_put put = {.key = leader.text[2],
                               .value = value,
                               .lease = (int64_t)leader.number[4],
                               .ignore_lease = leader.number[4] == 0}; /* the key keeps its current lease */
    write_if(c, put.key, (int64_t)leader.number[3], &(struct kv_op){.kind = KV_OP_PUT, .put = put}, NULL);
}

void etcd_proclaimed(struct etcd_call *c, const struct kv_header *h, struct unpack *u)
{
    struct etcd_front *f = etcd_of(c);
    struct kv_txn_result result;
    bool good = txn_result_decode(u, &f->arena, &result);
    ASSERT(good); /* it is our own state machine's */
    arena_clear(&f->arena);
    if (result.succeeded)
        etcd_nothing_written(c, h, u);
    else
        etcd_fail(c, ERR_CONFLICT, "election: not leader");
}

void etcd_resign(struct etcd_call *c, struct slice message)
{
    struct etcd_fields leader;
    struct slice value;
    if (!read_leader(c, message, &leader, &value))
        return;
    const struct kv_op removal = {.kind = KV_OP_DELETE, .delete = {.span = {.key = leader.text[2]}}};
    write_if(c, leader.text[2], (int64_t)leader.number[3], &removal, NULL);
}

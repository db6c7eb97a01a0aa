/* etcd's KV service. methods.c lists its functions. */
#include "common/base.h"
#include "raftstore/api/store_limits.h"
#include "raftstore/etcd/messages.h"
#include "raftstore/etcd/methods.h"
#include "raftstore/state/mvcc.h"

static struct etcd_call *of_caller(struct caller *c) { return container_of(c, struct etcd_call, caller); }

/* --- ranges --- */

/* False: the call has been failed. */
static bool take_range(struct etcd_call *c, struct slice message, struct kv_range *ret)
{
    if (!etcd_read_range(message, ret))
        etcd_malformed(c);
    else if (ret->span.key.size == 0)
        etcd_fail(c, ERR_INVALID, store_error_row(STORE_EMPTY_KEY)->text);
    else if (ret->order > KV_ORDER_DESCEND || ret->sort > KV_SORT_VALUE)
        etcd_fail(c, ERR_INVALID, store_error_row(STORE_SORT_INVALID)->text);
    else
        return true;
    return false;
}

void etcd_kv_range(struct etcd_call *c, struct slice message)
{
    struct kv_range range;
    if (take_range(c, message, &range))
        serve_range(&c->caller, 0, &range);
}

void etcd_kv_range_stream(struct etcd_call *c, struct slice message)
{
    struct kv_range r;
    if (!take_range(c, message, &r))
        return;

    if (r.order == KV_ORDER_DESCEND || (r.order == KV_ORDER_ASCEND && r.sort != KV_SORT_KEY))
        grpc_finish(&c->grpc, GRPC_UNIMPLEMENTED, SLICE("RangeStream does not support custom sort orders"));
    else if ((r.min_mod_revision | r.max_mod_revision | r.min_create_revision | r.max_create_revision) != 0)
        grpc_finish(&c->grpc, GRPC_UNIMPLEMENTED, SLICE("RangeStream does not support revision filters"));
    else
        serve_range_stream(&c->caller, 0, &r);
}

static bool is_stream(const struct etcd_call *c) { return c->method->message == etcd_kv_range_stream; }

/* One message of RangeStream. Only the last one has a header, `more` and `count`; `h` and `last` are NULL for the others. */
static void send_chunk(struct etcd_call *c, const struct kv *kvs, size_t n, const struct kv_header *h,
                       const struct kv_range_result *last)
{
    size_t mark;
    struct buf *out = grpc_message_begin(&c->grpc, &mark);
    const size_t response = proto_begin_long(out, 1);
    if (h != NULL)
        etcd_put_header(out, h);
    for (size_t i = 0; i < n; i++)
        etcd_put_kv(out, 2, &kvs[i]);
    if (last != NULL)
        etcd_put_range_end(out, last);
    proto_end_long(out, response);
    grpc_message_end(&c->grpc, mark);
}

/* A message begins with its length, but the numbers at its end are not known yet. So they are padded to their
 * maximum size. */
#define END_BYTES (2 + 11)

void etcd_range_measure(struct caller *caller, uint64_t id, const struct kv_header *h, const struct kv *kvs, size_t n)
{
    struct etcd_call *c = of_caller(caller);
    (void)id;
    c->range_header = *h;
    for (size_t i = 0; i < n; i++)
        c->range_bytes += etcd_kv_size(&kvs[i]);
}

static void put_kvs(struct etcd_call *c, const struct kv *kvs, size_t n)
{
    struct buf *out = grpc_out(&c->grpc);
    size_t bytes = 0;
    for (size_t i = 0; i < n; i++)
        bytes += etcd_kv_size(&kvs[i]);
    buf_reserve(out, bytes + 2 * END_BYTES); /* growing would copy them again */

    for (size_t i = 0; i < n; i++)
        etcd_put_kv(out, 2, &kvs[i]);
}

void etcd_range_part(struct caller *caller, uint64_t id, const struct kv *kvs, size_t n)
{
    struct etcd_call *c = of_caller(caller);
    (void)id;
    if (is_stream(c)) {
        send_chunk(c, kvs, n, NULL, NULL);
        return;
    }
    if (!c->range_begun) {
        SCOPED(buf_release) struct buf head = {0};
        etcd_put_header(&head, &c->range_header);
        buf_append_slice(grpc_message_of(&c->grpc, head.size + c->range_bytes + END_BYTES), buf_slice(&head));
        c->range_begun = true;
    }
    put_kvs(c, kvs, n);
    grpc_flush(&c->grpc);
}

static void put_padded_uint(struct buf *out, unsigned number, uint64_t v)
{
    proto_varint(out, (uint64_t)number << 3 | PROTO_VARINT);
    for (int i = 0; i < 9; i++, v >>= 7)
        buf_append_char(out, (char)((v & 0x7f) | 0x80));
    buf_append_char(out, (char)v);
}

void etcd_range_end(struct caller *caller, uint64_t id, const struct kv_header *h, const struct kv_range_result *last)
{
    struct etcd_call *c = of_caller(caller);
    size_t mark;
    (void)id;
    if (is_stream(c)) {
        send_chunk(c, last->kvs, last->kv_count, h, last);
        grpc_finish(&c->grpc, GRPC_OK, SLICE(""));
        return;
    }
    if (!c->range_begun) {
        (void)etcd_response_begin(c, h, &mark);
        put_kvs(c, last->kvs, last->kv_count);
        etcd_put_range_end(grpc_out(&c->grpc), last);
        etcd_response_end(c, mark);
        return;
    }
    put_kvs(c, last->kvs, last->kv_count);
    struct buf *out = grpc_out(&c->grpc);
    proto_add_uint(out, 3, last->more);
    put_padded_uint(out, 4, (uint64_t)last->count);
    grpc_flush(&c->grpc);
    grpc_finish(&c->grpc, GRPC_OK, SLICE(""));
}

/* --- writes --- */

/* Every write is a transaction. A single put or deletion gets the response of that operation. */
static void write_op(struct etcd_call *c, const struct kv_op *op)
{
    const struct kv_txn txn = {.success = op, .success_count = 1};
    struct etcd_front *f = etcd_of(c);
    buf_reset(&f->body);
    txn_encode(&f->body, &txn);
    etcd_write(c, COMMAND_TXN);
}

void etcd_kv_put(struct etcd_call *c, struct slice message)
{
    struct kv_op op = {.kind = KV_OP_PUT};
    if (etcd_read_put(message, &op.put))
        write_op(c, &op);
    else
        etcd_malformed(c);
}

void etcd_kv_delete(struct etcd_call *c, struct slice message)
{
    struct kv_op op = {.kind = KV_OP_DELETE};
    if (etcd_read_delete(message, &op.delete))
        write_op(c, &op);
    else
        etcd_malformed(c);
}

void etcd_kv_txn(struct etcd_call *c, struct slice message)
{
    struct etcd_front *f = etcd_of(c);
    struct kv_txn txn;
    struct err why;
    const int status = etcd_read_txn(message, &f->arena, &txn, &why);
    const bool is_read = status == 0 && mvcc_is_read_only(&txn);
    buf_reset(&f->body);
    if (status == 0)
        txn_encode(&f->body, &txn);
    arena_clear(&f->arena);
    if (is_read)
        serve_read_txn(&c->caller, 0, buf_slice(&f->body));
    else if (status == 0)
        etcd_write(c, COMMAND_TXN);
    else if (status == ERR_CORRUPT)
        etcd_malformed(c);
    else
        etcd_fail(c, status, why.message);
}

static struct kv_txn_result read_result(struct etcd_front *f, struct unpack *u)
{
    struct kv_txn_result result;
    bool good = txn_result_decode(u, &f->arena, &result);
    ASSERT(good); /* our own state machine encoded it */
    return result;
}

void etcd_kv_written(struct etcd_call *c, const struct kv_header *h, struct unpack *u)
{
    struct etcd_front *f = etcd_of(c);
    struct kv_txn_result result = read_result(f, u);
    size_t mark;
    ASSERT(result.result_count == 1);
    etcd_put_op_result(etcd_response_begin(c, h, &mark), &result.results[0]);
    arena_clear(&f->arena);
    etcd_response_end(c, mark);
}

void etcd_kv_txn_written(struct etcd_call *c, const struct kv_header *h, struct unpack *u)
{
    struct etcd_front *f = etcd_of(c);
    struct kv_txn_result result = read_result(f, u);
    size_t mark;
    etcd_put_txn_result(grpc_message_begin(&c->grpc, &mark), &result, h);
    arena_clear(&f->arena);
    etcd_response_end(c, mark);
}

void etcd_kv_compact(struct etcd_call *c, struct slice message) { etcd_write_number(c, message, COMMAND_COMPACT); }

void etcd_nothing_written(struct etcd_call *c, const struct kv_header *h, struct unpack *u)
{
    size_t mark;
    (void)u;
    (void)etcd_response_begin(c, h, &mark);
    etcd_response_end(c, mark);
}

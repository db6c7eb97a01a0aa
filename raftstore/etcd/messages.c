/* Decodes and encodes etcd's messages; see messages.h. */
#include "common/base.h"
#include "raftstore/etcd/messages.h"

#include <stdio.h>

#include "raftstore/api/store_errors.h"

#define TXN_DEPTH_MAX 16

/* --- requests --- */

bool etcd_read_range(struct slice message, struct kv_range *ret)
{
    struct proto_reader r = proto_reader(message);
    struct proto_field f;
    *ret = (struct kv_range){0};
    while (proto_next(&r, &f)) {
        switch (f.number) {
        case 1: ret->span.key = f.bytes; break;
        case 2: ret->span.end = f.bytes; break;
        case 3: ret->limit = (int64_t)f.value; break;
        case 4: ret->revision = (int64_t)f.value; break;
        case 5: ret->order = (enum kv_sort_order)MIN(f.value, (uint64_t)KV_ORDER_DESCEND + 1); break;
        case 6: ret->sort = (enum kv_sort_target)MIN(f.value, (uint64_t)KV_SORT_VALUE + 1); break;
        case 7: ret->serializable = f.value != 0; break;
        case 8: ret->keys_only = f.value != 0; break;
        case 9: ret->count_only = f.value != 0; break;
        case 10: ret->min_mod_revision = (int64_t)f.value; break;
        case 11: ret->max_mod_revision = (int64_t)f.value; break;
        case 12: ret->min_create_revision = (int64_t)f.value; break;
        case 13: ret->max_create_revision = (int64_t)f.value; break;
        default: break;
        }
    }
    return !r.bad;
}

bool etcd_read_put(struct slice message, struct kv_put *ret)
{
    struct proto_reader r = proto_reader(message);
    struct proto_field f;
    *ret = (struct kv_put){0};
    while (proto_next(&r, &f)) {
        switch (f.number) {
        case 1: ret->key = f.bytes; break;
        case 2: ret->value = f.bytes; break;
        case 3: ret->lease = (int64_t)f.value; break;
        case 4: ret->prev_kv = f.value != 0; break;
        case 5: ret->ignore_value = f.value != 0; break;
        case 6: ret->ignore_lease = f.value != 0; break;
        default: break;
        }
    }
    return !r.bad;
}

bool etcd_read_delete(struct slice message, struct kv_delete *ret)
{
    struct proto_reader r = proto_reader(message);
    struct proto_field f;
    *ret = (struct kv_delete){0};
    while (proto_next(&r, &f)) {
        switch (f.number) {
        case 1: ret->span.key = f.bytes; break;
        case 2: ret->span.end = f.bytes; break;
        case 3: ret->prev_kv = f.value != 0; break;
        default: break;
        }
    }
    return !r.bad;
}

static bool read_compare(struct slice message, struct kv_compare *ret)
{
    struct proto_reader r = proto_reader(message);
    struct proto_field f;
    *ret = (struct kv_compare){0};
    while (proto_next(&r, &f)) {
        switch (f.number) {
        case 1: ret->result = (enum kv_compare_result)MIN(f.value, (uint64_t)KV_NOT_EQUAL + 1); break;
        case 2: ret->target = (enum kv_compare_target)MIN(f.value, (uint64_t)KV_COMPARE_LEASE + 1); break;
        case 3: ret->span.key = f.bytes; break;
        case 4:
        case 5:
        case 6:
        case 8: ret->number = (int64_t)f.value; break;
        case 7: ret->value = f.bytes; break;
        case 64: ret->span.end = f.bytes; break;
        default: break;
        }
    }
    return !r.bad && ret->result <= KV_NOT_EQUAL && ret->target <= KV_COMPARE_LEASE;
}

static int read_txn(struct slice message, struct arena *arena, unsigned depth, struct kv_txn *ret, struct err *reterr);

static int read_op(struct slice message, struct arena *arena, unsigned depth, struct kv_op *ret, struct err *reterr)
{
    struct proto_reader r = proto_reader(message);
    struct proto_field f = {0};
    bool good = true;
    *ret = (struct kv_op){0};
    if (message.size > 0 && (!proto_next(&r, &f) || r.in.size > 0))
        return ERR_CORRUPT;
    switch (f.number) {
    case 1: ret->kind = KV_OP_RANGE, good = etcd_read_range(f.bytes, &ret->range); break;
    case 2: ret->kind = KV_OP_PUT, good = etcd_read_put(f.bytes, &ret->put); break;
    case 3: ret->kind = KV_OP_DELETE, good = etcd_read_delete(f.bytes, &ret->delete); break;
    case 4: ret->kind = KV_OP_TXN; return read_txn(f.bytes, arena, depth, &ret->txn, reterr);
    default: return store_err(reterr, STORE_KEY_NOT_FOUND, "an operation is empty");
    }
    return good ? 0 : ERR_CORRUPT;
}

static int read_txn(struct slice message, struct arena *arena, unsigned depth, struct kv_txn *ret, struct err *reterr)
{
    struct proto_reader r = proto_reader(message), again = r;
    struct proto_field f;
    size_t count[4] = {0}, at[4] = {0};
    while (proto_next(&r, &f))
        if (f.number < ARRAY_LEN(count))
            count[f.number]++;
    if (r.bad)
        return ERR_CORRUPT;
    if (depth == TXN_DEPTH_MAX || count[1] + count[2] + count[3] > KV_TXN_OPS_TOTAL_MAX)
        return store_err(reterr, STORE_TOO_MANY_OPS, "at most %d in %d levels", KV_TXN_OPS_TOTAL_MAX, TXN_DEPTH_MAX);
    struct kv_compare *compares = arena_alloc(arena, (count[1] + 1) * sizeof compares[0]);
    struct kv_op *ops[4] = {NULL, NULL, arena_alloc(arena, (count[2] + 1) * sizeof *ops[0]),
                            arena_alloc(arena, (count[3] + 1) * sizeof *ops[0])};
    int status = 0;
    while (status == 0 && proto_next(&again, &f)) {
        if (f.number == 1)
            status = read_compare(f.bytes, &compares[at[1]++]) ? 0 : ERR_CORRUPT;
        else if (f.number == 2 || f.number == 3)
            status = read_op(f.bytes, arena, depth + 1, &ops[f.number][at[f.number]++], reterr);
    }
    *ret = (struct kv_txn){compares, ops[2], ops[3], count[1], count[2], count[3]};
    return status;
}

int etcd_read_txn(struct slice message, struct arena *arena, struct kv_txn *ret, struct err *reterr)
{
    return read_txn(message, arena, 0, ret, reterr);
}

bool etcd_read_fields(struct slice message, struct etcd_fields *ret)
{
    struct proto_reader r = proto_reader(message);
    struct proto_field f;
    *ret = (struct etcd_fields){0};
    while (proto_next(&r, &f)) {
        if (f.number >= ETCD_FIELDS)
            continue;
        ret->number[f.number] = f.value;
        ret->text[f.number] = f.bytes;
    }
    return !r.bad;
}

/* --- responses --- */

void etcd_put_header(struct buf *out, const struct kv_header *h)
{
    const size_t mark = proto_begin(out, 1);
    proto_put_uint(out, 1, be64_at(h->cluster_id));
    proto_put_uint(out, 2, h->member_id);
    proto_put_uint(out, 3, (uint64_t)h->revision);
    proto_put_uint(out, 4, h->term);
    proto_end(out, mark);
}

static size_t uint_size(uint64_t v) { return v == 0 ? 0 : 1 + proto_varint_size(v); }
static size_t bytes_size(struct slice s) { return s.size == 0 ? 0 : 1 + proto_varint_size(s.size) + s.size; }

static size_t content_size(const struct kv *kv)
{
    return bytes_size(kv->key) + uint_size((uint64_t)kv->create_revision) + uint_size((uint64_t)kv->mod_revision) +
           uint_size((uint64_t)kv->version) + bytes_size(kv->value) + uint_size((uint64_t)kv->lease);
}

size_t etcd_kv_size(const struct kv *kv)
{
    const size_t size = content_size(kv);
    return 1 + proto_varint_size(size) + size;
}

/* Values are large, so the length is computed first instead of moving them afterwards. */
void etcd_put_kv(struct buf *out, unsigned number, const struct kv *kv)
{
    const size_t size = content_size(kv);
    buf_reserve(out, size + 16);
    proto_varint(out, (uint64_t)number << 3 | PROTO_BYTES);
    proto_varint(out, size);
    proto_put_bytes(out, 1, kv->key);
    proto_put_uint(out, 2, (uint64_t)kv->create_revision);
    proto_put_uint(out, 3, (uint64_t)kv->mod_revision);
    proto_put_uint(out, 4, (uint64_t)kv->version);
    proto_put_bytes(out, 5, kv->value);
    proto_put_uint(out, 6, (uint64_t)kv->lease);
}

void etcd_put_event(struct buf *out, const struct kv_event *e, bool with_prev)
{
    const size_t size = (e->is_delete ? 2 : 0) + etcd_kv_size(&e->kv) + (with_prev ? etcd_kv_size(&e->prev) : 0);
    proto_varint(out, 11u << 3 | PROTO_BYTES);
    proto_varint(out, size);
    proto_put_uint(out, 1, e->is_delete);
    etcd_put_kv(out, 2, &e->kv);
    if (with_prev)
        etcd_put_kv(out, 3, &e->prev);
}

void etcd_put_range_end(struct buf *out, const struct kv_range_result *r)
{
    proto_put_uint(out, 3, r->more);
    proto_put_uint(out, 4, (uint64_t)r->count);
}

void etcd_put_op_result(struct buf *out, const struct kv_op_result *r)
{
    switch (r->kind) {
    case KV_OP_RANGE:
        for (size_t i = 0; i < r->range.kv_count; i++)
            etcd_put_kv(out, 2, &r->range.kvs[i]);
        etcd_put_range_end(out, &r->range);
        break;
    case KV_OP_PUT:
        if (r->put.has_prev)
            etcd_put_kv(out, 2, &r->put.prev);
        break;
    case KV_OP_DELETE:
        proto_put_uint(out, 2, (uint64_t)r->delete.deleted);
        for (size_t i = 0; i < r->delete.prev_count; i++)
            etcd_put_kv(out, 3, &r->delete.prevs[i]);
        break;
    case KV_OP_TXN: break; /* never occurs alone */
    }
}

/* Within a transaction, etcd's headers have only the revision, and those of a nested transaction are empty. */
static void put_txn_result(struct buf *out, const struct kv_txn_result *r, const struct kv_header *h, int64_t revision)
{
    const struct kv_header inner = {.revision = revision}, none = {0};
    etcd_put_header(out, h);
    proto_put_uint(out, 2, r->succeeded);
    for (size_t i = 0; i < r->result_count; i++) {
        const struct kv_op_result *one = &r->results[i];
        const size_t response = proto_begin(out, 3), content = proto_begin(out, (unsigned)one->kind + 1);
        if (one->kind == KV_OP_TXN) {
            put_txn_result(out, &one->txn, &none, revision);
        } else {
            etcd_put_header(out, &inner);
            etcd_put_op_result(out, one);
        }
        proto_end(out, content);
        proto_end(out, response);
    }
}

void etcd_put_txn_result(struct buf *out, const struct kv_txn_result *r, const struct kv_header *h)
{
    put_txn_result(out, r, h, h->revision);
}

static void put_url(struct buf *out, unsigned number, const char *address, bool tls)
{
    char url[MEMBER_TEXT_MAX + 16];
    if (address[0] == '\0')
        return;
    (void)snprintf(url, sizeof url, "%s://%s", tls ? "https" : "http", address); /* fits */
    proto_put_bytes(out, number, slice_str(url));
}

void etcd_put_member(struct buf *out, unsigned number, const struct member *m, bool tls)
{
    const size_t mark = proto_begin(out, number);
    proto_put_uint(out, 1, m->id);
    proto_put_bytes(out, 2, slice_str(m->name));
    put_url(out, 3, m->peer_address, tls);
    put_url(out, 4, m->client_address, tls);
    proto_put_uint(out, 5, !m->voter);
    proto_end(out, mark);
}

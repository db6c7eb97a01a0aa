/* Applies the client's codec to all values on their way to and from the store. The other files of the client call
 * it. */
#include "common/base.h"

#include "raftstore/client/client_internal.h"

void codec_open(const struct store_client *c, struct kv *kv, struct arena *arena, bool *ret_outdated)
{
    if (c->codec != NULL && kv->value.size > 0) /* empty if only keys were requested */
        kv->value = c->codec->open(c->codec->data, kv->key, kv->value, arena, ret_outdated);
}

void codec_open_range(const struct store_client *c, struct kv_range_result *r, struct arena *arena, bool *ret_outdated)
{
    for (size_t i = 0; c->codec != NULL && i < r->kv_count; i++)
        codec_open(c, &r->kvs[i], arena, ret_outdated);
}

void codec_open_txn(const struct store_client *c, struct kv_txn_result *r, struct arena *arena, bool *ret_outdated)
{
    for (size_t i = 0; c->codec != NULL && i < r->result_count; i++) {
        struct kv_op_result *o = &r->results[i];
        switch (o->kind) {
        case KV_OP_RANGE: codec_open_range(c, &o->range, arena, ret_outdated); break;
        case KV_OP_PUT:
            if (o->put.has_prev)
                codec_open(c, &o->put.prev, arena, ret_outdated);
            break;
        case KV_OP_DELETE:
            for (size_t k = 0; k < o->delete.prev_count; k++)
                codec_open(c, &o->delete.prevs[k], arena, ret_outdated);
            break;
        case KV_OP_TXN: codec_open_txn(c, &o->txn, arena, ret_outdated); break;
        }
    }
}

static const struct kv_op *seal_ops(const struct store_client *c, const struct kv_op *ops, size_t n,
                                    struct arena *arena)
{
    struct kv_op *own = arena_dup(arena, ops, n * sizeof ops[0]);
    for (size_t i = 0; i < n; i++) {
        struct kv_put *put = &own[i].put;
        if (own[i].kind == KV_OP_PUT && !put->ignore_value)
            put->value = c->codec->seal(c->codec->data, put->key, put->value, arena);
        else if (own[i].kind == KV_OP_TXN)
            own[i].txn = codec_seal(c, &own[i].txn, arena);
    }
    return own;
}

struct kv_txn codec_seal(const struct store_client *c, const struct kv_txn *txn, struct arena *arena)
{
    struct kv_txn sealed = *txn;
    if (c->codec == NULL)
        return sealed;
    if (txn->success_count > 0)
        sealed.success = seal_ops(c, txn->success, txn->success_count, arena);
    if (txn->failure_count > 0)
        sealed.failure = seal_ops(c, txn->failure, txn->failure_count, arena);
    return sealed;
}

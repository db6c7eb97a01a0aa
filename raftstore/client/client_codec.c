/* Applies the client's codec to all values on their way to and from the store. The other files of the client call
 * it. */
#include "common/base.h"

#include "raftstore/client/client_internal.h"

void codec_open(const struct store_codec *codec, struct kv *kv, struct arena *arena, bool *ret_outdated)
{
    if (codec != NULL && kv->value.size > 0) /* empty if only keys were requested */
        kv->value = codec->open(codec->data, kv->key, kv->value, arena, ret_outdated);
}

void codec_open_range(const struct store_codec *codec, struct kv_range_result *r, struct arena *arena,
                      bool *ret_outdated)
{
    for (size_t i = 0; codec != NULL && i < r->kv_count; i++)
        codec_open(codec, &r->kvs[i], arena, ret_outdated);
}

void codec_open_txn(const struct store_codec *codec, struct kv_txn_result *r, struct arena *arena, bool *ret_outdated)
{
    for (size_t i = 0; codec != NULL && i < r->result_count; i++) {
        struct kv_op_result *o = &r->results[i];
        switch (o->kind) {
        case KV_OP_RANGE: codec_open_range(codec, &o->range, arena, ret_outdated); break;
        case KV_OP_PUT:
            if (o->put.has_prev)
                codec_open(codec, &o->put.prev, arena, ret_outdated);
            break;
        case KV_OP_DELETE:
            for (size_t k = 0; k < o->delete.prev_count; k++)
                codec_open(codec, &o->delete.prevs[k], arena, ret_outdated);
            break;
        case KV_OP_TXN: codec_open_txn(codec, &o->txn, arena, ret_outdated); break;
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

const char *codec_refusal(const struct store_codec *codec, const struct kv_txn *txn)
{
    const char *why = NULL;
    if (codec == NULL || codec->refusal == NULL)
        return NULL;
    for (size_t i = 0; why == NULL && i < txn->success_count + txn->failure_count; i++) {
        const struct kv_op *op = i < txn->success_count ? &txn->success[i] : &txn->failure[i - txn->success_count];
        if (op->kind == KV_OP_PUT && !op->put.ignore_value)
            why = codec->refusal(codec->data, op->put.key);
        else if (op->kind == KV_OP_TXN)
            why = codec_refusal(codec, &op->txn);
    }
    return why;
}

/* Stands in for `open`. It asks about every value, so that the codec can fetch all that it lacks at once. */
static struct slice ask_ready(void *data, struct slice key, struct slice stored, struct arena *arena, bool *ret_waits)
{
    const struct store_codec *codec = data;
    (void)arena;
    *ret_waits |= !codec->ready(codec->data, key, stored);
    return stored;
}

static void ask_result(const struct store_codec *asking, struct unpack *u, struct arena *arena, bool *ret_waits)
{
    struct store_result head;
    struct kv_range_result range;
    struct kv_txn_result txn;
    (void)unpack_uint(u); /* the term */
    if (!result_decode(u, &head) || head.status != 0)
        return;
    if (head.kind == RESULT_RANGE && range_result_decode(u, arena, &range))
        codec_open_range(asking, &range, arena, ret_waits);
    else if (head.kind == RESULT_TXN && txn_result_decode(u, arena, &txn))
        codec_open_txn(asking, &txn, arena, ret_waits);
}

static void ask_part(const struct store_codec *asking, struct unpack *u, bool *ret_waits)
{
    for (uint64_t n = unpack_below(u, u->in.size + 1); n > 0 && !u->bad; n--) {
        struct kv kv;
        kv_decode(u, &kv);
        if (!u->bad)
            codec_open(asking, &kv, NULL, ret_waits);
    }
}

static void ask_events(const struct store_codec *asking, struct unpack *u, bool *ret_waits)
{
    (void)unpack_int(u);  /* the revision */
    (void)unpack_bool(u); /* whether it ends here */
    for (uint64_t n = unpack_below(u, u->in.size + 1); n > 0 && !u->bad; n--) {
        struct kv_event event;
        event_decode(u, &event);
        if (!u->bad && !event.is_delete)
            codec_open(asking, &event.kv, NULL, ret_waits);
        if (!u->bad && event.has_prev)
            codec_open(asking, &event.prev, NULL, ret_waits);
    }
}

/* A malformed frame is ready: its receiver reports the error. */
bool codec_is_ready(const struct store_codec *codec, struct slice payload)
{
    if (codec == NULL || codec->ready == NULL || payload.size < 2 || payload.data[0] != STORE_WIRE_FORMAT)
        return true;
    const struct store_codec asking = {.open = ask_ready, .data = (void *)(uintptr_t)codec};
    struct unpack u = unpack_of(slice_from(payload, 2));
    struct arena arena = {0};
    bool waits = false;
    (void)unpack_uint(&u); /* the ID of the call or watch */
    switch ((uint8_t)payload.data[1]) {
    case STORE_RESULT: ask_result(&asking, &u, &arena, &waits); break;
    case STORE_RANGE_PART: ask_part(&asking, &u, &waits); break;
    case STORE_EVENTS: ask_events(&asking, &u, &waits); break;
    default: break;
    }
    arena_clear(&arena);
    return !waits;
}

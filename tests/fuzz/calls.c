/* Messages of etcd's API, as its clients send them: the first byte says as which the rest is read. */
#include "tests/fuzz/fuzz.h"

#include "common/mem.h"
#include "raftstore/api/store_wire.h"
#include "raftstore/etcd/messages.h"
#include "raftstore/state/mvcc.h"

/* What was read must be what the store's own protocol can carry. */
static void read_txn(struct slice in)
{
    struct arena arena = {0};
    struct kv_txn txn, again;
    struct buf packed = {0};
    struct err err;
    if (etcd_read_txn(in, &arena, &txn, NULL) == 0) {
        txn_encode(&packed, &txn);
        struct unpack u = unpack_of(buf_slice(&packed));
        if (txn_decode(&u, &arena, &again, &err) == 0)
            (void)mvcc_check(&again, &err);
    }
    buf_release(&packed);
    arena_clear(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice in = slice_of(data, size);
    struct kv_range range;
    struct kv_put put;
    struct kv_delete delete;
    struct etcd_fields fields;
    if (size == 0)
        return 0;
    in = slice_from(in, 1);
    switch (data[0] % 5) {
    case 0: (void)etcd_read_range(in, &range); break;
    case 1: (void)etcd_read_put(in, &put); break;
    case 2: (void)etcd_read_delete(in, &delete); break;
    case 3: (void)etcd_read_fields(in, &fields); break;
    default: read_txn(in);
    }
    return 0;
}

void fuzz_seeds(void (*add)(void *arg, const char *name, struct slice input), void *arg)
{
    struct buf b = {0};
    buf_append_char(&b, 0);
    proto_put_bytes(&b, 1, SLICE("key"));
    proto_put_bytes(&b, 2, SLICE("kez"));
    proto_put_uint(&b, 3, 100);
    add(arg, "range", buf_slice(&b));
    buf_reset(&b);
    buf_append_char(&b, 4);
    size_t compare = proto_begin(&b, 1);
    proto_put_uint(&b, 2, 2);
    proto_put_bytes(&b, 3, SLICE("key"));
    proto_put_uint(&b, 6, 7);
    proto_end(&b, compare);
    size_t op = proto_begin(&b, 2), put = proto_begin(&b, 2);
    proto_put_bytes(&b, 1, SLICE("key"));
    proto_put_bytes(&b, 2, SLICE("value"));
    proto_end(&b, put);
    proto_end(&b, op);
    size_t other = proto_begin(&b, 3), inner = proto_begin(&b, 4);
    proto_end(&b, inner);
    proto_end(&b, other);
    add(arg, "txn", buf_slice(&b));
    buf_release(&b);
}

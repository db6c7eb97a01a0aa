/* mvcc_apply with a decoded result, for tests. */
#ifndef TESTS_SUPPORT_MVCC_DECODED_H
#define TESTS_SUPPORT_MVCC_DECODED_H

#include "common/base.h"
#include "raftstore/api/store_wire.h"
#include "raftstore/state/mvcc.h"

static inline int mvcc_decoded(struct mvcc *m, const struct kv_txn *txn, struct arena *arena, struct kv_txn_result *ret,
                               const struct kv_event **ret_events, size_t *ret_event_count, struct err *reterr)
{
    struct buf out = {0};
    struct mvcc_result result = {.out = &out, .bytes_max = SIZE_MAX};
    const int status = mvcc_apply(m, txn, arena, &result, ret_events, ret_event_count, reterr);
    struct unpack u = unpack_of(arena_slice(arena, buf_slice(&out)));
    buf_release(&out);

    const bool decoded = status == 0 && txn_result_decode(&u, arena, ret) && unpack_done(&u);
    ASSERT(decoded == (status == 0));
    return status;
}

#endif

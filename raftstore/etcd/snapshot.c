/* Maintenance/Snapshot: streams a file that etcd can restore. methods.c lists its functions. */
#include "common/base.h"
#include "raftstore/etcd/messages.h"
#include "raftstore/etcd/methods.h"

/* The request has no fields. */
void etcd_snapshot_message(struct etcd_call *c, struct slice message) { (void)etcd_take_nothing(c, message); }

void etcd_snapshot_half_closed(struct etcd_call *c) { serve_etcd_snapshot(&c->caller, 0); }

void etcd_snapshot(struct caller *caller, uint64_t id, const struct kv_header *h, struct slice bytes, bool last)
{
    struct etcd_call *c = container_of(caller, struct etcd_call, caller);
    size_t mark;
    struct buf *out = etcd_response_begin(c, h, &mark);
    (void)id;
    proto_put_uint(out, 2, serve_snapshot_left(caller));
    proto_put_bytes(out, 3, bytes);
    proto_put_bytes(out, 4, SLICE(ETCD_STORAGE_VERSION));
    etcd_response_end(c, mark);
    if (last)
        grpc_finish(&c->grpc, GRPC_OK, SLICE(""));
}

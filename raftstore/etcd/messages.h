/* Converts between the messages of etcd's v3 API (etcdserverpb, mvccpb) and the store's structs, for the services in
 * this directory. Strings are borrowed from the message. The readers return false for a malformed message. */
#ifndef RAFTSTORE_ETCD_MESSAGES_H
#define RAFTSTORE_ETCD_MESSAGES_H

#include "common/base.h"
#include "common/buf.h"
#include "common/mem.h"
#include "common/encoding/wire/protobuf_flat.h"
#include "raftstore/api/kv.h"
#include "raftstore/api/member.h"

bool etcd_read_range(struct slice message, struct kv_range *ret);
bool etcd_read_put(struct slice message, struct kv_put *ret);
bool etcd_read_delete(struct slice message, struct kv_delete *ret);
/* ERR_CORRUPT, without a message: it is malformed. Other errors are etcd's refusals. */
int etcd_read_txn(struct slice message, struct arena *arena, struct kv_txn *ret, struct err *reterr);

/* The numbers and strings of a flat message, indexed by field number. Fields from ETCD_FIELDS on are ignored. */
#define ETCD_FIELDS 9
struct etcd_fields {
    uint64_t number[ETCD_FIELDS];
    struct slice text[ETCD_FIELDS]; /* the last one, if the field is repeated */
};
bool etcd_read_fields(struct slice message, struct etcd_fields *ret);

/* Each appends fields of a response. */
void etcd_put_header(struct buf *out, const struct kv_header *h); /* 1 */
size_t etcd_kv_size(const struct kv *kv); /* including its tag, for a field number below 16, and its length */
void etcd_put_kv(struct buf *out, unsigned number, const struct kv *kv);
void etcd_put_event(struct buf *out, const struct kv_event *e, bool with_prev); /* as part of a WatchResponse */
void etcd_put_range_end(struct buf *out, const struct kv_range_result *r);      /* the fields after the key-values */
/* These append etcd's response to a single put or deletion, and to a whole transaction. */
void etcd_put_op_result(struct buf *out, const struct kv_op_result *r);
void etcd_put_txn_result(struct buf *out, const struct kv_txn_result *r, const struct kv_header *h);
void etcd_put_member(struct buf *out, unsigned number, const struct member *m, bool tls);

#endif

/* Translates responses from JSON to protobuf as they leave. The store has only JSON. Pure. */
#ifndef APISERVER_REQUEST_PROTOBUF_H
#define APISERVER_REQUEST_PROTOBUF_H

#include "apiserver/fields/kind.h"
#include "apiserver/fields/proto_memo.h"
#include "common/base.h"
#include "common/buf.h"

#define PROTOBUF_TYPE "application/vnd.kubernetes.protobuf"
#define PROTOBUF_BYTES_A_WEIGHT 24 /* translating so much JSON has the weight 1 (job.h) */

/* An object, a list, a Status or a discovery document in its envelope. False, with `out` unchanged, if its kind has no message. */
bool protobuf_response(struct slice json, struct buf *out);

/* A list in pieces: `items` collects the items, and protobuf_list_head prints what precedes them, with the kind and
 * the metadata of `empty_list`. `memo` may be NULL. */
void protobuf_list_item(const struct kind *k, bool partial, struct slice json, struct proto_memo *memo,
                        struct buf *items);
void protobuf_list_head(struct slice empty_list, size_t item_bytes, struct buf *out);

/* A watch event for an object or a Status. `framed`: its length precedes it, as a stream without frames of its own
 * needs. */
struct bytes *protobuf_event(const char *type, struct slice object, bool framed);
/* The event ADDED for a result of protobuf_list_item, which the caller copies to *ret_item. */
struct bytes *protobuf_item_event(const struct kind *k, bool partial, size_t item_size, bool framed, char **ret_item);

#endif

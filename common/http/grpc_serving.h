/* The server's side of one gRPC call: an HTTP/2 stream with messages in both directions and a final status. A unary
 * call is the case of one message each way. The store's etcd frontend uses it. */
#ifndef COMMON_HTTP_GRPC_SERVING_H
#define COMMON_HTTP_GRPC_SERVING_H

#include "common/base.h"
#include "common/buf.h"
#include "common/http/grpc.h"
#include "common/http/http2/serving.h"

#define GRPC_METHOD_MAX 128
#define GRPC_TOKEN_MAX 8192 /* a longer token is truncated, and so is invalid */

struct grpc_serving;

struct grpc_serving_ops {
    void (*called)(struct grpc_serving *g); /* `method` and the other headers are known */
    void (*message)(struct grpc_serving *g, struct slice message);
    void (*sent_all)(struct grpc_serving *g);
    void (*gone)(struct grpc_serving *g); /* memory is the caller's again */
    /* For metrics; may be NULL. The call ends with this status, because a message is too long, compressed or
     * truncated. */
    void (*refused)(struct grpc_serving *g, enum grpc_status status);
};

/* A transport other than HTTP/2. It calls `ops` itself, and `gone` through grpc_serving_end, but never inside a
 * function of this header. */
struct grpc_carrier {
    size_t message_max; /* size of a response; a longer one is an error for the client */
    void (*message)(struct grpc_serving *g, struct slice message); /* a complete response message */
    size_t (*unsent)(const struct grpc_serving *g);
    void (*finish)(struct grpc_serving *g, enum grpc_status status, struct slice message);
    void (*cut)(struct grpc_serving *g); /* aborts the response */
};

struct grpc_serving {
    const struct grpc_serving_ops *ops;
    const struct grpc_carrier *carrier; /* NULL: HTTP/2 */
    size_t message_max;                 /* size of a request; a longer one ends the call */

    char method[GRPC_METHOD_MAX]; /* "/etcdserverpb.KV/Range"; "" when it was longer */
    char *token;                  /* "token" or "authorization"; NULL: none */
    bool wants_leader;            /* "hasleader": fail instead of waiting for a leader */
    uint64_t timeout_ms;          /* the client's timeout; 0: none */

    struct http2_exchange exchange; /* private from here on */
    struct buf in;
    struct buf out; /* a carrier's current message, or discarded output after the end */
    bool is_grpc, is_post, began, over;
};

/* For http2_serving.begin: `ops` and `message_max` are set. */
struct http2_exchange *grpc_serving_begin(struct grpc_serving *g);
void grpc_serving_end(struct grpc_serving *g); /* for a call with a carrier */
/* Output after the end of the call is dropped. A message consists of what is appended to the buffer between the two
 * calls. */
struct buf *grpc_message_begin(struct grpc_serving *g, size_t *ret_mark);
void grpc_message_end(struct grpc_serving *g, size_t mark);
/* Starts a message of a known size. Append `size` bytes to the buffer, and call grpc_flush after each part. */
struct buf *grpc_message_of(struct grpc_serving *g, size_t size);
struct buf *grpc_out(struct grpc_serving *g); /* the buffer, within a message */
void grpc_flush(struct grpc_serving *g);
size_t grpc_unsent(const struct grpc_serving *g);
bool grpc_is_crowded(const struct grpc_serving *g); /* its connection: http2_serving_is_crowded */
void grpc_finish(struct grpc_serving *g, enum grpc_status status, struct slice message); /* the first call counts */
void grpc_cut(struct grpc_serving *g); /* aborts instead: the client sees an error */

#endif

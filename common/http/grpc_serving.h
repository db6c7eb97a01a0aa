/* gRPC, the server's side of one call: a stream of HTTP/2 with messages in both directions and a status at its end. A
 * call with one message each way is the same with one message each way. */
#ifndef COMMON_HTTP_GRPC_SERVING_H
#define COMMON_HTTP_GRPC_SERVING_H

#include "common/base.h"
#include "common/buf.h"
#include "common/http/grpc.h"
#include "common/http/http2/serving.h"

#define GRPC_METHOD_MAX 128
#define GRPC_TOKEN_MAX 8192 /* a longer one is cut, and so is nobody's */

struct grpc_serving;

struct grpc_serving_ops {
    void (*called)(struct grpc_serving *g); /* `method` and what else its headers say are known */
    void (*message)(struct grpc_serving *g, struct slice message);
    void (*said_all)(struct grpc_serving *g);
    void (*gone)(struct grpc_serving *g); /* memory is the caller's again */
    /* The call ends with this status for a message that is too long, compressed or cut off: for counting; may be NULL.
     */
    void (*refused)(struct grpc_serving *g, enum grpc_status status);
};

/* Brings calls here, and their answers back, in another way than HTTP/2. It calls `ops` itself, and `gone` by
 * grpc_serving_end: never within a call of this header. */
struct grpc_carrier {
    size_t message_max; /* of an answer; for a longer one the client hears that it is too long */
    void (*message)(struct grpc_serving *g, struct slice message); /* a whole one of the answer */
    size_t (*unsent)(const struct grpc_serving *g);
    void (*finish)(struct grpc_serving *g, enum grpc_status status, struct slice message);
    void (*cut)(struct grpc_serving *g); /* the answer ends in the middle */
};

struct grpc_serving {
    const struct grpc_serving_ops *ops;
    const struct grpc_carrier *carrier; /* NULL: HTTP/2 */
    size_t message_max;                 /* of the client's; a longer one ends the call */

    char method[GRPC_METHOD_MAX]; /* "/etcdserverpb.KV/Range"; "" when it was longer */
    char *token;                  /* "token" or "authorization"; NULL: none */
    bool wants_leader;            /* "hasleader": it would rather hear an error than wait where no leader is known */
    uint64_t timeout_ms;          /* that the client gives it; 0: none */

    struct http2_exchange exchange; /* this and what follows is of grpc_serving.c */
    struct buf in;
    struct buf out; /* of a carrier, up to the end of a message; of a call that is over, what is dropped */
    bool is_grpc, is_post, began, over;
};

/* For http2_serving.begin: `ops` and `message_max` are set. */
struct http2_exchange *grpc_serving_begin(struct grpc_serving *g);
void grpc_serving_end(struct grpc_serving *g); /* of one that has a carrier */
/* What is said after the call's end, because its cause came first, is dropped.
 *
 * A message: what is appended to the buffer between the two calls. */
struct buf *grpc_message_begin(struct grpc_serving *g, size_t *ret_mark);
void grpc_message_end(struct grpc_serving *g, size_t mark);
/* One whose length is known before it is there: `size` bytes are to be appended to the buffer, with grpc_flush when
 * some were. */
struct buf *grpc_message_of(struct grpc_serving *g, size_t size);
struct buf *grpc_out(struct grpc_serving *g); /* the buffer, within a message */
void grpc_flush(struct grpc_serving *g);
size_t grpc_unsent(const struct grpc_serving *g);
bool grpc_is_crowded(const struct grpc_serving *g); /* its connection: http2_serving_is_crowded */
void grpc_finish(struct grpc_serving *g, enum grpc_status status, struct slice message); /* the first counts */
void grpc_cut(struct grpc_serving *g); /* instead: the client hears that something failed */

#endif

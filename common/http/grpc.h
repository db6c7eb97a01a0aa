/* gRPC, calls of a client: one message there, one back or a stream of them, over a connection of its own (HTTP/2, plain
 * or TLS). */
#ifndef COMMON_HTTP_GRPC_H
#define COMMON_HTTP_GRPC_H

#include "common/base.h"
#include "common/buf.h"
#include "common/env/env.h"
#include "common/http/http2/http2.h"

#define GRPC_MESSAGE_MAX (4 * 1024 * 1024) /* of an answer, as gRPC's own libraries have it */

/* clang-format off */
/*  code                   number  error            as people read it */
#define GRPC_TABLE(X)                                                         \
    X(GRPC_OK,                   0, 0,                "OK")                   \
    X(GRPC_CANCELED,             1, ERR_CANCELED,     "Canceled")             \
    X(GRPC_UNKNOWN,              2, ERR_INTERNAL,     "Unknown")              \
    X(GRPC_INVALID_ARGUMENT,     3, ERR_INVALID,      "InvalidArgument")      \
    X(GRPC_DEADLINE_EXCEEDED,    4, ERR_TIMEOUT,      "DeadlineExceeded")     \
    X(GRPC_NOT_FOUND,            5, ERR_NOT_FOUND,    "NotFound")             \
    X(GRPC_ALREADY_EXISTS,       6, ERR_EXISTS,       "AlreadyExists")        \
    X(GRPC_PERMISSION_DENIED,    7, ERR_FORBIDDEN,    "PermissionDenied")     \
    X(GRPC_RESOURCE_EXHAUSTED,   8, ERR_BUSY,         "ResourceExhausted")    \
    X(GRPC_FAILED_PRECONDITION,  9, ERR_CONFLICT,     "FailedPrecondition")   \
    X(GRPC_ABORTED,             10, ERR_CONFLICT,     "Aborted")              \
    X(GRPC_OUT_OF_RANGE,        11, ERR_INVALID,      "OutOfRange")           \
    X(GRPC_UNIMPLEMENTED,       12, ERR_METHOD,       "Unimplemented")        \
    X(GRPC_INTERNAL,            13, ERR_INTERNAL,     "Internal")             \
    X(GRPC_UNAVAILABLE,         14, ERR_UNAVAILABLE,  "Unavailable")          \
    X(GRPC_DATA_LOSS,           15, ERR_CORRUPT,      "DataLoss")             \
    X(GRPC_UNAUTHENTICATED,     16, ERR_UNAUTHORIZED, "Unauthenticated")
/* clang-format on */

enum grpc_status {
#define X(code, number, err, name) code = number,
    GRPC_TABLE(X)
#undef X
        GRPC_STATUS_NONE = -1, /* the server gave none: it could not be reached, or did not answer in time */
};

struct grpc_call {
    const char *address;  /* as of net_connect_options; borrowed until done, like what follows */
    struct tls *tls;      /* NULL: plain */
    const char *method;   /* "/csi.v1.Identity/Probe" */
    struct slice request; /* a message */
    const char *token;    /* header "token", by which etcd knows who asks; NULL: none */
    unsigned timeout_ms;  /* of the whole call, which the server hears of; of a stream 0: none, else at least 1 */
    /* Of a stream: each message, as it comes; borrowed. It may have `message_max` bytes. */
    void (*on_message)(struct grpc_call *c, struct slice message);
    size_t message_max;
    /* Once, not inside a call of this header. `status` is 0 or why there is no answer; what a server refused reads "rpc
     * error: code = NotFound desc = …". ERR_TOO_LARGE: its answer has more than GRPC_MESSAGE_MAX bytes. */
    void (*done)(struct grpc_call *c, int status, const struct err *why);
    void *data; /* of the caller */

    enum grpc_status code;
    struct buf response; /* the message, of a call with one; released by the caller */

    struct env *env; /* this and what follows is of grpc.c */
    struct http2 connection;
    struct http2_stream stream;
    struct timer timer;
    struct buf framed, body, message;
    char timeout[16];
    int status, http_status;
    bool over;
    struct err why;
};

const char *grpc_name(enum grpc_status code); /* as people read it */
void grpc_call_start(struct env *env, struct grpc_call *c);
void grpc_call_cancel(struct grpc_call *c); /* before done, which follows, mostly with ERR_CANCELED */

#endif

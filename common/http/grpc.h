/* A gRPC client. A call sends one message and receives one message or a stream. Each call has its own HTTP/2
 * connection, plain or TLS. */
#ifndef COMMON_HTTP_GRPC_H
#define COMMON_HTTP_GRPC_H

#include "common/base.h"
#include "common/buf.h"
#include "common/env/env.h"
#include "common/http/http2/http2.h"

#define GRPC_MESSAGE_MAX (4 * 1024 * 1024) /* size of a response, as in gRPC's own libraries */

/* clang-format off */
/*  code                   number  error            name */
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
        GRPC_STATUS_NONE = -1, /* no status: the server was unreachable or timed out */
};

struct grpc_call {
    const char *address;          /* as of net_connect_options; borrowed until done, like what follows */
    struct tls *tls;              /* NULL: plain */
    const char *method;           /* "/csi.v1.Identity/Probe" */
    struct slice request;         /* a message */
    const char *token;            /* the header "token", which identifies the user to etcd; NULL: none */
    struct http2_header metadata; /* a further header, or zero */
    unsigned timeout_ms;          /* duration of the whole call, sent to the server; only a stream may have 0: none */
    /* For a stream: called with each message, which is borrowed and has at most `message_max` bytes. */
    void (*on_message)(struct grpc_call *c, struct slice message);
    size_t message_max; /* 0: GRPC_MESSAGE_MAX */
    /* Called once, never inside a function of this header. `status` is 0 or the error. A server's error reads "rpc
     * error: code = NotFound desc = …". ERR_TOO_LARGE: the response has more than `message_max` bytes. */
    void (*done)(struct grpc_call *c, int status, const struct err *why);
    void *data; /* for the caller's use */

    enum grpc_status code;
    struct buf response; /* the response of a unary call; the caller releases it */

    struct env *env; /* private from here on */
    struct http2 connection;
    struct http2_stream stream;
    struct timer timer;
    struct buf framed, body, message;
    char timeout[16];
    int status, http_status;
    bool over;
    struct err why;
};

const char *grpc_name(enum grpc_status code); /* such as "NotFound" */
void grpc_call_start(struct env *env, struct grpc_call *c);
void grpc_call_cancel(struct grpc_call *c); /* before `done`, which follows, usually with ERR_CANCELED */

#endif

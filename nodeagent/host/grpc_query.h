/* A gRPC call on a unix socket, for the CRI runtime and for plugins. Messages are JSON trees, which the
 * method's tables convert. */
#ifndef NODEAGENT_HOST_GRPC_QUERY_H
#define NODEAGENT_HOST_GRPC_QUERY_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/http/grpc.h"
#include "common/encoding/json.h"
#include "common/encoding/wire/protobuf.h"

struct grpc_method {
    const char *path;
    const struct protobuf_message *request, *response;
    size_t response_max; /* in bytes; 0: GRPC_MESSAGE_MAX */
};

/* Define a static protobuf_message from its fields. */
/* clang-format off */
#define GRPC_MESSAGE(id, name, ...)                                          \
    static const struct protobuf_field id##_fields[] = {__VA_ARGS__, {0}};   \
    static const struct protobuf_message id = {name, id##_fields}
#define GRPC_EMPTY_MESSAGE(id) GRPC_MESSAGE(id, "any empty message", {0})
#define GRPC_STRING(n, key) {.number = (n), .name = (key)}
#define GRPC_STRINGS(n, key) {.number = (n), .name = (key), .repeated = true}
#define GRPC_BOOL(n, key) {.number = (n), .name = (key), .type = PROTOBUF_BOOL}
#define GRPC_INT(n, key) {.number = (n), .name = (key), .type = PROTOBUF_INT}
#define GRPC_OBJECT(n, key, id) {.number = (n), .name = (key), .type = PROTOBUF_MESSAGE, .message = &(id)}
#define GRPC_OBJECTS(n, key, id) {.number = (n), .name = (key), .type = PROTOBUF_MESSAGE, .repeated = true, .message = &(id)}
/* clang-format on */

struct grpc_query {
    void (*done)(struct grpc_query *a, int status, const struct err *why); /* as in grpc_call */
    void (*on_message)(struct grpc_query *a); /* for each message of a stream, in `response`; NULL: the call is unary */
    void *data;                               /* for the caller's use */
    struct http2_header metadata;             /* as in grpc_call */
    struct json *response;                    /* valid while a callback runs */

    struct grpc_call call; /* private from here on */
    const struct grpc_method *method;
    char *address;
    struct buf message;
    struct err *malformed; /* why a message of the stream was refused; NULL: none was */
};

/* `socket` is a path. `request` is needed during the call only; NULL: empty. A stream may have no timeout: 0. */
void grpc_query_start(struct env *env, struct grpc_query *a, const char *socket, const struct grpc_method *method,
                      const struct json *request, unsigned timeout_ms);
void grpc_query_cancel(struct grpc_query *a); /* `done` follows */

#endif

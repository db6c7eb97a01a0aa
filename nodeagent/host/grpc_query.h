/* A unary gRPC call on a unix socket, for the CRI runtime and CSI drivers. Messages are JSON trees, which the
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
};

struct grpc_query {
    void (*done)(struct grpc_query *a, int status, const struct err *why); /* as in grpc_call */
    void *data;                                                            /* of the caller */
    struct json *response;                                                 /* valid while `done` runs */

    struct grpc_call call; /* private from here on */
    const struct grpc_method *method;
    char *address;
    struct buf message;
};

/* `socket` is a path. `request` is needed during the call only. */
void grpc_query_start(struct env *env, struct grpc_query *a, const char *socket, const struct grpc_method *method,
                      const struct json *request, unsigned timeout_ms);
void grpc_query_cancel(struct grpc_query *a); /* `done` follows */

#endif

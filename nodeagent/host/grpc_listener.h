/* A gRPC server on a unix socket: the registration of device plugins, the pod resources API and the pods API.
 * Messages are JSON trees, as in grpc_query.h. */
#ifndef NODEAGENT_HOST_GRPC_LISTENER_H
#define NODEAGENT_HOST_GRPC_LISTENER_H

#include "common/base.h"
#include "nodeagent/host/grpc_query.h"

struct grpc_serving;

struct grpc_handler {
    const struct grpc_method *method;
    /* Fills `response`, an empty object in `d`. The client gets an error with the status Unknown. */
    int (*handle)(void *arg, const struct json *request, struct json_doc *d, struct json *response, struct err *reterr);
    /* Replaces `handle`. It responds with the functions of grpc_serving.h, at once or until `gone`. */
    void (*serve)(void *arg, const struct json *request, struct grpc_serving *g);
    void (*gone)(void *arg, struct grpc_serving *g); /* follows `serve`; may be NULL */
};

struct grpc_listener_options {
    struct env *env;
    const char *directory;               /* created if it is missing; all sockets in it are removed */
    const char *file;                    /* path of the socket */
    const struct grpc_handler *handlers; /* ends with {0}; outlives the listener */
    void *arg;
};

struct grpc_listener;

int grpc_listener_new(const struct grpc_listener_options *o, struct grpc_listener **ret, struct err *reterr);
/* And frees it. For NULL, `closed` runs inside the call. */
void grpc_listener_close(struct grpc_listener *l, void (*closed)(void *arg), void *arg);

#endif

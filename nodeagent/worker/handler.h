/* One run of what a probe or a lifecycle hook asks for: a command in the container, an HTTP request, a TCP connection,
 * gRPC's question for health, a pause. Requests leave from the node's network namespace. */
#ifndef NODEAGENT_HANDLER_H
#define NODEAGENT_HANDLER_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/http/grpc.h"
#include "nodeagent/pod/pod_spec.h"
#include "nodeagent/runtime/runtime.h"

#define HANDLER_MESSAGE_MAX 1024
#define HANDLER_HEADERS_MAX 32

struct handler_options {
    struct env *env;
    struct runtime *runtime;
    const struct pod *pod; /* needed during handler_start only, like `what` */
    size_t index;
    unsigned attempt;
    const char *address;   /* of the pod */
    const struct pod_handler *what;
    unsigned timeout_ms;
    bool is_hook; /* else a probe */
};

struct handler {
    /* Exactly once, never inside start or cancel. `message` says why it failed; after a success it is empty or a warning. */
    void (*done)(struct handler *h, bool ok, const char *message);
    void *data; /* of the caller */
    bool unknown; /* in `done`, after a failure that does not count: it could not run, or a body is incomplete */
    bool fell_back; /* in `done`: a hook's server has no TLS, so the request was repeated over HTTP */

    bool open;  /* this and all that follows is of this file */
    bool ok, canceled, is_hook;
    struct env *env;
    struct runtime *runtime;
    enum pod_handler_kind kind;
    struct arena arena;
    struct runtime_call exec;
    struct http_call http;
    struct http_header headers[HANDLER_HEADERS_MAX + 1]; /* the last is for Referer */
    size_t header_count;  /* in the first request */
    struct buf location;  /* of the last response */
    struct buf body;      /* its beginning */
    unsigned requests;    /* so far, with those after redirects */
    uint64_t deadline_ms; /* monotonic, for all of them */
    struct net_conn conn;
    const char *dialed;   /* its HOST:PORT, or the name that is being looked up */
    int port;
    struct proc_run *lookup; /* NULL: none runs */
    struct slice found;      /* the rest of its output */
    struct grpc_call grpc;
    struct timer timer;
    struct deferred deferred;
    char message[HANDLER_MESSAGE_MAX];
};

void handler_start(struct handler *h, const struct handler_options *o); /* `done` and `data` are set; it is not open */
void handler_cancel(struct handler *h);                                 /* `done` follows, not ok; harmless when not open */

#endif

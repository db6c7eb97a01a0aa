/* A gRPC call with JSON messages; see grpc_query.h. */
#include "common/base.h"
#include "nodeagent/host/grpc_query.h"

#include "common/mem.h"

static void on_message(struct grpc_call *c, struct slice message)
{
    struct grpc_query *a = c->data;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct err err;
    if (protobuf_read(d, a->method->response, message, &a->response, &err) == 0) {
        a->on_message(a);
    } else {
        a->malformed = mem_dup(&err, sizeof err);
        grpc_call_cancel(c);
    }
}

static void on_done(struct grpc_call *c, int status, const struct err *why)
{
    struct grpc_query *a = c->data;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct err err;
    int rv = status;
    a->response = NULL;
    if (a->malformed != NULL) {
        err = *a->malformed;
        rv = err.code;
        why = &err;
    } else if (status == 0 &&
               (rv = protobuf_read(d, a->method->response, buf_slice(&c->response), &a->response, &err)) < 0) {
        (void)err_wrap(&err, rv, "response to %s", a->method->path);
        why = &err;
    }
    buf_release(&c->response);
    buf_release(&a->message);
    mem_free(a->address);
    mem_free(a->malformed);
    a->done(a, rv, why); /* may start another call */
}

void grpc_query_start(struct env *env, struct grpc_query *a, const char *socket, const struct grpc_method *method,
                      const struct json *request, unsigned timeout_ms)
{
    a->method = method;
    a->malformed = NULL;
    a->message = (struct buf){0};
    a->address = mem_printf("unix:%s", socket);
    protobuf_write(method->request, request, &a->message);
    a->call = (struct grpc_call){.address = a->address,
                                 .method = method->path,
                                 .request = buf_slice(&a->message),
                                 .metadata = a->metadata,
                                 .timeout_ms = timeout_ms,
                                 .on_message = a->on_message == NULL ? NULL : on_message,
                                 .message_max = method->response_max,
                                 .done = on_done,
                                 .data = a};
    grpc_call_start(env, &a->call);
}

void grpc_query_cancel(struct grpc_query *a) { grpc_call_cancel(&a->call); }

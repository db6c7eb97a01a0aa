/* etcd's JSON gateway, called by the HTTP server. It converts each request to its gRPC message, which is then handled
 * like any other call.
 *
 *   received ──▶ in flight ──(responded, cut off, or client left)──▶ finished ──(end of loop iteration)──▶ freed */
#include "common/base.h"
#include "common/mem.h"
#include "common/encoding/json_scan.h"
#include "raftstore/etcd/methods.h"
#include "raftstore/etcd/routes.h"

#include <stdio.h>

#define BODY_REQUESTS_MAX 1000                /* requests per stream; all are served in one iteration of the loop */
#define RESPONSE_BYTES_MAX (16 * 1024 * 1024) /* per message, which is converted to JSON in one piece */

struct etcd_json {
    struct etcd_call *call;
    struct http_exchange *x; /* NULL: finished, or a detached call */
    const struct etcd_route *route;
    struct net_peer peer; /* the connection may be gone before the call */
    struct buf text;      /* the response of a unary call */
    bool streams, began;
    struct deferred over;
    struct list link; /* in front->json */
};

static const struct http_header json[] = {{SLICE("Content-Type"), SLICE("application/json")}};
static const struct http_header plain[] = {{SLICE("Content-Type"), SLICE("text/plain; charset=utf-8")}};

static struct etcd_json *of_grpc(const struct grpc_serving *g)
{
    return container_of(g, const struct etcd_call, grpc)->json;
}

static int http_status(enum grpc_status code)
{
    static const int statuses[] = {200, 408, 500, 400, 504, 404, 409, 403, 429, 412, 409, 400, 501, 500, 503, 500, 401};
    return code >= 0 && (size_t)code < ARRAY_LEN(statuses) ? statuses[code] : 500;
}

/* --- responses --- */

static void put_error(struct buf *out, enum grpc_status code, struct slice message)
{
    buf_append_str(out, "{\"error\":");
    json_print_string(message, out);
    buf_append_str(out, ",\"message\":");
    json_print_string(message, out);
    buf_printf(out, ",\"code\":%d}", code);
}

static void refuse(struct http_exchange *x, enum grpc_status code, const char *message)
{
    SCOPED(buf_release) struct buf out = {0};
    put_error(&out, code, slice_str(message));
    http_respond(x, http_status(code), json, ARRAY_LEN(json), buf_slice(&out), NULL);
}

/* Returns the exchange to the HTTP server. The call is still in use up the stack, so it is freed later. */
static void leave(struct etcd_json *j)
{
    j->x = NULL;
    j->call->caller.closing = true;
    loop_defer(&j->call->front->env->loop, &j->over);
}

static void end(struct etcd_json *j)
{
    struct loop *loop = &j->call->front->env->loop;
    loop_undefer(loop, &j->over);
    list_remove(&j->link);
    grpc_serving_end(&j->call->grpc);
    buf_release(&j->text);
    mem_free(j);
}

static void run_over(struct deferred *d) { end(container_of(d, struct etcd_json, over)); }

static void write_line(struct etcd_json *j, int status)
{
    if (!j->began)
        http_begin(j->x, status, json, ARRAY_LEN(json));
    j->began = true;
    struct bytes *line = bytes_new(buf_slice(&j->text));
    http_write(j->x, line);
    bytes_unref(line);
    buf_reset(&j->text);
}

static void on_message(struct grpc_serving *g, struct slice message)
{
    struct etcd_json *j = of_grpc(g);
    if (j->x == NULL)
        return;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *response = NULL;
    struct err why;
    const int status = protobuf_read(d, j->route->response, message, &response, &why);
    if (status == 0) {
        buf_append_str(&j->text, j->streams ? "{\"result\":" : "");
        json_print(response, &j->text);
        buf_append_str(&j->text, j->streams ? "}\n" : "");
    }
    if (status != 0) /* a string that JSON cannot represent */
        grpc_finish(g, GRPC_INTERNAL, slice_str(why.message));
    else if (j->streams)
        write_line(j, 200);
}

static size_t unsent(const struct grpc_serving *g)
{
    const struct etcd_json *j = of_grpc(g);
    return j->x == NULL ? 0 : j->x->pending_bytes;
}

static void on_finish(struct grpc_serving *g, enum grpc_status code, struct slice message)
{
    struct etcd_json *j = of_grpc(g);
    const int status = http_status(code);
    if (j->x == NULL) {
        leave(j);
        return;
    }
    if (j->streams && code != GRPC_OK) {
        buf_reset(&j->text);
        buf_printf(&j->text, "{\"error\":{\"grpc_code\":%d,\"http_code\":%d,\"message\":", code, status);
        json_print_string(message, &j->text);
        buf_append_str(&j->text, "}}\n");
        write_line(j, status);
    }
    if (code != GRPC_OK && !j->streams) {
        buf_reset(&j->text);
        put_error(&j->text, code, message);
    }
    if (j->began)
        http_end(j->x, true);
    else
        http_respond(j->x, status, json, ARRAY_LEN(json), buf_slice(&j->text), NULL);
    leave(j);
}

static void on_cut(struct grpc_serving *g)
{
    struct etcd_json *j = of_grpc(g);
    if (j->x != NULL && j->began)
        http_end(j->x, false);
    else if (j->x != NULL)
        refuse(j->x, GRPC_UNAVAILABLE, "the response was truncated");
    leave(j);
}

/* --- requests --- */

static void client_left(struct http_exchange *x)
{
    struct etcd_json *j = x->data;
    j->call->grpc.over = true;
    leave(j);
}

static void client_took(struct http_exchange *x)
{
    const struct etcd_json *j = x->data;
    caller_drained(&j->call->caller);
}

/* An empty body is an empty message, or no message in a stream. */
static int read_request(const struct etcd_route *route, struct slice body, struct buf *out, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *v = NULL;
    int status = body.size == 0 ? 0 : json_parse(d, body, &v, reterr);
    if (status == 0 && body.size > 0)
        status = protobuf_parse(route->request, v, out, reterr);
    return status;
}

/* Cuts the next request from the body of a stream, which may have several. What does not end is taken whole. */
static struct slice next_request(struct slice *rest)
{
    while (rest->size > 0 && (unsigned char)rest->data[0] <= ' ')
        *rest = slice_from(*rest, 1);
    const size_t end = json_skip(*rest, 0);
    const struct slice one = slice_of(rest->data, end == 0 ? rest->size : end);
    *rest = slice_from(*rest, one.size);
    return one;
}

/* Serves the requests after the first one. */
static void ask_more(struct etcd_json *j, struct slice rest)
{
    struct grpc_serving *g = &j->call->grpc;
    SCOPED(buf_release) struct buf message = {0};
    struct err why;
    unsigned count = 1;
    for (struct slice one; !g->over && (one = next_request(&rest)).size > 0;) {
        buf_reset(&message);
        if (++count > BODY_REQUESTS_MAX)
            grpc_finish(g, GRPC_RESOURCE_EXHAUSTED,
                        SLICE("the body has too many requests: send them in several calls"));
        else if (read_request(j->route, one, &message, &why) != 0)
            grpc_finish(g, GRPC_INVALID_ARGUMENT, slice_str(why.message));
        else
            g->ops->message(g, buf_slice(&message));
    }
}

static bool streams(const struct etcd_route *route)
{
    const struct etcd_method *method = etcd_method(route->method);
    return method != NULL && method->half_closed != NULL;
}

static struct etcd_json *begin(struct etcd_front *f, const struct net_peer *peer, const char *method)
{
    static const struct grpc_carrier carrier = {
        .message_max = RESPONSE_BYTES_MAX, .message = on_message, .unsent = unsent, .finish = on_finish, .cut = on_cut};
    struct etcd_json *j = NEW(struct etcd_json);
    if (peer != NULL)
        j->peer = *peer;
    struct etcd_call *c = etcd_call_new(f, peer == NULL ? NULL : &j->peer);
    c->json = j;
    c->grpc.carrier = &carrier;
    (void)snprintf(c->grpc.method, sizeof c->grpc.method, "%s", method); /* fits */
    j->call = c;
    deferred_init(&j->over, run_over);
    list_push_back(&f->json, &j->link);
    return j;
}

static void ask(struct etcd_front *f, struct http_exchange *x, const struct etcd_route *route, struct slice message,
                struct slice rest)
{
    const struct http_request *r = &x->request;
    const struct slice token = http_header_get(r->headers, r->header_count, "Authorization");
    struct etcd_json *j = begin(f, r->peer, route->method);
    struct grpc_serving *g = &j->call->grpc;
    const bool has_body = r->body.size > 0;
    j->x = x;
    j->route = route;
    x->data = j;
    x->gone = client_left;
    x->drained = client_took;
    g->token = token.size == 0 ? NULL : mem_slice_dup(token);
    g->wants_leader = slice_is(http_header_get(r->headers, r->header_count, "Grpc-Metadata-Hasleader"), "true");
    j->streams = streams(route);
    g->ops->called(g);
    if (!g->over && (!j->streams || has_body))
        g->ops->message(g, message);
    ask_more(j, rest);
    if (!g->over)
        g->ops->sent_all(g);
}

void etcd_call_detached(struct etcd_front *f, const char *method, struct slice message)
{
    struct grpc_serving *g = &begin(f, NULL, method)->call->grpc;
    g->ops->called(g);
    g->ops->message(g, message);
}

void etcd_front_json(struct etcd_front *f, struct http_exchange *x)
{
    const struct etcd_route *route = etcd_route(x->request.path);
    SCOPED(buf_release) struct buf message = {0};
    struct err why;
    struct slice rest = x->request.body;
    const bool has_several = route != NULL && streams(route);
    if (route == NULL)
        http_respond(x, 404, plain, ARRAY_LEN(plain), SLICE("Not Found\n"), NULL);
    else if (!slice_is(x->request.method, "POST"))
        http_respond(x, 405, plain, ARRAY_LEN(plain), SLICE("Method Not Allowed\n"), NULL);
    else if (f->server == NULL || x->request.peer == NULL)
        refuse(x, GRPC_UNAVAILABLE, "this member is not serving requests");
    else if (read_request(route, has_several ? next_request(&rest) : rest, &message, &why) != 0)
        refuse(x, GRPC_INVALID_ARGUMENT, why.message);
    else
        ask(f, x, route, buf_slice(&message), has_several ? rest : SLICE(""));
}

void etcd_json_end_all(struct etcd_front *f)
{
    while (!list_empty(&f->json)) { /* closing one may add a detached call */
        struct etcd_json *j = container_of(f->json.next, struct etcd_json, link);
        if (j->x != NULL)
            grpc_cut(&j->call->grpc);
        end(j);
    }
}

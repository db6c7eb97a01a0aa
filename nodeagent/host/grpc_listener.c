/* Serves gRPC on a unix socket; see grpc_listener.h. Only root can reach the socket, so an idle connection is left
 * open. */
#include "common/base.h"
#include "nodeagent/host/grpc_listener.h"

#include "common/closing.h"
#include "common/http/grpc_serving.h"
#include "nodeagent/host/host.h"

#define CONNECTIONS_MAX 256
#define REQUEST_BYTES_MAX 16384
#define DIRECTORY_MODE 0750

struct grpc_listener {
    struct env *env;
    const struct grpc_handler *handlers;
    void *arg;
    struct net_listener net;
    bool is_listening;
    struct list connections;
    size_t count;
    struct closing close;
};

struct connection {
    struct grpc_listener *listener;
    struct list link;
    struct net_conn net;
    struct http2_serving serving;
    bool is_open;
};

struct call {
    struct grpc_serving grpc;
    struct grpc_listener *listener;
    const struct grpc_handler *handler;
    bool is_served; /* the handler's `serve` has it */
};

/* --- calls --- */

static void on_called(struct grpc_serving *g)
{
    struct call *c = container_of(g, struct call, grpc);
    for (const struct grpc_handler *h = c->listener->handlers; h->method != NULL; h++)
        if (strcmp(h->method->path, g->method) == 0)
            c->handler = h;
    if (c->handler == NULL)
        grpc_finish(g, GRPC_UNIMPLEMENTED, SLICE("unknown method"));
}

static void on_message(struct grpc_serving *g, struct slice message)
{
    struct call *c = container_of(g, struct call, grpc);
    if (c->is_served)
        return;

    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *request = NULL, *response = json_new_object(d);
    struct err err = {0};
    int rv = protobuf_read(d, c->handler->method->request, message, &request, &err);
    c->is_served = rv == 0 && c->handler->serve != NULL;
    if (c->is_served) {
        c->handler->serve(c->listener->arg, request, g);
        return;
    }

    if (rv == 0)
        rv = c->handler->handle(c->listener->arg, request, d, response, &err);
    if (rv == 0) {
        size_t mark;
        protobuf_write(c->handler->method->response, response, grpc_message_begin(g, &mark));
        grpc_message_end(g, mark);
    }
    grpc_finish(g, rv == 0 ? GRPC_OK : GRPC_UNKNOWN, slice_str(err.message));
}

static void on_sent_all(struct grpc_serving *g)
{
    if (!container_of(g, struct call, grpc)->is_served)
        grpc_finish(g, GRPC_INTERNAL, SLICE("the request has no message"));
}

static void on_gone(struct grpc_serving *g)
{
    struct call *c = container_of(g, struct call, grpc);
    if (c->is_served && c->handler->gone != NULL)
        c->handler->gone(c->listener->arg, g);
    mem_free(c);
}

static struct http2_exchange *on_begin(struct http2_serving *s)
{
    static const struct grpc_serving_ops ops = {
        .called = on_called, .message = on_message, .sent_all = on_sent_all, .gone = on_gone};
    struct call *c = NEW(struct call);
    c->listener = container_of(s, struct connection, serving)->listener;
    c->grpc.ops = &ops;
    c->grpc.message_max = REQUEST_BYTES_MAX;
    return grpc_serving_begin(&c->grpc);
}

/* --- connections --- */

static struct connection *connection_of(struct net_conn *net) { return container_of(net, struct connection, net); }

static void check_closed(struct grpc_listener *l)
{
    if (!l->is_listening && l->count == 0)
        closing_free(l->close, l);
}

static void on_over(struct http2_serving *s) { net_close(&s->env->net, s->conn, true); }

/* Go's clients send the socket's path as ":authority", which is not valid HTTP. */
static void on_open(struct net_conn *net)
{
    struct connection *c = connection_of(net);
    c->is_open = true;
    c->serving = (struct http2_serving){.begin = on_begin, .over = on_over, .takes_any_header = true};
    http2_serving_begin(&c->serving, c->listener->env, net);
}

static void on_read(struct net_conn *net, struct slice bytes)
{
    http2_serving_read(&connection_of(net)->serving, bytes);
}

static void on_drain(struct net_conn *net) { http2_serving_drained(&connection_of(net)->serving); }

static void on_close(struct net_conn *net, const struct err *why)
{
    struct connection *c = connection_of(net);
    struct grpc_listener *l = c->listener;
    (void)why; /* clients come and go */
    if (c->is_open)
        http2_serving_end(&c->serving);
    list_remove(&c->link);
    mem_free(c);
    l->count--;
    check_closed(l);
}

static struct net_conn *on_accept(struct net_listener *net)
{
    static const struct net_conn_callbacks callbacks = {
        .on_open = on_open, .on_read = on_read, .on_close = on_close, .on_drain = on_drain};
    struct grpc_listener *l = container_of(net, struct grpc_listener, net);
    if (l->count == CONNECTIONS_MAX)
        return NULL;
    struct connection *c = NEW(struct connection);
    c->listener = l;
    c->net.callbacks = &callbacks;
    list_push_back(&l->connections, &c->link);
    l->count++;
    return &c->net;
}

/* --- life cycle --- */

static void on_listener_closed(struct net_listener *net)
{
    struct grpc_listener *l = container_of(net, struct grpc_listener, net);
    l->is_listening = false;
    check_closed(l);
}

int grpc_listener_new(const struct grpc_listener_options *o, struct grpc_listener **ret, struct err *reterr)
{
    struct grpc_listener *l = NEW(struct grpc_listener);
    SCOPED_TEXT char *address = mem_printf("unix:%s/%s", o->directory, o->file);
    *l = (struct grpc_listener){.env = o->env,
                                .handlers = o->handlers,
                                .arg = o->arg,
                                .net = {.on_accept = on_accept, .on_close = on_listener_closed},
                                .is_listening = true};
    list_init(&l->connections);
    host_sockets_remove(o->directory);
    int rv = host_mkdirs(o->directory, DIRECTORY_MODE, reterr);
    if (rv == 0)
        rv = net_listen(&o->env->net, &l->net, &(struct net_listen_options){.address = address}, reterr);
    if (rv < 0)
        mem_free(l);
    else
        *ret = l;
    return rv;
}

void grpc_listener_close(struct grpc_listener *l, void (*closed)(void *arg), void *arg)
{
    if (l == NULL) {
        closed(arg);
        return;
    }
    closing_begin(&l->close, closed, arg);
    LIST_FOR_EACH(link, &l->connections)
    net_close(&l->env->net, &container_of(link, struct connection, link)->net, false);
    net_listener_close(&l->env->net, &l->net);
}

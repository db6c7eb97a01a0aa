/* The life of an API server's reverse tunnels, the dispatch of their requests, and the format of dial requests. */
#include "common/base.h"
#include "apiserver/proxy/reverse/tunnels.h"

#include "apiserver/auth/authz/node_authz.h"
#include "apiserver/proxy/reverse/parts.h"
#include "common/kube/reverse_tunnel.h"

#include <inttypes.h>

void dial_request_print(const struct dial_request *q, struct buf *out)
{
    buf_append_str(out, "{\"node\":");
    json_print_string(q->node, out);
    buf_append_str(out, ",\"master\":");
    json_print_string(q->master, out);
    buf_printf(out, ",\"port\":%u,\"secret\":\"%.*s\",\"time\":%" PRId64 "}", q->port, SLICE_ARGS(q->secret),
               q->wall_ms);
}

bool dial_request_parse(struct json_doc *d, struct slice text, struct dial_request *ret)
{
    struct json *tree;
    if (json_parse(d, text, &tree, NULL) != 0)
        return false;
    const int64_t port = json_int_at(tree, "port", 0);
    *ret = (struct dial_request){.node = json_string_at(tree, "node"),
                                 .master = json_string_at(tree, "master"),
                                 .port = (unsigned)port,
                                 .secret = json_string_at(tree, "secret"),
                                 .wall_ms = json_int_at(tree, "time", 0)};
    return ret->node.size > 0 && port > 0 && port <= UINT16_MAX && ret->secret.size == (size_t)2 * DIAL_SECRET_BYTES;
}

/* The name is checked here too, because a role or a webhook may allow every path. */
bool reverse_tunnels_serve(struct api_request *r)
{
    const struct http_request *q = &r->x->request;
    struct slice id, own;
    const struct slice node = reverse_tunnel_node(q->path, &id);
    if (node.size == 0)
        return false;
    if (!node_identity(&r->user, &own) || !slice_equal(own, node)) {
        request_fail_with(r, ERR_FORBIDDEN, "only the node \"%.*s\" may open its reverse tunnels", SLICE_ARGS(node));
    } else if (!slice_is(q->method, id.size == 0 ? "GET" : "POST")) {
        failure_generic(&r->failure, ERR_METHOD);
        request_fail(r);
    } else if (id.size == 0) {
        node_stream_begin(r, node);
    } else {
        relay_begin(r, id);
    }
    return true;
}

void reverse_tunnels_start(struct apiserver *a)
{
    struct reverse_tunnels *t = a->reverse_tunnels = NEW(struct reverse_tunnels);
    t->api = a;
    list_init(&t->relays);
    node_streams_init(t);
}

void reverse_tunnels_stop(struct apiserver *a)
{
    node_streams_stop(a->reverse_tunnels);
    relays_stop(a->reverse_tunnels);
    entrances_stop(a->reverse_tunnels);
}

void reverse_tunnels_free(struct reverse_tunnels *t)
{
    ASSERT(t->streams.size == 0 && t->entrances.size == 0 && list_empty(&t->relays) && !t->watching);
    map_release(&t->streams);
    map_release(&t->entrances);
    mem_free(t);
}

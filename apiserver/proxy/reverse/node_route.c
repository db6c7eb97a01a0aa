/* Chooses between a direct connection and a reverse tunnel; see node_route.h. */
#include "common/base.h"
#include "apiserver/proxy/reverse/node_route.h"

#include "apiserver/proxy/reverse/parts.h"
#include "common/http/http_dial.h"
#include "common/kube/reverse_tunnel.h"

#include <stdio.h>

/* With more tunnels than this, the HTTP client keeps none idle, because exec sessions count against the same limit. */
#define KEPT_TUNNELS_MAX 128
#define TUNNEL_DIAL_MS 30000 /* also for the TLS handshake, which waits for a write and four round trips */
#define UNTRUSTED_REMEDY ": set the kubelet's serverTLSBootstrap, or give the API servers --kubelet-insecure-tls"

enum node_mode { NODE_DIRECT, NODE_FALLBACK, NODE_ALWAYS };

static enum node_mode mode_of(struct apiserver *a, struct slice name)
{
    static const char *const paths[] = {"metadata.annotations"};
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *tree = NULL;
    struct cached *node;
    if (watch_cache_get(api_cache_of(a, &kind_node), name, &node) != CACHE_FOUND ||
        json_parse_paths(d, bytes_slice(node->json), paths, ARRAY_LEN(paths), &tree, NULL) != 0)
        tree = NULL;
    const struct slice value = json_string(json_get(json_at(tree, paths[0]), REVERSE_TUNNEL_ANNOTATION));
    return slice_is(value, REVERSE_TUNNEL_ALWAYS)     ? NODE_ALWAYS
           : slice_is(value, REVERSE_TUNNEL_FALLBACK) ? NODE_FALLBACK
                                                      : NODE_DIRECT;
}

static void copy_ip(const char *address, char ret[POD_TARGET_ADDRESS_MAX])
{
    const int brackets = address[0] == '[';
    (void)snprintf(ret, POD_TARGET_ADDRESS_MAX, "%.*s", (int)(strrchr(address, ':') - address) - 2 * brackets,
                   address + brackets); /* fits */
}

int node_route_begin(struct apiserver *a, struct node_route *route, struct slice node, const char *agent,
                     struct err *reterr)
{
    const enum node_mode mode = mode_of(a, node);
    *route = (struct node_route){.has_alternative = mode == NODE_FALLBACK};
    (void)snprintf(route->node, sizeof route->node, "%.*s", SLICE_ARGS(node)); /* names are at most 253 long */
    (void)snprintf(route->agent, sizeof route->agent, "%s", agent);            /* fits */
    copy_ip(agent, route->ip);
    route->tunnels = mode == NODE_ALWAYS || (mode == NODE_FALLBACK && entrance_works(a->reverse_tunnels, route->node));
    const int rv = route->tunnels ? entrance_open(a->reverse_tunnels, route->node, route->entrance, reterr) : 0;
    return rv == 0 ? 0 : err_wrap(reterr, rv, "cannot open a reverse tunnel to node \"%s\"", route->node);
}

bool node_route_failed(struct apiserver *a, struct node_route *route, bool may_repeat, int status,
                       const struct err *why)
{
    const struct err before = route->failure;
    const bool is_untrusted =
        route->node[0] != '\0' && why != NULL && strstr(why->message, "self-signed certificate") != NULL;
    (void)err_set(&route->failure, status, "%s%s%s%s%s", before.message, before.code != 0 ? "; " : "",
                  route->tunnels ? "through the node's reverse tunnel: " : "",
                  why == NULL ? err_text(status) : why->message, is_untrusted ? UNTRUSTED_REMEDY : "");
    if (!may_repeat || !route->has_alternative || status == ERR_CANCELED || a->closing)
        return false;
    route->has_alternative = false;
    route->tunnels = !route->tunnels;
    return !route->tunnels || entrance_open(a->reverse_tunnels, route->node, route->entrance, NULL) == 0;
}

void node_route_apply(const struct apiserver *a, const struct node_route *route, struct http_call *call)
{
    static const struct http_header closes = {SLICE("Connection"), SLICE("close")};
    call->address = route->tunnels ? route->entrance : NULL;
    call->headers = &closes;
    call->header_count = route->tunnels && a->reverse_tunnels->dial_count > KEPT_TUNNELS_MAX ? 1 : 0;
}

void node_route_apply_dial(const struct node_route *route, struct http_dial *dial)
{
    if (!route->tunnels)
        return;
    dial->address = route->entrance;
    dial->server_name = route->ip;
    dial->timeout_ms = TUNNEL_DIAL_MS;
}

bool node_route_dial_was_sent(const struct http_dial *dial)
{
    return dial->tls == NULL || dial->conn.peer.expires_s != 0;
}

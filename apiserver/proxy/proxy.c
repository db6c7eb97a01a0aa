/* pods/proxy, services/proxy and nodes/proxy: the request goes on to what the object stands for, and its answer comes
 * back as it is sent, each side read only as fast as the other takes it.
 *
 *   object is read ──(a service: its slices)──▶ target is asked ──(101)──▶ spliced ──(either side ends)──▶ over
 *                                                      └──(any other)──▶ relayed: head, content as it comes, end
 *
 * A request for an aggregated server goes to an endpoint of its Service in the same way, with the headers of a front proxy; nothing
 * in its answer is rewritten.
 *
 * The request's content is whole before it comes here: the front bounds it. Pages' links and Location are rewritten to
 * the proxy's prefix (html_links.h). */
#include "common/base.h"

#include "apiserver/auth/settings.h"
#include "apiserver/proxy/extension.h"
#include "apiserver/proxy/html_links.h"
#include "apiserver/proxy/pod_target.h"
#include "apiserver/proxy/proxy.h"
#include "apiserver/proxy/proxy_headers.h"
#include "apiserver/proxy/proxy_target.h"
#include "apiserver/proxy/reverse/node_route.h"
#include "apiserver/proxy/service_target.h"
#include "common/http/splice.h"
#include "apiserver/request/request.h"
#include "common/http/http_dial.h"
#include "common/mem.h"
#include "common/crypto/tls.h"

#include <inttypes.h>
#include <stdio.h>

/* Proxied pages share their origin with /ui, which keeps a token in sessionStorage. Without allow-same-origin a
 * browser gives each of them an origin of its own. */
#define SANDBOX_POLICY "sandbox allow-scripts allow-forms allow-popups allow-modals allow-downloads"
#define ANSWER_HEADERS_MAX (HTTP_RESPONSE_HEADERS_MAX + 3)
#define OWN_HEADERS_MAX 7 /* that set_headers adds */

struct proxying {
    struct apiserver *api;
    struct api_request *request; /* NULL: spliced, or gone */
    struct proxy_name name;      /* of the route's name */
    struct slice path;           /* on the server, as admitted */
    struct slice service_port;   /* its port's name */
    struct dial_target to;
    struct node_route route; /* set only for a node agent */
    struct tls *tls;   /* NULL: plain */
    char *server_name; /* of an aggregated server; NULL: it is none */
    struct buf target, prefix, forwarded_for, forwarded_uri, location;
    char content_length[24], audit[UUID_TEXT_SIZE];
    struct http_header *headers;
    size_t header_capacity;
    struct http_dial dial;
    bool dialing, begun, refused, redirects;
    struct html_links *links; /* of an answer that is a page */
    struct splice splice;
    struct deferred over;
};

static void proxying_over(struct deferred *d)
{
    struct proxying *p = container_of(d, struct proxying, over);
    struct apiserver *a = p->api;
    struct buf *const texts[] = {&p->target, &p->prefix, &p->forwarded_for, &p->forwarded_uri, &p->location};
    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        buf_release(texts[i]);
    if (p->links != NULL)
        html_links_release(p->links);
    mem_free(p->links);
    mem_free(p->headers);
    mem_free(p->server_name);
    tls_unref(p->tls);
    mem_free(p);
    api_op_end(a);
}

static void proxying_check(struct proxying *p)
{
    if (p->request == NULL && !p->dialing && !splice_is_open(&p->splice))
        loop_defer(&p->api->env->loop, &p->over);
}

/* The request goes: its client left, or it was answered. */
void proxy_free(struct proxying *p)
{
    if (p == NULL)
        return;
    p->request = NULL;
    if (p->dialing)
        http_dial_cancel(&p->dial);
    proxying_check(p);
}

static void spliced_closed(struct splice *s) { proxying_check(container_of(s, struct proxying, splice)); }

/* --- the answer --- */

/* Clients of an aggregated server know its absence by the code alone: Kubernetes sends no Status either. */
static void refuse(struct proxying *p, const char *text)
{
    char *line = p->server_name == NULL ? NULL : mem_printf("%s\n", text);
    if (line != NULL)
        request_answer(p->request, 503, "text/plain; charset=utf-8", slice_str(line));
    else
        request_fail_with(p->request, ERR_UNAVAILABLE, "%s", text);
    mem_free(line);
}

static bool is_page(const struct http_dial *d)
{
    struct slice type = http_header_get(d->answer, d->answer_count, "Content-Type");
    struct slice coding = http_header_get(d->answer, d->answer_count, "Content-Encoding");
    return http_token_listed(slice_trim(slice_cut(&type, ';')), "text/html") &&
           (coding.size == 0 || http_token_listed(coding, "identity")) && !d->response.done;
}

static void links_make(struct proxying *p, struct html_links *ret)
{
    const struct http_request *q = &p->request->x->request;
    *ret = (struct html_links){.prefix = buf_slice(&p->prefix),
                               .hosts = {slice_str(p->to.address), http_header_get(q->headers, q->header_count, "Host")}};
}

/* What the answer says, with its length while it stays as it is. */
static size_t answer_headers(struct proxying *p, struct http_header headers[ANSWER_HEADERS_MAX])
{
    const struct http_dial *d = &p->dial;
    struct slice length = http_header_get(d->answer, d->answer_count, "Content-Length");
    struct html_links links;
    size_t n = 0;
    links_make(p, &links);
    for (size_t i = 0; i < d->answer_count; i++) {
        const struct http_header *h = &d->answer[i];
        if (h->value.size == 0 || proxy_is_hop(h, d->answer, d->answer_count) || http_header_is(h, "Audit-Id"))
            continue;
        headers[n++] = *h;
        if (!http_header_is(h, "Location") || p->server_name != NULL)
            continue;
        buf_reset(&p->location);
        link_rewrite(&links, h->value, &p->location);
        headers[n - 1].value = buf_slice(&p->location);
    }
    if (length.size > 0 && p->links == NULL && d->response.framing == HTTP_BODY_LENGTH && d->http_status != 204)
        headers[n++] = (struct http_header){SLICE("Content-Length"), length};
    random_uuid(&p->api->env->random, p->audit);
    headers[n++] = (struct http_header){SLICE("Audit-Id"), slice_str(p->audit)};
    /* Browsers enforce every policy of a response, so the page's own cannot lift this one. */
    headers[n++] = (struct http_header){SLICE("Content-Security-Policy"), SLICE(SANDBOX_POLICY)};
    return n;
}

static void relay_drained(struct http_exchange *x)
{
    struct api_request *r = x->data;
    if (r->proxy != NULL && r->proxy->dialing)
        http_dial_pause(&r->proxy->dial, false);
}

/* A client would follow an aggregated server's redirect with its credentials, to wherever that server wants. */
static bool is_redirect(const struct http_dial *d)
{
    bool located = false;
    for (size_t i = 0; i < d->answer_count; i++)
        located |= http_header_is(&d->answer[i], "Location") && d->answer[i].value.size > 0;
    return located && d->http_status >= 300 && d->http_status <= 399;
}

static void on_head(struct http_dial *d)
{
    struct proxying *p = d->data;
    struct api_request *r = p->request;
    struct http_header headers[ANSWER_HEADERS_MAX];
    if (r == NULL || r->x == NULL)
        return;
    p->redirects = p->server_name != NULL && is_redirect(d);
    if (d->http_status > 599 || p->redirects) {
        p->refused = true;
        http_dial_cancel(d);
        return;
    }
    if (p->server_name == NULL && is_page(d)) {
        p->links = NEW(struct html_links);
        links_make(p, p->links);
    }
    p->begun = true;
    size_t n = answer_headers(p, headers);
    request_begin_relay(r, d->http_status, headers, n);
    r->x->drained = relay_drained;
}

static void pass_on(struct proxying *p, struct slice bytes)
{
    if (bytes.size == 0)
        return;
    struct bytes *chunk = bytes_new(bytes);
    http_write(p->request->x, chunk);
    bytes_unref(chunk);
}

static void on_body(struct http_dial *d, struct slice bytes)
{
    struct proxying *p = d->data;
    struct api_request *r = p->request;
    struct buf page = {0};
    if (r == NULL || r->x == NULL || p->refused)
        return;
    if (p->links != NULL) {
        html_links_write(p->links, bytes, &page);
        bytes = buf_slice(&page);
    }
    pass_on(p, bytes);
    buf_release(&page);
    if (r->x->pending_bytes > STREAM_WINDOW_BYTES)
        http_dial_pause(d, true);
}

static void relay_end(struct proxying *p, bool whole)
{
    struct buf rest = {0};
    if (p->links != NULL)
        html_links_end(p->links, &rest);
    pass_on(p, buf_slice(&rest));
    buf_release(&rest);
    request_end_stream(p->request, whole);
}

/* --- an upgrade --- */

static void agreed(struct proxying *p)
{
    struct api_request *r = p->request;
    struct http_header headers[ANSWER_HEADERS_MAX + 1];
    splice_open(&p->splice.far);
    if (r == NULL || r->x == NULL) {
        splice_shut(&p->splice.far);
        return;
    }
    size_t n = answer_headers(p, headers);
    headers[n++] =
        (struct http_header){SLICE("Upgrade"), http_header_get(p->dial.answer, p->dial.answer_count, "Upgrade")};
    int rv = headers[n - 1].value.size == 0 ? ERR_FORMAT : request_upgrade(r, headers, n, &p->splice.near.tunnel);
    if (rv == 0) {
        splice_open(&p->splice.near);
        r->proxy = NULL;
        p->request = NULL;
        return;
    }
    splice_shut(&p->splice.far);
    request_fail_with(r, rv == ERR_BUSY ? ERR_BUSY : ERR_UNAVAILABLE, "the connection cannot be upgraded: %s",
                      rv == ERR_BUSY ? "too many upgraded connections are open; try again later"
                                     : "the request needs HTTP/1.1 and an Upgrade header");
}

static void dial(struct proxying *p);

static void on_answered(struct http_dial *d, int status, const struct err *why)
{
    struct proxying *p = d->data;
    struct api_request *r = p->request;
    char text[640];
    p->dialing = false;
    if (status == 0 && d->http_status == 101)
        agreed(p);
    else if (r != NULL && r->x != NULL && p->begun)
        relay_end(p, status == 0);
    else if (r != NULL && r->x != NULL && p->redirects)
        request_answer(r, 502, "text/plain; charset=utf-8",
                       SLICE("the backend attempted to redirect this request, which is not permitted"));
    else if (r != NULL && r->x != NULL && !p->refused && node_route_failed(p->api, &p->route, !node_route_dial_was_sent(d), status, why))
        dial(p);
    else if (r != NULL && r->x != NULL) {
        if (p->refused)
            (void)snprintf(text, sizeof text, "error trying to reach service: it responded with status %d", d->http_status);
        else /* cut when longer */
            (void)snprintf(text, sizeof text, "error trying to reach service: %s", p->route.failure.message);
        refuse(p, text);
    }
    proxying_check(p); /* else the request is released later, and looks for us then */
}

/* --- the question --- */

/* "…/proxy" would make every relative link of a page wrong: clients that read are sent to "…/proxy/". */
static bool redirected(struct api_request *r)
{
    const struct http_request *q = &r->x->request;
    struct buf location = {0};
    if (r->route.behind.size > 0 || http_upgrade_wanted(q).size > 0 ||
        !(slice_is(q->method, "GET") || slice_is(q->method, "HEAD")))
        return false;
    proxy_encode_path(q->path, &location);
    buf_append_char(&location, '/');
    if (q->query.size > 0)
        buf_append_char(&location, '?');
    proxy_encode_query(q->query, &location);
    r->cache.location = location.data;
    request_answer(r, 301, "text/plain; charset=utf-8", SLICE(""));
    buf_release(&location);
    return true;
}

static void header_add(struct proxying *p, const char *name, struct slice value)
{
    ASSERT(p->dial.header_count < p->header_capacity);
    if (value.size > 0)
        p->headers[p->dial.header_count++] = (struct http_header){slice_str(name), value};
}

static void forwarded(struct proxying *p, const struct http_request *q)
{
    struct slice before = http_header_get(q->headers, q->header_count, "X-Forwarded-For");
    struct slice remote = q->remote_address == NULL ? SLICE("") : slice_str(q->remote_address);
    size_t colon = remote.size;
    while (colon > 0 && remote.data[colon - 1] != ':')
        colon--;
    if (colon > 0)
        remote.size = colon - 1;
    if (remote.size > 2 && remote.data[0] == '[')
        remote = slice_of(remote.data + 1, remote.size - 2);
    buf_printf(&p->forwarded_for, "%.*s%s%.*s", SLICE_ARGS(before), before.size > 0 && remote.size > 0 ? ", " : "",
               SLICE_ARGS(remote));
    proxy_encode_path(q->path, &p->forwarded_uri);
    header_add(p, "X-Forwarded-For", buf_slice(&p->forwarded_for));
    header_add(p, "X-Forwarded-Host", http_header_get(q->headers, q->header_count, "Host"));
    header_add(p, "X-Forwarded-Proto", q->secure ? SLICE("https") : SLICE("http"));
    header_add(p, "X-Forwarded-Uri", buf_slice(&p->forwarded_uri));
}

static bool set_headers(struct proxying *p, const struct http_request *q)
{
    struct slice upgrade = http_upgrade_wanted(q);
    const struct front_proxy *front = p->api->auth == NULL ? NULL : &p->api->auth->front_proxy;
    if (!proxy_request_headers(q, front, p->headers, &p->dial.header_count))
        return false;
    header_add(p, "Connection", upgrade.size > 0 ? SLICE("Upgrade") : SLICE("close"));
    header_add(p, "Upgrade", upgrade);
    if (q->body.size > 0 ||
        !(slice_is(q->method, "GET") || slice_is(q->method, "HEAD") || slice_is(q->method, "OPTIONS"))) {
        (void)snprintf(p->content_length, sizeof p->content_length, "%zu", q->body.size); /* fits */
        header_add(p, "Content-Length", slice_str(p->content_length));
    }
    forwarded(p, q);
    return true;
}

static const char *method_of(const struct http_request *q)
{
    static const char *const methods[] = {"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"};
    for (size_t i = 0; i < ARRAY_LEN(methods); i++)
        if (slice_is(q->method, methods[i]))
            return methods[i];
    return NULL; /* no verb of a proxy */
}

static void dial(struct proxying *p)
{
    struct api_request *r = p->request;
    const struct http_request *q = &r->x->request;
    p->dial = (struct http_dial){.env = p->api->env,
                                 .address = p->to.address,
                                 .allows = p->to.allows,
                                 .tls = p->tls,
                                 .server_name = p->server_name,
                                 .method = method_of(q),
                                 .target = buf_slice(&p->target),
                                 .headers = p->headers,
                                 .content = q->body,
                                 .host = p->server_name != NULL
                                             ? (struct slice){NULL, 0}
                                             : http_header_get(q->headers, q->header_count, "Host"),
                                 .patient = true,
                                 .on_head = on_head,
                                 .on_body = on_body,
                                 .answered = on_answered,
                                 .data = p,
                                 .tunnel = &p->splice.far.tunnel};
    node_route_apply_dial(&p->route, &p->dial);
    buf_reset(&p->forwarded_for);
    buf_reset(&p->forwarded_uri);
    if (!set_headers(p, q)) {
        request_fail_with(r, ERR_BAD_REQUEST, "a proxied request may have %d headers of %d bytes, beside those that name its user",
                          PROXY_HEADERS_MAX, PROXY_HEADER_BYTES_MAX);
        return;
    }
    if (p->server_name != NULL && !proxy_add_user(&r->user, r->doc, p->headers, p->header_capacity, &p->dial.header_count)) {
        refuse(p, "error trying to reach service: the user's identity cannot be passed in headers");
        return;
    }
    p->dialing = true;
    http_dial_start(&p->dial);
}

static void send_on(struct proxying *p, struct slice path)
{
    struct api_request *r = p->request;
    const struct http_request *q = &r->x->request;
    proxy_encode_path(path, &p->target);
    if (q->query.size > 0)
        buf_append_char(&p->target, '?');
    proxy_encode_query(q->query, &p->target);
    if (p->target.size > PROXY_TARGET_BYTES_MAX) {
        request_fail_with(r, ERR_BAD_REQUEST, "path and query are longer than %d bytes", PROXY_TARGET_BYTES_MAX);
        return;
    }
    p->header_capacity = PROXY_HEADERS_MAX + OWN_HEADERS_MAX + (p->server_name != NULL ? proxy_user_header_count(&r->user) : 0);
    p->headers = mem_alloc(p->header_capacity * sizeof p->headers[0]);
    splice_init(&p->splice, spliced_closed);
    dial(p);
}

static void ask(struct proxying *p)
{
    const struct http_request *q = &p->request->x->request;
    struct slice behind = p->request->route.behind;
    if (redirected(p->request))
        return;
    proxy_encode_path(slice_of(q->path.data, q->path.size - behind.size), &p->prefix);
    send_on(p, p->path.size > 0 ? p->path : SLICE("/"));
}

static void ask_at(struct proxying *p, const struct pod_endpoint *e)
{
    if (!proxy_is_address(e->ip)) {
        request_fail_with(p->request, ERR_BAD_REQUEST, "address not allowed");
        return;
    }
    pod_endpoint_address(p->api, e, p->to.address);
    ask(p);
}

/* --- whom --- */

static int port_number(struct slice port)
{
    int v = 0;
    for (size_t i = 0; i < port.size; i++)
        v = v * 10 + (port.data[i] - '0');
    return v;
}

static void ask_pod(struct proxying *p, const struct json *pod)
{
    int port = p->name.port.size > 0 ? port_number(p->name.port) : proxy_pod_port(pod);
    ask_at(p, &(struct pod_endpoint){.ip = json_string_at(pod, "status.podIP"),
                                     .node = json_string_at(pod, "spec.nodeName"),
                                     .port = port != 0 ? port : p->name.https ? 443 : 80});
}

static void ask_node(struct proxying *p, const struct json *node)
{
    struct slice ip;
    int agent_port, port = port_number(p->name.port);
    if (pod_target_node_ip(p->request, node, &ip, &agent_port) != 0) {
        request_fail(p->request);
        return;
    }
    if (port == 0 || port == agent_port) {
        char agent[POD_TARGET_ADDRESS_MAX];
        struct err why;
        if (pod_target_agent(node, agent) && node_route_begin(p->api, &p->route, p->name.name, agent, &why) != 0) {
            request_fail_with(p->request, ERR_UNAVAILABLE, "error trying to reach service: %s", why.message);
            return;
        }
        port = agent_port;
        tls_unref(p->tls);
        p->tls = p->api->kubelet_tls == NULL ? NULL : tls_ref(p->api->kubelet_tls);
    }
    ask_at(p, &(struct pod_endpoint){.ip = ip, .port = port});
}

static void endpoints_ready(struct api_request *r, int status)
{
    struct proxying *p = r->proxy;
    const struct json **slices;
    struct pod_endpoint chosen;
    if (status != 0) {
        request_fail_with(r, ERR_UNAVAILABLE, "cannot read the endpoints of service \"%.*s\": %s",
                          SLICE_ARGS(p->name.name), err_text(status));
        return;
    }
    size_t n = service_slices(r->api, &r->basis, r->doc, r->route.namespace, p->name.name, &slices);
    bool ready = service_choose_pod(r, slices, n, p->service_port, &chosen);
    mem_free(slices);
    if (ready)
        ask_at(p, &chosen);
    else
        request_fail_with(r, ERR_UNAVAILABLE, "no endpoints available for service \"%.*s\"", SLICE_ARGS(r->route.name));
}

static void slices_ready(struct api_request *r, int status)
{
    if (status != 0)
        endpoints_ready(r, status);
    else
        request_wait_fresh(r, r->api->caches[kinds_index(&kind_pod)], endpoints_ready);
}

static void ask_service(struct proxying *p, const struct json *service)
{
    struct api_request *r = p->request;
    struct err why;
    if (proxy_service_port(service, p->name.port, &p->service_port, &why) != 0) {
        request_fail_with(r, why.code, "%s", why.message);
        return;
    }
    request_wait_fresh(r, r->api->caches[kinds_index(&kind_endpoint_slice)], slices_ready);
}

static void object_done(struct api_request *r, struct store_call *call, int status, const struct err *why)
{
    struct proxying *p = r->proxy;
    struct json *object = NULL;
    struct err bad;
    if (!request_found(r, call, status, why, p->name.name))
        return;
    if (json_parse(r->doc, call->range.kvs[0].value, &object, &bad) != 0) {
        failure_from(&r->failure, &bad);
        request_fail(r);
    } else if (r->route.kind == &kind_pod) {
        ask_pod(p, object);
    } else if (r->route.kind == &kind_node) {
        ask_node(p, object);
    } else {
        ask_service(p, object);
    }
}

static struct proxying *proxying_new(struct api_request *r)
{
    struct proxying *p = NEW(struct proxying);
    p->api = r->api;
    p->request = r;
    p->api->ops_open++;
    deferred_init(&p->over, proxying_over);
    r->proxy = p;
    return p;
}

void extension_begin(struct api_request *r, const struct extension *e)
{
    struct proxying *p = proxying_new(r);
    struct verdict why;
    p->server_name = mem_strdup(e->server_name);
    if (method_of(&r->x->request) == NULL) {
        failure_generic(&r->failure, ERR_METHOD);
        request_fail(r);
    } else if (!e->available || e->tls == NULL || !extension_address(r->api, e, &p->to, &why)) {
        refuse(p, "service unavailable");
    } else {
        p->tls = tls_ref(e->tls);
        send_on(p, r->x->request.path);
    }
}

void proxy_begin(struct api_request *r, struct slice path)
{
    struct proxy_name name;
    bool by_number = r->route.kind != &kind_service; /* only a service's ports have names here */
    if (!proxy_name_parse(r->route.name, &name) || (by_number && name.port.size > 0 && !proxy_is_port(name.port))) {
        request_fail_with(r, ERR_BAD_REQUEST, "invalid %s request \"%.*s\"", r->route.kind->singular,
                          SLICE_ARGS(r->route.name));
        return;
    }
    struct proxying *p = proxying_new(r);
    p->name = name;
    p->path = path;
    p->tls = name.https ? tls_ref(r->api->any_tls) : NULL;
    request_get(r, name.name, object_done);
}

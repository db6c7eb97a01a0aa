/* Relays requests. A plain one is a call on a pooled connection, because a TLS handshake for each would be half of a
 * run's CPU time. Such a call drops the response's headers, such as warnings. Any other has a connection of its own.
 *
 *   held ──▶ asked ──▶ relaying ──▶ ended (a watch may still have held events) ──▶ freed
 *     │        └──(101)──▶ spliced ──────────────────────────────────────────────▶ freed
 *     └────▶ called ──────────────▶ ended */
#include "common/base.h"
#include "jepsen/proxy/proxy.h"

#include "common/http/http_dial.h"
#include "common/http/splice.h"
#include "common/mem.h"
#include "common/uv/http_server.h"
#include "common/uv/uv_env.h"

#define BUFFERED_BYTES_MAX (16 * 1024 * 1024) /* for each response; the server must then wait */
#define LIST_BYTES_MAX (1024 * 1024 * 1024)
#define CONNECT_MS 30000
#define OWN_HEADERS_MAX 5

struct fault_proxy {
    struct fault_proxy_options options;
    struct env *env;
    struct http_server *server; /* NULL once it has closed */
    struct list relays;
    void (*closed)(void *arg);
    void *closed_arg;
};

struct proxy_relay {
    enum { RELAY_HELD, RELAY_CALLED, RELAY_ASKED, RELAY_RELAYING, RELAY_ENDED, RELAY_SPLICED } state;
    struct fault_proxy *proxy;
    struct list link;
    struct http_exchange *x; /* NULL: it has its response, or the client has left */
    struct proxied_request request;
    struct arena arena;
    struct http_call call;
    struct http_dial dial;
    struct splice splice;
    struct deferred over;

    struct buf events; /* a watch's undelivered bytes, which begin with an event */
    bool has_events, is_protobuf, is_whole;
};

static void proxy_free_if_closed(struct fault_proxy *p)
{
    if (p->server != NULL || !list_empty(&p->relays))
        return;

    p->closed(p->closed_arg);
    mem_free(p);
}

static void relay_free(struct deferred *d)
{
    struct proxy_relay *r = container_of(d, struct proxy_relay, over);
    struct fault_proxy *p = r->proxy;
    list_remove(&r->link);
    buf_release(&r->events);
    buf_release(&r->call.response);
    buf_release(&r->call.content_type);
    arena_clear(&r->arena);
    mem_free(r);
    proxy_free_if_closed(p);
}

static bool is_dialing(const struct proxy_relay *r) { return r->state == RELAY_ASKED || r->state == RELAY_RELAYING; }

/* The client needs nothing more. */
static void relay_detach(struct proxy_relay *r)
{
    r->x = NULL;
    if (r->state == RELAY_CALLED)
        http_call_cancel(&r->proxy->env->http, &r->call);
    else if (is_dialing(r))
        http_dial_cancel(&r->dial);
    else if (!splice_is_open(&r->splice))
        loop_defer(&r->proxy->env->loop, &r->over);
}

static void relay_left(struct http_exchange *x) { relay_detach(x->data); }
static void relay_unspliced(struct splice *s) { relay_detach(container_of(s, struct proxy_relay, splice)); }

static void respond_with_error(struct http_exchange *x, int code, const char *message)
{
    static const struct http_header type = {SLICE("Content-Type"), SLICE("application/json")};
    SCOPED_TEXT char *status = mem_printf("{\"kind\":\"Status\",\"apiVersion\":\"v1\",\"metadata\":{},\"status\":"
                                          "\"Failure\",\"message\":\"%s\",\"reason\":\"%s\",\"code\":%d}\n",
                                          message, err_reason(code), err_http(code));
    http_respond(x, err_http(code), &type, 1, slice_str(status), NULL);
}

static void relay_fail(struct proxy_relay *r, int code, const char *message)
{
    respond_with_error(r->x, code, message);
    relay_detach(r);
}

static bool is_among(const struct http_header *h, const char *const *names, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (http_header_is(h, names[i]))
            return true;
    return false;
}

/* --- the response --- */

static bool is_held(const struct proxy_relay *r)
{
    return r->proxy->options.hooks->holds(r->proxy->options.owner, &r->request);
}

static void relay_write(struct proxy_relay *r, struct slice bytes)
{
    struct bytes *chunk = bytes_new(bytes);
    http_write(r->x, chunk);
    bytes_unref(chunk);
}

static size_t next_event_size(const struct proxy_relay *r)
{
    return r->x == NULL ? 0 : proxied_event_size(buf_slice(&r->events), r->is_protobuf);
}

static void deliver_event(struct proxy_relay *r)
{
    const size_t size = next_event_size(r);
    relay_write(r, slice_of(r->events.data, size));
    buf_consume(&r->events, size);
}

static void relay_advance(struct proxy_relay *r)
{
    while (next_event_size(r) > 0 && !is_held(r))
        deliver_event(r);
    if (r->x == NULL)
        return;

    if (r->state == RELAY_RELAYING) {
        const size_t held_bytes = next_event_size(r) > 0 ? r->events.size : 0;
        http_dial_pause(&r->dial, held_bytes + r->x->pending_bytes > BUFFERED_BYTES_MAX);
    } else if (r->state == RELAY_ENDED && next_event_size(r) == 0) {
        http_end(r->x, r->is_whole);
        relay_detach(r);
    }
}

static void relay_drained(struct http_exchange *x) { relay_advance(x->data); }

static size_t response_headers(const struct http_dial *d, struct http_header ret[HTTP_RESPONSE_HEADERS_MAX])
{
    static const char *const own[] = {"Connection", "Keep-Alive", "Transfer-Encoding", "Content-Length", "Date"};
    size_t count = 0;
    for (size_t i = 0; i < d->answer_count; i++)
        if (!is_among(&d->answer[i], own, ARRAY_LEN(own)))
            ret[count++] = d->answer[i];
    return count;
}

/* False: the client has got an error instead. */
static bool relay_may_respond(struct proxy_relay *r, int status)
{
    const struct fault_proxy_options *o = &r->proxy->options;
    if (o->hooks->on_response(o->owner, &r->request, status))
        return true;

    relay_fail(r, ERR_TIMEOUT, "Timeout: request did not complete within the allotted timeout");
    return false;
}

static void relay_fail_upstream(struct proxy_relay *r, int code)
{
    relay_fail(r, code == ERR_CONNECT ? ERR_UNAVAILABLE : ERR_TIMEOUT, "the API server has not responded");
}

static void relay_called(struct http_call *c, int status, UNUSED const struct err *why)
{
    struct proxy_relay *r = c->data;
    r->state = RELAY_ENDED;
    if (r->x == NULL) {
        relay_detach(r);
    } else if (status != 0) {
        relay_fail_upstream(r, status);
    } else if (relay_may_respond(r, c->http_status)) {
        const struct http_header headers[] = {{SLICE("Content-Type"), buf_slice(&c->content_type)},
                                              {SLICE("Retry-After"), SLICE("1")}};
        http_respond(r->x, c->http_status, headers, c->http_status == 429 ? 2 : 1, buf_slice(&c->response), NULL);
        relay_detach(r);
    }
}

static void relay_head(struct http_dial *d)
{
    struct proxy_relay *r = d->data;
    if (r->x == NULL || !relay_may_respond(r, d->http_status))
        return;

    const struct slice type = http_header_get(d->answer, d->answer_count, "Content-Type");
    r->is_protobuf = slice_has_prefix(type, SLICE("application/vnd.kubernetes.protobuf"));
    r->has_events = r->request.verb == PROXIED_WATCH && d->http_status == 200 &&
                    (r->is_protobuf || slice_has_prefix(type, SLICE("application/json")));

    struct http_header headers[HTTP_RESPONSE_HEADERS_MAX];
    r->state = RELAY_RELAYING;
    r->x->drained = relay_drained;
    http_begin(r->x, d->http_status, headers, response_headers(d, headers));
}

static void relay_body(struct http_dial *d, struct slice bytes)
{
    struct proxy_relay *r = d->data;
    if (r->x == NULL || bytes.size == 0)
        return;

    if (r->has_events)
        buf_append_slice(&r->events, bytes);
    else
        relay_write(r, bytes);
    relay_advance(r);
}

static void relay_splice(struct proxy_relay *r)
{
    struct http_header headers[HTTP_RESPONSE_HEADERS_MAX];
    const size_t count = response_headers(&r->dial, headers);
    r->state = RELAY_SPLICED;
    splice_open(&r->splice.far);

    if (r->x != NULL && http_upgrade(r->x, headers, count, &r->splice.near.tunnel) == 0) {
        splice_open(&r->splice.near);
        r->x = NULL;
        return;
    }

    splice_shut(&r->splice.far);
    if (r->x != NULL)
        relay_fail(r, ERR_UNAVAILABLE, "the connection cannot be upgraded");
}

static void relay_answered(struct http_dial *d, int status, UNUSED const struct err *why)
{
    struct proxy_relay *r = d->data;
    if (status == 0 && d->http_status == 101) {
        relay_splice(r);
        return;
    }

    const bool has_begun = r->state == RELAY_RELAYING;
    r->state = RELAY_ENDED;
    r->is_whole = status == 0;
    if (r->x == NULL)
        relay_detach(r);
    else if (has_begun)
        relay_advance(r);
    else
        relay_fail_upstream(r, status);
}

/* --- the request --- */

/* Without Accept-Encoding, the events of a watch can be told apart. */
static void copy_headers(struct proxy_relay *r, const struct http_request *q)
{
    static const char *const own[] = {"Host",   "Connection",    "Keep-Alive",      "Transfer-Encoding", "TE",
                                      "Expect", "Authorization", "Accept-Encoding", "Content-Length"};
    struct http_header *headers = arena_alloc(&r->arena, (q->header_count + OWN_HEADERS_MAX) * sizeof *headers);
    size_t count = 0;
    for (size_t i = 0; i < q->header_count; i++)
        if (!is_among(&q->headers[i], own, ARRAY_LEN(own)))
            headers[count++] = (struct http_header){arena_slice(&r->arena, q->headers[i].name),
                                                    arena_slice(&r->arena, q->headers[i].value)};

    if (http_header_get(q->headers, q->header_count, "Impersonate-User").data == NULL) {
        headers[count++] =
            (struct http_header){SLICE("Impersonate-User"), arena_slice(&r->arena, slice_str(q->peer->common_name))};
        headers[count++] = (struct http_header){SLICE("Impersonate-Group"), SLICE("system:masters")};
    }
    if (http_upgrade_wanted(q).size > 0)
        headers[count++] = (struct http_header){SLICE("Connection"), SLICE("Upgrade")};
    if (!r->request.is_plain)
        headers[count++] =
            (struct http_header){SLICE("Content-Length"), slice_str(arena_printf(&r->arena, "%zu", q->body.size))};

    r->dial.headers = headers;
    r->dial.header_count = count;
}

static void relay_prepare(struct proxy_relay *r, const struct http_request *q, int64_t revision)
{
    SCOPED(buf_release) struct buf target = {};
    proxied_target(q, revision, &target);

    r->dial = (struct http_dial){.env = r->proxy->env,
                                 .address = r->proxy->options.upstream,
                                 .tls = r->proxy->options.upstream_tls,
                                 .method = arena_strdup(&r->arena, q->method),
                                 .target = arena_slice(&r->arena, buf_slice(&target)),
                                 .content = arena_slice(&r->arena, q->body),
                                 .timeout_ms = CONNECT_MS,
                                 .patient = true,
                                 .on_head = relay_head,
                                 .on_body = relay_body,
                                 .answered = relay_answered,
                                 .data = r,
                                 .tunnel = http_upgrade_wanted(q).size > 0 ? &r->splice.far.tunnel : NULL};
    copy_headers(r, q);
}

static void relay_ask(struct proxy_relay *r)
{
    if (r->request.verb != PROXIED_WATCH && is_held(r))
        return;

    const struct http_dial *d = &r->dial;
    r->state = r->request.is_plain ? RELAY_CALLED : RELAY_ASKED;
    if (r->state == RELAY_ASKED) {
        http_dial_start(&r->dial);
        return;
    }

    r->call = (struct http_call){.method = d->method,
                                 .url = arena_printf(&r->arena, "https://%s%s", d->address, d->target.data),
                                 .headers = d->headers,
                                 .header_count = d->header_count,
                                 .body = d->content,
                                 .tls = d->tls,
                                 .body_bytes_max = LIST_BYTES_MAX,
                                 .done = relay_called,
                                 .data = r};
    http_call_start(&r->proxy->env->http, &r->call);
}

static bool find_client(const struct fault_proxy *p, const struct net_peer *peer, unsigned *ret)
{
    for (unsigned i = 0; peer != NULL && i < p->options.client_count; i++) {
        SCOPED_TEXT char *user = mem_printf(FAULT_PROXY_USER_PREFIX "%u", i + 1);
        if (strcmp(peer->common_name, user) == 0) {
            *ret = i;
            return true;
        }
    }
    return false;
}

static void proxy_serve(void *core, struct http_exchange *x)
{
    struct fault_proxy *p = core;
    unsigned client;
    if (!find_client(p, x->request.peer, &client)) {
        respond_with_error(x, ERR_UNAUTHORIZED, "use the client certificate of the file in KUBECONFIG");
        return;
    }

    struct proxy_relay *r = NEW(struct proxy_relay);
    *r = (struct proxy_relay){.proxy = p, .x = x};
    list_push_back(&p->relays, &r->link);
    deferred_init(&r->over, relay_free);
    splice_init(&r->splice, relay_unspliced);
    x->data = r;
    x->gone = relay_left;

    struct http_request q = x->request;
    q.path = arena_slice(&r->arena, q.path);
    r->request = proxied_request_of(&q);
    r->request.client = client;

    relay_prepare(r, &q, p->options.hooks->on_request(p->options.owner, &r->request));
    relay_ask(r);
}

/* --- the owner's calls --- */

int fault_proxy_new(struct uv_env *uv, const struct fault_proxy_options *o, struct fault_proxy **ret,
                    struct err *reterr)
{
    struct fault_proxy *p = NEW(struct fault_proxy);
    *p = (struct fault_proxy){.options = *o, .env = uv_env_env(uv)};
    list_init(&p->relays);

    const struct http_server_options server = {
        .address = "127.0.0.1:0", .tls = o->tls, .on_request = proxy_serve, .core = p};
    const int rv = http_server_new(uv, &server, &p->server, reterr);
    if (rv != 0) {
        mem_free(p);
        return rv;
    }

    *ret = p;
    return 0;
}

int fault_proxy_port(const struct fault_proxy *p) { return http_server_port(p->server); }

static void proxy_server_closed(void *arg)
{
    struct fault_proxy *p = arg;
    p->server = NULL;
    proxy_free_if_closed(p);
}

void fault_proxy_close(struct fault_proxy *p, void (*closed)(void *arg), void *arg)
{
    p->closed = closed;
    p->closed_arg = arg;
    http_server_close(p->server, proxy_server_closed, p);
}

void fault_proxy_resume(struct fault_proxy *p)
{
    LIST_FOR_EACH(node, &p->relays)
    {
        struct proxy_relay *r = container_of(node, struct proxy_relay, link);
        if (r->x != NULL && r->state == RELAY_HELD)
            relay_ask(r);
        else if (r->has_events)
            relay_advance(r);
    }
}

static size_t each_behind(struct fault_proxy *p, const char *resource, void (*act)(struct proxy_relay *r))
{
    size_t count = 0;
    LIST_FOR_EACH(node, &p->relays)
    {
        struct proxy_relay *r = container_of(node, struct proxy_relay, link);
        if (next_event_size(r) == 0 || (resource != NULL && !slice_is(r->request.resource, resource)))
            continue;

        count++;
        if (act != NULL)
            act(r);
    }
    return count;
}

static void expire_watch(struct proxy_relay *r)
{
    buf_reset(&r->events);
    proxied_expiry(r->is_protobuf, &r->events);
    deliver_event(r);
    if (r->x == NULL)
        return;

    http_end(r->x, true);
    relay_detach(r);
}

size_t fault_proxy_count_behind(struct fault_proxy *p, const char *resource) { return each_behind(p, resource, NULL); }

size_t fault_proxy_deliver_one(struct fault_proxy *p, const char *resource)
{
    return each_behind(p, resource, deliver_event);
}

size_t fault_proxy_expire(struct fault_proxy *p, const char *resource)
{
    return each_behind(p, resource, expire_watch);
}

unsigned fault_proxy_held_writers(const struct fault_proxy *p)
{
    unsigned clients = 0;
    LIST_FOR_EACH(node, &p->relays)
    {
        const struct proxy_relay *r = container_of(node, struct proxy_relay, link);
        if (r->x != NULL && r->state == RELAY_HELD && r->request.verb == PROXIED_WRITE)
            clients |= 1u << r->request.client;
    }
    return clients;
}

bool fault_proxy_is_busy(const struct fault_proxy *p)
{
    LIST_FOR_EACH(node, &p->relays)
    {
        if (container_of(node, struct proxy_relay, link)->state == RELAY_CALLED)
            return true;
    }
    return false;
}

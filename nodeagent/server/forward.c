/* Port forwarding; see forward.h. Each pair of streams has these states:
 *
 *   (both streams are open) ──▶ connected ──(the pod closed or refused the connection)──▶ finished, freed
 *                                   └──(the client disconnected)──▶ canceled ────────────────▲ */
#include "common/base.h"
#include "nodeagent/server/forward.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "common/mem.h"
#include "nodeagent/server/channel_link.h"
#include "nodeagent/server/spdy_link.h"
#include "nodeagent/node/pods.h"
#include "nodeagent/server/respond.h"

#define PAIRS_MAX 1024       /* per client, including those that wait for their second stream */
#define CONNECTIONS_MAX 256  /* per client at a time, because each is a process */
#define CHANNEL_PORTS_MAX 32 /* ports per WebSocket: a channel number must fit one character */
#define WINDOW_BYTES (256 * 1024)
#define PROTOCOL "portforward.k8s.io"
#define TUNNEL_PROTOCOL "SPDY/3.1+" PROTOCOL

struct forward {
    struct nodeagent *agent;
    struct list link; /* in the agent's list */
    struct fair_claim share;
    struct spdy_link spdy;
    struct channel_link channels; /* instead of `spdy` if `by_channels`; stream N is channel N - 1 */
    bool by_channels;
    char *uid;
    struct list pairs;
    size_t pair_count, running_count;
    bool connected;
};

struct pair {
    struct forward *of;
    struct list link;
    uint32_t request;     /* the client's request ID */
    uint32_t data, error; /* streams; 0: not open yet */
    unsigned port;
    bool running, input_ended, reset;
    struct runtime_stream stream;
};

static void forward_check(struct forward *f)
{
    struct nodeagent *a = f->agent;
    if (f->connected || f->pair_count > 0)
        return;
    list_remove(&f->link);
    a->forward_count--;
    fair_leave(&f->share);
    mem_free(f->uid);
    mem_free(f);
    if (a->forward_count == 0 && a->forwards_closed != NULL)
        a->forwards_closed(a);
}

static void pair_free(struct pair *p)
{
    list_remove(&p->link);
    p->of->pair_count--;
    p->of->running_count -= p->running;
    mem_free(p);
}

/* --- between the pod and the client --- */

static struct http_tunnel *tunnel_of(struct forward *f)
{
    return f->by_channels ? &f->channels.tunnel : &f->spdy.tunnel;
}

static void client_write(struct forward *f, uint32_t stream, struct slice bytes, bool last)
{
    if (!f->by_channels)
        spdy_link_write(&f->spdy, stream, bytes, last);
    else if (bytes.size > 0) /* a channel cannot signal EOF */
        channel_link_write(&f->channels, stream - 1, bytes);
}

static void client_close(struct forward *f)
{
    if (!f->by_channels) {
        spdy_link_close(&f->spdy);
        return;
    }
    channel_link_leave(&f->channels, WEBSOCKET_NORMAL, "");
    channel_link_close(&f->channels);
}

static bool is_slow(const struct forward *f)
{
    LIST_FOR_EACH(at, (struct list *)&f->pairs)
    if (container_of(at, struct pair, link)->stream.input_bytes_pending > WINDOW_BYTES)
        return true;
    return false;
}

static void on_output(struct runtime_stream *stream, bool is_error, struct slice bytes)
{
    struct pair *p = stream->data;
    struct forward *f = p->of;
    (void)is_error;
    if (!f->connected || p->reset)
        return;
    client_write(f, p->data, bytes, false);
    if (tunnel_of(f)->pending_bytes > WINDOW_BYTES)
        runtime_stream_pause(&f->agent->runtime, stream, true);
}

static void on_input_drained(struct runtime_stream *stream)
{
    struct pair *p = stream->data;
    if (p->of->connected && !is_slow(p->of))
        http_tunnel_pause(tunnel_of(p->of), false);
}

static void on_pair_done(struct runtime_stream *stream, int status, const struct err *why)
{
    struct pair *p = stream->data;
    struct forward *f = p->of;
    char text[ERR_MESSAGE_MAX + 128] = "";
    if (status < 0 && status != ERR_CANCELED)
        (void)snprintf(text, sizeof text, "error forwarding port %u to pod %s: %s", p->port, f->uid, why->message);
    if (f->connected && !p->reset) {
        client_write(f, p->error, slice_str(text), true);
        client_write(f, p->data, (struct slice){0}, true);
    }
    pair_free(p);
    if (f->connected && !is_slow(f)) /* this pair may have paused the client */
        http_tunnel_pause(tunnel_of(f), false);
    if (f->connected && f->by_channels && f->pair_count == 0)
        client_close(f);
    forward_check(f);
}

/* A refusal goes to the error stream, because clients ignore a reset stream and keep their local port. */
static void pair_start(struct pair *p)
{
    struct nodeagent *a = p->of->agent;
    struct pod_worker *w = map_get(&a->workers, slice_str(p->of->uid));
    struct err why = {0};
    if (w == NULL || pod_worker_pod(w) == NULL)
        (void)err_set(&why, ERR_NOT_FOUND, "the pod no longer exists");
    else if (p->of->running_count == CONNECTIONS_MAX)
        (void)err_set(&why, ERR_BUSY, "a client can forward at most %d connections at a time", CONNECTIONS_MAX);
    if (why.code != 0) {
        p->stream.data = p;
        on_pair_done(&p->stream, why.code, &why);
        return;
    }
    p->running = true;
    p->of->running_count++;
    p->stream = (struct runtime_stream){.pod = pod_worker_pod(w),
                                        .port = p->port,
                                        .input = true,
                                        .on_output = on_output,
                                        .on_drained = on_input_drained,
                                        .done = on_pair_done,
                                        .data = p};
    runtime_stream_start(&a->runtime, &p->stream);
}

/* --- from the client --- */

static struct pair *pair_of(struct forward *f, uint32_t stream)
{
    LIST_FOR_EACH(at, &f->pairs)
    {
        struct pair *p = container_of(at, struct pair, link);
        if (stream != 0 && (p->data == stream || p->error == stream))
            return p;
    }
    return NULL;
}

static bool number(struct slice text, unsigned long max, uint32_t *ret)
{
    char copy[16], *end;
    if (text.size == 0 || text.size >= sizeof copy || text.data[0] < '0' || text.data[0] > '9')
        return false;
    (void)snprintf(copy, sizeof copy, "%.*s", SLICE_ARGS(text));
    unsigned long value = strtoul(copy, &end, 10);
    *ret = (uint32_t)value;
    return *end == '\0' && value <= max;
}

static struct pair *pair_make(struct forward *f, uint32_t request, uint32_t port)
{
    LIST_FOR_EACH(at, &f->pairs)
    {
        struct pair *p = container_of(at, struct pair, link);
        if (p->request == request && !p->running)
            return p->port == port ? p : NULL;
    }
    if (f->pair_count >= PAIRS_MAX)
        return NULL;
    struct pair *p = NEW(struct pair);
    p->of = f;
    p->request = request;
    p->port = port;
    list_push_back(&f->pairs, &p->link);
    f->pair_count++;
    return p;
}

/* A client without request IDs opens the two streams consecutively, so the error stream's ID identifies the pair. */
static bool on_opened(struct spdy_link *l, const struct spdy_event *e)
{
    struct forward *f = l->data;
    struct slice type = spdy_header_get(e, "streamtype"), requested = spdy_header_get(e, "requestid");
    uint32_t port, request = slice_is(type, "data") ? e->stream - 2 : e->stream;
    if ((!slice_is(type, "data") && !slice_is(type, "error")) ||
        !number(spdy_header_get(e, "port"), UINT16_MAX, &port) || port == 0)
        return false;
    if (requested.size > 0 && !number(requested, UINT32_MAX, &request)) /* any text will do */
        request = (uint32_t)hash_bytes(requested);
    struct pair *p = pair_make(f, request, port);
    uint32_t *place = p == NULL ? NULL : slice_is(type, "data") ? &p->data : &p->error;
    if (place == NULL || *place != 0)
        return false;
    *place = e->stream;
    return true;
}

static void on_accepted(struct spdy_link *l, uint32_t stream)
{
    struct pair *p = pair_of(l->data, stream);
    if (p != NULL && !p->running && p->data != 0 && p->error != 0) /* a client may repeat a stream ID */
        pair_start(p);
}

static void client_data(struct forward *f, uint32_t stream, struct slice bytes, bool last)
{
    struct pair *p = pair_of(f, stream);
    if (p == NULL || stream != p->data || !p->running || p->input_ended)
        return; /* clients close the error stream without sending data */
    runtime_stream_write(&f->agent->runtime, &p->stream, bytes);
    if (p->stream.input_bytes_pending > WINDOW_BYTES)
        http_tunnel_pause(tunnel_of(f), true);
    if (!last)
        return;
    p->input_ended = true;
    runtime_stream_input_end(&f->agent->runtime, &p->stream);
}

static void pair_cancel(struct pair *p)
{
    p->reset = true;
    if (p->running)
        runtime_stream_cancel(&p->of->agent->runtime, &p->stream);
    else
        pair_free(p);
}

static void on_reset(struct spdy_link *l, uint32_t stream)
{
    struct pair *p = pair_of(l->data, stream);
    if (p != NULL && !p->reset)
        pair_cancel(p);
}

static void client_drained(struct forward *f)
{
    LIST_FOR_EACH(at, &f->pairs)
    {
        struct pair *p = container_of(at, struct pair, link);
        if (p->running && !p->reset)
            runtime_stream_pause(&f->agent->runtime, &p->stream, false);
    }
}

static void client_closed(struct forward *f)
{
    f->connected = false;
    LIST_FOR_EACH(at, &f->pairs)
    {
        struct pair *p = container_of(at, struct pair, link);
        if (!p->reset)
            pair_cancel(p);
    }
    forward_check(f);
}

static void on_data(struct spdy_link *l, uint32_t stream, struct slice bytes, bool last)
{
    client_data(l->data, stream, bytes, last);
}
static void on_drained(struct spdy_link *l) { client_drained(l->data); }
static void on_left(struct spdy_link *l) { (void)l; } /* `closed` follows */
static void on_closed(struct spdy_link *l) { client_closed(l->data); }

static void on_channel(struct channel_link *l, unsigned channel, struct slice bytes)
{
    client_data(l->data, channel + 1, bytes, false);
}
static void on_channels_drained(struct channel_link *l) { client_drained(l->data); }
static void on_channels_left(struct channel_link *l) { (void)l; } /* it closes next */
static void on_channels_closed(struct channel_link *l) { client_closed(l->data); }

/* --- the start --- */

struct offer {
    struct slice protocol;
    bool by_channels;
    uint32_t ports[CHANNEL_PORTS_MAX];
    size_t port_count;
};

/* Reads every `port` parameter of the query. Each is a comma-separated list. */
static int ports_read(struct slice query, struct offer *o, struct err *reterr)
{
    SCOPED(buf_release) struct buf scratch = {0};
    struct slice list;
    int rv = 0;
    while (rv == 0 && query.size > 0) {
        if (!http_query_get(slice_cut(&query, '&'), "port", &scratch, &list))
            continue;
        while (rv == 0 && list.data != NULL) {
            uint32_t port;
            if (!number(slice_cut(&list, ','), UINT16_MAX, &port) || port == 0)
                rv = err_set(reterr, ERR_BAD_REQUEST, "a port must be a number from 1 to 65535");
            else if (o->port_count == CHANNEL_PORTS_MAX)
                rv = err_set(reterr, ERR_BAD_REQUEST, "one WebSocket forwards at most %d ports", CHANNEL_PORTS_MAX);
            else
                o->ports[o->port_count++] = port;
        }
    }
    return rv == 0 && o->port_count == 0 ? err_set(reterr, ERR_BAD_REQUEST, "query parameter \"port\" is required")
                                         : rv;
}

/* Picks a protocol among those that the client offers. */
static int offer_read(const struct http_request *r, struct offer *ret, struct err *reterr)
{
    static const char *const over_websocket[] = {TUNNEL_PROTOCOL, "v4.channel.k8s.io", "v4.base64.channel.k8s.io"};
    const struct slice wanted = http_upgrade_wanted(r);
    const struct slice offered = http_header_get(r->headers, r->header_count, "Sec-WebSocket-Protocol");
    const bool spdy = wanted.size >= 4 && strncasecmp(wanted.data, "SPDY", 4) == 0;
    const bool websocket = !spdy && websocket_check(r, NULL) == 0;
    for (size_t i = 0; spdy && i < r->header_count; i++)
        if (http_header_is(&r->headers[i], "X-Stream-Protocol-Version") &&
            http_token_listed(r->headers[i].value, PROTOCOL))
            ret->protocol = SLICE(PROTOCOL);
    for (size_t i = 0; websocket && ret->protocol.size == 0 && i < ARRAY_LEN(over_websocket); i++)
        if (http_token_listed(offered, over_websocket[i]))
            ret->protocol = slice_str(over_websocket[i]);
    if (ret->protocol.size == 0 && !(websocket && offered.size == 0))
        return err_set(reterr, ERR_BAD_REQUEST,
                       "port-forward is served over SPDY/3.1 (" PROTOCOL ") and over WebSocket (" TUNNEL_PROTOCOL
                       ", v4.channel.k8s.io, v4.base64.channel.k8s.io)");
    ret->by_channels = websocket && !slice_is(ret->protocol, TUNNEL_PROTOCOL);
    return ret->by_channels ? ports_read(r->query, ret, reterr) : 0;
}

/* Each port has a data channel and an error channel. Both begin with the port, in two bytes, little-endian. */
static void channels_open(struct forward *f, const struct offer *o)
{
    for (uint32_t i = 0; i < o->port_count; i++) {
        const uint8_t port[] = {(uint8_t)o->ports[i], (uint8_t)(o->ports[i] >> 8)};
        struct pair *p = pair_make(f, i, o->ports[i]);
        p->data = 2 * i + 1;
        p->error = 2 * i + 2;
        client_write(f, p->data, slice_of(port, sizeof port), false);
        client_write(f, p->error, slice_of(port, sizeof port), false);
        pair_start(p);
    }
}

static void forward_begin(struct nodeagent *a, struct http_exchange *x, const struct offer *o, struct pod_worker *w)
{
    static const struct spdy_link_callbacks callbacks = {on_opened, on_data,   on_reset,   on_drained,
                                                         on_left,   on_closed, on_accepted};
    static const struct channel_link_callbacks channel_callbacks = {on_channel, on_channels_drained, on_channels_left,
                                                                    on_channels_closed};
    struct forward *f = NEW(struct forward);
    f->agent = a;
    f->uid = mem_strdup(pod_worker_uid(w));
    f->spdy = (struct spdy_link){.callbacks = &callbacks, .data = f};
    f->channels = (struct channel_link){.callbacks = &channel_callbacks, .data = f};
    f->by_channels = o->by_channels;
    list_init(&f->pairs);
    list_push_back(&a->forwards, &f->link);
    a->forward_count++;
    (void)fair_take(&a->forward_shares, slice_str(pod_worker_pod(w)->namespace), FAIR_HALF,
                    &f->share); /* the limit was checked before */
    int rv = f->by_channels ? channel_link_upgrade(&f->channels, x, o->protocol)
                            : spdy_link_upgrade(&f->spdy, x, o->protocol);
    f->connected = rv == 0;
    if (rv == 0) {
        channels_open(f, o);
        return;
    }
    forward_check(f);
    server_respond(x, err_http(rv),
                   rv == ERR_BUSY ? "too many connections of this kind on this node; try again later"
                                  : "the connection cannot be upgraded");
}

void forward_serve(struct nodeagent *a, struct http_exchange *x, struct slice rest)
{
    struct slice namespace = slice_cut(&rest, '/'), name = slice_cut(&rest, '/');
    struct pod_worker *w = rest.data != NULL ? NULL : agent_worker_named(a, namespace, name);
    struct offer offer = {.port_count = 0};
    struct err why;
    if (w == NULL || pod_worker_pod(w) == NULL)
        server_respond(x, 404, "pod does not exist");
    else if (offer_read(&x->request, &offer, &why) != 0)
        server_respond(x, 400, why.message);
    else if (!fair_allows(&a->forward_shares, namespace, FAIR_HALF, 1))
        server_respond(x, 429, "too many port-forward clients on this node; try again later");
    else
        forward_begin(a, x, &offer, w);
}

void forward_close(struct nodeagent *a, void (*closed)(void *agent))
{
    if (a->forward_count == 0) {
        closed(a);
        return;
    }
    a->forwards_closed = closed;
    LIST_FOR_EACH(at, &a->forwards)
    {
        struct forward *f = container_of(at, struct forward, link);
        if (f->connected)
            client_close(f);
    }
}

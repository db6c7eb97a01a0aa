/* The client's side of gRPC's "PROTOCOL-HTTP2"; see grpc.h. A message has a prefix of five bytes, and the call's
 * status is in the trailers. */
#include "common/base.h"
#include "common/hex.h"
#include "common/http/grpc.h"

#include <stdio.h>
#include <stdlib.h>

#define PREFIX_BYTES 5 /* compressed or not, and the message's size */
#define TIMEOUT_MAX_MS 99999999U
#define ERROR_TEXT_MAX 400 /* bytes of the server's error message */

static const struct {
    const char *name;
    int err;
} codes[] = {
#define X(code, number, err, name) [code] = {name, err},
    GRPC_TABLE(X)
#undef X
};

/* --- the response --- */

/* The first result counts. `done` follows when the connection is closed. */
static void end(struct grpc_call *c, int status, const struct err *why)
{
    if (c->over)
        return;
    c->over = true;
    c->status = status;
    if (why != NULL)
        c->why = *why;
    http2_close(&c->connection);
}

static void on_header(struct http2_stream *s, struct slice name, struct slice value)
{
    struct grpc_call *c = s->data;
    if (slice_is(name, ":status"))
        c->http_status = (int)strtol(value.data, NULL, 10); /* terminated by nghttp2, like all values */
    else if (slice_is(name, "grpc-status"))
        c->code = (enum grpc_status)MIN((unsigned long)ARRAY_LEN(codes), strtoul(value.data, NULL, 10));
    else if (slice_is(name, "grpc-message"))
        buf_append(&c->message, value.data, MIN(value.size, (size_t)ERROR_TEXT_MAX));
}

static size_t message_max(const struct grpc_call *c) { return c->message_max > 0 ? c->message_max : GRPC_MESSAGE_MAX; }

/* Delivers a stream's messages in place. Only a message that arrives in pieces is buffered. */
static void take_messages(struct grpc_call *c, struct slice bytes)
{
    const bool gathers = c->body.size > 0;
    struct err err;
    if (gathers)
        buf_append_slice(&c->body, bytes);
    struct slice rest = gathers ? buf_slice(&c->body) : bytes;
    while (!c->over && rest.size >= PREFIX_BYTES) {
        const size_t size = be32_at(rest.data + 1);
        if (rest.data[0] != 0 || size > message_max(c)) {
            end(c,
                err_set(&err, ERR_TOO_LARGE, "%s: the response message is compressed or too large (%zu bytes)",
                        c->method, size),
                &err);
            return;
        }
        if (rest.size - PREFIX_BYTES < size)
            break;
        c->on_message(c, slice_of(rest.data + PREFIX_BYTES, size));
        rest = slice_from(rest, PREFIX_BYTES + size);
    }
    if (gathers)
        buf_consume(&c->body, c->body.size - rest.size);
    else
        buf_append_slice(&c->body, rest);
}

static void on_data(struct http2_stream *s, struct slice bytes)
{
    struct grpc_call *c = s->data;
    struct err err;
    if (c->on_message != NULL && !c->over)
        take_messages(c, bytes);
    else if (c->body.size + bytes.size > message_max(c) + PREFIX_BYTES)
        end(c, err_set(&err, ERR_TOO_LARGE, "%s: the response is larger than %zu bytes", c->method, message_max(c)),
            &err);
    else if (!c->over)
        buf_append_slice(&c->body, bytes);
}

/* Decodes in place. An invalid escape is left as it is. */
static void percent_decode(struct buf *b)
{
    size_t to = 0;
    for (size_t i = 0; i < b->size; i++, to++) {
        bool coded =
            b->data[i] == '%' && i + 2 < b->size && hex_digit(b->data[i + 1]) >= 0 && hex_digit(b->data[i + 2]) >= 0;
        int byte = coded ? hex_digit(b->data[i + 1]) << 4 | hex_digit(b->data[i + 2]) : b->data[i];
        b->data[to] = (char)byte;
        i += coded ? 2 : 0;
    }
    if (b->size > 0)
        b->data[to] = '\0';
    b->size = to;
}

const char *grpc_name(enum grpc_status code)
{
    ASSERT(code >= 0 && (size_t)code < ARRAY_LEN(codes));
    return codes[code].name;
}

static int response_take(struct grpc_call *c, struct err *reterr)
{
    if (c->http_status != 200)
        return err_set(reterr, ERR_UNAVAILABLE, "%s: the response has HTTP status %d", c->method, c->http_status);
    if (c->code == GRPC_STATUS_NONE || (size_t)c->code >= ARRAY_LEN(codes))
        return err_set(reterr, ERR_UNAVAILABLE, "%s: the response has no gRPC status", c->method);
    if (c->code != GRPC_OK) {
        percent_decode(&c->message);
        return err_set(reterr, codes[c->code].err, "rpc error: code = %s desc = %s", codes[c->code].name,
                       c->message.size == 0 ? "" : c->message.data);
    }
    if (c->on_message != NULL)
        return c->body.size == 0
                   ? 0
                   : err_set(reterr, ERR_UNAVAILABLE, "%s: the response ended in the middle of a message", c->method);
    if (c->body.size < PREFIX_BYTES || c->body.data[0] != 0 || be32_at(c->body.data + 1) != c->body.size - PREFIX_BYTES)
        return err_set(reterr, ERR_UNAVAILABLE, "%s: the response is not exactly one uncompressed message", c->method);
    buf_consume(&c->body, PREFIX_BYTES);
    c->response = c->body;
    c->body = (struct buf){0};
    return 0;
}

static void on_done(struct http2_stream *s, int status, const struct err *why)
{
    struct grpc_call *c = s->data;
    struct err err;
    status = status == ERR_BUSY ? ERR_UNAVAILABLE : status; /* gRPC has one code for both */
    /* A server that refuses a call may reset the unread rest of the request after its trailers. */
    if (status == 0 || (status == ERR_UNAVAILABLE && c->code > GRPC_OK))
        status = response_take(c, &err);
    else
        (void)snprintf(err.message, sizeof err.message, "%s", why->message);
    err.code = status;
    end(c, status, status == 0 ? NULL : &err);
}

static void on_closed(struct http2 *h, const struct err *why)
{
    struct grpc_call *c = h->data;
    (void)why; /* reported by on_done */
    loop_timer_stop(&c->env->loop, &c->timer);
    buf_release(&c->framed);
    buf_release(&c->body);
    buf_release(&c->message);
    c->done(c, c->status, c->status == 0 ? NULL : &c->why);
}

/* --- the call --- */

static void on_timeout(struct timer *t)
{
    struct grpc_call *c = container_of(t, struct grpc_call, timer);
    struct err err;
    end(c, err_set(&err, ERR_TIMEOUT, "%s: no response within %u ms", c->method, c->timeout_ms), &err);
}

static void frame_request(struct grpc_call *c)
{
    ASSERT(c->request.size <= UINT32_MAX);
    buf_append_char(&c->framed, 0);
    buf_append_be32(&c->framed, (uint32_t)c->request.size);
    buf_append_slice(&c->framed, c->request);
}

void grpc_call_start(struct env *env, struct grpc_call *c)
{
    bool is_local = strncmp(c->address, "unix:", 5) == 0;
    ASSERT(c->timeout_ms > 0 || c->on_message != NULL);
    c->env = env;
    c->framed = c->body = c->message = c->response = (struct buf){0};
    c->code = GRPC_STATUS_NONE;
    c->status = c->http_status = 0;
    c->over = false;
    (void)snprintf(c->timeout, sizeof c->timeout, "%um", MIN(c->timeout_ms, TIMEOUT_MAX_MS));
    frame_request(c);
    timer_init(&c->timer, on_timeout);
    if (c->timeout_ms > 0)
        loop_timer_start(&env->loop, &c->timer, c->timeout_ms);
    struct net_connect_options connect = {.address = c->address, .tls = c->tls, .timeout_ms = c->timeout_ms};
    const struct http2_header headers[] = {
        {SLICE(":method"), SLICE("POST")},
        {SLICE(":scheme"), c->tls == NULL ? SLICE("http") : SLICE("https")},
        {SLICE(":path"), slice_str(c->method)},
        {SLICE(":authority"), is_local ? SLICE("localhost") : slice_str(c->address)},
        {SLICE("content-type"), SLICE("application/grpc")},
        {SLICE("te"), SLICE("trailers")},
        {SLICE("user-agent"), SLICE("grpc-keelson")},
        {SLICE("grpc-timeout"), slice_str(c->timeout)},
        {SLICE("token"), slice_str(c->token)},
        c->metadata,
    };
    struct http2_header sent[ARRAY_LEN(headers)]; /* without those that this call does not have */
    size_t count = 0;
    for (size_t i = 0; i < ARRAY_LEN(headers); i++)
        if (headers[i].value.data != NULL && (c->timeout_ms > 0 || headers[i].value.data != c->timeout))
            sent[count++] = headers[i];
    c->connection = (struct http2){.closed = on_closed, .data = c};
    c->stream = (struct http2_stream){.headers = sent,
                                      .header_count = count,
                                      .body = buf_slice(&c->framed),
                                      .on_header = on_header,
                                      .on_data = on_data,
                                      .done = on_done,
                                      .data = c};
    http2_connect(&c->connection, env, &connect);
    http2_request(&c->connection, &c->stream);
}

void grpc_call_cancel(struct grpc_call *c)
{
    struct err err;
    end(c, err_set(&err, ERR_CANCELED, "%s was canceled", c->method), &err);
}

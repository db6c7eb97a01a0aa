/* The server's side of gRPC's "PROTOCOL-HTTP2"; see grpc_serving.h. */
#include "common/base.h"
#include "common/http/grpc_serving.h"
#include "common/mem.h"

#include <stdio.h>
#include <stdlib.h>

#define PREFIX_BYTES 5 /* compressed or not, and the message's size */

static struct grpc_serving *of(struct http2_exchange *x) { return container_of(x, struct grpc_serving, exchange); }

/* --- the call --- */

/* "250m": at most eight digits and a unit. */
static uint64_t timeout_of(struct slice text)
{
    static const struct {
        char unit;
        double ms;
    } units[] = {{'H', 3600000}, {'M', 60000}, {'S', 1000}, {'m', 1}, {'u', 0.001}, {'n', 0.000001}};
    char digits[10] = "";
    if (text.size < 2 || text.size > 9)
        return 0;
    memcpy(digits, text.data, text.size - 1);
    for (size_t i = 0; i < ARRAY_LEN(units); i++)
        if (units[i].unit == text.data[text.size - 1])
            return (uint64_t)((double)strtoul(digits, NULL, 10) * units[i].ms) + 1;
    return 0;
}

static void take_method(struct grpc_serving *g, struct slice path)
{
    if (path.size < sizeof g->method)
        (void)snprintf(g->method, sizeof g->method, "%.*s", SLICE_ARGS(path)); /* fits */
}

static void take_token(struct grpc_serving *g, struct slice value)
{
    mem_free(g->token);
    g->token = mem_slice_dup(slice_of(value.data, MIN(value.size, (size_t)GRPC_TOKEN_MAX)));
}

static void on_header(struct http2_exchange *x, struct slice name, struct slice value)
{
    struct grpc_serving *g = of(x);
    if (slice_is(name, ":path"))
        take_method(g, value);
    else if (slice_is(name, ":method"))
        g->is_post = slice_is(value, "POST");
    else if (slice_is(name, "content-type"))
        g->is_grpc = slice_has_prefix(value, SLICE("application/grpc"));
    else if (slice_is(name, "token") || slice_is(name, "authorization"))
        take_token(g, value);
    else if (slice_is(name, "hasleader"))
        g->wants_leader = slice_is(value, "true");
    else if (slice_is(name, "grpc-timeout"))
        g->timeout_ms = timeout_of(value);
}

static void on_headers_end(struct http2_exchange *x)
{
    static const struct http2_header no_grpc[] = {{SLICE(":status"), SLICE("415")}};
    struct grpc_serving *g = of(x);
    g->over = !g->is_post || !g->is_grpc;
    if (g->over)
        http2_exchange_respond(x, no_grpc, ARRAY_LEN(no_grpc), true);
    else
        g->ops->called(g);
}

static void refuse(struct grpc_serving *g, enum grpc_status status, const char *why)
{
    buf_release(&g->in);
    if (g->ops->refused != NULL)
        g->ops->refused(g, status);
    grpc_finish(g, status, slice_str(why));
}

/* Delivers messages in place. Only a message that arrives in pieces is buffered. */
static void take_messages(struct grpc_serving *g, struct slice bytes)
{
    const bool gathers = g->in.size > 0;
    if (gathers)
        buf_append_slice(&g->in, bytes);
    struct slice rest = gathers ? buf_slice(&g->in) : bytes;
    while (!g->over && rest.size >= PREFIX_BYTES) {
        const size_t size = be32_at(rest.data + 1);
        if (rest.data[0] != 0) {
            refuse(g, GRPC_UNIMPLEMENTED, "grpc: compressed messages are not supported");
            return;
        }
        if (size > g->message_max) {
            refuse(g, GRPC_RESOURCE_EXHAUSTED, "grpc: received message larger than max");
            return;
        }
        if (rest.size - PREFIX_BYTES < size)
            break;
        g->ops->message(g, slice_of(rest.data + PREFIX_BYTES, size));
        rest = slice_from(rest, PREFIX_BYTES + size);
    }
    if (gathers)
        buf_consume(&g->in, g->in.size - rest.size);
    else
        buf_append_slice(&g->in, rest);
}

/* The window counts bytes, so the start of the next message must not keep the capacity of a long one. */
static void shrink(struct buf *b)
{
    struct buf small = {0};
    if (b->size > 0)
        buf_append_slice(&small, buf_slice(b));
    buf_release(b);
    *b = small;
}

static void on_data(struct http2_exchange *x, struct slice bytes)
{
    struct grpc_serving *g = of(x);
    if (!g->over)
        take_messages(g, bytes);
    if (g->over)
        buf_release(&g->in);
    else if (g->in.capacity > HTTP2_STREAM_WINDOW && g->in.size < g->in.capacity / 4)
        shrink(&g->in);
    const size_t whole = PREFIX_BYTES + (g->in.size < PREFIX_BYTES ? 0 : be32_at(g->in.data + 1));
    http2_exchange_gathers(x, (uint32_t)g->in.size, (uint32_t)(whole - g->in.size));
}

static void on_sent_all(struct http2_exchange *x)
{
    struct grpc_serving *g = of(x);
    if (!g->over && g->in.size > 0)
        refuse(g, GRPC_INTERNAL, "grpc: the last message is truncated");
    else if (!g->over)
        g->ops->sent_all(g);
}

void grpc_serving_end(struct grpc_serving *g)
{
    g->over = true;
    buf_release(&g->in);
    buf_release(&g->out);
    mem_free(g->token);
    g->token = NULL;
    g->ops->gone(g);
}

static void on_gone(struct http2_exchange *x) { grpc_serving_end(of(x)); }

struct http2_exchange *grpc_serving_begin(struct grpc_serving *g)
{
    static const struct http2_exchange_ops ops = {
        .header = on_header, .headers_end = on_headers_end, .data = on_data, .sent_all = on_sent_all, .gone = on_gone};
    g->exchange.ops = &ops;
    return &g->exchange;
}

/* --- the response --- */

static void begin_response(struct grpc_serving *g)
{
    static const struct http2_header headers[] = {{SLICE(":status"), SLICE("200")},
                                                  {SLICE("content-type"), SLICE("application/grpc")}};
    if (!g->began)
        http2_exchange_respond(&g->exchange, headers, ARRAY_LEN(headers), false);
    g->began = true;
}

struct buf *grpc_out(struct grpc_serving *g)
{
    if (g->over)
        buf_reset(&g->out);
    return g->over || g->carrier != NULL ? &g->out : http2_exchange_out(&g->exchange);
}

static void refuse_longer(struct grpc_serving *g)
{
    char text[80];
    (void)snprintf(text, sizeof text, "grpc: the response is larger than %zu bytes",
                   g->carrier->message_max); /* fits */
    grpc_finish(g, GRPC_RESOURCE_EXHAUSTED, slice_str(text));
}

struct buf *grpc_message_of(struct grpc_serving *g, size_t size)
{
    ASSERT(size <= UINT32_MAX);
    if (!g->over && g->carrier == NULL)
        begin_response(g);
    else if (!g->over && size > g->carrier->message_max)
        refuse_longer(g);
    struct buf *out = grpc_out(g);
    buf_append_char(out, 0);
    buf_append_be32(out, (uint32_t)size);
    return out;
}

struct buf *grpc_message_begin(struct grpc_serving *g, size_t *ret_mark)
{
    struct buf *out = grpc_message_of(g, 0);
    *ret_mark = out->size;
    return out;
}

void grpc_message_end(struct grpc_serving *g, size_t mark)
{
    if (g->over) /* grpc_out may have dropped the marked bytes */
        return;
    struct buf *out = g->carrier != NULL ? &g->out : &g->exchange.out;
    const size_t size = out->size - mark;
    ASSERT(size <= UINT32_MAX);
    for (size_t i = 0; i < 4; i++)
        out->data[mark - 4 + i] = (char)(size >> (8 * (3 - i)));
    grpc_flush(g);
}

static void carry(struct grpc_serving *g)
{
    while (!g->over && g->out.size >= PREFIX_BYTES) {
        const size_t size = PREFIX_BYTES + be32_at(g->out.data + 1);
        if (size > g->out.size)
            return;
        g->carrier->message(g, slice_of(g->out.data + PREFIX_BYTES, size - PREFIX_BYTES));
        buf_consume(&g->out, size);
    }
}

void grpc_flush(struct grpc_serving *g)
{
    if (g->over)
        return;
    if (g->carrier != NULL)
        carry(g);
    else
        http2_exchange_flush(&g->exchange);
}

size_t grpc_unsent(const struct grpc_serving *g)
{
    return g->carrier != NULL ? g->carrier->unsent(g) : http2_exchange_unsent(&g->exchange);
}

bool grpc_is_crowded(const struct grpc_serving *g)
{
    return g->carrier == NULL && http2_serving_is_crowded(g->exchange.serving);
}

void grpc_cut(struct grpc_serving *g)
{
    if (g->over)
        return;
    g->over = true;
    if (g->carrier != NULL)
        g->carrier->cut(g);
    else
        http2_exchange_reset(&g->exchange);
}

/* A status message is printable ASCII. Other bytes are percent-encoded. */
static void percent_encode(struct slice text, struct buf *out)
{
    for (size_t i = 0; i < text.size; i++) {
        const unsigned char c = (unsigned char)text.data[i];
        if (c >= ' ' && c <= '~' && c != '%')
            buf_append_char(out, (char)c);
        else
            buf_printf(out, "%%%02X", c);
    }
}

void grpc_finish(struct grpc_serving *g, enum grpc_status status, struct slice message)
{
    char number[8];
    struct buf text = {0};
    if (g->over)
        return;
    g->over = true;
    if (g->carrier != NULL) {
        g->carrier->finish(g, status, message);
        return;
    }
    (void)snprintf(number, sizeof number, "%d", status);
    percent_encode(message, &text);
    const struct http2_header headers[] = {{SLICE(":status"), SLICE("200")},
                                           {SLICE("content-type"), SLICE("application/grpc")},
                                           {SLICE("grpc-status"), slice_str(number)},
                                           {SLICE("grpc-message"), buf_slice(&text)}};
    const size_t reported = message.size > 0 ? 2 : 1;
    if (g->began)
        http2_exchange_end(&g->exchange, headers + 2, reported);
    else
        http2_exchange_respond(&g->exchange, headers, 2 + reported, true);
    buf_release(&text);
}

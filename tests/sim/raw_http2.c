#include "common/base.h"
#include "tests/sim/raw_http2.h"

#include <stdio.h>

#define HEAD_BYTES 9

/* --- what it says --- */

void raw_frame(struct buf *out, uint8_t type, uint8_t flags, uint32_t id, struct slice payload)
{
    buf_append_be32(out, (uint32_t)payload.size << 8 | type);
    buf_append_char(out, (char)flags);
    buf_append_be32(out, id);
    buf_append_slice(out, payload);
}

void raw_number(struct buf *out, uint8_t type, uint32_t id, uint32_t number)
{
    const uint8_t bytes[] = {(uint8_t)(number >> 24), (uint8_t)(number >> 16), (uint8_t)(number >> 8), (uint8_t)number};
    raw_frame(out, type, 0, id, slice_of(bytes, sizeof bytes));
}

void raw_setting(struct buf *out, uint16_t setting, uint32_t value)
{
    struct buf payload = {0};
    buf_append_be64(&payload, (uint64_t)setting << 32 | value);
    raw_frame(out, NGHTTP2_SETTINGS, 0, 0, slice_from(buf_slice(&payload), 2));
    buf_release(&payload);
}

/* RFC 7541, sections 5.1 and 5.2. */
static void put_text(struct buf *block, struct slice text)
{
    buf_append_char(block, (char)MIN(text.size, (size_t)127));
    if (text.size >= 127) {
        size_t rest = text.size - 127;
        for (; rest >= 128; rest >>= 7)
            buf_append_char(block, (char)(rest | 128));
        buf_append_char(block, (char)rest);
    }
    buf_append_slice(block, text);
}

void raw_field(struct buf *block, const char *name, struct slice value)
{
    buf_append_char(block, 0);
    put_text(block, slice_str(name));
    put_text(block, value);
}

void raw_request(struct buf *out, uint32_t id, const char *path)
{
    struct buf block = {0};
    raw_field(&block, ":method", SLICE("POST"));
    raw_field(&block, ":scheme", SLICE("http"));
    raw_field(&block, ":authority", SLICE("sim"));
    raw_field(&block, ":path", slice_str(path));
    raw_field(&block, "content-type", SLICE("application/grpc"));
    raw_frame(out, NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS, id, buf_slice(&block));
    buf_release(&block);
}

void raw_message(struct buf *out, uint32_t id, struct slice message, bool end)
{
    struct buf all = {0};
    buf_append_char(&all, 0);
    buf_append_be32(&all, (uint32_t)message.size);
    buf_append_slice(&all, message);
    for (size_t at = 0; at < all.size; at += RAW_FRAME_BYTES) {
        const size_t size = MIN(all.size - at, (size_t)RAW_FRAME_BYTES);
        raw_frame(out, NGHTTP2_DATA, end && at + size == all.size ? NGHTTP2_FLAG_END_STREAM : 0, id,
                  slice_of(all.data + at, size));
    }
    buf_release(&all);
}

uint32_t raw_http2_begin(struct raw_http2 *c, const char *path)
{
    const uint32_t id = c->next_id;
    c->next_id += 2;
    raw_request(&c->out, id, path);
    return id;
}

void raw_http2_send(struct raw_http2 *c)
{
    const struct slice all = buf_slice(&c->out);
    if (!c->closed)
        net_write(&c->host->env.net, &c->conn, &all, 1);
    buf_release(&c->out);
}

/* --- what it hears --- */

static void take_field(struct raw_http2 *c, struct slice name, struct slice value)
{
    if (slice_is(name, ":status"))
        (void)snprintf(c->status, sizeof c->status, "%.*s", SLICE_ARGS(value));
    else if (slice_is(name, "grpc-status"))
        (void)snprintf(c->grpc_status, sizeof c->grpc_status, "%.*s", SLICE_ARGS(value));
    else if (slice_is(name, "grpc-message"))
        (void)snprintf(c->grpc_message, sizeof c->grpc_message, "%.*s", SLICE_ARGS(value));
}

static void take_headers(struct raw_http2 *c, struct slice block, bool last)
{
    for (int flags = NGHTTP2_HD_INFLATE_EMIT; (flags & NGHTTP2_HD_INFLATE_EMIT) != 0;) {
        nghttp2_nv field;
        const ssize_t taken =
            nghttp2_hd_inflate_hd2(c->inflater, &field, &flags, (const uint8_t *)block.data, block.size, last);
        ASSERT(taken >= 0);
        block = slice_from(block, (size_t)taken);
        if ((flags & NGHTTP2_HD_INFLATE_EMIT) != 0)
            take_field(c, slice_of(field.name, field.namelen), slice_of(field.value, field.valuelen));
    }
    if (last)
        (void)nghttp2_hd_inflate_end_headers(c->inflater);
}

static void take_settings(struct raw_http2 *c, struct slice payload)
{
    for (; payload.size >= 6; payload = slice_from(payload, 6))
        if (be16_at(payload.data) == NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE)
            c->first_window = be32_at(payload.data + 2);
}

static void take_ping(struct raw_http2 *c, struct slice payload)
{
    c->pings++;
    if (!c->answers_pings)
        return;
    raw_frame(&c->out, NGHTTP2_PING, NGHTTP2_FLAG_ACK, 0, payload);
    raw_http2_send(c);
}

static void take_frame(struct raw_http2 *c, uint8_t type, uint8_t flags, uint32_t id, struct slice payload)
{
    if (c->reads_headers && (type == NGHTTP2_HEADERS || type == NGHTTP2_CONTINUATION))
        take_headers(c, payload, (flags & NGHTTP2_FLAG_END_HEADERS) != 0);
    if (type == NGHTTP2_DATA && c->data != NULL)
        buf_append_slice(c->data, payload);
    if (type == NGHTTP2_HEADERS || type == NGHTTP2_DATA) {
        c->answers += (flags & NGHTTP2_FLAG_END_STREAM) != 0;
    } else if (type == NGHTTP2_RST_STREAM) {
        ASSERT(be32_at(payload.data) < RAW_CODES);
        c->resets[be32_at(payload.data)]++;
    } else if (type == NGHTTP2_GOAWAY) {
        c->goaways++;
        c->goaway_last = be32_at(payload.data);
        c->goaway_code = be32_at(payload.data + 4);
    } else if (type == NGHTTP2_WINDOW_UPDATE && (id + 1) / 2 <= RAW_STREAMS) {
        c->granted[(id + 1) / 2] += be32_at(payload.data);
    } else if (type == NGHTTP2_SETTINGS) {
        take_settings(c, payload);
    } else if (type == NGHTTP2_PING && (flags & NGHTTP2_FLAG_ACK) == 0) {
        take_ping(c, payload);
    } else if (type == NGHTTP2_PING) {
        c->ping_acks++;
    }
}

static void on_read(struct net_conn *conn, struct slice bytes)
{
    struct raw_http2 *c = conn->data;
    buf_append_slice(&c->in, bytes);
    struct slice rest = buf_slice(&c->in);
    while (rest.size >= HEAD_BYTES && rest.size - HEAD_BYTES >= be32_at(rest.data) >> 8) {
        const size_t size = be32_at(rest.data) >> 8;
        take_frame(c, (uint8_t)rest.data[3], (uint8_t)rest.data[4], be32_at(rest.data + 5),
                   slice_of(rest.data + HEAD_BYTES, size));
        rest = slice_from(rest, HEAD_BYTES + size);
    }
    buf_consume(&c->in, c->in.size - rest.size);
}

/* --- the connection --- */

static void on_open(struct net_conn *conn) { ((struct raw_http2 *)conn->data)->open = true; }

static void on_close(struct net_conn *conn, const struct err *why)
{
    (void)why;
    ((struct raw_http2 *)conn->data)->closed = true;
}

void raw_http2_connect(struct raw_http2 *c, struct sim *s, const char *address)
{
    static const struct net_conn_callbacks callbacks = {.on_open = on_open, .on_read = on_read, .on_close = on_close};
    *c = (struct raw_http2){.host = sim_host_add(s),
                            .conn = {.callbacks = &callbacks, .data = c},
                            .next_id = 1,
                            .answers_pings = true,
                            .reads_headers = true};
    const int rv = nghttp2_hd_inflate_new(&c->inflater);
    ASSERT(rv == 0);
    net_connect(&c->host->env.net, &c->conn, &(struct net_connect_options){.address = address});
    while (!c->open && !c->closed && sim_step(s, UINT64_MAX)) {
    }
    ASSERT(c->open);
}

void raw_http2_close(struct raw_http2 *c)
{
    if (!c->closed)
        net_close(&c->host->env.net, &c->conn, false);
    sim_node_drain(c->host);
    nghttp2_hd_inflate_del(c->inflater);
    buf_release(&c->in);
    buf_release(&c->out);
}

/* SPDY streams of a client; see spdy_link.h. */
#include "common/base.h"
#include "nodeagent/server/spdy_link.h"

#define MESSAGE_BYTES_MAX (1024 * 1024) /* size of a WebSocket message */
#define DATA_BYTES_MAX (32 * 1024)      /* per frame, so that streams interleave */

static void send(struct spdy_link *l, struct buf *frames)
{
    SCOPED(buf_release) struct buf message = {0};
    if (l->in_websocket)
        websocket_frame(WEBSOCKET_BINARY, (struct slice){0}, buf_slice(frames), &message);
    http_tunnel_write(&l->tunnel, buf_slice(l->in_websocket ? &message : frames));
    buf_release(frames);
}

void spdy_link_write(struct spdy_link *l, uint32_t stream, struct slice bytes, bool last)
{
    struct buf out = {0};
    do {
        struct slice piece = slice_of(bytes.data, MIN(bytes.size, (size_t)DATA_BYTES_MAX));
        bytes = slice_from(bytes, piece.size);
        spdy_put_data(stream, last && bytes.size == 0, piece, &out);
    } while (bytes.size > 0);
    send(l, &out);
}

void spdy_link_pause(struct spdy_link *l, bool paused) { http_tunnel_pause(&l->tunnel, paused); }

void spdy_link_close(struct spdy_link *l)
{
    SCOPED(buf_release) struct buf out = {0};
    if (l->in_websocket && !l->over) {
        websocket_close_frame(WEBSOCKET_NORMAL, "", &out);
        http_tunnel_write(&l->tunnel, buf_slice(&out));
    }
    l->over = true;
    http_tunnel_close(&l->tunnel, true);
}

/* --- from the client --- */

static void leave(struct spdy_link *l)
{
    if (l->over)
        return;
    spdy_link_close(l);
    l->callbacks->left(l);
}

static void on_open(struct spdy_link *l, const struct spdy_event *e)
{
    struct buf out = {0};
    const bool accepted = l->callbacks->opened(l, e);
    if (accepted)
        spdy_put_reply(l->spdy, e->stream, &out);
    else
        spdy_put_reset(e->stream, SPDY_REFUSED_STREAM, &out);
    send(l, &out);
    if (accepted)
        l->callbacks->accepted(l, e->stream);
    if (e->last && !l->over)
        l->callbacks->data(l, e->stream, (struct slice){0}, true);
}

static void on_event(struct spdy_link *l, const struct spdy_event *e)
{
    struct buf out = {0};
    switch (e->kind) {
    case SPDY_OPEN: on_open(l, e); break;
    case SPDY_DATA: l->callbacks->data(l, e->stream, e->bytes, e->last); break;
    case SPDY_RESET: l->callbacks->reset(l, e->stream); break;
    case SPDY_PING:
        if (e->number % 2 == 1) { /* clients use odd IDs; even ones are replies */
            spdy_put_ping(e->number, &out);
            send(l, &out);
        }
        break;
    default: break; /* GOAWAY is followed by a close; replies are ignored */
    }
}

static void take(struct spdy_link *l, struct slice bytes)
{
    struct spdy_event e;
    int rv = 1;
    spdy_feed(l->spdy, bytes);
    while (!l->over && (rv = spdy_next(l->spdy, &e, NULL)) == 1)
        on_event(l, &e);
    if (rv < 0)
        leave(l);
}

static void on_read(struct http_tunnel *t, struct slice bytes)
{
    struct spdy_link *l = t->data;
    struct websocket_message m;
    int rv = 1;
    if (l->over)
        return;
    if (!l->in_websocket) {
        take(l, bytes);
        return;
    }
    websocket_feed(&l->decoder, bytes);
    while (!l->over && (rv = websocket_next(&l->decoder, &m, NULL)) == 1) {
        SCOPED(buf_release) struct buf out = {0};
        if (m.opcode == WEBSOCKET_BINARY)
            take(l, m.payload);
        else if (m.opcode == WEBSOCKET_PING)
            websocket_frame(WEBSOCKET_PONG, (struct slice){0}, m.payload, &out);
        else if (m.opcode == WEBSOCKET_CLOSE)
            leave(l);
        if (out.size > 0)
            http_tunnel_write(t, buf_slice(&out));
    }
    if (rv < 0)
        leave(l);
}

static void on_drain(struct http_tunnel *t)
{
    struct spdy_link *l = t->data;
    if (!l->over)
        l->callbacks->drained(l);
}

static void link_release(struct spdy_link *l)
{
    websocket_decoder_release(&l->decoder);
    spdy_free(l->spdy);
    l->spdy = NULL;
}

static void on_close(struct http_tunnel *t)
{
    struct spdy_link *l = t->data;
    l->over = true;
    link_release(l);
    l->callbacks->closed(l);
}

int spdy_link_upgrade(struct spdy_link *l, struct http_exchange *x, struct slice protocol)
{
    static const struct http_tunnel_callbacks callbacks = {on_read, on_drain, on_close};
    char accept[WEBSOCKET_ACCEPT_SIZE] = "";
    struct slice key = http_header_get(x->request.headers, x->request.header_count, "Sec-WebSocket-Key");
    l->in_websocket = key.size > 0;
    struct http_header plain[] = {{SLICE("Upgrade"), SLICE("SPDY/3.1")},
                                  {SLICE("X-Stream-Protocol-Version"), protocol}};
    struct http_header wrapped[] = {{SLICE("Upgrade"), SLICE("websocket")},
                                    {SLICE("Sec-WebSocket-Accept"), {0}},
                                    {SLICE("Sec-WebSocket-Protocol"), protocol}};
    if (l->in_websocket && websocket_accept(key, accept) < 0)
        return ERR_BAD_REQUEST;
    wrapped[1].value = slice_str(accept);
    l->over = false;
    l->decoder = (struct websocket_decoder){.message_bytes_max = MESSAGE_BYTES_MAX};
    l->tunnel = (struct http_tunnel){.callbacks = &callbacks, .data = l};
    l->spdy = spdy_new();
    int rv = l->in_websocket ? http_upgrade(x, wrapped, ARRAY_LEN(wrapped), &l->tunnel)
                             : http_upgrade(x, plain, ARRAY_LEN(plain), &l->tunnel);
    if (rv < 0)
        link_release(l);
    return rv;
}

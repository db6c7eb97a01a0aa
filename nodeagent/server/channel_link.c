/* WebSocket channels of a client; see channel_link.h. */
#include "common/base.h"
#include "nodeagent/server/channel_link.h"

#include "common/encoding/base64.h"

#define MESSAGE_BYTES_MAX (32 * 1024 * 1024) /* as in Go's library: Python's client sends a whole file as one */

static void send_frame(struct channel_link *l, enum websocket_opcode opcode, struct slice head, struct slice payload)
{
    SCOPED(buf_release) struct buf out = {0};
    websocket_frame(opcode, head, payload, &out);
    http_tunnel_write(&l->tunnel, buf_slice(&out));
}

void channel_link_write(struct channel_link *l, unsigned channel, struct slice bytes)
{
    const char head = (char)(l->base64 ? '0' + channel : channel);
    SCOPED(buf_release) struct buf text = {0};
    if (l->base64)
        base64_append(&text, bytes);
    send_frame(l, l->base64 ? WEBSOCKET_TEXT : WEBSOCKET_BINARY, slice_of(&head, 1),
               l->base64 ? buf_slice(&text) : bytes);
}

void channel_link_leave(struct channel_link *l, unsigned code, const char *text)
{
    struct buf out = {0};
    if (l->close_sent)
        return;
    l->close_sent = true;
    websocket_close_frame(code, text, &out);
    http_tunnel_write(&l->tunnel, buf_slice(&out));
    buf_release(&out);
    http_tunnel_pause(&l->tunnel, false); /* to read the client's close frame */
}

void channel_link_close(struct channel_link *l)
{
    l->over = true;
    http_tunnel_close(&l->tunnel, true);
}

static void deliver(struct channel_link *l, struct slice message)
{
    struct buf plain = {0};
    if (message.size == 0)
        return;
    const unsigned channel = (uint8_t)message.data[0];
    if (!l->base64)
        l->callbacks->message(l, channel, slice_from(message, 1));
    else if (base64_decode(slice_from(message, 1), &plain) == 0) /* an invalid message is ignored */
        l->callbacks->message(l, channel - '0', buf_slice(&plain));
    buf_release(&plain);
}

static void client_left(struct channel_link *l, unsigned code, const char *text)
{
    channel_link_leave(l, code, text);
    channel_link_close(l);
    l->callbacks->left(l);
}

static void on_read(struct http_tunnel *t, struct slice bytes)
{
    struct channel_link *l = t->data;
    struct websocket_message m;
    struct err why;
    int rv = 0;
    if (l->over)
        return;
    websocket_feed(&l->decoder, bytes);
    while (!l->over && (rv = websocket_next(&l->decoder, &m, &why)) == 1) {
        if (m.opcode == WEBSOCKET_BINARY || m.opcode == WEBSOCKET_TEXT)
            deliver(l, m.payload);
        else if (m.opcode == WEBSOCKET_PING)
            send_frame(l, WEBSOCKET_PONG, (struct slice){0}, m.payload);
        else if (m.opcode == WEBSOCKET_CLOSE)
            client_left(l, WEBSOCKET_NORMAL, "");
    }
    if (rv < 0)
        client_left(l, (unsigned)l->decoder.failure, why.message);
}

static void on_drain(struct http_tunnel *t)
{
    struct channel_link *l = t->data;
    if (!l->over)
        l->callbacks->drained(l);
}

static void on_close(struct http_tunnel *t)
{
    struct channel_link *l = t->data;
    l->over = true;
    websocket_decoder_release(&l->decoder);
    l->callbacks->closed(l);
}

int channel_link_upgrade(struct channel_link *l, struct http_exchange *x, struct slice protocol)
{
    static const struct http_tunnel_callbacks callbacks = {on_read, on_drain, on_close};
    char accept[WEBSOCKET_ACCEPT_SIZE];
    if (websocket_accept(http_header_get(x->request.headers, x->request.header_count, "Sec-WebSocket-Key"), accept) < 0)
        return ERR_BAD_REQUEST;
    const struct http_header headers[] = {{SLICE("Upgrade"), SLICE("websocket")},
                                          {SLICE("Sec-WebSocket-Accept"), slice_str(accept)},
                                          {SLICE("Sec-WebSocket-Protocol"), protocol}};
    l->base64 = slice_has_suffix(protocol, SLICE("base64.channel.k8s.io"));
    l->decoder.message_bytes_max = MESSAGE_BYTES_MAX;
    l->tunnel = (struct http_tunnel){.callbacks = &callbacks, .data = l};
    return http_upgrade(x, headers, protocol.size > 0 ? 3 : 2, &l->tunnel);
}

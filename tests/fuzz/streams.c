/* What clients of exec and port-forward send: SPDY and WebSocket frames. The first byte says which, the second how it
 * is cut. */
#include "tests/fuzz/fuzz.h"

#include "common/http/spdy.h"
#include "common/http/websocket.h"

#define MESSAGE_BYTES_MAX 65536

static void read_spdy(struct slice in, size_t step)
{
    struct spdy *s = spdy_new();
    struct spdy_event e;
    struct err err;
    int rv = 0;
    while (in.size > 0 && rv >= 0) {
        struct slice piece = slice_of(in.data, MIN(in.size, step));
        in = slice_from(in, piece.size);
        spdy_feed(s, piece);
        while ((rv = spdy_next(s, &e, &err)) == 1) {
            ASSERT(e.stream <= SPDY_STREAM_MAX);
            ASSERT(e.header_count <= SPDY_HEADERS_MAX);
            ASSERT(e.bytes.size <= piece.size || e.kind == SPDY_DATA);
            (void)spdy_header_get(&e, "streamtype");
        }
    }
    spdy_free(s);
}

static void read_websocket(struct slice in, size_t step)
{
    struct websocket_decoder d = {.message_bytes_max = MESSAGE_BYTES_MAX};
    struct websocket_message m;
    struct err err;
    int rv = 0;
    while (in.size > 0 && rv >= 0) {
        struct slice piece = slice_of(in.data, MIN(in.size, step));
        in = slice_from(in, piece.size);
        websocket_feed(&d, piece);
        while ((rv = websocket_next(&d, &m, &err)) == 1)
            ASSERT(m.payload.size <= MESSAGE_BYTES_MAX);
    }
    websocket_decoder_release(&d);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size < 2)
        return 0;
    struct slice in = slice_of(data + 2, size - 2);
    if (data[0] % 2 == 0)
        read_spdy(in, (size_t)data[1] + 1);
    else
        read_websocket(in, (size_t)data[1] + 1);
    return 0;
}

void fuzz_seeds(void (*add)(void *arg, const char *name, struct slice input), void *arg)
{
    static const struct spdy_header headers[] = {{SLICE("streamtype"), SLICE("data")}, {SLICE("port"), SLICE("80")}};
    struct spdy *s = spdy_new();
    struct buf spdy = {0}, websocket = {0};
    buf_append(&spdy, "\0\x10", 2);
    for (uint32_t i = 1; i < 6; i += 2) {
        spdy_put_open(s, i, false, headers, ARRAY_LEN(headers), &spdy);
        spdy_put_data(i, i == 3, SLICE("some bytes"), &spdy);
        spdy_put_ping(i, &spdy);
    }
    spdy_put_reset(1, SPDY_CANCEL, &spdy);
    spdy_put_leave(5, &spdy);
    add(arg, "spdy", buf_slice(&spdy));
    buf_append(&websocket, "\1\x07", 2);
    websocket_frame_masked(WEBSOCKET_BINARY, false, 0x01020304, SLICE("one "), &websocket);
    websocket_frame_masked(WEBSOCKET_PING, true, 0x01020304, SLICE("?"), &websocket);
    websocket_frame_masked(WEBSOCKET_CONTINUATION, true, 0x01020304, SLICE("message"), &websocket);
    add(arg, "websocket", buf_slice(&websocket));
    buf_release(&spdy);
    buf_release(&websocket);
    spdy_free(s);
}

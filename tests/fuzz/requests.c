/* Requests of HTTP/1.1, as any client sends them: the first byte says in which pieces the rest arrives. */
#include "tests/fuzz/fuzz.h"

#include "common/http/http1.h"

#define HEAD_BYTES 512
#define HEADERS 8
#define BODY_BYTES 256

/* What a server relies on. */
static void check(const struct http1_request *q, enum http1_event event)
{
    size_t bytes = 0;
    for (size_t at = 0; at < q->target.size; at++)
        ASSERT(q->target.data[at] != '\n');
    ASSERT(q->header_count <= HEADERS && q->body.size <= BODY_BYTES);
    for (size_t i = 0; i < q->header_count; i++) {
        bytes += q->headers[i].name.size + q->headers[i].value.size;
        for (size_t at = 0; at < q->headers[i].value.size; at++)
            ASSERT(q->headers[i].value.data[at] != '\n');
    }
    ASSERT(bytes + q->target.size <= q->line_bytes + q->header_bytes);
    ASSERT(IMPLIES(event == HTTP1_WHOLE && q->length > 0, q->body.size == q->length));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct http1 h;
    if (size == 0)
        return 0;
    const size_t step = data[0] % 64 + 1u;
    enum http1_event event = HTTP1_MORE;
    http1_init(&h, &(struct http1_limits){HEAD_BYTES, HEADERS, BODY_BYTES});
    for (size_t at = 1; at < size && event <= HTTP1_WHOLE; at += step) {
        struct slice piece = slice_of(data + at, MIN(step, size - at));
        do {
            event = http1_read(&h, &piece);
            if (event != HTTP1_MORE) /* whoever answers looks at what is there, also after an error */
                check(&h.request, event);
        } while (event == HTTP1_HEAD || (event == HTTP1_WHOLE && piece.size > 0));
    }
    http1_release(&h);
    return 0;
}

void fuzz_seeds(void (*add)(void *arg, const char *name, struct slice input), void *arg)
{
    add(arg, "get", SLICE("\x3fGET /api/v1/pods?limit=5 HTTP/1.1\r\nHost: a\r\nAccept: */*\r\n\r\n"));
    add(arg, "post",
        SLICE("\x05POST /api HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\nExpect: 100-continue\r\n\r\nabcGET / "
              "HTTP/1.0\r\n\r\n"));
    add(arg, "chunks",
        SLICE("\x02PUT /a HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n3;x=1\r\nabc\r\n0\r\nT: 1\r\n\r\n"));
    add(arg, "upgrade",
        SLICE("\x10GET /exec HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n\x81\x01a"));
    add(arg, "both", SLICE("\x20POST / HTTP/1.1\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n"));
    add(arg, "method",
        SLICE("\x01"
              "BREW /pot HTTP/1.1\r\n\r\n"));
}

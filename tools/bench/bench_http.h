/* One connection of a load, HTTP/1.1 or with --http2 that: a request at a time, the answer in pieces as they come. Private to
 * bench*.c. */
#ifndef TOOLS_BENCH_HTTP_H
#define TOOLS_BENCH_HTTP_H

#include "tools/bench/bench.h"

#include "common/buf.h"
#include "common/http/http2/http2.h"

struct bench_http {
    struct net_conn conn;
    struct http2 http2; /* instead of `conn` */
    struct http2_stream stream;
    struct bench_http *shares; /* whose connection this is a stream on, over HTTP/2: it is neither opened nor closed; NULL: its own */
    struct buf sent; /* the body, which HTTP/2 borrows */
    struct bench *b;
    const char *host; /* where it connects to, and its Host header; borrowed */
    struct tls *tls;  /* NULL: that of `b` */
    void (*on_open)(struct bench_http *h);
    void (*on_body)(struct bench_http *h, struct slice piece); /* may be NULL */
    void (*on_end)(struct bench_http *h);                      /* the answer is whole; the next request may go */
    void (*on_close)(struct bench_http *h); /* may open it again; with NULL, a lost connection fails the load */
    int status;
    void *data;        /* of the load */
    size_t body_bytes; /* of this answer so far */
    struct buf in;     /* what is not understood yet */
    size_t left;       /* of the body, or of the chunk */
    enum { HTTP_HEAD, HTTP_BODY, HTTP_CHUNK_SIZE, HTTP_CHUNK, HTTP_CHUNK_END } at;
    bool open, closed;
};

void bench_http_open(struct bench_http *h); /* the callbacks are set; on_open follows */
void bench_http_send(struct bench_http *h, const char *method, struct slice path, struct slice body);
void bench_http_close(struct bench_http *h);

#endif

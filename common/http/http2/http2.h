/* The client's side of HTTP/2 (RFC 9113) on the env's network: a connection and its streams. It wraps nghttp2 for
 * calls.c and the gRPC client.
 *
 *   connect ─▶ concurrent requests ─▶ close, or the peer closes ─▶ `done` of each open stream ─▶ `closed`
 *
 * The caller owns the memory. It may free a stream from `done` on, and the connection from `closed` on. Each is called
 * exactly once, and never inside a function of this header. */
#ifndef COMMON_HTTP_HTTP2_HTTP2_H
#define COMMON_HTTP_HTTP2_HTTP2_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/list.h"

#define HTTP2_HEADERS_MAX 32
#define HTTP2_HEADER_BYTES_MAX 65536 /* size of all headers of a response */

struct http2_header {
    struct slice name, value; /* the name is in lower case */
};

struct http2 {
    void (*opened)(struct http2 *h);                        /* may be NULL: requests wait until then */
    void (*closed)(struct http2 *h, const struct err *why); /* as on_close in net.h */
    void *data;                                             /* for the caller's use */

    struct env *env; /* private from here on */
    struct net_conn conn;
    void *session;
    struct list streams;
    bool open;
    bool refused; /* ALPN shows that the server has only HTTP/1.1; nothing was sent */
    bool asked;
    bool pinged; /* nothing has arrived since http2_ping */
    struct deferred flush;
    struct buf wire; /* the output of this event-loop iteration */
};

struct http2_stream {
    const struct http2_header *headers; /* pseudo-headers first; borrowed for the call */
    size_t header_count;                /* at most HTTP2_HEADERS_MAX */
    struct slice body;                  /* borrowed until done */
    bool goes_on;                       /* more of the body follows: http2_say */
    void (*on_header)(struct http2_stream *s, struct slice name, struct slice value); /* trailers, too */
    void (*on_data)(struct http2_stream *s, struct slice bytes);
    /* 0: the response is complete. ERR_UNAVAILABLE: the peer reset the stream. ERR_BUSY: it did so before processing
     * it, so the request may be retried. Any other status is the connection's error. */
    void (*done)(struct http2_stream *s, int status, const struct err *why);
    void *data; /* for the caller's use */

    struct list link; /* this and what follows is of http2.c */
    size_t sent, header_bytes;
    bool received_all;
    int32_t id;
};

void http2_connect(struct http2 *h, struct env *env, const struct net_connect_options *o); /* `http2` is implied */
void http2_request(struct http2 *h, struct http2_stream *s);                               /* until `closed` */
bool http2_takes(struct http2 *h); /* false after the peer's GOAWAY */
/* Returns the stream's memory to the caller at once. `done` is not called. */
void http2_cancel(struct http2 *h, struct http2_stream *s);
void http2_say(struct http2 *h, struct http2_stream *s); /* after `body` has grown or `goes_on` was cleared */
bool http2_ping(struct http2 *h);                        /* false: the peer has sent nothing since the previous one */
void http2_close(struct http2 *h);                       /* open streams end with ERR_CANCELED */

#endif

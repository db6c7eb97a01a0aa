/* HTTP/2 over the network seam (RFC 9113), the client's side: a connection and the streams on it. The home of nghttp2.
 *
 *   connect ─▶ requests, at once or later, side by side ─▶ close, or the peer's end ─▶ `done` of each that is open,
 * `closed`
 *
 * Memory is the caller's: a stream's from its `done` on, the connection's from `closed` on. Both come exactly once, and
 * never inside a call of this header. */
#ifndef COMMON_HTTP_HTTP2_HTTP2_H
#define COMMON_HTTP_HTTP2_HTTP2_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/list.h"

#define HTTP2_HEADERS_MAX 32
#define HTTP2_HEADER_BYTES_MAX 65536 /* of all headers of an answer */

struct http2_header {
    struct slice name, value; /* the name in small letters */
};

struct http2 {
    void (*opened)(struct http2 *h);                        /* may be NULL: requests wait until then */
    void (*closed)(struct http2 *h, const struct err *why); /* as on_close in net.h */
    void *data;                                             /* of the caller */

    struct env *env; /* this and what follows is of http2.c */
    struct net_conn conn;
    void *session;
    struct list streams;
    bool open;
    bool refused; /* over TLS, the server says that it speaks HTTP/1.1 alone: nothing was sent */
    bool asked;
    struct deferred flush;
    struct buf wire; /* what this turn has to say */
};

struct http2_stream {
    const struct http2_header *headers; /* ":method" and its like first; needed during the call only */
    size_t header_count;                /* at most HTTP2_HEADERS_MAX */
    struct slice body;                  /* borrowed until done */
    bool goes_on;                       /* more of the body follows: http2_say */
    void (*on_header)(struct http2_stream *s, struct slice name, struct slice value); /* trailers, too */
    void (*on_data)(struct http2_stream *s, struct slice bytes);
    /* 0: the answer is whole. ERR_UNAVAILABLE: the peer reset the stream; ERR_BUSY: it did so before it began with it,
     * and the request may be made again; else why the connection ended. */
    void (*done)(struct http2_stream *s, int status, const struct err *why);
    void *data; /* of the caller */

    struct list link; /* this and what follows is of http2.c */
    size_t sent, header_bytes;
    int32_t id;
};

void http2_connect(struct http2 *h, struct env *env, const struct net_connect_options *o); /* `http2` is implied */
void http2_request(struct http2 *h, struct http2_stream *s);                               /* until `closed` */
bool http2_takes(struct http2 *h); /* the peer has not said farewell */
/* The stream's memory is the caller's from now on, without a `done`. */
void http2_cancel(struct http2 *h, struct http2_stream *s);
void http2_say(struct http2 *h, struct http2_stream *s); /* `body` is longer, or does not go on any more */
void http2_close(struct http2 *h);                       /* what is open ends with ERR_CANCELED */

#endif

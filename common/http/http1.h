/* Reads requests of HTTP/1.1 (RFC 9112) from a stream of bytes. Pure; the home of llhttp.
 *
 *   http1_read ─▶ HTTP1_HEAD: who it is from may be judged ─▶ HTTP1_WHOLE: with its body ─▶ http1_read: the next one
 *        └──────────┴▶ one of the errors: nothing more can be read */
#ifndef COMMON_HTTP_HTTP1_H
#define COMMON_HTTP_HTTP1_H

#include "common/base.h"
#include "common/buf.h"
#include "common/env/http.h"

enum http1_event {
    HTTP1_MORE, /* all bytes are read, and more are needed */
    HTTP1_HEAD,
    HTTP1_WHOLE,
    /* errors */
    HTTP1_HEAD_TOO_LARGE,
    HTTP1_BODY_TOO_LARGE,
    HTTP1_BAD_FRAMING, /* two ways to tell where the body ends, or one that cannot be read */
    HTTP1_BAD_METHOD,  /* it looks like one, and nobody knows it */
    HTTP1_MALFORMED,
};

struct http1_request {
    const char *method;
    struct slice target; /* borrowed, like all texts, until the next request begins */
    const struct http_header *headers;
    size_t header_count;
    size_t line_bytes, header_bytes; /* of the head as it came; beyond the limit not all of it is here */
    bool too_many_headers;           /* some of them are not here */
    bool is_1_1, keeps_alive;
    bool has_body;
    uint64_t length; /* of the body, where it is told ahead */
    struct buf body;
};

struct http1 {
    struct http1_request request;
    bool begun; /* the first byte of `request` is here, and it is not whole yet */
    void *impl;
};

/* Of each request as much of its head, as many headers and as long a body. */
struct http1_limits {
    size_t head_bytes, headers, body_bytes;
};

void http1_init(struct http1 *h, const struct http1_limits *limits);
void http1_release(struct http1 *h);
/* Takes what it reads off `bytes`. After an error it is not called again. */
enum http1_event http1_read(struct http1 *h, struct slice *bytes);
void http1_forget_body(struct http1 *h);   /* gives its memory back when it is large: connections wait for long */
const char *http1_status_text(int status); /* "NOT_FOUND"; "" where there is none */

#endif

/* Parses HTTP/1.1 requests (RFC 9112) from a stream of bytes, for the HTTP server. Pure.
 *
 *   http1_read ─▶ HTTP1_HEAD: the client can be identified ─▶ HTTP1_WHOLE: with the body ─▶ http1_read: the next one
 *        └──────────┴▶ an error: nothing more can be read */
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
    HTTP1_BAD_FRAMING, /* the body's length is ambiguous or invalid */
    HTTP1_BAD_METHOD,  /* a well-formed but unknown method */
    HTTP1_MALFORMED,
};

struct http1_request {
    const char *method;
    struct slice target; /* borrowed, like all texts, until the next request begins */
    const struct http_header *headers;
    size_t header_count;
    size_t line_bytes, header_bytes; /* size of the head as received; bytes beyond the limit are not kept */
    bool too_many_headers;           /* some headers were dropped */
    bool is_1_1, keeps_alive;
    bool has_body;
    uint64_t length; /* size of the body, if Content-Length gives it */
    struct buf body;
};

struct http1 {
    struct http1_request request;
    bool begun; /* `request` has started and is incomplete */
    void *impl;
};

/* The limits for one request. */
struct http1_limits {
    size_t head_bytes, headers, body_bytes;
};

void http1_init(struct http1 *h, const struct http1_limits *limits);
void http1_release(struct http1 *h);
/* Consumes what it parses from `bytes`. Do not call it again after an error. */
enum http1_event http1_read(struct http1 *h, struct slice *bytes);
void http1_forget_body(struct http1 *h);   /* frees a large body, because connections stay idle for long */
void http1_forget_head(struct http1 *h);   /* between two requests: frees the texts of the last one */
const char *http1_status_text(int status); /* "NOT_FOUND"; "" where there is none */

#endif

/* Parses HTTP/1.1 responses (RFC 9112) from a stream of bytes, for http_dial.c and the connection pool. Pure. The
 * stream may be cut anywhere.
 *
 *   http_response_start ─▶ http_response_head, until has_head ─▶ http_response_body, until done ─▶ the next start */
#ifndef COMMON_HTTP_HTTP_RESPONSE_H
#define COMMON_HTTP_HTTP_RESPONSE_H

#include "common/base.h"
#include "common/env/http.h"

#define HTTP_RESPONSE_HEAD_MAX (64 * 1024) /* also of a chunk's size line, and of the trailer */
#define HTTP_RESPONSE_HEADERS_MAX 128

/* Zero it before the first start. */
struct http_response {
    bool begun, has_head;
    bool done;        /* never with HTTP_BODY_TO_END, which ends with the connection */
    bool keeps_alive; /* once it is done, the connection may carry another request */
    int status;
    const struct http_header *headers; /* borrowed until the next start; tabs in values have become spaces */
    size_t header_count;
    enum http_body_framing { HTTP_BODY_LENGTH, HTTP_BODY_CHUNKED, HTTP_BODY_TO_END } framing;
    uint64_t left; /* bytes of the body, or of the current chunk */
    void *impl;
};

void http_response_start(struct http_response *r, const char *method); /* `method` is the request's */
void http_response_release(struct http_response *r);

/* Both consume from the front of `in`. After ERR_FORMAT, do not call them again. */
int http_response_head(struct http_response *r, struct slice *in); /* skips interim responses other than 101 */
/* *ret is a piece of the body within `in`. It is empty if `in` is used up or the response is done. */
int http_response_body(struct http_response *r, struct slice *in, struct slice *ret);

#endif

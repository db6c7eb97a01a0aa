/* The limits of the streams on a client's HTTP/2 connection. http2.c implements them for calls.c. */
#ifndef COMMON_HTTP_HTTP2_STREAM_LIMITS_H
#define COMMON_HTTP_HTTP2_STREAM_LIMITS_H

#include "common/base.h"

struct http2;

/* How many streams the server allows at once. It is known once the server has responded to one, or refused one. */
uint32_t http2_streams_max(struct http2 *h);
/* Limits the bytes in flight of each response. Call it before the first request. */
void http2_limit_window(struct http2 *h, uint32_t bytes);

#endif

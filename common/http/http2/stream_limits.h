/* The limits of the streams on a client's HTTP/2 connection. http2.c implements them for calls.c. */
#ifndef COMMON_HTTP_HTTP2_STREAM_LIMITS_H
#define COMMON_HTTP_HTTP2_STREAM_LIMITS_H

#include "common/base.h"

struct env;
struct http2;
struct http2_stream;
struct net_connect_options;

/* How many streams the server allows at once. It is known once the server has responded to one, or refused one. */
uint32_t http2_streams_max(struct http2 *h);
/* As http2_connect, with a limit for the bytes in flight of each response. */
void http2_connect_limited(struct http2 *h, struct env *env, const struct net_connect_options *o, uint32_t bytes);
void http2_lift_limit(struct http2 *h, struct http2_stream *s); /* for this response */

#endif

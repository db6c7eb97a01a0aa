/* HTTP calls that share one HTTP/2 connection with TLS to their server, for each `struct tls`. One system call then
 * carries many requests or responses, and a server holds many more clients. uv/http_client.c calls it.
 *
 *   call:        on a connection to its server ──▶ done, or passed to HTTP/1.1 if the server lacks HTTP/2
 *   connection:  taking calls ──▶ draining ──▶ closing
 *
 * A connection drains after a GOAWAY, a change of the credentials, a call with "Connection: close", or a call that
 * gave up on its silence. Further connections take calls only while the server's limit on streams is reached.
 * A draining connection must respond to PINGs, because its calls may wait minutes for a server that works.
 *
 * A call that the server has not started is retried on another connection. A call that may have been executed is
 * retried only if it is idempotent.
 *
 * The caller of a stream must be able to resume it. A stream on a draining connection ends with ERR_BUSY, after its
 * response has begun, as soon as another connection works. */
#ifndef COMMON_HTTP_HTTP2_CALLS_H
#define COMMON_HTTP_HTTP2_CALLS_H

#include "common/base.h"
#include "common/env/env.h"

struct http2_calls;

struct http2_calls *http2_calls_new(struct env *env, void (*elsewhere)(void *arg, struct http_call *c), void *arg);
/* Calls in flight get no callback. The connections close with the env's network. */
void http2_calls_free(struct http2_calls *all);

/* Starts the call if it may share a connection and its server is not known to support only HTTP/1.1. */
bool http2_calls_start(struct http2_calls *all, struct http_call *c);
void http2_calls_cancel(struct http_call *c); /* `done` follows later; harmless after the end */

#endif

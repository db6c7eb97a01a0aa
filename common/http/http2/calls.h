/* HTTP calls that share one HTTP/2 connection with TLS to their server. Components use them to read and write single
 * objects, because one system call then carries many requests or responses. uv/http_client.c calls it.
 *
 *   call:        on its server's connection ──▶ done, or passed to HTTP/1.1 if the server lacks HTTP/2
 *   connection:  opening ──▶ open ──▶ draining ──▶ closed
 *
 * A call that the server has not started is retried on a new connection. A call that may have been executed is retried
 * only if it is idempotent. */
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

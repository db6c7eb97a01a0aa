/* HTTP calls that share a connection to their server: HTTP/2 with TLS. How components ask the apiservers for single
 * objects and write them: many calls go out, and their answers come in, with one call of the kernel.
 *
 *   call:        on its server's connection ──▶ over, or elsewhere: the server speaks no HTTP/2
 *   connection:  opening ──▶ open ──▶ left by new calls ──▶ closed
 *
 * A call that the server has not begun with is sent again over a new connection; one that may have been carried out
 * only when that makes no difference. */
#ifndef COMMON_HTTP_HTTP2_CALLS_H
#define COMMON_HTTP_HTTP2_CALLS_H

#include "common/base.h"
#include "common/env/env.h"

struct http2_calls;

struct http2_calls *http2_calls_new(struct env *env, void (*elsewhere)(void *arg, struct http_call *c), void *arg);
/* Calls that are under way are never heard of again. Connections end with the network seam. */
void http2_calls_free(struct http2_calls *all);

/* Starts it, if it wants to share and its server is not known to speak HTTP/1.1 alone. */
bool http2_calls_start(struct http2_calls *all, struct http_call *c);
void http2_calls_cancel(struct http_call *c); /* `done` follows, later; harmless when it is over */

#endif

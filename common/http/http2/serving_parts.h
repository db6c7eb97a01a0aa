/* What serving.c, windows.c and guard.c share. Private to them. */
#ifndef COMMON_HTTP_HTTP2_SERVING_PARTS_H
#define COMMON_HTTP_HTTP2_SERVING_PARTS_H

#include "common/base.h"
#include "common/http/http2/serving.h"

/* serving.c */
void http2_hit(struct http2_serving *s, enum http2_limit which);
/* Stops reading, and closes the connection with this code at the end of the event-loop iteration. The first call
 * counts. */
void http2_give_up(struct http2_serving *s, enum http2_limit why, uint32_t code);
void http2_reset(struct http2_exchange *x, uint32_t code); /* drops its unsent output */

/* windows.c */
void http2_windows_agreed(struct http2_serving *s); /* the client has acknowledged our settings */
void http2_windows_data(struct http2_exchange *x);  /* after a DATA frame that is not the last */
void http2_windows_whole(struct http2_exchange *x); /* after the last frame */
void http2_windows_gone(struct http2_exchange *x);

/* guard.c */
void http2_guard_begin(struct http2_serving *s);
void http2_guard_reset(struct http2_serving *s); /* a stream was canceled or refused */
void http2_guard_idle(struct http2_serving *s, uint32_t frames);
void http2_guard_sent(struct http2_serving *s, size_t bytes); /* the size of a response frame */
void http2_guard_error_sent(struct http2_serving *s, uint32_t code, bool ends_connection); /* an error was sent */

#endif

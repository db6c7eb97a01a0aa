/* Limits the buffered bytes of requests through flow control (RFC 9113, section 5.2). serving.c calls it.
 *
 * The connection's window is always replenished. Otherwise many partial requests could use it up, and none would
 * complete. A stream's window is replenished for the bytes that its owner does not buffer. A few streams at a time
 * get more than that (a "turn"), each until its request is complete:
 *
 *   short ──(half of its window is buffered)──▶ waiting ──(a turn is free)──▶ long ──(complete)──▶ short */
#include "common/base.h"
#include "common/http/http2/serving_parts.h"

#include <nghttp2/nghttp2.h>

/* Below zero when the client sent before it knew our settings. */
static int64_t window_left(const struct http2_exchange *x)
{
    nghttp2_session *session = x->serving->session;
    return (int64_t)nghttp2_session_get_stream_effective_local_window_size(session, x->id) -
           nghttp2_session_get_stream_effective_recv_data_length(session, x->id);
}

/* A long request gets only the bytes that it lacks. Otherwise its next message would inherit the rest without a
 * turn. */
static void open_window(struct http2_exchange *x)
{
    const int64_t left = window_left(x);
    const int64_t wanted = x->request == HTTP2_REQUEST_LONG
                               ? MIN((int64_t)HTTP2_LONG_WINDOW, (int64_t)x->lacks + HTTP2_STREAM_WINDOW)
                               : (int64_t)HTTP2_STREAM_WINDOW - x->gathered;
    if (wanted > 0 && left < (wanted + 1) / 2)
        (void)nghttp2_submit_window_update(x->serving->session, NGHTTP2_FLAG_NONE, x->id,
                                           (int32_t)(wanted - left)); /* fails only when out of memory */
}

static void give_turns(struct http2_serving *s)
{
    while (!list_empty(&s->waiting) && s->long_count < HTTP2_LONG_REQUESTS_MAX &&
           s->long_bytes < HTTP2_LONG_BYTES_MAX && !s->is_over) {
        struct http2_exchange *x = container_of(s->waiting.next, struct http2_exchange, waiting);
        list_remove(&x->waiting);
        x->request = HTTP2_REQUEST_LONG;
        s->long_count++;
        open_window(x);
    }
}

/* The received bytes count as held until the stream ends. */
static void end_turn(struct http2_exchange *x, uint32_t kept)
{
    struct http2_serving *s = x->serving;
    s->long_count -= x->request == HTTP2_REQUEST_LONG;
    s->long_bytes = s->long_bytes - x->kept + kept;
    x->kept = kept;
    x->request = HTTP2_REQUEST_SHORT;
    list_remove(&x->waiting);
    give_turns(s);
}

void http2_windows_whole(struct http2_exchange *x)
{
    if (x->request != HTTP2_REQUEST_SHORT)
        end_turn(x, x->request == HTTP2_REQUEST_LONG ? x->gathered_most : x->kept);
}

void http2_windows_gone(struct http2_exchange *x)
{
    if (x->request != HTTP2_REQUEST_SHORT || x->kept > 0)
        end_turn(x, 0);
}

static void ask_for_turn(struct http2_exchange *x)
{
    x->request = HTTP2_REQUEST_WAITS;
    list_push_back(&x->serving->waiting, &x->waiting);
    give_turns(x->serving);
    if (x->request == HTTP2_REQUEST_WAITS)
        http2_hit(x->serving, HTTP2_LIMIT_LONG_REQUESTS);
}

void http2_windows_data(struct http2_exchange *x)
{
    const bool is_long = x->gathered >= HTTP2_STREAM_WINDOW / 2; /* more than one frame can leave of the next message */
    if (!is_long)
        http2_windows_whole(x);
    if (is_long && x->request == HTTP2_REQUEST_SHORT && window_left(x) < x->lacks)
        ask_for_turn(x);
    else
        open_window(x);
}

/* Until now each stream had the protocol's larger default window, so the connection's window was kept small. */
void http2_windows_agreed(struct http2_serving *s)
{
    s->agreed = true;
    (void)nghttp2_session_set_local_window_size(s->session, NGHTTP2_FLAG_NONE, 0,
                                                HTTP2_CONNECTION_WINDOW); /* fails for want of memory */
    LIST_FOR_EACH(at, &s->exchanges)
    {
        struct http2_exchange *x = container_of(at, struct http2_exchange, link);
        if (!x->received_all)
            http2_windows_data(x);
    }
}

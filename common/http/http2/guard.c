/* Protects an HTTP/2 server from expensive clients (RFC 9113, section 10.5): floods of frames, unread responses and
 * dead connections. serving.c calls it. */
#include "common/base.h"
#include "common/http/http2/serving_parts.h"

#include <nghttp2/nghttp2.h>

/* A client that reads a response sends WINDOW_UPDATE for the stream and the connection, and gRPC adds a PING. */
#define EARNED_BY_FRAME 4
#define BYTES_THAT_EARN_ONE 512

void http2_guard_begin(struct http2_serving *s)
{
    const uint64_t now_ms = clock_monotonic_ms(&s->env->clock);
    s->resets = s->idle_frames = (struct http2_allowance){.left = HTTP2_WASTE_BURST, .filled_ms = now_ms};
    s->heard_ms = s->roomy_ms = now_ms;
}

/* Reads the clock only when the allowance is used up. */
static void spend(struct http2_serving *s, struct http2_allowance *a, uint32_t cost, enum http2_limit which)
{
    if (a->left < cost) {
        const uint64_t now_ms = clock_monotonic_ms(&s->env->clock);
        a->left += (uint32_t)MIN((now_ms - a->filled_ms) * HTTP2_WASTE_PER_S / 1000, (uint64_t)HTTP2_WASTE_BURST);
        a->filled_ms = now_ms;
    }
    if (a->left < cost)
        http2_give_up(s, which, NGHTTP2_ENHANCE_YOUR_CALM);
    else
        a->left -= cost;
}

void http2_guard_reset(struct http2_serving *s) { spend(s, &s->resets, 1, HTTP2_LIMIT_RESETS); }

void http2_guard_idle(struct http2_serving *s, uint32_t frames)
{
    spend(s, &s->idle_frames, frames, HTTP2_LIMIT_IDLE_FRAMES);
}

void http2_guard_sent(struct http2_serving *s, size_t bytes)
{
    const size_t left = s->idle_frames.left + EARNED_BY_FRAME + bytes / BYTES_THAT_EARN_ONE;
    s->idle_frames.left = (uint32_t)MIN(left, (size_t)HTTP2_WASTE_BURST);
}

/* nghttp2 handles most violations itself, and reveals them only through the frames that it sends. */
void http2_guard_error_sent(struct http2_serving *s, uint32_t code, bool ends_connection)
{
    const bool has_all_streams = s->exchange_count >= HTTP2_STREAMS_MAX;
    switch (code) {
    case NGHTTP2_NO_ERROR:
    case NGHTTP2_INTERNAL_ERROR: return; /* caused by this server */
    case NGHTTP2_REFUSED_STREAM: break;  /* counted when it was refused */
    case NGHTTP2_ENHANCE_YOUR_CALM:
        if (ends_connection) /* too many settings in a frame; stream errors are ours and already counted */
            http2_hit(s, HTTP2_LIMIT_IDLE_FRAMES);
        break;
    case NGHTTP2_FRAME_SIZE_ERROR: http2_hit(s, HTTP2_LIMIT_FRAME_BYTES); break;
    case NGHTTP2_FLOW_CONTROL_ERROR: http2_hit(s, HTTP2_LIMIT_WINDOW); break;
    default: http2_hit(s, ends_connection && has_all_streams ? HTTP2_LIMIT_STREAMS : HTTP2_LIMIT_PROTOCOL);
    }
    if (!ends_connection) /* a provoked reset costs as much as the client's own */
        http2_guard_reset(s);
}

/* Stalled streams block the other streams, whose responses wait for buffer space. */
static void reset_stalled(struct http2_serving *s)
{
    LIST_FOR_EACH(at, &s->exchanges)
    {
        struct http2_exchange *x = container_of(at, struct http2_exchange, link);
        if (!x->moved && http2_exchange_unsent(x) > 0) {
            http2_hit(s, HTTP2_LIMIT_UNREAD_BYTES);
            http2_reset(x, NGHTTP2_ENHANCE_YOUR_CALM);
        }
        x->moved = false;
    }
}

static void look_at_silence(struct http2_serving *s, uint64_t now_ms)
{
    if (s->heard) {
        s->heard = s->asked = false;
        s->heard_ms = now_ms;
    } else if (s->asked && now_ms > s->heard_ms + s->silent_ms) {
        http2_give_up(s, HTTP2_LIMIT_SILENCE, NGHTTP2_NO_ERROR);
    } else if (now_ms > s->heard_ms + s->silent_ms) {
        s->asked = true;
        s->heard_ms = now_ms; /* the client gets the full timeout, even if this process stalled */
        http2_serving_ping(s);
    }
}

void http2_serving_look(struct http2_serving *s, uint64_t now_ms)
{
    if (s->is_over)
        return;
    if (!http2_serving_is_crowded(s)) {
        s->roomy_ms = now_ms;
    } else if (now_ms >= s->roomy_ms + HTTP2_CROWDED_MS) {
        s->roomy_ms = now_ms;
        reset_stalled(s);
    }
    look_at_silence(s, now_ms);
}

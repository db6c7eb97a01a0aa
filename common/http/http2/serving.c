/* The server's side of HTTP/2; see serving.h. */
#include "common/base.h"
#include "common/http/http2/serving_parts.h"
#include "common/mem.h"

#include <nghttp2/nghttp2.h>

#define PARTS 16                   /* pieces that are handled at once */
#define OUT_KEPT_BYTES (64 * 1024) /* a stream's larger buffer is freed when it is empty */
#define WIRE_KEPT_BYTES 4096       /* the same for each of thousands of connections */
#define FRAME_BYTES (16 * 1024)
#define SMALL_RESPONSE_BYTES (16 * 1024) /* such a response is not reset for other streams' unread bytes */
#define LATE_ACK_MS 100                  /* see estimating_ping */
#define LATE_FLUSH_MS 5                  /* see gathers_credit */
#define WIDE_WINDOW_BYTES (4 * 1024 * 1024)
#define SETTINGS_COST 16 /* in idle frames: a new window size updates every stream */

static void flush_soon(struct http2_serving *s) { loop_defer(&s->env->loop, &s->flush); }

void http2_hit(struct http2_serving *s, enum http2_limit which)
{
    if (s->limit != NULL)
        s->limit(s, which);
}

void http2_give_up(struct http2_serving *s, enum http2_limit why, uint32_t code)
{
    if (s->is_over)
        return;
    s->is_over = s->owes_goaway = true;
    s->last_code = code;
    http2_hit(s, why);
    flush_soon(s);
}

/* The return value for a callback. A failure stops nghttp2. */
static int go_on(const struct http2_serving *s) { return s->is_over ? NGHTTP2_ERR_CALLBACK_FAILURE : 0; }

/* --- out --- */

static bool is_full(const struct http2_serving *s)
{
    return s->wire.size + s->conn->write_bytes_pending > HTTP2_UNSENT_MAX;
}

static ssize_t send_bytes(nghttp2_session *session, const uint8_t *bytes, size_t size, int flags, void *arg)
{
    struct http2_serving *s = arg;
    (void)session;
    (void)flags;
    if (is_full(s))
        return NGHTTP2_ERR_WOULDBLOCK;
    buf_append(&s->wire, bytes, size);
    return (ssize_t)size;
}

static void count_unsent(struct http2_exchange *x)
{
    struct http2_serving *s = x->serving;
    s->copied = s->copied - x->copied + (x->out.size - x->taken);
    s->shared = s->shared - x->shared + x->pieces.bytes;
    x->copied = x->out.size - x->taken;
    x->shared = x->pieces.bytes;
}

static void drop_unsent(struct http2_exchange *x)
{
    buf_release(&x->out);
    x->taken = 0;
    pieces_drop(&x->pieces);
    count_unsent(x);
}

static void send_pieces(struct http2_exchange *x, size_t size)
{
    struct slice parts[PARTS];
    while (size > 0) {
        size_t sent = 0;
        const size_t n = pieces_gather(&x->pieces, size, parts, PARTS);
        for (size_t i = 0; i < n; i++) {
            buf_append_slice(&x->serving->wire, parts[i]);
            sent += parts[i].size;
        }
        pieces_take(&x->pieces, sent);
        size -= sent;
    }
}

/* Copies the frame's payload directly into the connection's buffer. */
static int send_data(nghttp2_session *session, nghttp2_frame *frame, const uint8_t *head, size_t size,
                     nghttp2_data_source *source, void *arg)
{
    struct http2_serving *s = arg;
    struct http2_exchange *x = source->ptr;
    (void)session;
    (void)frame;     /* never padded */
    if (x->is_reset) /* while this frame waited for buffer space */
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    if (is_full(s))
        return NGHTTP2_ERR_WOULDBLOCK;
    buf_append(&s->wire, head, 9);
    const size_t own = MIN(size, x->out.size - x->taken);
    if (own > 0)
        buf_append(&s->wire, x->out.data + x->taken, own);
    x->taken += own;
    send_pieces(x, size - own);
    count_unsent(x);
    x->moved = true;
    if (http2_exchange_unsent(x) > 0)
        return 0;
    x->taken = 0;
    if (x->ops->sent != NULL && list_empty(&x->emptied))
        list_push_back(&s->emptied, &x->emptied);
    if (x->out.capacity > OUT_KEPT_BYTES)
        buf_release(&x->out);
    else
        buf_reset(&x->out);
    return 0;
}

/* Such a header is not indexed, because nghttp2 would compare each value with all earlier ones. */
static bool is_new_each_time(struct slice name) { return slice_is(name, "audit-id") || slice_is(name, "warning"); }

static nghttp2_nv *to_pairs(const struct http2_header *headers, size_t n, nghttp2_nv *pairs)
{
    for (size_t i = 0; i < n; i++)
        pairs[i] = (nghttp2_nv){(uint8_t *)headers[i].name.data, (uint8_t *)headers[i].value.data, headers[i].name.size,
                                headers[i].value.size,
                                is_new_each_time(headers[i].name) ? NGHTTP2_NV_FLAG_NO_INDEX : NGHTTP2_NV_FLAG_NONE};
    return pairs;
}

static ssize_t next_data(nghttp2_session *session, int32_t id, uint8_t *out, size_t size, uint32_t *flags,
                         nghttp2_data_source *source, void *arg)
{
    struct http2_exchange *x = source->ptr;
    nghttp2_nv pairs[HTTP2_HEADERS_MAX];
    size_t left = http2_exchange_unsent(x);
    (void)out;
    (void)arg;
    if (x->is_reset || (left == 0 && !x->ended)) {
        x->idle = true;
        return NGHTTP2_ERR_DEFERRED;
    }
    *flags |= NGHTTP2_DATA_FLAG_NO_COPY;
    if (!x->ended || left > size)
        return (ssize_t)MIN(left, size);
    *flags |= NGHTTP2_DATA_FLAG_EOF;
    if (x->trailer_count > 0) {
        ASSERT(x->trailer_count <= ARRAY_LEN(pairs));
        *flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
        int rv = nghttp2_submit_trailer(session, id, to_pairs(x->trailers, x->trailer_count, pairs), x->trailer_count);
        ASSERT(rv == 0); /* the stream is there */
    }
    return (ssize_t)left;
}

/* If the response ended before the request did, tells the client to stop sending. */
static void response_sent(struct http2_serving *s, const nghttp2_frame_hd *head)
{
    const struct http2_exchange *x = nghttp2_session_get_stream_user_data(s->session, head->stream_id);
    http2_guard_sent(s, head->length);
    if (x != NULL && (head->flags & NGHTTP2_FLAG_END_STREAM) != 0 && !x->received_all)
        (void)nghttp2_submit_rst_stream(s->session, NGHTTP2_FLAG_NONE, x->id,
                                        NGHTTP2_NO_ERROR); /* fails only when out of memory */
}

static int on_frame_sent(nghttp2_session *session, const nghttp2_frame *frame, void *arg)
{
    (void)session;
    if (frame->hd.type == NGHTTP2_DATA || frame->hd.type == NGHTTP2_HEADERS)
        response_sent(arg, &frame->hd);
    else if (frame->hd.type == NGHTTP2_RST_STREAM)
        http2_guard_error_sent(arg, frame->rst_stream.error_code, false);
    else if (frame->hd.type == NGHTTP2_GOAWAY)
        http2_guard_error_sent(arg, frame->goaway.error_code, true);
    return go_on(arg);
}

/* Without a reset, the client would wait forever for headers or trailers that nghttp2 has dropped. */
static int on_frame_not_sent(nghttp2_session *session, const nghttp2_frame *frame, int error, void *arg)
{
    struct http2_exchange *x = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    if (x != NULL && frame->hd.type == NGHTTP2_HEADERS && error == NGHTTP2_ERR_FRAME_SIZE_ERROR) {
        http2_hit(arg, HTTP2_LIMIT_HEADER_BYTES);
        http2_reset(x, NGHTTP2_INTERNAL_ERROR);
    }
    return 0;
}

/* Bypasses nghttp2, because a failed session sends nothing more, and a full connection would delay the frame. */
static void say_goaway(struct http2_serving *s)
{
    s->owes_goaway = false;
    buf_append_slice(&s->wire, SLICE("\0\0\x08\x07\0\0\0\0\0"));
    buf_append_be32(&s->wire, (uint32_t)s->last_id);
    buf_append_be32(&s->wire, s->last_code);
    const struct slice part = buf_slice(&s->wire);
    net_write(&s->env->net, s->conn, &part, 1);
    buf_release(&s->wire);
    s->over(s);
}

static void run_flush(struct deferred *d)
{
    struct http2_serving *s = container_of(d, struct http2_serving, flush);
    if (s->copied + s->shared > WIRE_KEPT_BYTES && !is_full(s)) /* growing would copy the frames again */
        buf_reserve(&s->wire, MIN(s->copied + s->shared, (size_t)HTTP2_UNSENT_MAX) + FRAME_BYTES);
    const int rv = s->is_over ? 0 : nghttp2_session_send(s->session);
    if (s->owes_goaway)
        say_goaway(s);
    if (s->is_over)
        return;
    if (s->wire.size > 0) {
        struct slice part = buf_slice(&s->wire);
        net_write(&s->env->net, s->conn, &part, 1);
        buf_reset(&s->wire);
    }
    if (s->wire.capacity > WIRE_KEPT_BYTES)
        buf_release(&s->wire);
    while (!list_empty(&s->emptied)) {
        struct http2_exchange *x = container_of(s->emptied.next, struct http2_exchange, emptied);
        list_remove(&x->emptied);
        x->ops->sent(x);
    }
    bool done = rv != 0 || (!nghttp2_session_want_read(s->session) && !nghttp2_session_want_write(s->session));
    if (done && !s->is_over) {
        s->is_over = true;
        s->over(s);
    } else if (!done && s->room != NULL && !is_full(s)) {
        s->room(s);
    }
}

static void flush_late(struct timer *t)
{
    struct http2_serving *s = container_of(t, struct http2_serving, late_flush);
    net_read_pause(&s->env->net, s->conn, false);
    flush_soon(s);
}

/* Go's client returns credit for each object that it decodes. A read and a write for each would cost more than the
 * objects, and a client that has used up a wide window has enough to read meanwhile. */
static bool gathers_credit(const struct http2_serving *s)
{
    return s->has_only_credit && s->has_awaited_credit &&
           nghttp2_session_get_remote_settings(s->session, NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE) >= WIDE_WINDOW_BYTES &&
           nghttp2_session_get_remote_window_size(s->session) >= WIDE_WINDOW_BYTES;
}

/* --- pings --- */

/* grpc-go estimates its window with this PING, and repeats it with the first data after each acknowledgment. Prompt
 * ones would double the packets of small calls. A late one makes the client's window grow sooner. */
static const uint8_t estimating_ping[8] = {2, 4, 16, 16, 9, 14, 7, 7};

static void acknowledge(struct http2_serving *s, const uint8_t *payload)
{
    if (!s->is_over && nghttp2_submit_ping(s->session, NGHTTP2_FLAG_ACK, payload) != 0) /* HTTP2_UNREAD_ACKS_MAX */
        http2_give_up(s, HTTP2_LIMIT_UNREAD_FRAMES, NGHTTP2_ENHANCE_YOUR_CALM);
    flush_soon(s);
}

static void acknowledge_late(struct timer *t)
{
    acknowledge(container_of(t, struct http2_serving, late_ack), estimating_ping);
}

static void take_ping(struct http2_serving *s, const uint8_t *payload)
{
    if (!timer_armed(&s->late_ack) && memcmp(payload, estimating_ping, sizeof estimating_ping) == 0)
        loop_timer_start(&s->env->loop, &s->late_ack, LATE_ACK_MS);
    else
        acknowledge(s, payload);
}

/* --- in --- */

static int on_begin(nghttp2_session *session, const nghttp2_frame *frame, void *arg)
{
    struct http2_serving *s = arg;
    if (frame->hd.type != NGHTTP2_HEADERS || frame->headers.cat != NGHTTP2_HCAT_REQUEST)
        return 0;
    const bool is_unread = s->copied + s->shared > HTTP2_UNREAD_BYTES_MAX;
    struct http2_exchange *x = is_unread || s->exchange_count >= HTTP2_STREAMS_MAX ? NULL : s->begin(s);
    if (x == NULL) {
        http2_hit(s, is_unread ? HTTP2_LIMIT_UNREAD_BYTES : HTTP2_LIMIT_STREAMS);
        (void)nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, frame->hd.stream_id,
                                        NGHTTP2_REFUSED_STREAM); /* as above */
        return 0;
    }
    s->last_id = frame->hd.stream_id;
    *x = (struct http2_exchange){.ops = x->ops, .serving = s, .id = frame->hd.stream_id};
    list_init(&x->emptied);
    list_init(&x->waiting);
    list_push_back(&s->exchanges, &x->link);
    s->exchange_count++;
    int rv = nghttp2_session_set_stream_user_data(session, x->id, x);
    ASSERT(rv == 0); /* the stream is there */
    return 0;
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name, size_t name_size,
                     const uint8_t *value, size_t value_size, uint8_t flags, void *arg)
{
    struct http2_exchange *x = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    (void)flags;
    if (x == NULL)
        return 0;
    x->header_bytes += name_size + value_size;
    if (x->header_bytes > HTTP2_HEADER_BYTES_MAX + x->serving->more_header_bytes) {
        http2_hit(arg, HTTP2_LIMIT_HEADER_BYTES);
        http2_reset(x, NGHTTP2_ENHANCE_YOUR_CALM);
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE; /* the rest is skipped */
    }
    if (frame->headers.cat == NGHTTP2_HCAT_REQUEST) /* trailers must not change the validated headers */
        x->ops->header(x, slice_of(name, name_size), slice_of(value, value_size));
    return 0;
}

static void take_content(struct http2_exchange *x, const nghttp2_frame *frame)
{
    const bool is_data = frame->hd.type == NGHTTP2_DATA;
    const bool begins = !is_data && frame->headers.cat == NGHTTP2_HCAT_REQUEST;
    if (begins)
        x->ops->headers_end(x);
    if ((frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0) {
        x->received_all = true;
        http2_windows_whole(x);
        x->ops->sent_all(x);
        return;
    }
    if (is_data)
        http2_windows_data(x);
    if (is_data ? frame->hd.length == frame->data.padlen : !begins)
        http2_guard_idle(x->serving, 1);
}

/* The client has yet to read most of a wide window, and more follows. */
static bool awaits_credit(const struct http2_exchange *x)
{
    return http2_exchange_unsent(x) > 0 &&
           nghttp2_session_get_stream_remote_window_size(x->serving->session, x->id) < WIDE_WINDOW_BYTES / 2;
}

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *arg)
{
    struct http2_serving *s = arg;
    struct http2_exchange *x = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    const uint8_t type = frame->hd.type;
    s->has_only_credit &= type == NGHTTP2_WINDOW_UPDATE && frame->window_update.window_size_increment < 4 * FRAME_BYTES;
    s->has_awaited_credit |= s->has_only_credit && x != NULL && awaits_credit(x);
    if (type == NGHTTP2_PING && (frame->hd.flags & NGHTTP2_FLAG_ACK) == 0)
        take_ping(s, frame->ping.opaque_data);
    if (x != NULL && (type == NGHTTP2_HEADERS || type == NGHTTP2_DATA))
        take_content(x, frame);
    else if (x != NULL && type == NGHTTP2_RST_STREAM)
        http2_guard_reset(s);
    else if (type == NGHTTP2_SETTINGS && (frame->hd.flags & NGHTTP2_FLAG_ACK) != 0 && !s->agreed)
        http2_windows_agreed(s);
    else
        http2_guard_idle(s, type == NGHTTP2_SETTINGS ? SETTINGS_COST : 1);
    return go_on(s);
}

static int on_invalid_frame(nghttp2_session *session, const nghttp2_frame *frame, int error, void *arg)
{
    (void)session;
    (void)frame;
    if (error == NGHTTP2_ERR_REFUSED_STREAM)
        http2_hit(arg, HTTP2_LIMIT_STREAMS);
    return 0;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t id, const uint8_t *bytes, size_t size, void *arg)
{
    const struct http2_serving *s = arg;
    struct http2_exchange *x = nghttp2_session_get_stream_user_data(session, id);
    (void)flags;
    if (s->agreed)
        (void)nghttp2_session_consume_connection(session, size); /* fails for want of memory */
    if (x != NULL && !x->is_reset)
        x->ops->data(x, slice_of(bytes, size));
    return 0;
}

static void drop(struct http2_exchange *x)
{
    list_remove(&x->link);
    list_remove(&x->emptied);
    x->serving->exchange_count--;
    http2_windows_gone(x);
    drop_unsent(x);
    mem_free(x->trailers);
    x->trailers = NULL;
    x->ops->gone(x);
}

static int on_stream_close(nghttp2_session *session, int32_t id, uint32_t code, void *arg)
{
    struct http2_exchange *x = nghttp2_session_get_stream_user_data(session, id);
    (void)code;
    (void)arg;
    if (x != NULL)
        drop(x);
    return 0;
}

/* --- the connection --- */

static void *session_new(struct http2_serving *s)
{
    const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, HTTP2_STREAMS_MAX},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, HTTP2_STREAM_WINDOW},
        {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, (uint32_t)(HTTP2_HEADER_BYTES_MAX + s->more_header_bytes)}};
    nghttp2_session_callbacks *callbacks;
    nghttp2_session *session;
    nghttp2_option *options;
    int rv = nghttp2_session_callbacks_new(&callbacks);
    ASSERT(rv == 0); /* fails only when out of memory, like the calls below */
    rv = nghttp2_option_new(&options);
    ASSERT(rv == 0);
    nghttp2_option_set_no_closed_streams(options, 1); /* they are kept only for priorities, which are unused */
    nghttp2_option_set_no_http_messaging(options, s->takes_any_header);
    /* Go's clients send header values untrimmed, and its servers accept them. */
    nghttp2_option_set_no_rfc9113_leading_and_trailing_ws_validation(options, 1);
    nghttp2_option_set_no_auto_window_update(options, 1);
    /* nghttp2 applies this to a generous estimate, and the largest proxied response head must fit. */
    nghttp2_option_set_max_send_header_block_length(options, (size_t)2 * HTTP2_HEADER_BYTES_MAX);
    nghttp2_option_set_no_auto_ping_ack(options, 1);
    nghttp2_option_set_max_outbound_ack(options, HTTP2_UNREAD_ACKS_MAX);
    nghttp2_option_set_max_continuations(options, HTTP2_CONTINUATIONS_MAX + s->more_header_bytes / FRAME_BYTES);
    /* A client that closes its watches would hit nghttp2's limit of 1000 and then 33 a second. guard.c has our
     * limit. */
    nghttp2_option_set_stream_reset_rate_limit(options, UINT32_MAX, UINT32_MAX);
    nghttp2_session_callbacks_set_on_invalid_frame_recv_callback(callbacks, on_invalid_frame);
    nghttp2_session_callbacks_set_send_callback(callbacks, send_bytes);
    nghttp2_session_callbacks_set_send_data_callback(callbacks, send_data);
    nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, on_frame_sent);
    nghttp2_session_callbacks_set_on_frame_not_send_callback(callbacks, on_frame_not_sent);
    nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, on_begin);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_close);
    rv = nghttp2_session_server_new2(&session, callbacks, s, options);
    ASSERT(rv == 0);
    nghttp2_option_del(options);
    nghttp2_session_callbacks_del(callbacks);
    rv = nghttp2_submit_settings(session, NGHTTP2_FLAG_NONE, settings, ARRAY_LEN(settings));
    ASSERT(rv == 0);
    rv = nghttp2_session_send(session); /* the settings must be the first frame */
    ASSERT(rv == 0);
    return session;
}

void http2_serving_begin(struct http2_serving *s, struct env *env, struct net_conn *conn)
{
    s->env = env;
    s->conn = conn;
    list_init(&s->exchanges);
    list_init(&s->emptied);
    list_init(&s->waiting);
    http2_guard_begin(s);
    deferred_init(&s->flush, run_flush);
    timer_init(&s->late_ack, acknowledge_late);
    timer_init(&s->late_flush, flush_late);
    s->session = session_new(s);
    flush_soon(s);
}

void http2_serving_read(struct http2_serving *s, struct slice bytes)
{
    if (s->is_over)
        return;
    s->heard = s->has_only_credit = true;
    s->has_awaited_credit = false;
    const ssize_t taken = nghttp2_session_mem_recv(s->session, (const uint8_t *)bytes.data, bytes.size);
    if (taken == NGHTTP2_ERR_TOO_MANY_CONTINUATIONS)
        http2_give_up(s, HTTP2_LIMIT_CONTINUATIONS, NGHTTP2_ENHANCE_YOUR_CALM);
    else if (taken < 0 && taken != NGHTTP2_ERR_FLOODED) /* not HTTP/2; nghttp2 handles lesser violations itself */
        http2_give_up(s, HTTP2_LIMIT_PROTOCOL, NGHTTP2_PROTOCOL_ERROR);
    else if (taken < 0 || nghttp2_session_get_outbound_queue_size(s->session) > HTTP2_UNREAD_FRAMES_MAX)
        http2_give_up(s, HTTP2_LIMIT_UNREAD_FRAMES, NGHTTP2_ENHANCE_YOUR_CALM);

    if (s->is_over || !gathers_credit(s)) {
        flush_soon(s);
    } else if (!timer_armed(&s->late_flush)) {
        net_read_pause(&s->env->net, s->conn, true);
        loop_timer_start(&s->env->loop, &s->late_flush, LATE_FLUSH_MS);
    }
}

/* Most writes leave nothing waiting. */
void http2_serving_drained(struct http2_serving *s)
{
    if (!s->is_over && (s->room != NULL || nghttp2_session_want_write(s->session)))
        flush_soon(s);
}

void http2_serving_end(struct http2_serving *s)
{
    s->is_over = true;
    LIST_FOR_EACH(at, &s->exchanges)
    drop(container_of(at, struct http2_exchange, link));
    loop_undefer(&s->env->loop, &s->flush); /* only now: a `gone` callback may write to another stream */
    loop_timer_stop(&s->env->loop, &s->late_ack);
    loop_timer_stop(&s->env->loop, &s->late_flush);
    nghttp2_session_del(s->session);
    buf_release(&s->wire);
}

void http2_serving_ping(struct http2_serving *s)
{
    (void)nghttp2_submit_ping(s->session, NGHTTP2_FLAG_NONE, NULL); /* fails only when out of memory */
    flush_soon(s);
}

void http2_serving_retire(struct http2_serving *s)
{
    if (s->is_over)
        return;
    int32_t last = nghttp2_session_get_last_proc_stream_id(s->session);
    if (s->retires)
        (void)nghttp2_submit_goaway(s->session, NGHTTP2_FLAG_NONE, last, NGHTTP2_NO_ERROR, NULL, 0); /* as above */
    else
        (void)nghttp2_submit_shutdown_notice(s->session); /* as above */
    s->retires = true;
    flush_soon(s);
}

void http2_serving_farewell(struct http2_serving *s)
{
    if (!s->is_over)
        (void)nghttp2_submit_goaway(s->session, NGHTTP2_FLAG_NONE, nghttp2_session_get_last_proc_stream_id(s->session),
                                    NGHTTP2_NO_ERROR, NULL, 0); /* as above */
    run_flush(&s->flush);
    s->is_over = true;
}

/* --- responses --- */

void http2_exchange_respond(struct http2_exchange *x, const struct http2_header *headers, size_t n, bool end)
{
    nghttp2_nv few[HTTP2_HEADERS_MAX];
    nghttp2_data_provider data = {.source = {.ptr = x}, .read_callback = next_data};
    ASSERT(!x->answered);
    x->answered = true;
    x->ended = end;
    if (x->serving->is_over)
        return;
    nghttp2_nv *pairs = n <= ARRAY_LEN(few) ? few : mem_alloc(n * sizeof *pairs);
    int rv = nghttp2_submit_response(x->serving->session, x->id, to_pairs(headers, n, pairs), n, end ? NULL : &data);
    ASSERT(rv == 0); /* the stream exists and has no response yet */
    if (pairs != few)
        mem_free(pairs);
    flush_soon(x->serving);
}

struct buf *http2_exchange_out(struct http2_exchange *x)
{
    ASSERT(x->answered && !x->ended && x->pieces.bytes == 0);
    if (x->taken > x->out.size / 2) { /* moves fewer bytes than were sent */
        buf_consume(&x->out, x->taken);
        x->taken = 0;
    }
    return &x->out;
}

void http2_exchange_push(struct http2_exchange *x, struct bytes *bytes)
{
    ASSERT(x->answered && !x->ended);
    if (bytes->size > 0)
        pieces_push(&x->pieces, bytes);
}

void http2_exchange_flush(struct http2_exchange *x)
{
    count_unsent(x);
    if (x->is_reset || x->serving->is_over) {
        drop_unsent(x);
    } else if (x->serving->copied > HTTP2_UNREAD_BYTES_MAX && x->copied > SMALL_RESPONSE_BYTES) {
        http2_hit(x->serving, HTTP2_LIMIT_UNREAD_BYTES);
        http2_reset(x, NGHTTP2_ENHANCE_YOUR_CALM);
    } else if (x->idle && (http2_exchange_unsent(x) > 0 || x->ended)) {
        x->idle = false;
        (void)nghttp2_session_resume_data(x->serving->session, x->id); /* the stream is waiting for data */
    }
    flush_soon(x->serving);
}

size_t http2_exchange_unsent(const struct http2_exchange *x) { return x->out.size - x->taken + x->pieces.bytes; }

void http2_exchange_end(struct http2_exchange *x, const struct http2_header *trailers, size_t n)
{
    size_t bytes = 0;
    ASSERT(x->answered && !x->ended);
    if (n == 0) {
        x->ended = true;
        http2_exchange_flush(x);
        return;
    }
    for (size_t i = 0; i < n; i++)
        bytes += trailers[i].name.size + trailers[i].value.size;
    x->trailers = mem_alloc(n * sizeof x->trailers[0] + bytes + 1);
    x->trailer_count = n;
    char *at = (char *)(x->trailers + n);
    for (size_t i = 0; i < n; i++) {
        x->trailers[i] =
            (struct http2_header){{at, trailers[i].name.size}, {at + trailers[i].name.size, trailers[i].value.size}};
        at = mempcpy(at, trailers[i].name.data, trailers[i].name.size);
        if (trailers[i].value.size > 0)
            at = mempcpy(at, trailers[i].value.data, trailers[i].value.size);
    }
    x->ended = true;
    http2_exchange_flush(x);
}

void http2_reset(struct http2_exchange *x, uint32_t code)
{
    if (!x->is_reset && !x->serving->is_over)
        (void)nghttp2_submit_rst_stream(x->serving->session, NGHTTP2_FLAG_NONE, x->id, code); /* as above */
    x->is_reset = true;
    drop_unsent(x);
    flush_soon(x->serving);
}

void http2_exchange_reset(struct http2_exchange *x) { http2_reset(x, NGHTTP2_INTERNAL_ERROR); }

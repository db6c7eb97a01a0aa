/* The client's side of HTTP/2; see http2.h. */
#include "common/base.h"
#include "common/http/http2/http2.h"

#include "common/http/http2/stream_limits.h"

#include <nghttp2/nghttp2.h>

#define WINDOW_BYTES (1024 * 1024) /* in flight to this client, whatever the latency */
#define WIRE_BYTES (64 * 1024)     /* collected for one write */
#define WIRE_KEPT_BYTES 4096       /* a larger buffer is freed after the write, because most connections are idle */

/* --- out --- */

static void pass_on(struct http2 *h)
{
    struct slice all = buf_slice(&h->wire);
    if (all.size > 0)
        net_write(&h->env->net, &h->conn, &all, 1);
    buf_reset(&h->wire);
}

/* Sends all output of nghttp2. Flow control holds back the rest of the bodies. */
static void run_flush(struct deferred *d)
{
    struct http2 *h = container_of(d, struct http2, flush);
    const uint8_t *bytes;
    ssize_t size;
    while (h->open && (size = nghttp2_session_mem_send(h->session, &bytes)) > 0) {
        buf_append(&h->wire, bytes, (size_t)size);
        if (h->wire.size >= WIRE_BYTES)
            pass_on(h);
    }
    if (h->open)
        pass_on(h);
    if (h->wire.capacity > WIRE_KEPT_BYTES)
        buf_release(&h->wire);
    if (h->open && !nghttp2_session_want_read(h->session) && !nghttp2_session_want_write(h->session))
        net_close(&h->env->net, &h->conn, true); /* the peer sent GOAWAY, and no stream is open */
}

/* The requests of one event-loop iteration are sent together. */
static void flush(struct http2 *h)
{
    if (h->open)
        loop_defer(&h->env->loop, &h->flush);
}

static ssize_t read_body(nghttp2_session *session, int32_t id, uint8_t *out, size_t size, uint32_t *flags,
                         nghttp2_data_source *source, void *arg)
{
    struct http2_stream *s = source->ptr;
    size_t n = MIN(size, s->body.size - s->sent);
    (void)session;
    (void)id;
    (void)arg;
    if (n == 0 && s->goes_on)
        return NGHTTP2_ERR_DEFERRED;
    if (n > 0)
        memcpy(out, s->body.data + s->sent, n);
    s->sent += n;
    if (s->sent == s->body.size && !s->goes_on)
        *flags |= NGHTTP2_DATA_FLAG_EOF;
    return (ssize_t)n;
}

/* --- in --- */

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name, size_t name_size,
                     const uint8_t *value, size_t value_size, uint8_t flags, void *arg)
{
    struct http2_stream *s = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    (void)flags;
    (void)arg;
    if (s == NULL)
        return 0;
    s->header_bytes += name_size + value_size;
    if (s->header_bytes > HTTP2_HEADER_BYTES_MAX)
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE; /* the stream is reset */
    s->on_header(s, slice_of(name, name_size), slice_of(value, value_size));
    return 0;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t id, const uint8_t *bytes, size_t size, void *arg)
{
    struct http2_stream *s = nghttp2_session_get_stream_user_data(session, id);
    (void)flags;
    (void)arg;
    if (s != NULL)
        s->on_data(s, slice_of(bytes, size));
    return 0;
}

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *arg)
{
    struct http2_stream *s = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    (void)arg;
    if (s != NULL && (frame->hd.type == NGHTTP2_DATA || frame->hd.type == NGHTTP2_HEADERS))
        s->received_all = (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
    return 0;
}

static int on_stream_close(nghttp2_session *session, int32_t id, uint32_t code, void *arg)
{
    struct http2_stream *s = nghttp2_session_get_stream_user_data(session, id);
    struct err err = {0};
    (void)arg;
    if (s == NULL)
        return 0;
    list_remove(&s->link);
    /* A reset may also carry NO_ERROR. Only END_STREAM completes a response. */
    const bool complete = code == NGHTTP2_NO_ERROR && s->received_all;
    int rv = complete ? 0
                      : err_set(&err, code == NGHTTP2_REFUSED_STREAM ? ERR_BUSY : ERR_UNAVAILABLE,
                                "the request was reset: %s", nghttp2_http2_strerror(code));
    s->done(s, rv, rv == 0 ? NULL : &err);
    return 0;
}

/* --- the connection --- */

static void on_open(struct net_conn *c)
{
    struct http2 *h = c->data;
    h->refused = h->asked && !c->http2;
    h->open = !h->refused;
    if (h->refused)
        net_close(&h->env->net, c, false);
    else if (h->opened != NULL)
        h->opened(h);
    flush(h);
}

static void on_read(struct net_conn *c, struct slice bytes)
{
    struct http2 *h = c->data;
    if (!h->open) /* closing */
        return;
    h->pinged = false;
    ssize_t taken = nghttp2_session_mem_recv(h->session, (const uint8_t *)bytes.data, bytes.size);
    if (taken < 0)
        run_flush(&h->flush); /* sends the error to the peer */
    else
        flush(h);
    if (taken < 0 && h->open)
        net_close(&h->env->net, c, true);
}

static void on_close(struct net_conn *c, const struct err *why)
{
    struct http2 *h = c->data;
    const struct err no_http2 = {.code = ERR_UNAVAILABLE, .message = "the server does not support HTTP/2"};
    /* A server that knows ALPN but not HTTP/2 may end the handshake with this alert (RFC 7301, section 3.2). */
    h->refused |= why->code == ERR_TLS && strstr(why->message, "no application protocol") != NULL;
    h->open = false;
    why = h->refused ? &no_http2 : why;
    while (!list_empty(&h->streams)) { /* a `done` may cancel other streams */
        struct http2_stream *s = LIST_FIRST(&h->streams, struct http2_stream, link);
        list_remove(&s->link);
        s->done(s, why->code, why);
    }
    loop_undefer(&h->env->loop, &h->flush);
    nghttp2_session_del(h->session);
    h->session = NULL;
    buf_release(&h->wire);
    h->closed(h, why);
}

/* All settings go into one frame. Go's servers acknowledge several frames at once, and nghttp2 would then never apply
 * the later ones. */
static void *session_new(struct http2 *h, uint32_t stream_window)
{
    nghttp2_session_callbacks *callbacks;
    nghttp2_session *session;
    nghttp2_option *options;
    const nghttp2_settings_entry settings[] = {{NGHTTP2_SETTINGS_ENABLE_PUSH, 0},
                                               {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, HTTP2_HEADER_BYTES_MAX},
                                               {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, stream_window}};
    int rv = nghttp2_session_callbacks_new(&callbacks);
    ASSERT(rv == 0); /* fails only when out of memory, like the calls below */
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_close);
    rv = nghttp2_option_new(&options);
    ASSERT(rv == 0);
    nghttp2_option_set_no_rfc9113_leading_and_trailing_ws_validation(options, 1); /* Go's servers send such values */
    rv = nghttp2_session_client_new2(&session, callbacks, h, options);
    ASSERT(rv == 0);
    nghttp2_option_del(options);
    nghttp2_session_callbacks_del(callbacks);
    rv = nghttp2_submit_settings(session, NGHTTP2_FLAG_NONE, settings, ARRAY_LEN(settings));
    ASSERT(rv == 0);
    rv = nghttp2_session_set_local_window_size(session, NGHTTP2_FLAG_NONE, 0, WINDOW_BYTES);
    ASSERT(rv == 0);
    return session;
}

void http2_connect(struct http2 *h, struct env *env, const struct net_connect_options *o)
{
    http2_connect_limited(h, env, o, WINDOW_BYTES);
}

void http2_connect_limited(struct http2 *h, struct env *env, const struct net_connect_options *o, uint32_t bytes)
{
    static const struct net_conn_callbacks callbacks = {.on_open = on_open, .on_read = on_read, .on_close = on_close};
    h->env = env;
    h->open = h->refused = h->pinged = false;
    h->asked = o->tls != NULL;
    h->wire = (struct buf){0};
    deferred_init(&h->flush, run_flush);
    h->session = session_new(h, bytes);
    h->conn = (struct net_conn){.callbacks = &callbacks, .data = h};
    list_init(&h->streams);
    struct net_connect_options connect = *o;
    connect.http2 = h->asked;
    net_connect(&env->net, &h->conn, &connect);
}

void http2_request(struct http2 *h, struct http2_stream *s)
{
    nghttp2_nv pairs[HTTP2_HEADERS_MAX];
    nghttp2_data_provider body = {.source = {.ptr = s}, .read_callback = read_body};
    ASSERT(h->session != NULL);
    ASSERT(s->header_count <= HTTP2_HEADERS_MAX);
    for (size_t i = 0; i < s->header_count; i++) {
        struct slice name = s->headers[i].name, value = s->headers[i].value;
        pairs[i] =
            (nghttp2_nv){(uint8_t *)name.data, (uint8_t *)value.data, name.size, value.size, NGHTTP2_NV_FLAG_NONE};
    }
    s->sent = s->header_bytes = 0;
    s->received_all = false;
    list_push_back(&h->streams, &s->link);
    s->id = nghttp2_submit_request(h->session, NULL, pairs, s->header_count,
                                   s->body.size == 0 && !s->goes_on ? NULL : &body, s);
    ASSERT(s->id > 0); /* a connection has 2^30 stream IDs */
    flush(h);
}

bool http2_takes(struct http2 *h)
{
    return h->session != NULL && nghttp2_session_check_request_allowed(h->session) != 0;
}

uint32_t http2_streams_max(struct http2 *h)
{
    return nghttp2_session_get_remote_settings(h->session, NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS);
}

void http2_lift_limit(struct http2 *h, struct http2_stream *s)
{
    /* It fails only when out of memory. */
    (void)nghttp2_session_set_local_window_size(h->session, NGHTTP2_FLAG_NONE, s->id, WINDOW_BYTES);
    flush(h);
}

void http2_cancel(struct http2 *h, struct http2_stream *s)
{
    list_remove(&s->link);
    (void)nghttp2_session_set_stream_user_data(h->session, s->id, NULL); /* the stream exists, sent or not */
    (void)nghttp2_submit_rst_stream(h->session, NGHTTP2_FLAG_NONE, s->id,
                                    NGHTTP2_CANCEL); /* fails only when out of memory */
    flush(h);
}

void http2_say(struct http2 *h, struct http2_stream *s)
{
    (void)nghttp2_session_resume_data(h->session, s->id); /* fails harmlessly if the stream is not paused */
    flush(h);
}

bool http2_ping(struct http2 *h)
{
    if (h->pinged)
        return false;

    h->pinged = true;
    (void)nghttp2_submit_ping(h->session, NGHTTP2_FLAG_NONE, NULL); /* fails only when out of memory */
    flush(h);
    return true;
}

void http2_close(struct http2 *h)
{
    h->open = false;
    net_close(&h->env->net, &h->conn, false);
}

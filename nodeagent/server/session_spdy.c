/* The SPDY frontend of exec and attach (session.h), for kubectl up to 1.30 and client-go's default executor. The
 * client opens one stream for each channel, and the process starts when all are open. */
#include "common/base.h"
#include "nodeagent/server/session.h"

#define STATUS_VERSION 4 /* the first version with a Status object instead of plain text */
#define RESIZE_VERSION 3 /* the first version with a stream for the terminal size */
#define RESIZE_BYTES_MAX 4096

static const char *const protocols[] = {"v4.channel.k8s.io", "v3.channel.k8s.io", "v2.channel.k8s.io"};

struct slice session_spdy_pick(const struct http_request *r)
{
    for (size_t p = 0; p < ARRAY_LEN(protocols); p++)
        for (size_t i = 0; i < r->header_count; i++) /* one header for each version, or all in one */
            if (http_header_is(&r->headers[i], "X-Stream-Protocol-Version") &&
                http_token_listed(r->headers[i].value, protocols[p]))
                return slice_str(protocols[p]);
    return (struct slice){0};
}

static void spdy_send(struct session *s, enum session_channel channel, struct slice bytes)
{
    if (s->spdy.streams[channel] != 0)
        spdy_link_write(&s->spdy.link, s->spdy.streams[channel], bytes, false);
}

/* The client reads each stream to its end. */
static void spdy_leave(struct session *s, bool failed, const char *text)
{
    (void)failed;
    (void)text;
    static const enum session_channel ours[] = {CHANNEL_STDOUT, CHANNEL_STDERR, CHANNEL_ERROR};
    for (size_t i = 0; i < ARRAY_LEN(ours); i++)
        if (s->spdy.streams[ours[i]] != 0)
            spdy_link_write(&s->spdy.link, s->spdy.streams[ours[i]], (struct slice){0}, true);
    spdy_link_pause(&s->spdy.link, false); /* to notice that the client closes */
}

static void spdy_close(struct session *s) { spdy_link_close(&s->spdy.link); }
static void spdy_pause(struct session *s, bool paused) { spdy_link_pause(&s->spdy.link, paused); }
static size_t spdy_pending(const struct session *s) { return s->spdy.link.tunnel.pending_bytes; }

/* --- from the client --- */

static bool is_wanted(const struct session *s, enum session_channel channel)
{
    const bool wanted[CHANNEL_COUNT] = {s->wants_input, s->wants_output, s->wants_errors, true,
                                        s->terminal && s->spdy.resizes};
    return wanted[channel];
}

static bool on_opened(struct spdy_link *l, const struct spdy_event *e)
{
    static const char *const types[CHANNEL_COUNT] = {"stdin", "stdout", "stderr", "error", "resize"};
    struct session *s = l->data;
    struct slice type = spdy_header_get(e, "streamtype");
    size_t channel = 0;
    while (channel < CHANNEL_COUNT && !slice_is(type, types[channel]))
        channel++;
    if (s->state != SESSION_BEGUN || channel == CHANNEL_COUNT || s->spdy.streams[channel] != 0 ||
        !is_wanted(s, (enum session_channel)channel))
        return false;
    s->spdy.streams[channel] = e->stream;
    return true;
}

static void on_accepted(struct spdy_link *l, uint32_t stream)
{
    struct session *s = l->data;
    (void)stream;
    bool all = true;
    for (size_t i = 0; i < CHANNEL_COUNT; i++)
        all &= s->spdy.streams[i] != 0 || !is_wanted(s, (enum session_channel)i);
    if (all)
        session_start(s);
}

/* Each size is a JSON object on one line, which may arrive in pieces. */
static void resize(struct session *s, struct slice bytes)
{
    if (s->spdy.resize.size + bytes.size > RESIZE_BYTES_MAX)
        buf_reset(&s->spdy.resize); /* too long for a valid size */
    buf_append(&s->spdy.resize, bytes.data, MIN(bytes.size, (size_t)RESIZE_BYTES_MAX));
    struct slice rest = buf_slice(&s->spdy.resize);
    while (slice_find(rest, '\n') < rest.size)
        session_resize(s, slice_cut(&rest, '\n'));
    buf_consume(&s->spdy.resize, s->spdy.resize.size - rest.size);
}

static void on_data(struct spdy_link *l, uint32_t stream, struct slice bytes, bool last)
{
    struct session *s = l->data;
    if (stream == 0)
        return;
    if (stream == s->spdy.streams[CHANNEL_RESIZE])
        resize(s, bytes);
    if (stream != s->spdy.streams[CHANNEL_STDIN])
        return;
    session_input(s, bytes);
    if (last)
        session_input_end(s);
}

static void on_reset(struct spdy_link *l, uint32_t stream)
{
    struct session *s = l->data;
    if (stream != 0 && stream == s->spdy.streams[CHANNEL_STDIN])
        session_input_end(s);
}

static void on_drained(struct spdy_link *l) { session_drained(l->data); }
static void on_left(struct spdy_link *l) { session_abandon(l->data); }
static void on_closed(struct spdy_link *l) { session_disconnected(l->data); }

static int spdy_upgrade(struct session *s, struct http_exchange *x, struct slice protocol)
{
    static const struct spdy_link_callbacks callbacks = {on_opened, on_data,   on_reset,   on_drained,
                                                         on_left,   on_closed, on_accepted};
    s->spdy.link.callbacks = &callbacks;
    s->spdy.link.data = s;
    int version = protocol.data[1] - '0';
    s->plain_status = version < STATUS_VERSION;
    s->spdy.resizes = version >= RESIZE_VERSION;
    return spdy_link_upgrade(&s->spdy.link, x, protocol);
}

const struct session_frontend session_spdy = {spdy_upgrade, spdy_send,  spdy_leave,
                                              spdy_close,   spdy_pause, spdy_pending};

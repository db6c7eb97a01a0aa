/* The WebSocket frontend of exec and attach (session.h). */
#include "common/base.h"
#include "nodeagent/server/session.h"

#define CHANNEL_CLOSE 255 /* in v5: closes the channel whose number follows */

static const struct protocol {
    const char *name;
    bool version5, plain_status;
} protocols[] = {
    {"v5.channel.k8s.io", true, false},         {"v4.channel.k8s.io", false, false},
    {"v4.base64.channel.k8s.io", false, false}, {"channel.k8s.io", false, true},
    {"base64.channel.k8s.io", false, true},     {"", false, true},
};

/* As under a kubelet, version 5 wins, and otherwise the client's order. A client may also offer none. */
struct slice session_websocket_pick(const struct http_request *r)
{
    struct slice offered = http_header_get(r->headers, r->header_count, "Sec-WebSocket-Protocol");
    if (http_token_listed(offered, protocols[0].name))
        return slice_str(protocols[0].name);

    do {
        const struct slice name = slice_trim(slice_cut(&offered, ','));
        for (size_t i = 0; i < ARRAY_LEN(protocols); i++)
            if (slice_is(name, protocols[i].name))
                return slice_str(protocols[i].name);
    } while (offered.size > 0);
    return (struct slice){0};
}

static void web_send(struct session *s, enum session_channel channel, struct slice bytes)
{
    channel_link_write(&s->web.link, channel, bytes);
}

static void web_leave(struct session *s, bool failed, const char *text)
{
    channel_link_leave(&s->web.link, failed ? WEBSOCKET_SERVER_ERROR : WEBSOCKET_NORMAL, text);
}

static void web_close(struct session *s) { channel_link_close(&s->web.link); }
static void web_pause(struct session *s, bool paused) { http_tunnel_pause(&s->web.link.tunnel, paused); }
static size_t web_pending(const struct session *s) { return s->web.link.tunnel.pending_bytes; }

/* --- from the client --- */

static void on_message(struct channel_link *l, unsigned channel, struct slice bytes)
{
    struct session *s = l->data;
    if (s->state != SESSION_SPEAKING)
        return;
    if (channel == CHANNEL_STDIN)
        session_input(s, bytes);
    else if (channel == CHANNEL_RESIZE)
        session_resize(s, bytes);
    else if (channel == CHANNEL_CLOSE && s->web.version5 && bytes.size == 1 && bytes.data[0] == CHANNEL_STDIN)
        session_input_end(s);
}

static void on_drained(struct channel_link *l) { session_drained(l->data); }
static void on_left(struct channel_link *l) { session_abandon(l->data); }
static void on_closed(struct channel_link *l) { session_disconnected(l->data); }

static int web_upgrade(struct session *s, struct http_exchange *x, struct slice protocol)
{
    static const struct channel_link_callbacks callbacks = {on_message, on_drained, on_left, on_closed};
    const struct protocol *p = protocols;
    while (!slice_is(protocol, p->name))
        p++;
    s->web.version5 = p->version5;
    s->plain_status = p->plain_status;
    s->web.link = (struct channel_link){.callbacks = &callbacks, .data = s};
    int rv = channel_link_upgrade(&s->web.link, x, protocol);
    if (rv < 0)
        return rv;
    session_start(s);
    /* Like a kubelet, confirm the connection to older clients. */
    if (!s->web.version5)
        web_send(s,
                 s->wants_output   ? CHANNEL_STDOUT
                 : s->wants_errors ? CHANNEL_STDERR
                                   : CHANNEL_ERROR,
                 (struct slice){0});
    return 0;
}

const struct session_frontend session_websocket = {web_upgrade, web_send, web_leave, web_close, web_pause, web_pending};

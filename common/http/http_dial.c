/*  idle ──▶ head ──▶ tunnel (101) ──────────▶ idle, after the tunnel's on_close
 *             └────▶ body (any other) ──────▶ idle, after `answered` */
#include "common/base.h"

#include "common/http/http_dial.h"
#include "common/http/http_target.h"
#include "common/transition.h"

#include <stdio.h>
#include <stdlib.h>

#define DIAL_TIMEOUT_MS 30000

/* --- the tunnel --- */

static struct net *net_of(struct http_dial *d) { return &d->env->net; }

static void tunnel_write(struct http_tunnel *t, struct slice bytes)
{
    struct http_dial *d = t->impl;
    net_write(net_of(d), &d->conn, &bytes, 1);
    t->pending_bytes = d->conn.write_bytes_pending;
}

static void tunnel_pause(struct http_tunnel *t, bool paused)
{
    struct http_dial *d = t->impl;
    d->paused = paused;
    if (!paused && d->in.size > 0)
        loop_defer(&d->env->loop, &d->resumed);
    else
        net_read_pause(net_of(d), &d->conn, paused);
}

static void tunnel_close(struct http_tunnel *t, bool flush)
{
    struct http_dial *d = t->impl;
    d->closing = true;
    net_close(net_of(d), &d->conn, flush);
}

/* What came together with the head. */
static void deliver_early(struct deferred *deferred)
{
    struct http_dial *d = container_of(deferred, struct http_dial, resumed);
    if (d->paused || d->closing)
        return;
    struct buf early = d->in;
    d->in = (struct buf){0};
    if (early.size > 0)
        d->tunnel->callbacks->on_read(d->tunnel, buf_slice(&early));
    buf_release(&early);
    if (!d->closing)
        net_read_pause(net_of(d), &d->conn, d->paused);
}

static void tunnel_begin(struct http_dial *d, struct slice early)
{
    static const struct http_tunnel_ops ops = {tunnel_write, tunnel_pause, tunnel_close};
    TRANSITION(d->state, FROM(HTTP_DIAL_HEAD), HTTP_DIAL_TUNNEL);
    d->tunnel->ops = &ops;
    d->tunnel->impl = d;
    d->tunnel->pending_bytes = 0;
    loop_timer_stop(&d->env->loop, &d->timer);
    buf_append_slice(&d->in, early);
    d->answered(d, 0, NULL);
    http_response_release(&d->response);
    if (d->in.size == 0 || d->closing)
        return;
    net_read_pause(net_of(d), &d->conn, true); /* until these are taken */
    loop_defer(&d->env->loop, &d->resumed);
}

/* --- the exchange --- */

static void finish(struct http_dial *d, int code, const char *text)
{
    if (d->closing)
        return;
    d->closing = true;
    if (code != 0)
        err_set(&d->why, code, "%s: %s", d->address, text);
    net_close(net_of(d), &d->conn, false);
}

static size_t body_max(const struct http_dial *d) { return d->body_max != 0 ? d->body_max : HTTP_DIAL_BODY_MAX; }

static void body_take(struct http_dial *d, struct slice bytes)
{
    struct slice piece;
    int rv = 0;
    while (!d->closing && (rv = http_response_body(&d->response, &bytes, &piece)) == 0 && piece.size > 0) {
        if (d->on_body != NULL)
            d->on_body(d, piece);
        else
            buf_append_slice(&d->collected, slice_of(piece.data, MIN(piece.size, body_max(d) - d->collected.size)));
    }
    if (d->closing)
        return;
    if (rv != 0)
        finish(d, ERR_FORMAT, "the response body is not valid HTTP/1.1");
    else if (d->response.done || d->collected.size == body_max(d))
        finish(d, 0, NULL);
}

static void head_take(struct http_dial *d, struct slice bytes)
{
    if (http_response_head(&d->response, &bytes) != 0) {
        finish(d, ERR_FORMAT, "the response is not valid HTTP/1.1");
        return;
    }
    if (!d->response.has_head)
        return;
    d->http_status = d->response.status;
    d->answer = d->response.headers;
    d->answer_count = d->response.header_count;
    if (d->http_status == 101 && d->tunnel != NULL) {
        tunnel_begin(d, bytes);
        return;
    }
    TRANSITION(d->state, FROM(HTTP_DIAL_HEAD), HTTP_DIAL_BODY);
    if (d->on_head != NULL) {
        loop_timer_stop(&d->env->loop, &d->timer); /* the content may take as long as it likes */
        d->on_head(d);
    }
    body_take(d, bytes);
}

static void on_read(struct net_conn *c, struct slice bytes)
{
    struct http_dial *d = c->data;
    if (d->state == HTTP_DIAL_TUNNEL) {
        d->tunnel->callbacks->on_read(d->tunnel, bytes);
        return;
    }
    if (d->closing)
        return;
    if (d->state == HTTP_DIAL_BODY)
        body_take(d, bytes);
    else
        head_take(d, bytes);
}

static void on_open(struct net_conn *c)
{
    struct http_dial *d = c->data;
    struct buf head = {0};
    struct slice host = d->host.size > 0 ? d->host : slice_str(d->address);
    if (!http_request_is_sendable(d->target, d->headers, d->header_count) || !http_request_is_sendable(host, NULL, 0) ||
        !http_request_is_sendable(slice_str(d->method), NULL, 0)) {
        finish(d, ERR_BAD_REQUEST, "invalid space or control character in the URL or a header");
        return;
    }
    if (d->patient)
        loop_timer_stop(&d->env->loop, &d->timer);
    buf_printf(&head, "%s %.*s HTTP/1.1\r\nHost: %.*s\r\n", d->method, SLICE_ARGS(d->target), SLICE_ARGS(host));
    for (size_t i = 0; i < d->header_count; i++)
        buf_printf(&head, "%.*s: %.*s\r\n", SLICE_ARGS(d->headers[i].name), SLICE_ARGS(d->headers[i].value));
    buf_append_str(&head, "\r\n");
    struct slice parts[] = {buf_slice(&head), d->content};
    net_write(net_of(d), c, parts, d->content.size > 0 ? 2 : 1);
    buf_release(&head);
}

static void on_drain(struct net_conn *c)
{
    struct http_dial *d = c->data;
    if (d->state != HTTP_DIAL_TUNNEL || d->closing)
        return;
    d->tunnel->pending_bytes = 0;
    if (d->tunnel->callbacks->on_drain != NULL)
        d->tunnel->callbacks->on_drain(d->tunnel);
}

static void answer(struct http_dial *d, const struct err *why)
{
    struct http_response response = d->response;
    struct buf collected = d->collected;
    bool to_end = d->response.framing == HTTP_BODY_TO_END && why->code == ERR_EOF;
    bool cut = collected.size == body_max(d);
    bool whole = d->state == HTTP_DIAL_BODY && (d->response.done || to_end || cut);
    d->response.impl = NULL;
    d->collected = (struct buf){0};
    d->body = buf_slice(&collected);
    TRANSITION(d->state, FROM(HTTP_DIAL_HEAD, HTTP_DIAL_BODY), HTTP_DIAL_IDLE);
    d->answered(d, whole ? 0 : why->code, whole ? NULL : why); /* may free `d` */
    http_response_release(&response);
    buf_release(&collected);
}

static void on_close(struct net_conn *c, const struct err *why)
{
    struct http_dial *d = c->data;
    loop_timer_stop(&d->env->loop, &d->timer);
    loop_undefer(&d->env->loop, &d->resumed);
    if (d->state != HTTP_DIAL_TUNNEL) {
        if (d->why.code == 0)
            err_set(&d->why, why->code, "%s: %s", d->address, why->message); /* of no interest when it is whole */
        answer(d, &d->why);
        return;
    }
    struct http_tunnel *t = d->tunnel;
    buf_release(&d->in);
    d->state = HTTP_DIAL_IDLE;
    t->callbacks->on_close(t);
}

static void on_timeout(struct timer *t)
{
    finish(container_of(t, struct http_dial, timer), ERR_TIMEOUT, "timed out waiting for the response");
}

void http_dial_start(struct http_dial *d)
{
    static const struct net_conn_callbacks callbacks = {on_open, on_read, on_close, on_drain, NULL};
    TRANSITION(d->state, FROM(HTTP_DIAL_IDLE), HTTP_DIAL_HEAD);
    http_response_start(&d->response, d->method);
    d->conn = (struct net_conn){.callbacks = &callbacks, .data = d};
    timer_init(&d->timer, on_timeout);
    deferred_init(&d->resumed, deliver_early);
    loop_timer_start(&d->env->loop, &d->timer, d->timeout_ms != 0 ? d->timeout_ms : DIAL_TIMEOUT_MS);
    struct net_connect_options o = {.address = d->address, .tls = d->tls, .server_name = d->server_name, .timeout_ms = d->timeout_ms, .patient = true,
                                    .allows = d->allows};
    net_connect(net_of(d), &d->conn, &o);
}

void http_dial_cancel(struct http_dial *d)
{
    ASSERT(d->state == HTTP_DIAL_HEAD || d->state == HTTP_DIAL_BODY);
    finish(d, ERR_CANCELED, "canceled");
}

void http_dial_pause(struct http_dial *d, bool paused)
{
    ASSERT(d->state == HTTP_DIAL_BODY && d->on_body != NULL);
    if (!d->closing)
        net_read_pause(net_of(d), &d->conn, paused);
}

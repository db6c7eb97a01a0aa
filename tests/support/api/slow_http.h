/* A slow way to the API server of direct_http.h, with the timeouts of the real HTTP clients. Its rules are parts of a
 * request's "METHOD URL", and NULL matches nothing. Included by tests. */
#ifndef TESTS_SUPPORT_API_SLOW_HTTP_H
#define TESTS_SUPPORT_API_SLOW_HTTP_H

#include "tests/support/api/direct_http.h"

struct slow_http {
    struct direct_http direct;
    const char *held;    /* executed after `held_ms`, unless the client has left, as with a webhook */
    const char *delayed; /* executed at once, but the response takes `delayed_ms` */
    const char *frozen;  /* gets no response, and no further data */
    const char *refused; /* gets 500 */
    const char *counted;
    unsigned held_ms, delayed_ms;
    unsigned write_ms;   /* the delay of every write's response, as with a slow disk */
    size_t count, bytes; /* of `counted` requests, and of their responses */
};

struct slow_call {
    struct slow_http *http;
    struct http_call *outer, inner;
    char *line;
    struct timer send, limit, end;
    int failure;
};

static bool slow_matches(const struct slow_call *c, const char *rule)
{
    return rule != NULL && strstr(c->line, rule) != NULL;
}

static struct loop *slow_loop(const struct slow_call *c) { return &c->http->direct.d->env.loop; }

static void slow_end(struct timer *t)
{
    struct slow_call *c = container_of(t, struct slow_call, end);
    struct http_call *outer = c->outer;
    const struct err why = {.code = c->failure, .message = "ended"};
    if (c->failure == 0 && slow_matches(c, c->http->frozen))
        return;

    outer->http_status = c->inner.http_status;
    buf_append_slice(&outer->response, buf_slice(&c->inner.response));
    if (slow_matches(c, c->http->counted))
        c->http->bytes += outer->response.size;

    loop_timer_stop(slow_loop(c), &c->limit);
    buf_release(&c->inner.response);
    mem_free(c->line);
    mem_free(c);
    outer->done(outer, why.code, &why);
}

static void slow_fail(struct slow_call *c, int status)
{
    c->failure = status;
    loop_timer_stop(slow_loop(c), &c->send);
    if (c->inner.impl != NULL)
        direct_http_cancel(&c->http->direct, &c->inner);
    else
        loop_timer_start(slow_loop(c), &c->end, 0);
}

static void slow_expire(struct timer *t) { slow_fail(container_of(t, struct slow_call, limit), ERR_TIMEOUT); }

static void slow_data(struct http_call *inner, struct slice bytes)
{
    struct slow_call *c = inner->data;
    if (slow_matches(c, c->http->frozen))
        return;

    loop_timer_start(slow_loop(c), &c->limit, c->outer->silence_ms);
    c->outer->http_status = inner->http_status;
    c->outer->on_data(c->outer, bytes);
}

static void slow_done(struct http_call *inner, int status, const struct err *why)
{
    struct slow_call *c = inner->data;
    (void)why;

    unsigned delay_ms = strcmp(inner->method, "GET") == 0 ? 0 : c->http->write_ms;
    if (slow_matches(c, c->http->delayed))
        delay_ms += c->http->delayed_ms;
    if (c->failure == 0)
        c->failure = status;
    loop_timer_start(slow_loop(c), &c->end, c->failure == 0 ? delay_ms : 0);
}

static void slow_send(struct timer *t)
{
    struct slow_call *c = container_of(t, struct slow_call, send);
    if (slow_matches(c, c->http->refused)) {
        c->inner.http_status = 500;
        loop_timer_start(slow_loop(c), &c->end, 0);
    } else if (!slow_matches(c, c->http->frozen)) {
        direct_http_start(&c->http->direct, &c->inner);
    }
}

static void slow_start(void *impl, struct http_call *outer)
{
    struct slow_call *c = outer->impl = NEW(struct slow_call);
    *c = (struct slow_call){.http = impl, .outer = outer, .line = mem_printf("%s %s", outer->method, outer->url)};
    c->inner = (struct http_call){.method = outer->method,
                                  .url = outer->url,
                                  .headers = outer->headers,
                                  .header_count = outer->header_count,
                                  .body = outer->body,
                                  .on_data = outer->on_data == NULL ? NULL : slow_data,
                                  .done = slow_done,
                                  .data = c};
    c->http->count += slow_matches(c, c->http->counted);

    timer_init(&c->send, slow_send);
    timer_init(&c->limit, slow_expire);
    timer_init(&c->end, slow_end);
    loop_timer_start(slow_loop(c), &c->send, slow_matches(c, c->http->held) ? c->http->held_ms : 0);
    loop_timer_start(slow_loop(c), &c->limit, outer->timeout_ms != 0 ? outer->timeout_ms : outer->silence_ms);
}

static void slow_cancel(void *impl, struct http_call *outer)
{
    (void)impl;
    slow_fail(outer->impl, ERR_CANCELED);
}

static void slow_http_init(struct slow_http *http, struct fixture *f)
{
    static const struct http_client_ops ops = {slow_start, slow_cancel};
    direct_http_init(&http->direct, f);
    f->d.env.http = (struct http_client){&ops, http};
}

#endif

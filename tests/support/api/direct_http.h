/* The HTTP client seam as a direct call of an apiserver's request core. A URL's host is the user who asks, or
 * USER+GROUP. Responses come in a later turn. Included by tests. */
#ifndef TESTS_SUPPORT_API_DIRECT_HTTP_H
#define TESTS_SUPPORT_API_DIRECT_HTTP_H

#include "tests/support/api/api_fixture.h"

struct direct_http {
    struct direct *d;
    struct apiserver *api;
    bool has_timeouts; /* those of the real HTTP clients */

    /* In so many of a thousand cases: a request is refused, an executed one loses its response, a stream is cut. */
    unsigned refuses, swallows, cuts;
    unsigned delay_ms;   /* at most, before a request arrives */
    unsigned latency_ms; /* added to that */
    unsigned write_ms;   /* the delay of every write's response, as with a slow disk */
    const char *lagging; /* ends of paths, separated by spaces, whose streams are held back; NULL: none */
    char standby[16];    /* the group of clients that must only read; empty: none */
    bool standby_lags;   /* a stream of theirs that gets data now stays silent for good, as if its server had died */

    /* Parts of a request's "METHOD URL". NULL matches nothing. */
    const char *held;    /* executed after `held_ms`, unless the client has left, as with a webhook */
    const char *delayed; /* executed at once, but the response takes `delayed_ms` */
    const char *frozen;  /* gets no response, and no further data */
    const char *refused; /* gets 500 */
    const char *counted;
    unsigned held_ms, delayed_ms;
    size_t count, bytes; /* of `counted` requests, and of their responses */
};

struct direct_exchange {
    struct http_exchange x;
    struct http_call *call;
    struct direct_http *http;
    char *line; /* "METHOD URL" */
    struct buf path, query, unsent;
    struct net_peer peer;
    struct timer arrival, flush, response, limit;
    struct deferred begin, end;
    int status;  /* how the server has ended the call */
    int aborted; /* 0, or why the call ends without the server */
    bool begun, over, silent;
};

static struct loop *direct_http_loop(const struct direct_exchange *e) { return &e->http->d->env.loop; }

static bool direct_http_matches(const struct direct_exchange *e, const char *rule)
{
    return rule != NULL && strstr(e->line, rule) != NULL;
}

static bool direct_http_fault(struct direct_http *http, unsigned per_mille)
{
    return per_mille > 0 && random_below(&http->d->env.random, 1000) < per_mille;
}

static bool direct_http_is_standby(const struct direct_exchange *e)
{
    return e->peer.organization_count > 0 && strcmp(e->peer.organizations[0], e->http->standby) == 0;
}

static void direct_http_finish(struct direct_exchange *e, int status)
{
    unsigned delay_ms = strcmp(e->call->method, "GET") == 0 ? 0 : e->http->write_ms;
    if (direct_http_matches(e, e->http->delayed))
        delay_ms += e->http->delayed_ms;

    e->over = true;
    e->status = status;
    if (delay_ms > 0 && status == 0 && e->aborted == 0)
        loop_timer_start(direct_http_loop(e), &e->response, delay_ms);
    else
        loop_defer(direct_http_loop(e), &e->end);
}

static void direct_http_abort(struct direct_exchange *e, int status)
{
    e->aborted = status;
    loop_defer(direct_http_loop(e), &e->end);
}

static void direct_http_release(struct timer *t)
{
    struct direct_exchange *e = container_of(t, struct direct_exchange, response);
    loop_defer(direct_http_loop(e), &e->end);
}

static void direct_http_expire(struct timer *t)
{
    direct_http_abort(container_of(t, struct direct_exchange, limit), ERR_TIMEOUT);
}

static void direct_http_free(struct direct_exchange *e)
{
    struct timer *const timers[] = {&e->arrival, &e->flush, &e->response, &e->limit};
    for (size_t i = 0; i < ARRAY_LEN(timers); i++)
        loop_timer_stop(direct_http_loop(e), timers[i]);
    loop_undefer(direct_http_loop(e), &e->begin);

    buf_release(&e->unsent);
    buf_release(&e->path);
    buf_release(&e->query);
    mem_free(e->line);
    mem_free(e);
}

static void direct_http_end(struct deferred *turn)
{
    struct direct_exchange *e = container_of(turn, struct direct_exchange, end);
    struct http_call *call = e->call;
    struct err why = {0};
    const int status = e->aborted != 0 ? e->aborted : e->status;
    if (status == 0 && direct_http_matches(e, e->http->frozen))
        return;
    if (!e->over && e->begun) {
        if (e->x.gone == NULL)
            return; /* the core responds first */
        e->x.gone(&e->x);
    }

    if (direct_http_matches(e, e->http->counted))
        e->http->bytes += call->response.size;
    direct_http_free(e);
    call->impl = NULL;
    if (status != 0)
        (void)err_set(&why, status, "ended");
    call->done(call, status, &why);
}

static void direct_http_data(struct direct_exchange *e, struct slice bytes)
{
    if (e->aborted != 0)
        return;

    if (e->call->on_data == NULL) {
        buf_append_slice(&e->call->response, bytes);
    } else if (!direct_http_matches(e, e->http->frozen)) {
        if (e->http->has_timeouts)
            loop_timer_start(direct_http_loop(e), &e->limit, e->call->silence_ms);
        e->call->on_data(e->call, bytes);
    }
}

static void direct_http_respond(struct http_exchange *x, int status, const struct http_header *h, size_t n,
                                struct slice body, struct bytes *shared)
{
    struct direct_exchange *e = container_of(x, struct direct_exchange, x);
    (void)h, (void)n, (void)shared;
    e->call->http_status = status;
    if (direct_http_fault(e->http, e->http->swallows)) {
        direct_http_finish(e, ERR_EOF);
        return;
    }
    direct_http_data(e, body);
    direct_http_finish(e, 0);
}

static void direct_http_begin(struct http_exchange *x, int status, const struct http_header *h, size_t n)
{
    (void)h, (void)n;
    container_of(x, struct direct_exchange, x)->call->http_status = status;
}

static bool direct_http_lags(const struct direct_exchange *e)
{
    if (e->http->lagging == NULL || e->call->on_data == NULL)
        return false;
    for (struct slice rest = slice_str(e->http->lagging); rest.size > 0;)
        if (slice_has_suffix(buf_slice(&e->path), slice_cut(&rest, ' ')))
            return true;
    return false;
}

static void direct_http_flush(struct timer *t)
{
    struct direct_exchange *e = container_of(t, struct direct_exchange, flush);
    if (direct_http_lags(e)) {
        loop_timer_start(direct_http_loop(e), t, 10);
    } else if (e->unsent.size > 0) {
        direct_http_data(e, buf_slice(&e->unsent));
        buf_reset(&e->unsent);
    }
}

static void direct_http_write(struct http_exchange *x, struct bytes *chunk)
{
    struct direct_exchange *e = container_of(x, struct direct_exchange, x);
    e->silent |= e->http->standby_lags && e->call->on_data != NULL && direct_http_is_standby(e);
    if (!e->silent)
        buf_append_slice(&e->unsent, bytes_slice(chunk));
    direct_http_flush(&e->flush);
    if (e->aborted == 0 && direct_http_fault(e->http, e->http->cuts))
        direct_http_abort(e, ERR_EOF);
}

static void direct_http_ended(struct http_exchange *x, bool clean)
{
    direct_http_finish(container_of(x, struct direct_exchange, x), clean ? 0 : ERR_EOF);
}

static const struct http_exchange_ops direct_exchange_ops = {
    .respond = direct_http_respond, .begin = direct_http_begin, .write = direct_http_write, .end = direct_http_ended};

static void direct_http_hand(struct deferred *turn)
{
    struct direct_exchange *e = container_of(turn, struct direct_exchange, begin);
    e->begun = true;
    e->x.ops = &direct_exchange_ops;
    e->x.request = (struct http_request){.method = slice_str(e->call->method),
                                         .path = buf_slice(&e->path),
                                         .query = buf_slice(&e->query),
                                         .headers = e->call->headers,
                                         .header_count = e->call->header_count,
                                         .body = e->call->body,
                                         .peer = &e->peer};
    api_handle(e->http->api, &e->x);
}

static void direct_http_arrive(struct timer *t)
{
    struct direct_exchange *e = container_of(t, struct direct_exchange, arrival);
    if (direct_http_fault(e->http, e->http->refuses)) {
        direct_http_finish(e, ERR_CONNECT);
    } else if (direct_http_matches(e, e->http->refused)) {
        e->call->http_status = 500;
        direct_http_finish(e, 0);
    } else if (!direct_http_matches(e, e->http->frozen)) {
        loop_defer(direct_http_loop(e), &e->begin);
    }
}

static void direct_http_send(struct direct_exchange *e)
{
    struct direct_http *http = e->http;
    http->count += direct_http_matches(e, http->counted);
    if (http->has_timeouts)
        loop_timer_start(direct_http_loop(e), &e->limit,
                         e->call->timeout_ms != 0 ? e->call->timeout_ms : e->call->silence_ms);

    const unsigned wait_ms = http->latency_ms + (direct_http_matches(e, http->held) ? http->held_ms : 0);
    if (wait_ms + http->delay_ms > 0)
        loop_timer_start(direct_http_loop(e), &e->arrival,
                         wait_ms + random_below(&http->d->env.random, http->delay_ms + 1));
    else
        direct_http_arrive(&e->arrival);
}

static void direct_http_start(void *impl, struct http_call *call)
{
    struct direct_exchange *e = NEW(struct direct_exchange);
    struct slice rest = slice_str(strstr(call->url, "//") + 2), user = slice_cut(&rest, '/');
    rest = slice_of(rest.data - 1, rest.size + 1);
    struct slice group = user;
    user = slice_cut(&group, '+');
    e->peer.organization_count = group.size > 0;
    if (group.size > 0)
        memcpy(e->peer.organizations[0], group.data, MIN(group.size, sizeof e->peer.organizations[0] - 1));
    memcpy(e->peer.common_name, user.data, MIN(user.size, sizeof e->peer.common_name - 1));
    e->http = impl;
    e->call = call;
    e->line = mem_printf("%s %s", call->method, call->url);
    if (direct_http_is_standby(e) && strcmp(call->method, "GET") != 0)
        fail_msg("a standby sends %s %s", call->method, call->url);
    call->impl = e;
    call->http_status = 0;
    assert_ok(http_percent_decode(slice_cut(&rest, '?'), false, &e->path));
    buf_append_slice(&e->query, rest);
    deferred_init(&e->begin, direct_http_hand);
    deferred_init(&e->end, direct_http_end);
    timer_init(&e->arrival, direct_http_arrive);
    timer_init(&e->flush, direct_http_flush);
    timer_init(&e->response, direct_http_release);
    timer_init(&e->limit, direct_http_expire);
    direct_http_send(e);
}

static void direct_http_cancel(UNUSED void *impl, struct http_call *call)
{
    if (call->impl != NULL)
        direct_http_abort(call->impl, ERR_CANCELED);
}

static const struct http_client_ops direct_http_ops = {direct_http_start, direct_http_cancel};

static void direct_http_init(struct direct_http *http, struct fixture *f)
{
    *http = (struct direct_http){.d = &f->d, .api = f->api};
    f->d.env.http = (struct http_client){&direct_http_ops, http};
}

#endif

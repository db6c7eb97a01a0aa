/* Servers that a test plays itself: every call of env.http is answered by one function, a turn later. */
#ifndef TESTS_SUPPORT_API_FAKE_HTTP_H
#define TESTS_SUPPORT_API_FAKE_HTTP_H

#include "common/env/http_client.h"
#include "common/env/loop.h"
#include "common/mem.h"

struct fake_http {
    struct loop *loop;
    /* The status of HTTP, or an ERR_* when there is none; the body goes to `out`. */
    int (*answer)(void *arg, const struct http_call *c, struct buf *out);
    void *arg;
    size_t calls;
};

struct fake_call {
    struct deferred run;
    struct fake_http *http;
    struct http_call *call;
    bool canceled;
};

static void fake_run(struct deferred *d)
{
    struct fake_call *f = container_of(d, struct fake_call, run);
    struct http_call *c = f->call;
    struct err why;
    int status = f->canceled ? ERR_CANCELED : f->http->answer(f->http->arg, c, &c->response);
    mem_free(f);
    c->impl = NULL;
    c->http_status = status > 0 ? status : 0;
    if (status < 0)
        err_set(&why, status, "%s %s: %s", c->method, c->url, err_text(status));
    c->done(c, status < 0 ? status : 0, status < 0 ? &why : NULL);
}

static void fake_start(void *impl, struct http_call *c)
{
    struct fake_http *h = impl;
    struct fake_call *f = NEW(struct fake_call);
    *f = (struct fake_call){.http = h, .call = c};
    deferred_init(&f->run, fake_run);
    c->impl = f;
    h->calls++;
    loop_defer(h->loop, &f->run);
}

static void fake_cancel(void *impl, struct http_call *c)
{
    (void)impl;
    ((struct fake_call *)c->impl)->canceled = true;
}

static const struct http_client_ops fake_http_ops = {fake_start, fake_cancel};

#endif

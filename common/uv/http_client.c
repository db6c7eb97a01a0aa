#include "common/base.h"

#include "common/http/http2/calls.h"
#include "common/uv/http_redirect.h"
#include "common/http/http_target.h"
#include "common/mem.h"
#include "common/uv/uv_env.h"
#include "common/uv/http_pool.h"

struct uv_http {
    struct http_pool *pool;
    struct http2_calls *shared;
    struct http_redirects redirects;
};

/* Its server speaks HTTP/1.1 alone. */
static void start_alone(void *arg, struct http_call *c) { http_pool_start(((struct uv_http *)arg)->pool, c); }

static void start(void *impl, struct http_call *c)
{
    struct uv_http *h = impl;
    c->used_http2 = false;
    if (c->external) {
        http_redirects_start(&h->redirects, c);
        return;
    }
    /* An invalid request goes to the HTTP/1.1 client, which refuses it. */
    if (!c->shares || !http_request_is_sendable(slice_str(c->url), c->headers, c->header_count) ||
        !http_pool_host_is_ip(c) || !http2_calls_start(h->shared, c))
        http_pool_start(h->pool, c);
}

static void cancel(void *impl, struct http_call *c)
{
    (void)impl;
    if (c->external)
        http_redirects_cancel(c);
    else if (c->shared)
        http2_calls_cancel(c);
    else
        http_pool_cancel(c);
}

static void http_close(void *seam)
{
    struct uv_http *h = seam;
    http2_calls_free(h->shared);
    http_pool_free(h->pool);
    http_redirects_release(&h->redirects);
    mem_free(h);
}

void uv_env_add_http(struct uv_env *uv)
{
    static const struct http_client_ops ops = {start, cancel};
    struct uv_http *h = NEW(struct uv_http);
    struct env *env = uv_env_env(uv);
    env->http = (struct http_client){&ops, h};
    h->pool = http_pool_new(uv);
    h->redirects = (struct http_redirects){.env = env, .pool = h->pool};
    list_init(&h->redirects.calls);
    h->shared = http2_calls_new(env, start_alone, h);
    uv_env_add(uv, http_close, h);
}

/* Follows redirects; see http_redirect.h. */
#include "common/base.h"

#include "common/uv/http_redirect.h"
#include "common/http/http_route.h"
#include "common/mem.h"
#include "common/uv/http_pool.h"

struct redirected {
    struct http_redirects *all;
    struct list link;
    struct http_call *caller, hop;
    struct http_header *headers;
    struct buf url, location;
    uint64_t deadline_ms;
    unsigned count;
};

static void redirected_free(struct redirected *r)
{
    list_remove(&r->link);
    buf_release(&r->hop.response);
    buf_release(&r->hop.content_type);
    buf_release(&r->url);
    buf_release(&r->location);
    mem_free(r->headers);
    mem_free(r);
}

static void drop_header(struct redirected *r, const char *name)
{
    size_t kept = 0;
    for (size_t i = 0; i < r->hop.header_count; i++)
        if (!http_header_is(&r->headers[i], name))
            r->headers[kept++] = r->headers[i];
    r->hop.header_count = kept;
}

/* Points the call at the Location. Returns NULL, or why it is not followed. */
static const char *redirect(struct redirected *r)
{
    struct http_target from, to;
    struct buf url = {0};
    const uint64_t now_ms = clock_monotonic_ms(&r->all->env->clock);
    if (++r->count == HTTP_REDIRECTS_MAX)
        return "stopped after 10 redirects";
    (void)http_target_parse(r->hop.url, &from); /* it was sent */
    http_route_resolve(&from, buf_slice(&r->location), &url);
    if (!http_target_parse(url.data, &to) || (from.secure && !to.secure)) {
        buf_release(&url);
        return "redirect to an invalid or insecure URL";
    }
    if (strcmp(from.host, to.host) != 0 || from.port != to.port) {
        r->hop.address = NULL;
        drop_header(r, "Authorization");
        drop_header(r, "Host");
    }
    if (r->hop.http_status < 307) {
        r->hop.method = "GET";
        r->hop.body = (struct slice){0};
        drop_header(r, "Content-Type");
    }
    if (r->hop.timeout_ms != 0)
        r->hop.timeout_ms = now_ms < r->deadline_ms ? (unsigned)(r->deadline_ms - now_ms) : 1;
    buf_release(&r->url);
    r->url = url;
    r->hop.url = url.data;
    buf_reset(&r->hop.response);
    return NULL;
}

static void hop_done(struct http_call *hop, int status, const struct err *why)
{
    struct redirected *r = container_of(hop, struct redirected, hop);
    struct http_call *c = r->caller;
    const int code = hop->http_status;
    struct err refused;
    if (status == 0 && r->location.size > 0 && ((code >= 301 && code <= 303) || code == 307 || code == 308)) {
        const char *reason = redirect(r);
        if (reason == NULL) {
            http_pool_start(r->all->pool, hop);
            return;
        }
        status = err_set(&refused, ERR_IO, "%s %s: %s", c->method, c->url, reason);
        why = &refused;
    }
    buf_release(&c->response);
    buf_release(&c->content_type);
    c->response = hop->response;
    c->content_type = hop->content_type;
    c->http_status = code;
    c->impl = NULL;
    hop->response = hop->content_type = (struct buf){0};
    redirected_free(r);
    c->done(c, status, why);
}

void http_redirects_start(struct http_redirects *all, struct http_call *c)
{
    ASSERT(c->on_data == NULL);
    struct redirected *r = NEW(struct redirected);
    r->all = all;
    r->caller = c;
    r->deadline_ms = clock_monotonic_ms(&all->env->clock) + c->timeout_ms;
    r->headers = mem_alloc((c->header_count + 1) * sizeof *r->headers);
    for (size_t i = 0; i < c->header_count; i++)
        r->headers[i] = c->headers[i];
    r->hop = *c;
    r->hop.headers = r->headers;
    r->hop.response = r->hop.content_type = (struct buf){0};
    r->hop.location = &r->location;
    r->hop.done = hop_done;
    c->impl = r;
    c->http_status = 0;
    list_push_back(&all->calls, &r->link);
    http_pool_start(all->pool, &r->hop);
}

void http_redirects_cancel(struct http_call *c)
{
    struct redirected *r = c->impl;
    if (r != NULL)
        http_pool_cancel(&r->hop);
}

void http_redirects_release(struct http_redirects *all)
{
    LIST_FOR_EACH(node, &all->calls)
    redirected_free(container_of(node, struct redirected, link));
}

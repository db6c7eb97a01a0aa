/* Follows the redirects of calls with `external` set, as Go's client does: 307 and 308 repeat the request, and 301, 302
 * and 303 turn it into a GET. Unlike Go, it never goes from HTTPS to HTTP. http_client.c calls it. */
#ifndef COMMON_UV_HTTP_REDIRECT_H
#define COMMON_UV_HTTP_REDIRECT_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/list.h"

#define HTTP_REDIRECTS_MAX 10

struct http_pool;

struct http_redirects {
    struct env *env;
    struct http_pool *pool;
    struct list calls; /* initialised by the caller */
};

void http_redirects_start(struct http_redirects *all, struct http_call *c);
void http_redirects_cancel(struct http_call *c);
void http_redirects_release(struct http_redirects *all); /* after the connections are freed; no callback runs */

#endif

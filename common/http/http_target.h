/* Where a URL leads, as a client needs it (RFC 3986 section 3). Pure. */
#ifndef COMMON_HTTP_HTTP_TARGET_H
#define COMMON_HTTP_HTTP_TARGET_H

#include "common/base.h"
#include "common/env/http.h"

#define HTTP_HOST_MAX 256 /* a name of DNS has 253 */

struct http_target {
    bool secure;
    struct slice user;        /* "name:password" before the host, encoded; empty: none */
    struct slice authority;   /* host and port as they stand there */
    struct slice path;        /* with the query; may be empty, or begin with '?' */
    char host[HTTP_HOST_MAX]; /* without brackets; what the server's certificate has to carry */
    uint16_t port;
};

/* False: it is none of http or https, or has no host, or no port that there can be. `ret` borrows of it. */
bool http_target_parse(const char *url, struct http_target *ret);

/* False if the target or a header name has a space or a control character, or a header value has a control character
 * other than a tab. Such text could add headers or a second request, so no client sends it. */
bool http_request_is_sendable(struct slice target, const struct http_header *headers, size_t count);

#endif

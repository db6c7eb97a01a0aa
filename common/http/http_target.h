/* Splits a URL into the parts that an HTTP client needs (RFC 3986, section 3). Pure. */
#ifndef COMMON_HTTP_HTTP_TARGET_H
#define COMMON_HTTP_HTTP_TARGET_H

#include "common/base.h"
#include "common/env/http.h"

#define HTTP_HOST_MAX 256 /* a DNS name has at most 253 */

struct http_target {
    bool secure;
    struct slice user;        /* "name:password" before the host, encoded; empty: none */
    struct slice authority;   /* host and port as written */
    struct slice path;        /* with the query; may be empty, or begin with '?' */
    char host[HTTP_HOST_MAX]; /* without brackets; must be in the server's certificate */
    uint16_t port;
};

/* False if the scheme is not http or https, the host is missing or the port is invalid. `ret` borrows from `url`. */
bool http_target_parse(const char *url, struct http_target *ret);

/* False if the target or a header name has a space or a control character, or a header value has a control character
 * other than a tab. Such text could add headers or a second request, so no client sends it. */
bool http_request_is_sendable(struct slice target, const struct http_header *headers, size_t count);

#endif

/* Decides whether a call to an external server uses a proxy, and where a redirect points. The rules are those of Go's
 * net/http. The HTTP client calls it. Pure. */
#ifndef COMMON_HTTP_HTTP_ROUTE_H
#define COMMON_HTTP_HTTP_ROUTE_H

#include "common/base.h"
#include "common/buf.h"
#include "common/http/http_target.h"

/* True if the target is reached without a proxy: it is a loopback address or matches an entry of `no_proxy`. Entries
 * are separated by commas: "*", an address, a CIDR, "example.com" (with its subdomains), ".example.com" or
 * "*.example.com" (subdomains only). All but the CIDR may have a port. */
bool http_route_is_direct(const struct http_target *t, struct slice no_proxy);

/* Appends the URL that a Location header refers to, in a response to a request for `from` (RFC 3986, section 5.2). */
void http_route_resolve(const struct http_target *from, struct slice location, struct buf *out);

#endif

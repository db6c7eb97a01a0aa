/* The headers of a request and of an answer that pass through a proxy (RFC 9110 section 7.6). Pure. */
#ifndef APISERVER_PROXY_HEADERS_H
#define APISERVER_PROXY_HEADERS_H

#include "apiserver/auth/authn/front_proxy.h"
#include "apiserver/auth/authz/authz.h"
#include "apiserver/fields/limits.h"
#include "common/base.h"
#include "common/buf.h"
#include "common/env/http.h"

/* Describes the connection it came over and not what is in it; `all` are the message's headers: Connection may name
 * more. */
bool proxy_is_hop(const struct http_header *h, const struct http_header *all, size_t count);

/* Those of `q` that its target may see: neither hops nor who asked with which credentials, nor what the proxy sets
 * itself. `front` may be NULL. False: the others exceed PROXY_HEADERS_MAX or PROXY_HEADER_BYTES_MAX. */
bool proxy_request_headers(const struct http_request *q, const struct front_proxy *front,
                           struct http_header ret[PROXY_HEADERS_MAX], size_t *ret_count);

size_t proxy_user_header_count(const struct user *u); /* that proxy_add_user needs at most */

/* Says who asks as a front proxy does, in X-Remote-User, X-Remote-Group and X-Remote-Extra-…, instead of whatever stands there:
 * `headers` has room for `max`. Texts are the user's, or live in `d`. False: it does not fit, or could end a line. */
bool proxy_add_user(const struct user *u, struct json_doc *d, struct http_header *headers, size_t max, size_t *count);

/* Encodes what may not stand in a request line and leaves what divides a path or a query. */
void proxy_encode_path(struct slice decoded, struct buf *out);
void proxy_encode_query(struct slice raw, struct buf *out);

#endif

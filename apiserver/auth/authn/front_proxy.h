/* Front proxies (--requestheader-*) authenticate a user and pass the identity in headers. credentials.c calls this.
 * Pure. */
#ifndef APISERVER_FRONT_PROXY_H
#define APISERVER_FRONT_PROXY_H

#include "apiserver/auth/authz/authz.h"
#include "common/base.h"
#include "common/err.h"
#include "common/env/http.h"

/* Comma-separated lists, as on the command line; NULL: empty. */
struct front_proxy {
    const char *allowed_names; /* common names; empty: any certificate that the CA signed */
    const char *user_headers, *group_headers, *extra_prefixes, *uid_headers;
};

/* Aggregated servers receive the list, and get the uid in X-Remote-Uid. So a list must contain that name. */
bool front_proxy_uid_headers_fit(const struct front_proxy *p);

bool front_proxy_names_user(const struct front_proxy *p, struct slice header); /* it is in one of the four lists */

/* The user in the headers. Its strings borrow from the request or are allocated in `d`. ERR_NOT_FOUND: the peer is
 * not a proxy, or names no user. ERR_UNAUTHORIZED: the proxy is not allowed. */
int front_proxy_user(const struct front_proxy *p, const struct http_request *q, struct json_doc *d, struct user *ret,
                     struct err *reterr);

#endif

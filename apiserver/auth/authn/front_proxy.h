/* --requestheader-*: servers in front of this one that have found out who asks, and say so in headers. Pure. */
#ifndef APISERVER_FRONT_PROXY_H
#define APISERVER_FRONT_PROXY_H

#include "apiserver/auth/authz/authz.h"
#include "common/base.h"
#include "common/err.h"
#include "common/env/http.h"

/* Lists with commas, as on the command line; NULL: empty. */
struct front_proxy {
    const char *allowed_names; /* of certificates; empty: any that their authority signed */
    const char *user_headers, *group_headers, *extra_prefixes;
};

/* Whom the proxy speaks for; texts are of the request, or live in `d`. ERR_NOT_FOUND: it is no proxy, or names nobody.
 * ERR_UNAUTHORIZED: it may not. */
int front_proxy_user(const struct front_proxy *p, const struct http_request *q, struct json_doc *d, struct user *ret,
                     struct err *reterr);

#endif

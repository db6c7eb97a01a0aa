/* Who a bearer token stands for, and the tokens of service accounts. */
#ifndef APISERVER_AUTHN_H
#define APISERVER_AUTHN_H

#include "apiserver/auth/authz/authz.h"
#include "common/base.h"
#include "common/err.h"
#include "common/encoding/json.h"

struct api_request;

#define ACCOUNT_PREFIX "system:serviceaccount:"

/* As authn_token (auth/auth.h), for ServiceAccount tokens only. */
int account_token(struct api_request *r, struct slice token, const struct json *audiences, struct user *ret,
                  struct err *reterr);

/* r->user becomes whom the request wants to act as, if it may. The failure is set. */
int impersonate(struct api_request *r);

#endif

/* Verifies ServiceAccount tokens for credentials.c, and handles impersonation for core.c. */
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

/* Replaces r->user with the impersonated user, if that is permitted. Sets the failure. */
int impersonate(struct api_request *r);

/* Those of the `wanted` audiences for which a token is valid, given its `own`. Both default to this API server. */
struct json *authn_common_audiences(struct api_request *r, const struct json *own, const struct json *wanted);

#endif

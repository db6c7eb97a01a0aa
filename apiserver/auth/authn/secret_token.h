/* Tokens that live in Secrets of type kubernetes.io/service-account-token: they have no end of their own, and hold as
 * long as the Secret has them and the account is there. */
#ifndef APISERVER_SECRET_TOKEN_H
#define APISERVER_SECRET_TOKEN_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"
#include "common/encoding/json.h"

struct api_request;

#define SECRET_TOKEN_ISSUER "kubernetes/serviceaccount" /* of these tokens alone */

/* Appends the token that belongs into `secret`, and returns true, when the secret is one for a token, has none, and
 * names an account that is there by its name and uid. */
bool secret_token_make(struct api_request *r, const struct json *secret, struct buf *ret_token);

/* What the claims of a `token` that this apiserver signed say of its account: in *ret as other tokens have it under
 * "kubernetes.io". ERR_UNAUTHORIZED with the reason. */
int secret_token_check(struct api_request *r, struct slice token, const struct json *claims, struct json **ret,
                       struct err *reterr);

#endif

/* Tokens in Secrets of type kubernetes.io/service-account-token. They do not expire: one is valid while its Secret
 * contains it and is not labelled as invalid, and its ServiceAccount exists. The write path creates them, and authn.c
 * verifies them. */
#ifndef APISERVER_SECRET_TOKEN_H
#define APISERVER_SECRET_TOKEN_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"
#include "common/encoding/json.h"

struct api_request;

#define SECRET_TOKEN_ISSUER "kubernetes/serviceaccount" /* used only by these tokens */

/* Appends a new token and returns true if `secret` has that type, has no token, and names an existing ServiceAccount
 * by name and UID. */
bool secret_token_make(struct api_request *r, const struct json *secret, struct buf *ret_token);

/* Checks the claims of a `token` that this apiserver signed. *ret gets its ServiceAccount in the form of the claim
 * "kubernetes.io", with secret.isListed if the ServiceAccount names the Secret. ERR_UNAUTHORIZED with the reason. */
int secret_token_check(struct api_request *r, struct slice token, const struct json *claims, struct json **ret,
                       struct err *reterr);

#endif

/* Who a bearer token stands for, and the tokens of service accounts. */
#ifndef APISERVER_AUTHN_H
#define APISERVER_AUTHN_H

#include "apiserver/auth/authz/authz.h"
#include "common/base.h"
#include "common/err.h"
#include "common/encoding/json.h"

struct api_request;

/* The user of a token of any sort, borrowing from r->doc. `audiences` (may be NULL): it must be for one of them, else
 * for this apiserver. ERR_UNAUTHORIZED with the reason. */
int authn_token(struct api_request *r, struct slice token, const struct json *audiences, struct user *ret,
                struct err *reterr);

/* The same for tokens of service accounts alone. */
int account_token(struct api_request *r, struct slice token, const struct json *audiences, struct user *ret,
                  struct err *reterr);

/* Fills r->user: whom a front proxy names, the client certificate, the Authorization header, or anonymous.
 * ERR_UNAUTHORIZED is set in the failure: a credential that does not hold is never taken for none. */
int authn_request(struct api_request *r);
/* r->user becomes whom the request wants to act as, if it may. The failure is set. */
int impersonate(struct api_request *r);

/* POST serviceaccounts/NAME/token */
void token_begin(struct api_request *r);

#endif

/* Authenticates a request for core.c and for TokenReviews, and checks writes of RBAC objects for escalation. */
#ifndef APISERVER_AUTH_AUTH_H
#define APISERVER_AUTH_AUTH_H

#include "apiserver/fields/user.h"
#include "common/err.h"

struct api_request;

/* Fills r->user from a front proxy's headers, the client certificate or the Authorization header, or as anonymous.
 * An invalid credential sets ERR_UNAUTHORIZED in the failure and never falls back to anonymous. */
int authn_request(struct api_request *r);
/* Call this once a failure of authn_request is final. The response does not tell why a token is invalid. */
void authn_log_rejection(struct api_request *r);
/* The user of a token of any type; borrows from r->doc. The token must be for one of `audiences`, or with NULL for this
 * API server. ERR_UNAUTHORIZED with the reason. */
int authn_token(struct api_request *r, struct slice token, const struct json *audiences, struct user *ret,
                struct err *reterr);

/* 0, or ERR_FORBIDDEN if a role or binding would grant a permission that the user does not have. */
int escalation_check(struct api_request *r, const struct json *object, const struct json *old);
/* True if an update changes only owners and finalizers. The garbage collector needs no special right for that. */
bool only_collects_garbage(struct json_doc *d, const struct json *object, const struct json *old);

#endif

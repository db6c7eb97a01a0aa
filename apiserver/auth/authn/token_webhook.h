/* --authentication-token-webhook-config-file: a TokenReview is made of a token that nobody here knows, and its status
 * is read. */
#ifndef APISERVER_TOKEN_WEBHOOK_H
#define APISERVER_TOKEN_WEBHOOK_H

#include "apiserver/auth/authz/authz.h"
#include "common/base.h"
#include "common/err.h"

struct webhook;

/* `version`: "v1" or "v1beta1" of authentication.k8s.io; `audience`: this apiserver's. */
void token_review_make(const char *version, struct slice token, const char *audience, struct buf *out);
/* Whom a review that came back names; texts live in `d`. ERR_NOT_FOUND: it does not know the token. ERR_UNAUTHORIZED:
 * it says why, or the token is for others. */
int token_review_read(struct slice answer, const char *audience, struct json_doc *d, struct user *ret,
                      struct err *reterr);

/* Also ERR_UNAUTHORIZED with asked->missing set. */
int token_webhook(struct webhook *w, const char *version, struct slice token, const char *audience, struct asked *asked,
                  struct json_doc *d, struct user *ret, struct err *reterr);

#endif

/* The authentication webhook (--authentication-token-webhook-config-file). credentials.c sends it a TokenReview for
 * a token that no other authenticator recognizes. */
#ifndef APISERVER_TOKEN_WEBHOOK_H
#define APISERVER_TOKEN_WEBHOOK_H

#include "apiserver/auth/authz/authz.h"
#include "common/base.h"
#include "common/err.h"

struct webhook;

struct token_audiences {
    const char *own;           /* this apiserver's, with commas */
    const struct json *wanted; /* those of a client's TokenReview; NULL or empty: our own */
};

/* `version`: "v1" or "v1beta1" of authentication.k8s.io. */
void token_review_make(const char *version, struct slice token, struct token_audiences audiences, struct buf *out);
/* The user in a returned review; its strings are allocated in `d`. ERR_NOT_FOUND: the webhook does not know the
 * token. ERR_UNAUTHORIZED: it returned an error, or the token is for another audience. */
int token_review_read(struct slice answer, struct token_audiences audiences, struct json_doc *d, struct user *ret,
                      struct err *reterr);

/* Also ERR_UNAUTHORIZED with asked->missing set. */
int token_webhook(struct webhook *w, const char *version, struct slice token, struct token_audiences audiences,
                  struct pending_webhooks *asked, struct json_doc *d, struct user *ret, struct err *reterr);

#endif

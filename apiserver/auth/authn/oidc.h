/* One external issuer of OpenID Connect tokens: its keys are fetched at the start, again now and then, and when a token
 * names a key that is not among them. Nobody waits for that on the loop (asked.h). */
#ifndef APISERVER_OIDC_H
#define APISERVER_OIDC_H

#include "apiserver/auth/authn/oidc_claims.h"
#include "common/base.h"
#include "common/env/env.h"

struct oidc;

#define OIDC_CALL_MS 10000
#define OIDC_AGAIN_MS 10000    /* after a fetch that failed */
#define OIDC_REFRESH_MS 600000 /* so long at most a key counts that the issuer has taken back */
#define OIDC_PAUSE_MS 2000     /* between two fetches that tokens ask for */
#define OIDC_ANSWER_BYTES_MAX (256 * 1024)
#define OIDC_KEYS_MAX 64

/* The issuer is borrowed until it is freed; `idle` is called after oidc_close when nothing is under way any more. */
struct oidc *oidc_new(struct env *env, const struct oidc_issuer *issuer, void (*idle)(void *arg), void *arg);
void oidc_close(struct oidc *o);
bool oidc_open(const struct oidc *o); /* a fetch is under way */
void oidc_free(struct oidc *o);

/* ERR_NOT_FOUND: the token is not of this issuer. ERR_UNAUTHORIZED with the reason, or asked->missing is set. */
int oidc_token(struct oidc *o, struct slice token, struct asked *asked, struct json_doc *d, struct user *ret,
               struct err *reterr);

#endif

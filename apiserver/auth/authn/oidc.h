/* One external OpenID Connect issuer, for credentials.c. Its keys are fetched at startup, periodically, and when a
 * token names an unknown key. A fetch never blocks the event loop (request/pending_webhooks.h). */
#ifndef APISERVER_OIDC_H
#define APISERVER_OIDC_H

#include "apiserver/auth/authn/oidc_claims.h"
#include "common/base.h"
#include "common/env/env.h"

struct metrics;
struct oidc;

#define OIDC_CALL_MS 10000
#define OIDC_AGAIN_MS 10000    /* after a fetch that failed */
#define OIDC_REFRESH_MS 600000 /* the longest time for which a revoked key stays valid */
#define OIDC_PAUSE_MS 2000     /* between two fetches for unknown keys */
#define OIDC_RESPONSE_BYTES_MAX (256 * 1024)
#define OIDC_KEYS_MAX 64

/* Borrows the issuer until oidc_free. After oidc_close, `idle` is called when no fetch is in flight. */
struct oidc *oidc_new(struct env *env, struct metrics *metrics, const struct oidc_issuer *issuer,
                      void (*idle)(void *arg), void *arg);
/* If `old` is for the same server, its keys move to the new `o`. Tokens then stay valid although that server is down. */
void oidc_inherit(struct oidc *o, struct oidc *old);
void oidc_close(struct oidc *o);
bool oidc_open(const struct oidc *o); /* a fetch is in flight */
void oidc_free(struct oidc *o);

/* ERR_NOT_FOUND: the token is from another issuer. ERR_UNAUTHORIZED with the reason, or with asked->missing set. */
int oidc_token(struct oidc *o, struct slice token, struct pending_webhooks *asked, struct json_doc *d, struct user *ret,
               struct err *reterr);

#endif

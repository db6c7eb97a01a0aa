/* What the claims of an OpenID Connect token say about its user, by the settings of its issuer. Pure. */
#ifndef APISERVER_OIDC_CLAIMS_H
#define APISERVER_OIDC_CLAIMS_H

#include "apiserver/auth/authz/authz.h"
#include "common/base.h"
#include "common/err.h"
#include "common/encoding/json.h"

struct tls;

#define OIDC_LIST_MAX 16 /* audiences, required claims */

struct oidc_claim {
    struct slice name, prefix;
};

/* Texts are borrowed. */
struct oidc_issuer {
    const char *url;                       /* as tokens have it under "iss" */
    const char *discovery;                 /* where its configuration is; NULL: below `url` */
    struct tls *tls;                       /* the authority of its server; NULL: who the system trusts */
    const char *algorithms;                /* of its keys, with ','; NULL: all that we know */
    struct slice audiences[OIDC_LIST_MAX]; /* a token is for one of them */
    size_t audience_count;
    struct oidc_claim username, groups, uid; /* groups, uid: an empty name for none */
    struct {
        struct slice name, value;
    } required[OIDC_LIST_MAX];
    size_t required_count;
};

/* Of a token whose signature holds. `ret` borrows from `claims` and `d`. ERR_UNAUTHORIZED with the reason. */
int oidc_user(const struct oidc_issuer *issuer, const struct json *claims, int64_t now_s, struct json_doc *d,
              struct user *ret, struct err *reterr);

#endif

/* Maps the claims of an OpenID Connect token to a user, by the settings of its issuer. oidc.c calls this. Pure. */
#ifndef APISERVER_OIDC_CLAIMS_H
#define APISERVER_OIDC_CLAIMS_H

#include "apiserver/auth/authz/authz.h"
#include "common/base.h"
#include "common/cel/configured.h"
#include "common/err.h"
#include "common/encoding/json.h"

struct tls;

#define OIDC_LIST_MAX 64 /* audiences, required claims */

struct oidc_claim {
    struct slice name, prefix;
    struct cel_configured_list expression; /* at most one, instead of the name */
};

/* Strings are borrowed. */
struct oidc_issuer {
    const char *url;                       /* the claim "iss" */
    const char *discovery;                 /* URL of the discovery document; NULL: derived from `url` */
    struct tls *tls;                       /* the CA of its server; NULL: the system's CAs */
    const char *algorithms;                /* comma-separated; NULL: all supported ones */
    struct slice audiences[OIDC_LIST_MAX]; /* a token must have one of them */
    size_t audience_count;
    struct oidc_claim username, groups, uid; /* groups, uid: an empty name for none */
    struct {
        struct slice name, value;
    } required[OIDC_LIST_MAX];
    size_t required_count;
    struct cel_configured_list extra;                   /* the notes are the keys */
    struct cel_configured_list claim_rules, user_rules; /* the notes are the messages */
};

void oidc_issuer_release(struct oidc_issuer *issuer); /* its CA and its expressions */

bool oidc_is_from(const struct oidc_issuer *issuer, const struct json *claims);

/* Checks the issuer, the times and the audience. ERR_UNAUTHORIZED with the reason. */
int oidc_check_validity(const struct oidc_issuer *issuer, const struct json *claims, int64_t now_s, struct err *reterr);

/* The token's signature must be verified already. `ret` borrows from `claims` and `d`. ERR_UNAUTHORIZED with the
 * reason. */
int oidc_user(const struct oidc_issuer *issuer, const struct json *claims, int64_t now_s, struct json_doc *d,
              struct user *ret, struct err *reterr);

#endif

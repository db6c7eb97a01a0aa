/* Reads Kubernetes' AuthenticationConfiguration (--authentication-config): OIDC issuers with their claim mappings and
 * rules, and anonymous access. settings.c calls this at the start, and servers.c when the file changes. */
#ifndef APISERVER_AUTHENTICATION_CONFIG_H
#define APISERVER_AUTHENTICATION_CONFIG_H

#include "apiserver/auth/authn/oidc_claims.h"
#include "common/base.h"
#include "common/err.h"

#define OIDC_ISSUERS_MAX 64

/* What the file or the equivalent flags say. Zero-initialised is empty. */
struct authentication {
    struct json_doc *doc; /* holds the strings; may be NULL */
    struct oidc_issuer *issuers;
    size_t issuer_count;
    bool has_anonymous, anonymous;           /* the first: it overrides --anonymous-auth */
    const struct json *anonymous_conditions; /* the paths that anonymous requests may have; empty: all */
};

/* ERR_BAD_REQUEST names the field; also the errors of config_file_read. */
int authentication_config_read(const char *file, struct authentication *ret, struct err *reterr);
int authentication_config_parse(struct slice text, struct authentication *ret, struct err *reterr);
void authentication_release(struct authentication *a);

#endif

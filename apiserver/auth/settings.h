/* The authentication and authorization settings, which main.c reads from the flags and the files that they name. */
#ifndef APISERVER_SETTINGS_H
#define APISERVER_SETTINGS_H

#include "apiserver/auth/authentication_config.h"
#include "apiserver/auth/authz/authz.h"
#include "apiserver/auth/remote/endpoint.h"
#include "apiserver/auth/authn/front_proxy.h"
#include "apiserver/auth/authn/oidc.h"
#include "common/base.h"
#include "common/err.h"
#include "common/mem.h"
#include "common/text_file.h"

/* The flags as given; NULL: not given. Borrowed. */
struct auth_flags {
    const char *authorization_config;
    const char *authorization_mode, *authorization_webhook_file, *authorization_webhook_version;
    unsigned authorized_ttl, unauthorized_ttl; /* ms */
    const char *token_file, *proxy_ca;
    struct front_proxy front_proxy;
    const char *token_webhook_file, *token_webhook_version;
    unsigned token_ttl; /* ms */
    const char *oidc_issuer, *oidc_client, *oidc_ca, *oidc_username_claim, *oidc_username_prefix, *oidc_groups_claim,
        *oidc_groups_prefix, *oidc_required, *oidc_algorithms, *authentication_config;
    bool anonymous, bootstrap_tokens;
};

/* A file that is reloaded when it changes. */
struct auth_file {
    const char *path;        /* NULL: none */
    struct file_stamp stamp; /* from before it was read */
};

struct auth_settings {
    struct modes modes; /* at the start, like the next */
    struct authentication authentication;
    struct auth_file authorization_file, authentication_file;

    struct arena memory;       /* memory for the strings below */
    struct token_file *tokens; /* NULL: none */
    bool bootstrap_tokens;
    struct tls *proxies; /* the CA of front proxies; NULL: there are none */
    struct front_proxy front_proxy;
    struct endpoint token_webhook; /* without an URL: none */
    const char *token_webhook_version;
    unsigned token_ms;
    bool anonymous; /* requests without credentials are system:anonymous, unless `authentication` decides that */
};

/* Kubernetes' defaults. */
void auth_flags_default(struct auth_flags *f);
/* ERR_BAD_REQUEST names the flag. An error about a file names the file. */
int auth_settings_read(const struct auth_flags *f, struct auth_settings *ret, struct err *reterr);
void auth_settings_release(struct auth_settings *s);

#endif

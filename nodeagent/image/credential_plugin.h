/* The formats of the kubelet's image credential provider plugins: CredentialProviderConfig, and the request and
 * response of one run. Pure. credential_providers.c runs the plugins. */
#ifndef NODEAGENT_IMAGE_CREDENTIAL_PLUGIN_H
#define NODEAGENT_IMAGE_CREDENTIAL_PLUGIN_H

#include "common/base.h"
#include "common/buf.h"
#include "common/crypto/tls.h"
#include "common/err.h"
#include "common/encoding/json.h"

#define CREDENTIAL_PLUGINS_MAX 64

/* Validates one configuration file, YAML or JSON, and appends its providers to the array `providers` of `d`.
 * ERR_BAD_REQUEST names the field. */
int credential_plugin_config_add(struct json_doc *d, struct slice text, struct json *providers, struct err *reterr);

/* `repository` has no tag or digest: "docker.io/library/nginx". */
bool credential_plugin_matches(const struct json *provider, const char *repository);

/* What a plugin learns of the pod. Everything is NULL or empty for a provider without tokenAttributes. */
struct credential_identity {
    struct slice token;
    struct json *annotations;
    char key[TLS_SHA256_TEXT]; /* responses are shared among the pods that have the same */
};
/* `account` is that of credentials_account. ERR_NOT_FOUND: the provider is not for this pod. ERR_UNAVAILABLE: the
 * ServiceAccount or its token could not be fetched. The result points into `d` and `account`. */
int credential_plugin_identity(const struct json *provider, const struct json *account, struct json_doc *d,
                               struct credential_identity *ret, struct err *reterr);
void credential_plugin_request(const struct json *provider, const char *repository,
                               const struct credential_identity *identity, struct buf *out);

/* The images that a response is valid for, in the order in which the cache is searched. */
enum credential_scope { CREDENTIAL_IMAGE, CREDENTIAL_REGISTRY, CREDENTIAL_GLOBAL, CREDENTIAL_SCOPES };

struct credential_response {
    const struct json *auth; /* image pattern → {username, password} */
    enum credential_scope scope;
    int64_t cache_ms; /* 0: the response is not cached */
};

/* ERR_CORRUPT. The message has no part of `text`, which may hold a password. */
int credential_plugin_response(const struct json *provider, struct slice text, struct json_doc *d,
                               struct credential_response *ret, struct err *reterr);
/* ERR_CORRUPT if the response has the token as a password, and would be cached for other pods of the account. */
int credential_plugin_check_token(const struct json *provider, const struct credential_response *r, struct slice token,
                                  struct err *reterr);

#endif

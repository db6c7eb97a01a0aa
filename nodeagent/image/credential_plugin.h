/* The formats of the kubelet's image credential provider plugins: CredentialProviderConfig, and the request and
 * response of one run. Pure. credential_providers.c runs the plugins. */
#ifndef NODEAGENT_IMAGE_CREDENTIAL_PLUGIN_H
#define NODEAGENT_IMAGE_CREDENTIAL_PLUGIN_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"
#include "common/encoding/json.h"

#define CREDENTIAL_PLUGINS_MAX 64

/* Validates one configuration file, YAML or JSON, and appends its providers to the array `providers` of `d`.
 * ERR_BAD_REQUEST names the field. */
int credential_plugin_config_add(struct json_doc *d, struct slice text, struct json *providers, struct err *reterr);

/* `repository` has no tag or digest: "docker.io/library/nginx". */
bool credential_plugin_matches(const struct json *provider, const char *repository);
void credential_plugin_request(const struct json *provider, const char *repository, struct buf *out);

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

#endif

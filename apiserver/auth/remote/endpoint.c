/* Parses a webhook's kubeconfig file. */
#include "common/base.h"

#include "apiserver/auth/remote/endpoint.h"
#include "common/crypto/tls.h"
#include "common/kube/config_file.h"
#include "common/mem.h"

static const struct config_field cluster_fields[] = {
    {.name = "server"},
    {.name = "certificate-authority"},
    {.name = "certificate-authority-data"},
    {.name = "insecure-skip-tls-verify", .type = CONFIG_BOOL},
    {.name = "disable-compression", .type = CONFIG_BOOL}, /* nothing is compressed */
    {.name = "extensions", .type = CONFIG_OBJECTS},
    {.name = "proxy-url", .type = CONFIG_REFUSED, .why = "set HTTPS_PROXY instead"},
    {.name = "tls-server-name", .type = CONFIG_REFUSED, .why = "the certificate must be for the host in server"},
    {0},
};

#define STATIC_CREDENTIALS "use a client certificate, a token or a password"
static const struct config_field user_fields[] = {
    {.name = "client-certificate"},
    {.name = "client-certificate-data"},
    {.name = "client-key"},
    {.name = "client-key-data"},
    {.name = "token"},
    {.name = "tokenFile"},
    {.name = "username"},
    {.name = "password"},
    {.name = "extensions", .type = CONFIG_OBJECTS},
    {.name = "exec", .type = CONFIG_REFUSED, .why = STATIC_CREDENTIALS},
    {.name = "auth-provider", .type = CONFIG_REFUSED, .why = STATIC_CREDENTIALS},
    {0},
};

int endpoint_user_take(struct kubeconfig_user *u, struct json *user, const char *file, struct err *reterr)
{
    const int code = config_inside(reterr, config_check_fields(user_fields, user, reterr), "user");
    return code != 0 ? code : kubeconfig_user_take(u, user, file, reterr);
}

static int take_tls(struct endpoint *e, const struct json *cluster, const char *file, struct err *reterr)
{
    struct kubeconfig_pem ca = {.path = NULL};
    const bool unverified = json_bool_at(cluster, "insecure-skip-tls-verify", false);
    int code =
        config_inside(reterr, kubeconfig_pem_take(&ca, cluster, "certificate-authority", file, reterr), "cluster");
    if (code == 0 && unverified && ca.path != NULL)
        code = err_set(reterr, ERR_BAD_REQUEST, "cluster.insecure-skip-tls-verify: cannot be combined with a CA");
    if (code == 0 && (ca.path != NULL || e->user.key.path != NULL))
        code = tls_new(&(struct tls_options){.ca_file = ca.path,
                                             .system_authorities = ca.path == NULL && !unverified,
                                             .certificate_file = e->user.certificate.path,
                                             .key_file = e->user.key.path,
                                             .verify = unverified ? TLS_VERIFY_NONE : TLS_VERIFY_PEER},
                       &e->tls, reterr);
    e->unverified = unverified && e->tls == NULL;
    kubeconfig_pem_release(&ca);
    return code;
}

static int take(struct json *root, const char *file, struct endpoint *e, struct err *reterr)
{
    struct kubeconfig_context context;
    if (kubeconfig_select(&(struct kubeconfig_part){root, file}, 1, NULL, &context, reterr) != 0)
        return ERR_BAD_REQUEST;

    struct json *cluster = context.cluster.json, *user = context.user.json;
    const struct slice url = context.server;
    if (!slice_has_prefix(url, SLICE("https://")) && !slice_has_prefix(url, SLICE("http://")))
        return err_set(reterr, ERR_BAD_REQUEST, "the context's cluster has no server URL");
    e->url = mem_slice_dup(url);
    int code = config_inside(reterr, config_check_fields(cluster_fields, cluster, reterr), "cluster");
    code = code != 0 ? code : endpoint_user_take(&e->user, user, file, reterr);
    return code != 0 ? code : take_tls(e, cluster, file, reterr);
}

int endpoint_read(const char *file, struct endpoint *ret, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *root = NULL;
    struct endpoint e = {.url = NULL};
    int code = config_file_read(d, file, &root, reterr);
    if (code == 0 && (code = take(root, file, &e, reterr)) != 0)
        (void)err_wrap(reterr, code, "%s", file); /* returns the same code */
    if (code == 0)
        *ret = e;
    else
        endpoint_release(&e);
    return code;
}

void endpoint_release(struct endpoint *e)
{
    mem_free(e->url);
    kubeconfig_user_release(&e->user);
    tls_unref(e->tls);
    *e = (struct endpoint){.url = NULL};
}

struct http_call endpoint_post(const struct endpoint *e, struct http_header headers[ENDPOINT_HEADERS_MAX],
                               struct slice body)
{
    headers[0] = (struct http_header){SLICE("Content-Type"), SLICE("application/json")};
    headers[1] = (struct http_header){SLICE("Accept"), SLICE("application/json")};
    headers[2] = (struct http_header){SLICE("Authorization"), slice_str(e->user.authorization)};
    return (struct http_call){.method = "POST",
                              .url = e->url,
                              .headers = headers,
                              .header_count = e->user.authorization == NULL ? 2 : 3,
                              .body = body,
                              .tls = e->tls,
                              .unverified = e->unverified,
                              .external = true};
}

/* Parses a webhook's kubeconfig file. */
#include "common/base.h"

#include "apiserver/auth/remote/endpoint.h"
#include "common/crypto/tls.h"
#include "common/encoding/base64.h"
#include "common/kube/config_file.h"
#include "common/kube/fields.h"
#include "common/mem.h"
#include "common/text_file.h"

#include <stdlib.h>
#include <unistd.h>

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

static struct json *named(const struct json *root, const char *list, struct slice name, const char *what)
{
    return json_get(json_find(json_get(root, list), "name", name), what);
}

static char *path_beside(const char *file, struct slice path)
{
    struct json_doc *d = json_doc_new();
    char *whole = mem_strdup(config_path(d, file, path));
    json_doc_free(d);
    return whole;
}

/* The field `name` is a path relative to the kubeconfig's directory. The field `name`-data has the content, and
 * takes precedence. */
static int pem_take(struct endpoint_pem *to, const struct json *object, const char *name, const char *file,
                    struct err *reterr)
{
    char *data = mem_printf("%s-data", name), memory[TEXT_FILE_PATH_MAX];
    const struct slice path = json_string_at(object, name), text = json_string_at(object, data);
    struct buf bytes = {0};
    int code = 0;
    if (text.size > 0 && base64_decode(text, &bytes) != 0)
        code = err_set(reterr, ERR_BAD_REQUEST, "%s: must be base64", data);
    else if (text.size > 0 && (code = text_file_of(buf_slice(&bytes), memory, reterr)) == 0)
        *to = (struct endpoint_pem){mem_strdup(memory), true};
    else if (text.size == 0 && path.size > 0)
        to->path = path_beside(file, path);
    buf_release(&bytes);
    mem_free(data);
    return code;
}

/* The path of an in-memory file ends with its descriptor, which every reload would otherwise leak. */
static void pem_release(struct endpoint_pem *p)
{
    if (p->in_memory)
        (void)close((int)strtol(strrchr(p->path, '/') + 1, NULL, 10)); /* nothing is lost if it fails */
    mem_free(p->path);
    *p = (struct endpoint_pem){.path = NULL};
}

static int take_authorization(struct endpoint_user *u, const struct json *user, const char *file, struct err *reterr)
{
    struct slice token = json_string_at(user, "token");
    const struct slice name = json_string_at(user, "username"), token_file = json_string_at(user, "tokenFile");
    struct buf secret = {0}, text = {0};
    int code = 0;
    if (token_file.size > 0) {
        char *path = path_beside(file, token_file);
        if ((code = text_file_read(path, &secret, reterr)) != 0)
            (void)err_wrap(reterr, code, "tokenFile"); /* returns the same code */
        token = slice_of(secret.data, strcspn(secret.data, "\r\n"));
        mem_free(path);
    }
    if (token.size > 0) {
        buf_printf(&text, "Bearer %.*s", SLICE_ARGS(token));
    } else if (name.size > 0) {
        buf_reset(&secret);
        buf_printf(&secret, "%.*s:%.*s", SLICE_ARGS(name), SLICE_ARGS(json_string_at(user, "password")));
        buf_append_str(&text, "Basic ");
        base64_append(&text, buf_slice(&secret));
    }
    u->authorization = text.size > 0 ? mem_slice_dup(buf_slice(&text)) : NULL;
    buf_release(&secret);
    buf_release(&text);
    return code;
}

int endpoint_user_take(struct endpoint_user *u, struct json *user, const char *file, struct err *reterr)
{
    int code = config_check_fields(user_fields, user, reterr);
    code = code != 0 ? code : pem_take(&u->certificate, user, "client-certificate", file, reterr);
    code = code != 0 ? code : pem_take(&u->key, user, "client-key", file, reterr);
    if (code == 0 && (u->certificate.path == NULL) != (u->key.path == NULL))
        code = err_set(reterr, ERR_BAD_REQUEST, "client-key: a client certificate and its key must be given together");
    code = code != 0 ? code : take_authorization(u, user, file, reterr);
    return config_inside(reterr, code, "user");
}

void endpoint_user_release(struct endpoint_user *u)
{
    pem_release(&u->certificate);
    pem_release(&u->key);
    mem_free(u->authorization);
    u->authorization = NULL;
}

static int take_tls(struct endpoint *e, const struct json *cluster, const char *file, struct err *reterr)
{
    struct endpoint_pem ca = {.path = NULL};
    const bool unverified = json_bool_at(cluster, "insecure-skip-tls-verify", false);
    int code = config_inside(reterr, pem_take(&ca, cluster, "certificate-authority", file, reterr), "cluster");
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
    pem_release(&ca);
    return code;
}

static int take(const struct json *root, const char *file, struct endpoint *e, struct err *reterr)
{
    const struct slice current = json_string_at(root, "current-context");
    const struct json *context = named(root, "contexts", current, "context");
    if (current.size == 0 || context == NULL)
        return err_set(reterr, ERR_BAD_REQUEST, "current-context does not name an existing context");
    struct json *cluster = named(root, "clusters", json_string_at(context, "cluster"), "cluster");
    struct json *user = named(root, "users", json_string_at(context, "user"), "user");
    const struct slice url = json_string_at(cluster, "server");
    if (!slice_has_prefix(url, SLICE("https://")) && !slice_has_prefix(url, SLICE("http://")))
        return err_set(reterr, ERR_BAD_REQUEST, "the context's cluster has no server URL");
    e->url = mem_slice_dup(url);
    int code = config_inside(reterr, config_check_fields(cluster_fields, cluster, reterr), "cluster");
    code = code != 0 ? code : endpoint_user_take(&e->user, user, file, reterr);
    return code != 0 ? code : take_tls(e, cluster, file, reterr);
}

int endpoint_read(const char *file, struct endpoint *ret, struct err *reterr)
{
    struct json_doc *d = json_doc_new();
    struct json *root = NULL;
    struct endpoint e = {.url = NULL};
    int code = config_file_read(d, file, &root, reterr);
    if (code == 0 && (code = take(root, file, &e, reterr)) != 0)
        (void)err_wrap(reterr, code, "%s", file); /* returns the same code */
    if (code == 0)
        *ret = e;
    else
        endpoint_release(&e);
    json_doc_free(d);
    return code;
}

void endpoint_release(struct endpoint *e)
{
    mem_free(e->url);
    endpoint_user_release(&e->user);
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

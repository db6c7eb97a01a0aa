/* Parses a webhook's kubeconfig file. */
#include "common/base.h"

#include "apiserver/auth/remote/endpoint.h"
#include "apiserver/fields/lookup.h"
#include "common/encoding/base64.h"
#include "common/encoding/json.h"
#include "common/mem.h"
#include "common/text_file.h"
#include "common/crypto/tls.h"
#include "common/encoding/yaml.h"

#include <stdio.h>

#define PATH_BYTES_MAX 4096

static const struct json *named(const struct json *root, const char *list, struct slice name, const char *what)
{
    return json_get(json_find(json_get(root, list), "name", name), what);
}

/* Rejects unsupported settings instead of ignoring them. */
static int only(const struct json *object, const char *const *known, const char *file, struct err *reterr)
{
    struct json_iterator i = json_iterate(object);
    while (json_next(&i)) {
        bool found = json_type(i.value) == JSON_NULL;
        for (size_t k = 0; known[k] != NULL && !found; k++)
            found = slice_is(i.key, known[k]);
        if (!found)
            return err_set(reterr, ERR_BAD_REQUEST, "%s: %.*s is not supported", file, SLICE_ARGS(i.key));
    }
    return 0;
}

/* The field `name` is a path relative to the kubeconfig's directory. The field `name`-data has the content, and
 * takes precedence. *ret stays empty if neither is set. */
static int file_of(const struct json *object, const char *name, const char *file, char ret[PATH_BYTES_MAX],
                   struct err *reterr)
{
    char data[64];
    (void)snprintf(data, sizeof data, "%s-data", name); /* the names are short constants */
    struct slice path = json_string(json_get(object, name)), text = json_string(json_get(object, data));
    struct buf bytes = {0};
    int code = 0;
    if (text.size > 0) {
        code = base64_decode(text, &bytes) != 0 ? err_set(reterr, ERR_BAD_REQUEST, "%s: %s is no base64", file, data)
                                                : text_file_of(buf_slice(&bytes), ret, reterr);
    } else if (path.size > 0) {
        const char *slash = path.data[0] == '/' ? NULL : strrchr(file, '/');
        int directory = slash == NULL ? 0 : (int)(slash - file) + 1;
        if (snprintf(ret, PATH_BYTES_MAX, "%.*s%.*s", directory, file, SLICE_ARGS(path)) >= PATH_BYTES_MAX)
            code = err_set(reterr, ERR_BAD_REQUEST, "%s: the path of %s is too long", file, name);
    }
    buf_release(&bytes);
    return code;
}

static int take_tls(const struct json *cluster, const struct json *user, const char *file, struct endpoint *e,
                    struct err *reterr)
{
    char ca[PATH_BYTES_MAX] = "", certificate[PATH_BYTES_MAX] = "", key[PATH_BYTES_MAX] = "";
    int code = file_of(cluster, "certificate-authority", file, ca, reterr);
    code = code != 0 ? code : file_of(user, "client-certificate", file, certificate, reterr);
    code = code != 0 ? code : file_of(user, "client-key", file, key, reterr);
    if (code != 0)
        return code;
    e->unverified = json_bool_at(cluster, "insecure-skip-tls-verify", false);
    if ((certificate[0] == '\0') != (key[0] == '\0'))
        return err_set(reterr, ERR_BAD_REQUEST, "%s: a client certificate and its key must be given together", file);
    if (e->unverified && (ca[0] != '\0' || key[0] != '\0'))
        return err_set(reterr, ERR_BAD_REQUEST,
                       "%s: insecure-skip-tls-verify cannot be combined with a CA or a client certificate", file);
    if (key[0] != '\0' && ca[0] == '\0')
        return err_set(reterr, ERR_BAD_REQUEST, "%s: a client certificate needs a certificate-authority", file);
    if (ca[0] == '\0')
        return 0;
    bool own = key[0] != '\0';
    return tls_new(&(struct tls_options){.ca_file = ca,
                                         .certificate_file = own ? certificate : NULL,
                                         .key_file = own ? key : NULL,
                                         .verify = TLS_VERIFY_PEER},
                   &e->tls, reterr);
}

static void take_authorization(const struct json *user, struct endpoint *e)
{
    struct slice token = json_string_at(user, "token"), name = json_string_at(user, "username");
    struct buf pair = {0}, text = {0};
    if (token.size > 0) {
        buf_printf(&text, "Bearer %.*s", SLICE_ARGS(token));
    } else if (name.size > 0) {
        buf_printf(&pair, "%.*s:%.*s", SLICE_ARGS(name), SLICE_ARGS(json_string_at(user, "password")));
        buf_append_str(&text, "Basic ");
        base64_append(&text, buf_slice(&pair));
    }
    e->authorization = text.size > 0 ? mem_slice_dup(buf_slice(&text)) : NULL;
    buf_release(&pair);
    buf_release(&text);
}

static int take(const struct json *root, const char *file, struct endpoint *e, struct err *reterr)
{
    static const char *const of_cluster[] = {
        "server", "certificate-authority", "certificate-authority-data", "insecure-skip-tls-verify", "extensions",
        NULL};
    static const char *const of_user[] = {"client-certificate",
                                          "client-certificate-data",
                                          "client-key",
                                          "client-key-data",
                                          "token",
                                          "username",
                                          "password",
                                          "extensions",
                                          NULL};
    struct slice current = json_string_at(root, "current-context");
    const struct json *context = named(root, "contexts", current, "context");
    if (current.size == 0 || context == NULL)
        return err_set(reterr, ERR_BAD_REQUEST, "%s: current-context does not name an existing context", file);
    const struct json *cluster = named(root, "clusters", json_string_at(context, "cluster"), "cluster");
    const struct json *user = named(root, "users", json_string_at(context, "user"), "user");
    struct slice url = json_string_at(cluster, "server");
    if (!slice_has_prefix(url, SLICE("https://")) && !slice_has_prefix(url, SLICE("http://")))
        return err_set(reterr, ERR_BAD_REQUEST, "%s: the context's cluster has no server URL", file);
    int code = only(cluster, of_cluster, file, reterr);
    code = code != 0 ? code : only(user, of_user, file, reterr);
    code = code != 0 ? code : take_tls(cluster, user, file, e, reterr);
    e->url = mem_slice_dup(url);
    take_authorization(user, e);
    return code;
}

int endpoint_read(const char *file, struct endpoint *ret, struct err *reterr)
{
    struct buf text = {0}, json = {0};
    struct json_doc *d = json_doc_new();
    struct json *root = NULL;
    struct endpoint e = {.url = NULL};
    int code = text_file_read(file, &text, reterr);
    if (code == 0 && (code = yaml_to_json(buf_slice(&text), &json, reterr)) != 0)
        (void)err_wrap(reterr, code, "%s", file);
    code = code != 0 ? code : json_parse(d, buf_slice(&json), &root, reterr);
    code = code != 0 ? code : take(root, file, &e, reterr);
    if (code == 0)
        *ret = e;
    else
        endpoint_release(&e);
    json_doc_free(d);
    buf_release(&text);
    buf_release(&json);
    return code;
}

void endpoint_release(struct endpoint *e)
{
    mem_free(e->url);
    mem_free(e->authorization);
    tls_unref(e->tls);
    *e = (struct endpoint){.url = NULL};
}

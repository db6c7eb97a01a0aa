/* Reads the current context of a kubeconfig; see user_api.h. */
#include "common/base.h"
#include "tools/keelson/cluster/user_api.h"

#include <stdlib.h>
#include <unistd.h>

#include "tools/keelson/cluster/cli.h"
#include "common/crypto/tls.h"
#include "common/encoding/base64.h"
#include "common/kube/config_file.h"
#include "common/kube/fields.h"
#include "common/text_file.h"

#define REQUEST_MS 60000 /* a write may wait for several webhooks */

static const struct json *named(const struct json *root, const char *list, const char *member, struct slice name)
{
    return json_get(json_find(json_get(root, list), "name", name), member);
}

/* Sets *ret to the path of a file with the content of NAME or NAME-data, or to NULL if there is neither. */
static int file_of(struct user_api *u, const char *kubeconfig, const struct json *parent, const char *name,
                   const char **ret, struct err *reterr)
{
    char *inline_name = mem_printf("%s-data", name), *path = json_doc_alloc(u->doc, TEXT_FILE_PATH_MAX);
    const struct slice data = json_string(json_get(parent, inline_name)), file = json_string(json_get(parent, name));
    struct buf content = {0};
    int rv = 0;
    *ret = data.size > 0 ? path : file.size > 0 ? config_path(u->doc, kubeconfig, file) : NULL;
    if (data.size > 0)
        rv = base64_decode(data, &content) == 0 ? text_file_of(buf_slice(&content), path, reterr)
                                                : err_set(reterr, ERR_BAD_REQUEST, "%s is not base64", inline_name);
    buf_release(&content);
    mem_free(inline_name);
    return rv;
}

static int read_token(struct user_api *u, const char *kubeconfig, const struct json *user, const char **ret,
                      struct err *reterr)
{
    struct buf text = {0};
    const struct slice file = json_string_at(user, "tokenFile");
    const int rv = file.size > 0 ? text_file_read(config_path(u->doc, kubeconfig, file), &text, reterr) : 0;
    struct slice rest = text.size > 0 ? buf_slice(&text) : json_string_at(user, "token");
    const struct slice token = slice_trim(slice_cut(&rest, '\n'));
    *ret = token.size > 0 ? json_string(json_new_string(u->doc, token)).data : NULL;
    buf_release(&text);
    return rv;
}

/* Ignoring one of these would act as another user, or reach the server in another way. */
static int refuse_unsupported(const struct json *cluster, const struct json *user, struct err *reterr)
{
    static const char *const members[] = {"exec", "auth-provider", "as", "username", "proxy-url", "tls-server-name"};
    for (size_t i = 0; i < ARRAY_LEN(members); i++) {
        const bool is_users = json_type(json_get(user, members[i])) > JSON_NULL;
        if (is_users || json_type(json_get(cluster, members[i])) > JSON_NULL)
            return err_set(reterr, ERR_BAD_REQUEST, "%s is not supported%s", members[i],
                           is_users ? ": set KEELSON_TOKEN to your token" : "");
    }
    return 0;
}

static int connect_context(struct user_api *u, const char *kubeconfig, const struct json *root, const char *token,
                           struct err *reterr)
{
    const struct json *context = named(root, "contexts", "context", json_string_at(root, "current-context")),
                      *cluster = named(root, "clusters", "cluster", json_string_at(context, "cluster")),
                      *user = token != NULL ? NULL : named(root, "users", "user", json_string_at(context, "user"));
    struct slice server = json_string_at(cluster, "server");
    struct tls_options o = {.verify = json_bool_at(cluster, "insecure-skip-tls-verify", false) ? TLS_VERIFY_NONE
                                                                                               : TLS_VERIFY_PEER};
    const bool is_plain = slice_has_prefix(server, SLICE("http://"));
    if (!is_plain && !slice_has_prefix(server, SLICE("https://")))
        return err_set(reterr, ERR_BAD_REQUEST, "it has no current context with a server");
    u->server = server.data;
    u->namespace =
        json_string_at(context, "namespace").size > 0 ? json_string_at(context, "namespace").data : "default";
    int rv = refuse_unsupported(cluster, user, reterr);
    if (rv == 0)
        rv = file_of(u, kubeconfig, cluster, "certificate-authority", &o.ca_file, reterr);
    if (rv == 0)
        rv = file_of(u, kubeconfig, user, "client-certificate", &o.certificate_file, reterr);
    if (rv == 0)
        rv = file_of(u, kubeconfig, user, "client-key", &o.key_file, reterr);
    if (rv == 0 && token == NULL)
        rv = read_token(u, kubeconfig, user, &token, reterr);
    o.system_authorities = o.ca_file == NULL && o.verify == TLS_VERIFY_PEER;
    if (rv == 0 && !is_plain)
        rv = tls_new(&o, &u->tls, reterr);
    server = slice_from(server, strlen(is_plain ? "http://" : "https://"));
    char *address = mem_printf("%.*s", (int)(server.size - slice_has_suffix(server, SLICE("/"))), server.data);
    if (rv == 0)
        u->api = api_open(&(struct api_options){.address = address,
                                                .tls = u->tls,
                                                .token = token,
                                                .is_users_token = true,
                                                .plain = is_plain,
                                                .timeout_ms = REQUEST_MS});
    mem_free(address);
    return rv;
}

char *user_api_find_kubeconfig(const char *given, const char *directory)
{
    const char *home = getenv("HOME");
    if (given != NULL)
        return mem_strdup(given);
    for (struct slice rest = slice_str(directory == NULL ? getenv("KUBECONFIG") : NULL); rest.size > 0;) {
        char *path = mem_slice_dup(slice_cut(&rest, ':'));
        if (rest.size == 0 || access(path, F_OK) == 0)
            return path;
        mem_free(path);
    }
    char *own = mem_printf("%s/admin.kubeconfig", directory != NULL ? directory : cluster_directory());
    if (directory != NULL || home == NULL || access(own, R_OK) == 0)
        return own;
    mem_free(own);
    return mem_printf("%s/.kube/config", home);
}

int user_api_open(const char *kubeconfig, const char *token, struct user_api *ret, struct err *reterr)
{
    struct json *root;
    *ret = (struct user_api){.doc = json_doc_new()};
    int rv = config_file_read(ret->doc, kubeconfig, &root, reterr);
    if (rv != 0)
        return rv;
    rv = connect_context(ret, kubeconfig, root, token, reterr);
    return rv == 0 ? 0 : err_wrap(reterr, rv, "%s", kubeconfig);
}

void user_api_close(struct user_api *u)
{
    api_close(u->api);
    tls_unref(u->tls);
    json_doc_free(u->doc);
    *u = (struct user_api){0};
}

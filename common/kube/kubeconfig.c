/* Finds the entries of a kubeconfig, and reads the files that they name; see kubeconfig.h. */
#include "common/base.h"
#include "common/kube/kubeconfig.h"

#include <stdlib.h>
#include <unistd.h>

#include "common/encoding/base64.h"
#include "common/kube/config_file.h"
#include "common/kube/fields.h"
#include "common/text_file.h"

static struct kubeconfig_part find_part(const struct kubeconfig_part *files, size_t count, const char *list,
                                        const char *member, struct slice name)
{
    for (size_t i = 0; i < count; i++) {
        const struct json *entry = json_find(json_get(files[i].json, list), "name", name);
        if (entry != NULL)
            return (struct kubeconfig_part){json_get(entry, member), files[i].file};
    }
    return (struct kubeconfig_part){NULL, ""};
}

int kubeconfig_select(const struct kubeconfig_part *files, size_t count, const char *name,
                      struct kubeconfig_context *ret, struct err *reterr)
{
    struct slice chosen = slice_str(name);
    for (size_t i = 0; chosen.size == 0 && i < count; i++)
        chosen = json_string_at(files[i].json, "current-context");

    const struct json *context = find_part(files, count, "contexts", "context", chosen).json;
    if (chosen.size == 0 || context == NULL)
        return err_set(reterr, ERR_BAD_REQUEST, "%s does not name an existing context",
                       name != NULL ? name : "current-context");

    ret->cluster = find_part(files, count, "clusters", "cluster", json_string_at(context, "cluster"));
    ret->user = find_part(files, count, "users", "user", json_string_at(context, "user"));
    ret->namespace = json_string_at(context, "namespace");
    ret->server = json_string_at(ret->cluster.json, "server");
    return 0;
}

/* --- credentials --- */

static char *path_beside(const char *file, struct slice path)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    return mem_strdup(config_path(d, file, path));
}

/* The field `name` is a path relative to the kubeconfig's directory. The field `name`-data has the content, and
 * takes precedence. */
int kubeconfig_pem_take(struct kubeconfig_pem *to, const struct json *object, const char *name, const char *file,
                        struct err *reterr)
{
    char *data = mem_printf("%s-data", name), memory[TEXT_FILE_PATH_MAX];
    const struct slice path = json_string_at(object, name), text = json_string_at(object, data);
    SCOPED(buf_release) struct buf bytes = {0};
    int code = 0;
    if (text.size > 0 && base64_decode(text, &bytes) != 0)
        code = err_set(reterr, ERR_BAD_REQUEST, "%s: must be base64", data);
    else if (text.size > 0 && (code = text_file_of(buf_slice(&bytes), memory, reterr)) == 0)
        *to = (struct kubeconfig_pem){mem_strdup(memory), true};
    else if (text.size == 0 && path.size > 0)
        to->path = path_beside(file, path);
    mem_free(data);
    return code;
}

/* The path of an in-memory file ends with its descriptor, which every reload would otherwise leak. */
void kubeconfig_pem_release(struct kubeconfig_pem *p)
{
    if (p->in_memory)
        (void)close((int)strtol(strrchr(p->path, '/') + 1, NULL, 10)); /* nothing is lost if it fails */
    mem_free(p->path);
    *p = (struct kubeconfig_pem){.path = NULL};
}

static int take_authorization(struct kubeconfig_user *u, const struct json *user, const char *file, struct err *reterr)
{
    struct slice token = json_string_at(user, "token");
    const struct slice name = json_string_at(user, "username"), token_file = json_string_at(user, "tokenFile");
    SCOPED(buf_release) struct buf secret = {0}, text = {0};
    int code = 0;
    if (token_file.size > 0) {
        SCOPED_TEXT char *path = path_beside(file, token_file);
        if ((code = text_file_read(path, &secret, reterr)) != 0)
            (void)err_wrap(reterr, code, "tokenFile"); /* returns the same code */
        if (secret.size > 0)
            token = slice_trim(slice_of(secret.data, strcspn(secret.data, "\r\n")));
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
    return code;
}

int kubeconfig_user_take(struct kubeconfig_user *u, const struct json *user, const char *file, struct err *reterr)
{
    int code = kubeconfig_pem_take(&u->certificate, user, "client-certificate", file, reterr);
    code = code != 0 ? code : kubeconfig_pem_take(&u->key, user, "client-key", file, reterr);
    if (code == 0 && (u->certificate.path == NULL) != (u->key.path == NULL))
        code = err_set(reterr, ERR_BAD_REQUEST, "client-key: a client certificate and its key must be given together");
    code = code != 0 ? code : take_authorization(u, user, file, reterr);
    return config_inside(reterr, code, "user");
}

void kubeconfig_user_release(struct kubeconfig_user *u)
{
    kubeconfig_pem_release(&u->certificate);
    kubeconfig_pem_release(&u->key);
    mem_free(u->authorization);
    u->authorization = NULL;
}

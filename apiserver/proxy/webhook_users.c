/* Chooses a kubeconfig's user for a webhook; see webhook_users.h. */
#include "common/base.h"

#include "apiserver/auth/remote/endpoint.h"
#include "apiserver/proxy/webhook_users.h"
#include "common/crypto/tls.h"
#include "common/http/http_target.h"
#include "common/ip.h"
#include "common/kube/config_file.h"
#include "common/kube/fields.h"

#define BUNDLES_MAX 256 /* for one user; a full cache is emptied */

struct webhook_user {
    struct kubeconfig_user credentials;
    struct map by_bundle; /* a caBundle → struct tls with the user's certificate; calls with one share connections */
};

struct webhook_users {
    struct map by_name;           /* → struct webhook_user */
    struct webhook_user *current; /* the user of the current context; may be NULL */
};

static void user_free(struct webhook_user *user)
{
    if (user == NULL)
        return;
    kubeconfig_user_release(&user->credentials);
    MAP_RELEASE_WITH(&user->by_bundle, tls_unref);
    mem_free(user);
}

void webhook_users_free(struct webhook_users *u)
{
    if (u != NULL)
        MAP_RELEASE_WITH(&u->by_name, user_free);
    mem_free(u);
}

static int take_user(struct webhook_users *u, const struct json *entry, const char *file, struct err *reterr)
{
    const struct slice name = json_string_at(entry, "name");
    if (name.size == 0)
        return err_set(reterr, ERR_BAD_REQUEST, "name: Required value");
    struct webhook_user *user = NEW(struct webhook_user);
    const struct kubeconfig_user *own = &user->credentials;
    struct tls *checked = NULL;
    user_free(map_put(&u->by_name, name, user));
    int code = endpoint_user_take(&user->credentials, json_get(entry, "user"), file, reterr);
    if (code != 0 || own->key.path == NULL)
        return code;
    code = tls_new(&(struct tls_options){.certificate_file = own->certificate.path, .key_file = own->key.path},
                   &checked, reterr);
    tls_unref(checked);
    return code == 0 ? 0 : err_wrap(reterr, code, "user");
}

int webhook_users_read(const char *file, struct webhook_users **ret, struct err *reterr)
{
    struct webhook_users *u = NEW(struct webhook_users);
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *root = NULL;
    int code = config_file_read(d, file, &root, reterr);
    if (code == 0 && json_size(json_get(root, "users")) == 0)
        code = err_set(reterr, ERR_BAD_REQUEST, "%s: users: Required value", file);
    for (struct json_iterator i = json_iterate(json_get(root, "users")); code == 0 && json_next(&i);)
        code = config_inside(reterr, take_user(u, i.value, file, reterr), "%s: users[%zu]", file, i.position - 1);
    const struct json *context = json_find(json_get(root, "contexts"), "name", json_string_at(root, "current-context"));
    if (json_string_at(context, "context.user").size > 0)
        u->current = map_get(&u->by_name, json_string_at(context, "context.user"));
    if (code == 0)
        *ret = u;
    else
        webhook_users_free(u);
    return code;
}

/* "a.b.c", and then "*.b.c" and "*.c". */
static struct webhook_user *find_by_suffix(const struct webhook_users *u, const char *target)
{
    struct webhook_user *user = map_get(&u->by_name, slice_str(target));
    for (const char *dot = strchr(target, '.'); user == NULL && dot != NULL; dot = strchr(dot + 1, '.')) {
        SCOPED_TEXT char *pattern = mem_printf("*%s", dot);
        user = map_get(&u->by_name, slice_str(pattern));
    }
    return user;
}

/* In Kubernetes' order. A name without a port is only for the port 443. */
static struct webhook_user *find(const struct webhook_users *u, const char *url)
{
    struct http_target t;
    char address[HTTP_HOST_MAX + 16];
    if (!http_target_parse(url, &t))
        return NULL;
    ip_host_port(slice_str(t.host), t.port, address, sizeof address);
    struct webhook_user *user = find_by_suffix(u, address);
    if (user == NULL && t.port == 443)
        user = find_by_suffix(u, t.host);
    if (user == NULL)
        user = map_get(&u->by_name, SLICE("*"));
    return user != NULL ? user : u->current;
}

static int tls_make(const struct kubeconfig_user *own, struct slice bundle, struct tls **ret, struct err *reterr)
{
    /* The bundle is tried alone first: with a key, tls_new would wait for the files to change after any error. */
    struct tls *alone = NULL;
    const int code = tls_new(&(struct tls_options){.authorities = bundle}, &alone, reterr);
    tls_unref(alone);
    return code != 0 ? code
                     : tls_new(&(struct tls_options){.certificate_file = own->certificate.path,
                                                     .key_file = own->key.path,
                                                     .authorities = bundle,
                                                     .system_authorities = bundle.size == 0},
                               ret, reterr);
}

int webhook_users_apply(struct webhook_users *u, struct webhook_server *s, struct err *reterr)
{
    struct webhook_user *user = u == NULL ? NULL : find(u, s->url.data);
    if (user == NULL)
        return 0;
    s->authorization = user->credentials.authorization;
    if (user->credentials.key.path == NULL)
        return 0;
    const struct slice bundle = s->ca_bundle.size > 0 ? buf_slice(&s->ca_bundle) : SLICE("");
    struct tls *tls = map_get(&user->by_bundle, bundle);
    if (tls == NULL) {
        const int code = tls_make(&user->credentials, bundle, &tls, reterr);
        if (code != 0)
            return code;
        if (user->by_bundle.size == BUNDLES_MAX)
            MAP_RELEASE_WITH(&user->by_bundle, tls_unref);
        (void)map_put(&user->by_bundle, bundle, tls); /* the key is new */
    }
    (void)tls_refresh(tls, NULL); /* while a renewed pair is unusable, the previous one stays */
    s->tls = tls_ref(tls);
    return 0;
}

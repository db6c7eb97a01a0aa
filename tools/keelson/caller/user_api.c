/* Turns a kubeconfig's context into a client, as kubectl does; see user_api.h. */
#include "common/base.h"
#include "tools/keelson/caller/user_api.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/crypto/tls.h"
#include "common/http/http_route.h"
#include "common/http/http_target.h"
#include "common/ip.h"
#include "common/kube/config_file.h"
#include "common/kube/path.h"
#include "common/text_file.h"
#include "tools/keelson/caller/cli.h"
#include "tools/keelson/caller/environment.h"
#include "tools/keelson/caller/exec_plugin.h"

#define REQUEST_MS 60000 /* a write may wait for several webhooks */

/* --- the files --- */

/* NULL: there are two clusters. */
static const char *default_file(struct user_api *u, const char *directory, struct err *reterr)
{
    const char *home = getenv("HOME"), *chosen = directory != NULL ? directory : cluster_directory();
    if (cluster_check_choice(chosen, reterr) != 0)
        return NULL;

    const char *own = arena_printf(&u->memory, "%s/admin.kubeconfig", chosen);
    if (directory != NULL || home == NULL || access(own, R_OK) == 0)
        return own;
    return arena_printf(&u->memory, "%s/.kube/config", home);
}

/* KUBECONFIG is a list, in which a file may be missing. */
static int read_context(struct user_api *u, const struct user_api_options *o, struct err *reterr)
{
    const char *names = o->kubeconfig;
    const bool is_list = names == NULL && o->directory == NULL && slice_str(getenv("KUBECONFIG")).size > 0;
    if (names == NULL)
        names =
            is_list ? getenv("KUBECONFIG") : default_file(u, o->directory ?: environment_directory_or(NULL), reterr);
    if (names == NULL)
        return reterr->code;

    struct kubeconfig_part *files = NULL;
    size_t count = 0, capacity = 0;
    for (struct slice rest = slice_str(names); rest.size > 0;) {
        struct kubeconfig_part part = {.file = arena_strdup(&u->memory, slice_cut(&rest, is_list ? ':' : '\0'))};
        if (is_list && file_stamp(part.file).size == 0 && (count > 0 || rest.size > 0))
            continue;
        if (config_file_read(u->doc, part.file, &part.json, reterr) != 0)
            return reterr->code;

        ARENA_GROW(&u->memory, files, count, capacity, 4);
        files[count++] = part;
    }

    const int rv = kubeconfig_select(files, count, o->context, &u->context, reterr);
    return rv == 0 ? 0 : err_wrap(reterr, rv, "%s", names);
}

/* --- the user --- */

static void add_header(struct user_api *u, const char *name, struct slice value)
{
    if (value.size == 0)
        return;

    ARENA_GROW(&u->memory, u->user.headers, u->user.header_count, u->header_capacity, 4);
    u->user.headers[u->user.header_count++] = (struct http_header){slice_str(name), arena_slice(&u->memory, value)};
}

static void set_headers(struct user_api *u, const char *authorization)
{
    const struct json *user = u->context.user.json;
    u->user.header_count = 0;
    add_header(u, "Authorization", slice_str(authorization));
    add_header(u, "Impersonate-User", json_string_at(user, "as"));
    add_header(u, "Impersonate-Uid", json_string_at(user, "as-uid"));
    for (struct json_iterator i = json_iterate(json_get(user, "as-groups")); json_next(&i);)
        add_header(u, "Impersonate-Group", json_string(i.value));

    for (struct json_iterator extra = json_iterate(json_get(user, "as-user-extra")); json_next(&extra);) {
        SCOPED_TEXT char *query = kube_path("?%s", extra.key.data); /* which encodes it */
        for (struct json_iterator i = json_iterate(extra.value); json_next(&i);)
            add_header(u, arena_printf(&u->memory, "Impersonate-Extra-%s", query + 1), json_string(i.value));
    }
}

/* A plugin runs only if the file has no credentials. kubectl stores the token of an OIDC provider in the file. */
static int take_credentials(struct user_api *u, struct kubeconfig_user *ret, struct err *reterr)
{
    const struct kubeconfig_part *user = &u->context.user;
    int rv = kubeconfig_user_take(ret, user->json, user->file, reterr);
    if (rv != 0 || ret->authorization != NULL || ret->key.path != NULL)
        return rv;

    const struct slice token = json_string_at(user->json, "auth-provider.config.id-token");
    if (json_size(json_get(user->json, "exec")) > 0)
        rv = exec_plugin_run(&u->context, u->ca.path, ret, reterr);
    else if (token.size > 0)
        ret->authorization = mem_printf("Bearer %s", token.data);
    else if (json_size(json_get(user->json, "auth-provider")) > 0)
        rv = err_set(reterr, ERR_BAD_REQUEST, "user.auth-provider has no id-token: run any kubectl command first");
    return rv;
}

static bool renew_token(struct api_user *user)
{
    struct user_api *u = container_of(user, struct user_api, user);
    struct kubeconfig_user fresh = {0};
    struct err why;
    if (take_credentials(u, &fresh, &why) != 0)
        (void)complain(&why); /* the request then fails as unauthorized */

    const bool has_token = fresh.authorization != NULL;
    if (has_token)
        set_headers(u, fresh.authorization);
    kubeconfig_user_release(&fresh);
    return has_token;
}

static int take_user(struct user_api *u, const char *token, struct err *reterr)
{
    if (slice_str(token).size > 0) {
        u->context.user.json = json_new_object(u->doc);
        json_set_str(u->doc, u->context.user.json, "token", token);
    }

    const int rv = take_credentials(u, &u->credentials, reterr);
    set_headers(u, u->credentials.authorization);
    u->user.renew = renew_token;
    return rv == 0 ? 0 : err_wrap(reterr, rv, "%s", u->context.user.file);
}

/* --- the cluster --- */

static int take_tls(struct user_api *u, struct err *reterr)
{
    const bool verifies = !json_bool_at(u->context.cluster.json, "insecure-skip-tls-verify", false);
    const struct tls_options o = {.certificate_file = u->credentials.certificate.path,
                                  .key_file = u->credentials.key.path,
                                  .ca_file = u->ca.path,
                                  .verify = verifies ? TLS_VERIFY_PEER : TLS_VERIFY_NONE,
                                  .system_authorities = verifies && u->ca.path == NULL};
    return tls_new(&o, &u->tls, reterr);
}

/* The HTTP client takes its proxy from the environment. Where it would go around the proxy, the command fails. */
static int take_proxy(struct user_api *u, const struct http_target *server, struct err *reterr)
{
    const struct slice url = json_string_at(u->context.cluster.json, "proxy-url");
    if (url.size == 0)
        return 0;
    if (!slice_has_prefix(url, SLICE("http://")) || !server->secure || u->user.dialed != NULL ||
        http_route_is_direct(server, SLICE("")))
        return err_set(reterr, ERR_BAD_REQUEST,
                       "proxy-url must be an http:// proxy for a remote https:// server without tls-server-name: "
                       "otherwise run kubectl proxy, and use its address as the server");

    u->user.uses_proxy = true;
    if (setenv("HTTPS_PROXY", url.data, 1) != 0 || unsetenv("NO_PROXY") != 0 || unsetenv("no_proxy") != 0)
        return err_set_errno(reterr, errno, "proxy-url");
    return 0;
}

static const char *host_and_port(struct user_api *u, struct slice host, uint16_t port)
{
    char text[HTTP_HOST_MAX + 8];
    ip_host_port(host, port, text, sizeof text);
    return arena_strdup(&u->memory, slice_str(text));
}

static int connect_cluster(struct user_api *u, struct err *reterr)
{
    const struct slice url = u->context.server, name = json_string_at(u->context.cluster.json, "tls-server-name");
    struct http_target server;
    u->server =
        url.size > 0 && strstr(url.data, "://") == NULL ? arena_printf(&u->memory, "https://%s", url.data) : url.data;
    if (url.size == 0 || !http_target_parse(u->server, &server))
        return err_set(reterr, ERR_BAD_REQUEST, "the context's cluster has no server URL");

    if (name.size > 0) {
        u->user.dialed = host_and_port(u, slice_str(server.host), server.port);
        server.authority = slice_str(host_and_port(u, name, server.port));
    }
    server.path.size -= slice_has_suffix(server.path, SLICE("/"));

    int rv = take_proxy(u, &server, reterr);
    if (rv == 0 && server.secure)
        rv = take_tls(u, reterr);
    if (rv != 0)
        return err_wrap(reterr, rv, "%s", u->context.cluster.file);

    u->api = api_open(&(struct api_options){
        .address = arena_printf(&u->memory, "%.*s%.*s", SLICE_ARGS(server.authority), SLICE_ARGS(server.path)),
        .tls = u->tls,
        .plain = !server.secure,
        .timeout_ms = REQUEST_MS,
        .user = &u->user,
    });
    return 0;
}

int user_api_open(const struct user_api_options *o, struct user_api *ret, struct err *reterr)
{
    *ret = (struct user_api){.doc = json_doc_new()};
    const struct kubeconfig_context *c = &ret->context;

    int rv = read_context(ret, o, reterr);
    if (rv == 0)
        rv = kubeconfig_pem_take(&ret->ca, c->cluster.json, "certificate-authority", c->cluster.file, reterr);
    if (rv == 0)
        rv = take_user(ret, o->token, reterr);

    ret->namespace = c->namespace.size > 0 ? c->namespace.data : "default";
    return rv != 0 ? rv : connect_cluster(ret, reterr);
}

void user_api_close(struct user_api *u)
{
    api_close(u->api);
    tls_unref(u->tls);
    kubeconfig_user_release(&u->credentials);
    kubeconfig_pem_release(&u->ca);
    json_doc_free(u->doc);
    arena_clear(&u->memory);
    *u = (struct user_api){0};
}

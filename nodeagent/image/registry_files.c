/* Finds and reads the host's files about registries; see registry_files.h. */
#include "common/base.h"
#include "nodeagent/image/registry_files.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/kube/fields.h"
#include "common/mem.h"
#include "nodeagent/host/host.h"
#include "nodeagent/image/credentials.h"

#define FILE_BYTES_MAX (4 * 1024 * 1024)

static const char *variable(const char *name, const char *fallback)
{
    const char *value = getenv(name);
    return value == NULL || value[0] == '\0' ? fallback : value;
}

static const char *in_home(struct arena *a, const char *path)
{
    return arena_printf(a, "%s/%s", variable("HOME", "/root"), path);
}

static bool is_absent(const char *path)
{
    struct host_stat st;
    return host_stat(path, &st) == ERR_NOT_FOUND;
}

static int file_append(const char *path, void *out, struct err *reterr)
{
    const int rv = host_read_file(path, 0, FILE_BYTES_MAX, out, reterr);
    buf_append_char(out, '\n');
    return rv;
}

struct walk {
    const char *directory, *suffix;
    int (*each)(const char *path, void *arg, struct err *reterr);
    void *arg;
    struct err *err;
    int status;
};

static void on_name(void *arg, const char *name)
{
    struct walk *w = arg;
    struct host_stat st;
    SCOPED_TEXT char *path = mem_printf("%s/%s", w->directory, name);
    if (w->status == 0 && slice_has_suffix(slice_str(name), slice_str(w->suffix)) &&
        (host_stat(path, &st) != 0 || !st.is_folder))
        w->status = w->each(path, w->arg, w->err);
}

static int each_file(const char *directory, const char *suffix, int (*each)(const char *, void *, struct err *),
                     void *arg, struct err *reterr)
{
    struct walk w = {directory, suffix, each, arg, reterr, 0};
    const int rv = is_absent(directory) ? 0 : host_list(directory, on_name, &w, reterr);
    return rv < 0 ? rv : w.status;
}

/* --- rules --- */

static int rules_read(const char *path, void *rules, struct err *reterr)
{
    SCOPED(buf_release) struct buf text = {0};
    int rv = file_append(path, &text, reterr);
    if (rv == 0 && (rv = registry_rules_add(rules, buf_slice(&text), reterr)) < 0)
        rv = err_wrap(reterr, rv, "%s", path);
    return rv;
}

int registry_files_rules(const char *path, struct registry_rules *rules, struct err *reterr)
{
    static const char of_host[] = "/etc/containers/registries.conf";
    struct arena a = {0};
    const char *of_user = in_home(&a, ".config/containers/registries.conf");
    if (path == NULL && !is_absent(of_user))
        path = of_user;
    if (path == NULL && !is_absent(of_host))
        path = of_host;

    int rv = path == NULL ? 0 : rules_read(path, rules, reterr);
    if (rv == 0 && path != of_user)
        rv = each_file(arena_printf(&a, "%s.d", of_host), ".conf", rules_read, rules, reterr);
    if (rv == 0)
        rv = each_file(arena_printf(&a, "%s.d", of_user), ".conf", rules_read, rules, reterr);
    arena_clear(&a);
    return rv;
}

/* --- certificates --- */

static int ca_append(const char *path, void *out, struct err *reterr)
{
    return is_absent(path) ? 0 : file_append(path, out, reterr); /* packages leave dangling links here */
}

/* libcurl takes only one client certificate. */
static int client_append(const char *path, void *out, struct err *reterr)
{
    if (((struct buf *)out)->size > 0)
        return 0;

    SCOPED_TEXT char *key = mem_printf("%.*s.key", (int)(strlen(path) - strlen(".cert")), path);
    int rv = file_append(path, out, reterr);
    if (rv == 0)
        rv = file_append(key, out, reterr);
    return rv;
}

int registry_files_certificates(const char *registry, struct buf *cas, struct buf *client, struct err *reterr)
{
    struct arena a = {0};
    const char *parents[] = {in_home(&a, ".config/containers"), "/etc/containers", "/etc/docker"}, *directory = NULL;
    for (size_t i = 0; i < ARRAY_LEN(parents) && (directory == NULL || is_absent(directory)); i++)
        directory = arena_printf(&a, "%s/certs.d/%s", parents[i], registry);

    int rv = each_file(directory, ".crt", ca_append, cas, reterr);
    if (rv == 0 && cas->size > 0) /* tokens and blobs may come from public servers */
        rv = ca_append(variable("SSL_CERT_FILE", "/etc/ssl/certs/ca-certificates.crt"), cas, reterr);
    if (rv == 0)
        rv = each_file(directory, ".cert", client_append, client, reterr);
    arena_clear(&a);
    return rv;
}

/* --- logins --- */

struct search {
    struct json_doc *doc;
    const struct image_ref *ref;
    bool runs_helpers;
    struct credential_query *query;
    struct json *logins;
};

static void logins_read(struct search *s, const char *path)
{
    struct json *file = NULL;
    struct err why;
    if (!is_absent(path) && host_json_read(path, FILE_BYTES_MAX, s->doc, &file, &why) < 0) {
        log_warn(s->query->env->log, "ignoring a file of registry logins", "file=%s why=\"%s\"", path, why.message);
        (void)snprintf(s->query->ignored, sizeof s->query->ignored, "the node's %.100s is ignored: %.100s", path,
                       why.message);
    }

    const struct json *helper = json_get(json_get(file, "credHelpers"), s->ref->registry);
    if (s->runs_helpers && json_type(helper) == JSON_STRING) {
        json_append(s->logins, json_copy(s->doc, helper));
        return;
    }

    SCOPED(buf_release) struct buf keyring = {0};
    const bool is_bare = slice_has_suffix(slice_str(path), SLICE("/.dockercfg"));
    credentials_add_provided(&keyring, is_bare ? file : json_get(file, "auths"), false);
    const struct json *found = credentials_lookup(s->doc, buf_slice(&keyring), s->ref);
    for (struct json_iterator at = json_iterate(found); json_next(&at);)
        json_append(s->logins, json_copy(s->doc, at.value));
}

/* Only the first file with a login counts. */
static void user_logins_add(struct search *s)
{
    const char *only = variable("REGISTRY_AUTH_FILE", NULL), *runtime = variable("XDG_RUNTIME_DIR", NULL);
    if (only != NULL) {
        logins_read(s, only);
        return;
    }

    struct arena a = {0};
    const char *paths[] = {
        runtime == NULL ? "/run/containers/0/auth.json" : arena_printf(&a, "%s/containers/auth.json", runtime),
        arena_printf(&a, "%s/containers/auth.json", variable("XDG_CONFIG_HOME", in_home(&a, ".config"))),
        arena_printf(&a, "%s/config.json", variable("DOCKER_CONFIG", in_home(&a, ".docker"))),
        in_home(&a, ".dockercfg")};
    const size_t before = json_size(s->logins);
    for (size_t i = 0; i < ARRAY_LEN(paths) && json_size(s->logins) == before; i++)
        logins_read(s, paths[i]);
    arena_clear(&a);
}

struct json *registry_files_logins(struct json_doc *d, struct credential_query *q, const struct image_ref *ref,
                                   const struct registry_rules *rules)
{
    const struct slice keyring = buf_slice(&q->keyring);
    struct search s = {d, ref, rules != NULL, q, credentials_lookup(d, keyring, ref)};
    const struct json *helpers = rules == NULL ? NULL : rules->helpers;
    const bool had_none = json_size(s.logins) == 0;
    if ((helpers == NULL || json_has(helpers, REGISTRY_AUTH_FILES)) && !credentials_has_node_file(keyring))
        user_logins_add(&s);

    for (struct json_iterator at = json_iterate(helpers); json_next(&at);)
        if (json_string(at.value).size > 0 && !slice_is(json_string(at.value), REGISTRY_AUTH_FILES))
            json_append(s.logins, json_copy(d, at.value));
    if (had_none && json_size(s.logins) > 0) /* a user's stale login must not block public images */
        json_append(s.logins, json_new_object(d));
    return s.logins;
}

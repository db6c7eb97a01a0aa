/* Converts Ingresses to routes; see model.h. */
#include "common/base.h"

#include "common/err.h"
#include "netproxy/ingress/model.h"

#include <stdlib.h>

struct work {
    const struct model_input *in;
    struct model *out;
    struct map taken;   /* "sort host path" → "namespace/name" of the Ingress that owns it */
    struct map secrets; /* host of a certificate → "namespace/name" of its Secret */
    struct map secure;
};

void *model_grown(void *array, size_t count, size_t size)
{
    return (count & (count - 1)) == 0 ? mem_realloc(array, MAX(count * 2, (size_t)1) * size) : array;
}

static void add_problem(struct work *w, const struct json *object, const char *reason, const char *message)
{
    struct model *m = w->out;
    m->problems = model_grown(m->problems, m->problem_count, sizeof *m->problems);
    m->problems[m->problem_count++] = (struct problem){object, reason, message};
}

const char *model_excludes(struct model *m, const struct map *excluded, const struct json *object)
{
    const char *reason = excluded == NULL ? NULL : map_get(excluded, json_string_at(object, "metadata.uid"));
    if (reason == NULL)
        return NULL;
    const char *message = arena_printf(&m->arena, "not served: %s", reason);
    add_problem(&(struct work){.out = m}, object, "Refused", message);
    return message;
}

bool model_is_host(struct slice s)
{
    const struct slice name = slice_has_prefix(s, SLICE("*.")) ? slice_from(s, 2) : s;
    for (size_t i = 0; i < name.size; i++)
        if (name.data[i] == '\0' || strchr("abcdefghijklmnopqrstuvwxyz0123456789-.", name.data[i]) == NULL)
            return false;
    return name.size > 0 && s.size <= 253;
}

/* The API validates hosts, but an older release or another server may have stored the object. */
static bool host_is_usable(struct work *w, const struct json *ingress, struct slice host)
{
    if (host.size == 0 || model_is_host(host))
        return true;
    add_problem(
        w, ingress, "InvalidHost",
        arena_printf(&w->out->arena, "\"%.*s\" is not a host name", (int)MIN(host.size, (size_t)100), host.data));
    return false;
}

/* --- IngressClasses --- */

static struct slice class_of(const struct json *ingress)
{
    const struct slice name = json_string_at(ingress, "spec.ingressClassName");
    return name.size > 0
               ? name
               : json_string(json_get(json_at(ingress, "metadata.annotations"), "kubernetes.io/ingress.class"));
}

/* An Ingress without a class may predate the current default class. */
static bool is_ours(const struct work *w, const struct json *ingress)
{
    const struct slice name = class_of(ingress);
    for (size_t i = 0; i < w->in->class_count; i++) {
        const struct json *class = w->in->classes[i];
        const struct slice usual = json_string(
            json_get(json_at(class, "metadata.annotations"), "ingressclass.kubernetes.io/is-default-class"));
        if (name.size == 0 ? slice_is(usual, "true") : slice_equal(json_string_at(class, "metadata.name"), name))
            return slice_is(json_string_at(class, "spec.controller"), INGRESS_CONTROLLER);
    }
    return false;
}

int model_by_age(const void *a, const void *b)
{
    static const char *const paths[] = {"metadata.creationTimestamp", "metadata.namespace", "metadata.name"};
    int order = 0;
    for (size_t i = 0; order == 0 && i < ARRAY_LEN(paths); i++)
        order = slice_compare(json_string_at(*(const struct json *const *)a, paths[i]),
                              json_string_at(*(const struct json *const *)b, paths[i]));
    return order;
}

/* --- rules --- */

/* "*.example.com" → ".example.com" */
static const char *host_pattern(struct work *w, struct slice host)
{
    return arena_strdup(&w->out->arena, slice_has_prefix(host, SLICE("*.")) ? slice_from(host, 1) : host);
}

static const char *name_of(struct work *w, const struct json *object)
{
    return arena_printf(&w->out->arena, "%.*s/%.*s", SLICE_ARGS(json_string_at(object, "metadata.namespace")),
                        SLICE_ARGS(json_string_at(object, "metadata.name")));
}

static void add_route(struct work *w, const struct json *ingress, struct route r)
{
    struct model *m = w->out;
    const char *me = name_of(w, ingress), *key = arena_printf(&m->arena, "%d %s %s", (int)r.sort, r.host, r.path);
    const char *owner = map_get(&w->taken, slice_str(key));
    if (owner != NULL) {
        add_problem(w, ingress, "Taken",
                    r.sort == ROUTE_DEFAULT
                        ? arena_printf(&m->arena, "the default backend of %s is already set by Ingress %s",
                                       r.host[0] == '\0' ? "all other hosts" : r.host, owner)
                        : arena_printf(&m->arena, "%s%s is already routed by Ingress %s", r.host, r.path, owner));
        return;
    }
    map_put(&w->taken, slice_str(key), (void *)me);
    m->routes = model_grown(m->routes, m->route_count, sizeof *m->routes);
    m->routes[m->route_count++] = r;
}

static const char *backend_of(struct work *w, const struct json *ingress, const struct json *backend)
{
    const struct json *service = json_get(backend, "service");
    const char *why = NULL, *name = BACKEND_UNAVAILABLE;
    if (service == NULL)
        why = "resource backends are not supported: use a Service";
    else
        name = backends_find(&w->out->backends, &w->in->view, json_string_at(ingress, "metadata.namespace"),
                             json_string_at(service, "name"), json_get(service, "port"), &why);
    if (why != NULL)
        add_problem(w, ingress, strcmp(name, BACKEND_UNAVAILABLE) == 0 ? "NoBackend" : "NotSupported", why);
    return name;
}

/* Requests never contain these characters unencoded, and a space ends a key in HAProxy's maps. */
static bool path_is_possible(struct slice path)
{
    for (size_t i = 0; i < path.size; i++)
        if (path.data[i] <= ' ' || path.data[i] > '~')
            return false;
    return true;
}

static void add_path(struct work *w, const struct json *ingress, const char *host, const struct json *rule)
{
    const bool exact = slice_is(json_string_at(rule, "pathType"), "Exact");
    struct slice path = json_string_at(rule, "path");
    if (path.size > INGRESS_PATH_BYTES_MAX || (path.size > 0 ? path.data[0] != '/' : exact)) {
        add_problem(w, ingress, "ImpossiblePath",
                    arena_printf(&w->out->arena, "the path \"%.*s\" must begin with / and have at most %d bytes",
                                 (int)MIN(path.size, (size_t)100), path.size == 0 ? "" : path.data,
                                 INGRESS_PATH_BYTES_MAX));
        return;
    }
    if (!path_is_possible(path)) {
        add_problem(
            w, ingress, "ImpossiblePath",
            arena_printf(
                &w->out->arena,
                "the path \"%.*s\" matches no request: percent-encode spaces and non-ASCII characters, as in %%20",
                SLICE_ARGS(path)));
        return;
    }
    while (!exact && path.size > 0 && path.data[path.size - 1] == '/')
        path.size--;
    add_route(w, ingress,
              (struct route){.sort = exact ? ROUTE_EXACT : ROUTE_PREFIX,
                             .host = host,
                             .path = arena_printf(&w->out->arena, "%.*s%s", SLICE_ARGS(path), exact ? "" : "/"),
                             .backend = backend_of(w, ingress, json_get(rule, "backend"))});
}

static void add_default(struct work *w, const struct json *ingress, const char *host, const char *backend)
{
    const char *owner = map_get(&w->taken, slice_str(arena_printf(&w->out->arena, "%d %s ", (int)ROUTE_DEFAULT, host)));
    if (owner == NULL || strcmp(owner, name_of(w, ingress)) != 0) /* a host may have several rules */
        add_route(w, ingress, (struct route){.sort = ROUTE_DEFAULT, .host = host, .path = "", .backend = backend});
}

static void add_rules(struct work *w, const struct json *ingress)
{
    const struct json *rules = json_at(ingress, "spec.rules"), *fallback = json_at(ingress, "spec.defaultBackend");
    const char *backend = fallback == NULL ? NULL : backend_of(w, ingress, fallback);
    struct json_iterator rule = json_iterate(rules);
    while (json_next(&rule)) {
        if (!host_is_usable(w, ingress, json_string_at(rule.value, "host")))
            continue;
        const char *host = host_pattern(w, json_string_at(rule.value, "host"));
        struct json_iterator path = json_iterate(json_at(rule.value, "http.paths"));
        while (json_next(&path))
            add_path(w, ingress, host, path.value);
        if (backend != NULL)
            add_default(w, ingress, host, backend);
    }
    if (backend != NULL && json_size(rules) == 0)
        add_default(w, ingress, "", backend);
}

/* --- TLS --- */

static void add_secure(struct work *w, struct slice host)
{
    struct model *m = w->out;
    const char *pattern = host_pattern(w, host);
    if (host.size == 0 || map_put(&w->secure, slice_str(pattern), w) != NULL)
        return;
    m->secure = model_grown(m->secure, m->secure_count, sizeof *m->secure);
    m->secure[m->secure_count++] = pattern;
}

static void add_host(struct work *w, const struct json *ingress, struct certificate_use *use, struct slice host)
{
    const char *owner = map_get(&w->secrets, host);
    if (owner == NULL) {
        map_put(&w->secrets, host, (void *)use->secret);
        use->hosts[use->host_count++] = arena_strdup(&w->out->arena, host);
    } else if (strcmp(owner, use->secret) != 0) {
        add_problem(w, ingress, "Taken",
                    arena_printf(&w->out->arena, "the certificate of %.*s is already set by Secret %s",
                                 SLICE_ARGS(host), owner));
    }
}

/* Adds a TLS entry's hosts. An entry without hosts applies to the hosts of the rules. */
static void add_certificate(struct work *w, const struct json *ingress, const struct json *tls)
{
    struct model *m = w->out;
    const struct json *annotations = json_at(ingress, "metadata.annotations"), *hosts = json_get(tls, "hosts");
    const bool from_rules = json_size(hosts) == 0;
    const bool redirects = !slice_is(json_string(json_get(annotations, "keelson.io/ssl-redirect")), "false");
    const struct slice secret = json_string_at(tls, "secretName");
    struct err why;
    bool usable = secret.size > 0, has_host = false;
    struct certificate_use use = {.secret = arena_printf(&m->arena, "%.*s/%.*s",
                                                         SLICE_ARGS(json_string_at(ingress, "metadata.namespace")),
                                                         SLICE_ARGS(secret))};
    if (usable && w->in->view.certificate(w->in->view.arg, slice_str(use.secret), &why) != 0) {
        usable = false;
        add_problem(w, ingress, "NoCertificate", arena_printf(&m->arena, "Secret %s: %s", use.secret, why.message));
    }
    struct json_iterator i = json_iterate(from_rules ? json_at(ingress, "spec.rules") : hosts);
    use.hosts = arena_alloc(&m->arena, (json_size(i.container) + 1) * sizeof *use.hosts);
    while (json_next(&i)) {
        const struct slice host = from_rules ? json_string_at(i.value, "host") : json_string(i.value);
        has_host = has_host || host.size > 0;
        if (!host_is_usable(w, ingress, host))
            continue;
        if (usable && host.size > 0)
            add_host(w, ingress, &use, host);
        if (redirects)
            add_secure(w, host);
    }
    if (usable && !has_host)
        add_problem(
            w, ingress, "NoCertificate",
            arena_printf(&m->arena, "Secret %s is not used: name its hosts in spec.tls or in the rules", use.secret));
    if (use.host_count == 0)
        return;
    m->certificates = model_grown(m->certificates, m->certificate_count, sizeof *m->certificates);
    m->certificates[m->certificate_count++] = use;
}

/* --- all --- */

/* Warns of annotations such as nginx.ingress.kubernetes.io/rewrite-target, so that users of other controllers see
 * that they are ignored. */
static void warn_of_annotations(struct work *w, const struct json *ingress)
{
    static const char others[] = "ingress.kubernetes.io/", redirect[] = "keelson.io/ssl-redirect";
    struct json_iterator i = json_iterate(json_at(ingress, "metadata.annotations"));
    while (json_next(&i)) {
        const struct slice value = json_string(i.value);
        if (memmem(i.key.data, i.key.size, others, strlen(others)) != NULL)
            add_problem(w, ingress, "NotSupported",
                        arena_printf(&w->out->arena, "the annotation %.*s has no effect", SLICE_ARGS(i.key)));
        else if (slice_is(i.key, redirect) && !slice_is(value, "false") && !slice_is(value, "true"))
            add_problem(
                w, ingress, "NotSupported",
                arena_printf(&w->out->arena, "%s: '%.*s' is ignored: use true or false", redirect, SLICE_ARGS(value)));
    }
}

static void add_ingress(struct work *w, const struct json *ingress)
{
    struct json_iterator tls = json_iterate(json_at(ingress, "spec.tls"));
    if (model_excludes(w->out, w->in->excluded, ingress) != NULL)
        return;
    warn_of_annotations(w, ingress);
    add_rules(w, ingress);
    while (json_next(&tls))
        add_certificate(w, ingress, tls.value);
}

void model_make(const struct model_input *in, struct model *ret)
{
    struct work w = {.in = in, .out = ret};
    *ret = (struct model){.backends = {.by_name = {.entries = NULL}}};
    ret->backends.arena = &ret->arena;
    for (size_t i = 0; i < in->class_count; i++)
        if (slice_is(json_string_at(in->classes[i], "spec.controller"), INGRESS_CONTROLLER) &&
            json_at(in->classes[i], "spec.parameters") != NULL)
            add_problem(&w, in->classes[i], "NotSupported",
                        "spec.parameters has no effect: this controller takes no parameters");
    for (size_t i = 0; i < in->ingress_count; i++)
        if (is_ours(&w, in->ingresses[i]) && json_at(in->ingresses[i], "metadata.deletionTimestamp") == NULL) {
            ret->served = model_grown(ret->served, ret->served_count, sizeof *ret->served);
            ret->served[ret->served_count++] = in->ingresses[i];
        }
    if (ret->served_count > 0)
        qsort(ret->served, ret->served_count, sizeof *ret->served, model_by_age);
    for (size_t i = 0; i < ret->served_count; i++)
        add_ingress(&w, ret->served[i]);
    map_release(&w.taken);
    map_release(&w.secrets);
    map_release(&w.secure);
}

void model_release(struct model *m)
{
    mem_free(m->routes);
    mem_free(m->certificates);
    mem_free(m->secure);
    mem_free(m->served);
    mem_free(m->problems);
    map_release(&m->backends.by_name);
    arena_clear(&m->arena);
    *m = (struct model){.arena = {.blocks = NULL}};
}

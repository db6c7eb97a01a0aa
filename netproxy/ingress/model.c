/* Converts Ingresses to routes; see model.h. */
#include "common/base.h"

#include "common/err.h"
#include "common/kube/ingress_annotations.h"
#include "netproxy/ingress/model.h"

#include <ctype.h>
#include <stdlib.h>

struct work {
    const struct model_input *in;
    struct model *out;
    struct map taken;   /* "sort host path" → size_t *, its index in the routes */
    struct map secrets; /* host of a certificate → "namespace/name" of its Secret */
    struct map secure;
    struct map guarded; /* "namespace host" → the Ingress whose annotation restricts access to the whole host */
    bool forbidden;     /* the rule that is being added */
};

void *model_grown(void *array, size_t count, size_t size)
{
    return (count & (count - 1)) == 0 ? mem_realloc(array, MAX(count * 2, (size_t)1) * size) : array;
}

void model_problem(struct model *m, const struct json *object, const char *reason, const char *message)
{
    m->problems = model_grown(m->problems, m->problem_count, sizeof *m->problems);
    m->problems[m->problem_count++] = (struct problem){object, reason, message};
}

const char *model_excludes(struct model *m, const struct map *excluded, const struct json *object)
{
    const char *reason = excluded == NULL ? NULL : map_get(excluded, json_string_at(object, "metadata.uid"));
    if (reason == NULL)
        return NULL;
    const char *message = arena_printf(&m->arena, "not served: %s", reason);
    model_problem(m, object, "Refused", message);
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
    model_problem(
        w->out, ingress, "InvalidHost",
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

bool model_is_older(const struct json *a, const struct json *b)
{
    return slice_compare(json_string_at(a, "metadata.creationTimestamp"),
                         json_string_at(b, "metadata.creationTimestamp")) < 0;
}

static bool same_namespace(const struct json *a, const struct json *b)
{
    return slice_equal(json_string_at(a, "metadata.namespace"), json_string_at(b, "metadata.namespace"));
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

static void report_taken(struct work *w, const struct route *r, const struct json *owner)
{
    struct model *m = w->out;
    model_problem(
        m, r->ingress, "Taken",
        r->sort == ROUTE_DEFAULT
            ? arena_printf(&m->arena, "the default backend of %s is already set by Ingress %s",
                           r->host[0] == '\0' ? "all other hosts" : r->host, name_of(w, owner))
            : arena_printf(&m->arena, "%s%s is already routed by Ingress %s", r->host, r->path, name_of(w, owner)));
}

/* Within a namespace, a forbidden route also wins over an older one, which probably has the same backend. */
static void add_route(struct work *w, struct route r)
{
    struct model *m = w->out;
    const struct slice key = slice_str(arena_printf(&m->arena, "%d %s %s", (int)r.sort, r.host, r.path));
    size_t *index = map_get(&w->taken, key);
    if (index == NULL) {
        index = arena_alloc(&m->arena, sizeof *index);
        *index = m->route_count;
        map_put(&w->taken, key, index);
        m->routes = model_grown(m->routes, m->route_count, sizeof *m->routes);
        m->routes[m->route_count++] = r;
        return;
    }
    struct route *older = &m->routes[*index];
    if ((r.sort == ROUTE_DEFAULT && older->ingress == r.ingress) || /* a host may have several rules */
        (w->forbidden && strcmp(older->backend, BACKEND_FORBIDDEN) == 0))
        return;
    if (w->forbidden && same_namespace(older->ingress, r.ingress)) {
        report_taken(w, older, r.ingress);
        older->backend = BACKEND_FORBIDDEN;
    } else {
        report_taken(w, &r, older->ingress);
    }
}

static const char *backend_of(struct work *w, const struct json *ingress, const struct json *backend)
{
    const struct json *service = json_get(backend, "service");
    const char *why = NULL, *name = BACKEND_UNAVAILABLE;
    if (w->forbidden)
        return BACKEND_FORBIDDEN;
    if (service == NULL)
        why = "resource backends are not supported: use a Service";
    else
        name = backends_find(&w->out->backends, &w->in->view, json_string_at(ingress, "metadata.namespace"),
                             json_string_at(service, "name"), json_get(service, "port"), &why);
    if (why != NULL)
        model_problem(w->out, ingress, strcmp(name, BACKEND_UNAVAILABLE) == 0 ? "NoBackend" : "NotSupported", why);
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

/* The other controller may take the path as a regular expression or as a prefix of characters. Returns the text that
 * all of its matches begin with. */
static struct slice literal_prefix(struct slice path, bool has_regex)
{
    size_t size = 0;
    int depth = 0;
    while (size < MIN(path.size, (size_t)INGRESS_PATH_BYTES_MAX) && path_is_possible(slice_of(path.data + size, 1)) &&
           strchr(has_regex ? ".\\^$|?*+([{%" : "\\^$|?*+([{%", path.data[size]) == NULL)
        size++;
    if (size > 0 && size < path.size && strchr("?*+{", path.data[size]) != NULL)
        size--;
    for (size_t i = 0; i < path.size; i++) {
        depth += (path.data[i] == '(') - (path.data[i] == ')');
        if (path.data[i] == '|' && depth <= 0)
            size = 0;
    }
    return size > 0 && path.data[0] == '/' ? slice_of(path.data, size) : SLICE("/");
}

/* False: the path means the same to every controller. */
static bool forbid_pattern(struct work *w, const struct json *ingress, const char *host, const struct json *rule)
{
    const struct json *annotations = json_at(ingress, "metadata.annotations");
    const bool has_regex = json_get(annotations, "nginx.ingress.kubernetes.io/use-regex") != NULL ||
                           json_get(annotations, "nginx.ingress.kubernetes.io/rewrite-target") != NULL;
    const struct slice path = json_string_at(rule, "path"), type = json_string_at(rule, "pathType");
    struct slice prefix = literal_prefix(path, has_regex);
    if (!has_regex && slice_equal(prefix, path) && (slice_is(type, "Exact") || slice_is(type, "Prefix")))
        return false;
    char *key = arena_strdup(&w->out->arena, prefix);
    for (char *c = key; has_regex && *c != '\0'; c++) /* ingress-nginx's expressions ignore case */
        *c = (char)tolower((unsigned char)*c);
    add_route(w, (struct route){ROUTE_PREFIX, host, key, BACKEND_FORBIDDEN, ingress});
    return true;
}

static void add_path(struct work *w, const struct json *ingress, const char *host, const struct json *rule)
{
    const bool exact = slice_is(json_string_at(rule, "pathType"), "Exact");
    struct slice path = json_string_at(rule, "path");
    if (w->forbidden && forbid_pattern(w, ingress, host, rule))
        return;
    if (path.size > INGRESS_PATH_BYTES_MAX || (path.size > 0 ? path.data[0] != '/' : exact)) {
        model_problem(w->out, ingress, "ImpossiblePath",
                      arena_printf(&w->out->arena, "the path \"%.*s\" must begin with / and have at most %d bytes",
                                   (int)MIN(path.size, (size_t)100), path.size == 0 ? "" : path.data,
                                   INGRESS_PATH_BYTES_MAX));
        return;
    }
    if (!path_is_possible(path)) {
        model_problem(
            w->out, ingress, "ImpossiblePath",
            arena_printf(
                &w->out->arena,
                "the path \"%.*s\" matches no request: percent-encode spaces and non-ASCII characters, as in %%20",
                SLICE_ARGS(path)));
        return;
    }
    while (!exact && path.size > 0 && path.data[path.size - 1] == '/')
        path.size--;
    add_route(w, (struct route){.ingress = ingress,
                                .sort = exact ? ROUTE_EXACT : ROUTE_PREFIX,
                                .host = host,
                                .path = arena_printf(&w->out->arena, "%.*s%s", SLICE_ARGS(path), exact ? "" : "/"),
                                .backend = backend_of(w, ingress, json_get(rule, "backend"))});
}

static struct slice guarded_key(struct work *w, const struct json *ingress, const struct json *rule)
{
    return slice_str(arena_printf(&w->out->arena, "%.*s %.*s",
                                  SLICE_ARGS(json_string_at(ingress, "metadata.namespace")),
                                  SLICE_ARGS(json_string_at(rule, "host"))));
}

static bool host_is_guarded(struct work *w, const struct json *ingress, const struct json *rule)
{
    const struct json *other = w->guarded.size == 0 ? NULL : map_get(&w->guarded, guarded_key(w, ingress, rule));
    if (other != NULL)
        model_problem(
            w->out, ingress, "Refused",
            arena_printf(
                &w->out->arena,
                "the host \"%.*s\" is not served: an annotation of Ingress %s may restrict access to all of it",
                SLICE_ARGS(json_string_at(rule, "host")), name_of(w, other)));
    return other != NULL;
}

static void add_rules(struct work *w, const struct json *ingress)
{
    const struct json *rules = json_at(ingress, "spec.rules"), *fallback = json_at(ingress, "spec.defaultBackend");
    const bool guarded = ingress_annotations_strictest(ingress) >= INGRESS_ANNOTATION_GUARDS_PATHS;
    w->forbidden = guarded;
    const char *backend = fallback == NULL ? NULL : backend_of(w, ingress, fallback);
    struct json_iterator rule = json_iterate(rules);
    while (json_next(&rule)) {
        if (!host_is_usable(w, ingress, json_string_at(rule.value, "host")))
            continue;
        const char *host = host_pattern(w, json_string_at(rule.value, "host"));
        struct json_iterator path = json_iterate(json_at(rule.value, "http.paths"));
        w->forbidden = guarded || host_is_guarded(w, ingress, rule.value);
        while (json_next(&path))
            add_path(w, ingress, host, path.value);
        if (w->forbidden)
            add_route(w, (struct route){ROUTE_EXACT, host, INGRESS_AMBIGUOUS_PATH, BACKEND_FORBIDDEN, ingress});
        if (backend != NULL)
            add_route(w, (struct route){ROUTE_DEFAULT, host, "", w->forbidden ? BACKEND_FORBIDDEN : backend, ingress});
    }
    if (backend != NULL && json_size(rules) == 0)
        add_route(w, (struct route){ROUTE_DEFAULT, "", "", backend, ingress});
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
        model_problem(w->out, ingress, "Taken",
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
    struct certificate_use use = {.object = ingress,
                                  .secret = arena_printf(&m->arena, "%.*s/%.*s",
                                                         SLICE_ARGS(json_string_at(ingress, "metadata.namespace")),
                                                         SLICE_ARGS(secret))};
    if (usable && w->in->view.certificate(w->in->view.arg, slice_str(use.secret), &why) != 0) {
        usable = false;
        model_problem(w->out, ingress, "NoCertificate",
                      arena_printf(&m->arena, "Secret %s: %s", use.secret, why.message));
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
        model_problem(
            w->out, ingress, "NoCertificate",
            arena_printf(&m->arena, "Secret %s is not used: name its hosts in spec.tls or in the rules", use.secret));
    if (use.host_count == 0)
        return;
    m->certificates = model_grown(m->certificates, m->certificate_count, sizeof *m->certificates);
    m->certificates[m->certificate_count++] = use;
}

static void drop_taken_hosts(struct model *m, const struct map *oldest, struct certificate_use *use)
{
    size_t kept = 0;
    for (size_t i = 0; i < use->host_count; i++) {
        const struct certificate_use *owner = map_get(oldest, slice_str(use->hosts[i]));
        if (same_namespace(owner->object, use->object))
            use->hosts[kept++] = use->hosts[i];
        else if (kept == i) /* one Event for a Secret */
            model_problem(m, use->object, "Taken",
                          arena_printf(&m->arena, "the certificate of %s is already set by Secret %s", use->hosts[i],
                                       owner->secret));
    }
    use->host_count = kept;
}

void model_settle_certificates(struct model *m)
{
    struct map oldest = {0}; /* host → struct certificate_use * */
    size_t kept = 0;
    for (size_t i = 0; i < m->certificate_count; i++) {
        struct certificate_use *use = &m->certificates[i];
        for (size_t k = 0; k < use->host_count; k++) {
            const struct certificate_use *other = map_get(&oldest, slice_str(use->hosts[k]));
            if (other == NULL || model_is_older(use->object, other->object))
                map_put(&oldest, slice_str(use->hosts[k]), use);
        }
    }
    for (size_t i = 0; i < m->certificate_count; i++)
        drop_taken_hosts(m, &oldest, &m->certificates[i]);
    for (size_t i = 0; i < m->certificate_count; i++)
        if (m->certificates[i].host_count > 0) /* HAProxy would use it for all of its names */
            m->certificates[kept++] = m->certificates[i];
    m->certificate_count = kept;
    map_release(&oldest);
}

/* --- all --- */

static void note_guarded_hosts(struct work *w, const struct json *ingress)
{
    if (ingress_annotations_strictest(ingress) == INGRESS_ANNOTATION_GUARDS_HOSTS)
        for (struct json_iterator rule = json_iterate(json_at(ingress, "spec.rules")); json_next(&rule);)
            map_put(&w->guarded, guarded_key(w, ingress, rule.value), (void *)ingress);
}

static void warn_of_annotations(struct work *w, const struct json *ingress)
{
    static const char redirect[] = "keelson.io/ssl-redirect";
    struct json_iterator i = json_iterate(json_at(ingress, "metadata.annotations"));
    while (json_next(&i)) {
        const struct slice value = json_string(i.value);
        const enum ingress_annotation class = ingress_annotation_classify(i.key, value);
        if (class >= INGRESS_ANNOTATION_GUARDS_PATHS)
            model_problem(w->out, ingress, "Refused",
                          arena_printf(&w->out->arena,
                                       "not served: the annotation %.*s may restrict access, and is not supported; "
                                       "remove it to serve all clients",
                                       SLICE_ARGS(i.key)));
        else if (class == INGRESS_ANNOTATION_IGNORED)
            model_problem(w->out, ingress, "NotSupported",
                          arena_printf(&w->out->arena, "the annotation %.*s has no effect", SLICE_ARGS(i.key)));
        else if (slice_is(i.key, redirect) && !slice_is(value, "false") && !slice_is(value, "true"))
            model_problem(
                w->out, ingress, "NotSupported",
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
    ret->backends.arena = ret->owners.arena = &ret->arena;
    for (size_t i = 0; i < in->class_count; i++)
        if (slice_is(json_string_at(in->classes[i], "spec.controller"), INGRESS_CONTROLLER) &&
            json_at(in->classes[i], "spec.parameters") != NULL)
            model_problem(ret, in->classes[i], "NotSupported",
                          "spec.parameters has no effect: this controller takes no parameters");
    for (size_t i = 0; i < in->ingress_count; i++)
        if (is_ours(&w, in->ingresses[i]) && json_at(in->ingresses[i], "metadata.deletionTimestamp") == NULL) {
            ret->served = model_grown(ret->served, ret->served_count, sizeof *ret->served);
            ret->served[ret->served_count++] = in->ingresses[i];
        }
    if (ret->served_count > 0)
        qsort(ret->served, ret->served_count, sizeof *ret->served, model_by_age);
    for (size_t i = 0; i < ret->served_count; i++)
        note_guarded_hosts(&w, ret->served[i]);
    for (size_t i = 0; i < ret->served_count; i++)
        add_ingress(&w, ret->served[i]);
    map_release(&w.taken);
    map_release(&w.secrets);
    map_release(&w.secure);
    map_release(&w.guarded);
}

void model_release(struct model *m)
{
    mem_free(m->routes);
    mem_free(m->certificates);
    mem_free(m->secure);
    mem_free(m->served);
    mem_free(m->problems);
    map_release(&m->backends.by_name);
    map_release(&m->owners.by_pattern);
    arena_clear(&m->arena);
    *m = (struct model){.arena = {.blocks = NULL}};
}

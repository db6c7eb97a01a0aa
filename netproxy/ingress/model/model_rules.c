/* Converts the rules of one Ingress to routes. */
#include "common/base.h"

#include "netproxy/ingress/model/model_parts.h"

#define CHALLENGE_PATH SLICE("/.well-known/acme-challenge")

/* The rules of an Ingress for one host. */
struct place {
    const struct annotated *of;
    const char *host;
    int closed_status; /* 0: they are served */
    const struct client_check *client;
    bool is_refused;   /* they were written for another controller, which may read a path differently */
    bool has_patterns; /* another Ingress makes them regular expressions */
};

/* Whether another namespace had the host first. */
static bool is_guest(struct work *w, const struct place *at)
{
    const struct annotated *first = model_noted(w, NOTE_USED, at->host, NULL);
    return first == NULL || !model_same_namespace(first->ingress, at->of->ingress);
}

static bool place_is_guarded(const struct place *at)
{
    return at->of->access != NULL || at->client != NULL || at->closed_status != 0;
}

/* --- routes --- */

struct json *model_rule_of(struct model *m, const struct route *r)
{
    struct json_doc *d = m->doc;
    struct json *rule = json_new_object(d);

    if (r->sort == ROUTE_PATTERN)
        json_set(d, rule, "pattern", rule_pattern(d, slice_str(r->path), "start", true, r->ingress));
    else if (r->sort != ROUTE_DEFAULT)
        json_set_str(d, rule, r->sort == ROUTE_EXACT ? "exact" : "prefix",
                     r->sort == ROUTE_PASSTHROUGH ? "/" : r->path);
    if (r->rank > 0 || r->sort == ROUTE_PATTERN)
        json_set_int(d, rule, "rank", (int64_t)r->rank);
    rule_flag(d, rule, "needs_slash", r->needs_slash);

    rule_text(d, rule, "namespace", json_string_at(r->ingress, "metadata.namespace"));
    if (r->guard != NULL)
        json_set(d, rule, "guard", json_alias(d, r->guard));
    return rule;
}

static void report_taken(struct work *w, const struct route *r, const struct json *owner)
{
    struct model *m = w->out;
    model_problem(m, r->ingress, "Taken",
                  r->sort == ROUTE_DEFAULT
                      ? arena_printf(&m->arena, "the default backend of %s is already set by Ingress %s",
                                     r->host[0] == '\0' ? "all other hosts" : r->host, model_name_of(w, owner))
                      : arena_printf(&m->arena, "%s%s is already routed by Ingress %s", r->host, r->path,
                                     model_name_of(w, owner)));
}

static struct slice key_of(struct work *w, const struct route *r)
{
    return slice_str(arena_printf(&w->out->arena, "%d %s %s", (int)r->sort, r->host, r->path));
}

static void append_route(struct model *m, struct route r)
{
    m->routes = model_grown(m->routes, m->route_count, sizeof *m->routes);
    m->routes[m->route_count++] = r;
}

/* Within a namespace, a guarded route also wins over an older open one, which probably has the same backend. */
static void settle_in_namespace(struct work *w, struct route *older, struct route r)
{
    const bool is_stricter = older->closed_status == 0 && older->access == NULL &&
                             (r.access != NULL || (r.client != NULL && older->client == NULL));

    if (r.closed_status != 0 && older->closed_status != 0) {
        older->rank = MAX(older->rank, r.rank);
    } else if (r.closed_status != 0 || is_stricter) {
        report_taken(w, older, r.ingress);
        r.ingress = older->ingress; /* the routes stay in the order of their age */
        *older = r;
    } else {
        report_taken(w, &r, older->ingress);
    }
}

/* The guard stays, because another spelling of the path may miss the older route and reach a wider one. */
static void lose_to_other_namespace(struct work *w, const struct json *owner, struct route r)
{
    report_taken(w, &r, owner);
    if (!route_is_guarded(&r))
        return;

    model_close_route(w, &r, 403);
    r.is_taken = true;
    append_route(w->out, r);
}

void model_add_route(struct work *w, struct route r)
{
    struct model *m = w->out;
    if (model_is_barred(m, r.host, r.ingress)) {
        if (route_is_guarded(&r)) /* a route of its namespace may share the host through a Gateway */
            model_keep_orphan(m, &r);
        return;
    }

    const struct slice key = key_of(w, &r);
    const size_t *index = map_get(&w->taken, key);
    if (index == NULL) {
        map_put(&w->taken, key, arena_dup(&m->arena, &m->route_count, sizeof m->route_count));
        append_route(m, r);
        return;
    }

    struct route *older = &m->routes[*index];
    if (older->ingress == r.ingress && r.path[0] == '\0') /* a host may have several rules */
        return;
    if (model_same_namespace(older->ingress, r.ingress))
        settle_in_namespace(w, older, r);
    else
        lose_to_other_namespace(w, older->ingress, r);
}

void model_close_route(struct work *w, struct route *r, int status)
{
    r->closed_status = status;
    r->needs_slash = false;
    r->access = NULL;
    r->client = NULL;
    r->action = json_new_object(w->out->doc);
}

static void add_closed(struct work *w, const struct place *at, enum route_sort sort, const char *path, size_t rank)
{
    struct route r = {sort, at->host, path, rank, .is_nginx = at->of->is_nginx, .ingress = at->of->ingress};
    model_close_route(w, &r, at->closed_status != 0 ? at->closed_status : 403);
    model_add_route(w, r);
}

struct slice model_main_key(struct work *w, const struct json *ingress, const char *host, const struct json *path)
{
    return slice_str(
        arena_printf(&w->out->arena, "%.*s %s %.*s %.*s", SLICE_ARGS(json_string_at(ingress, "metadata.namespace")),
                     host, SLICE_ARGS(json_string_at(path, "pathType")), SLICE_ARGS(json_string_at(path, "path"))));
}

static void add_names(struct json_doc *d, const struct json *ingress, const struct json *backend, struct json *action)
{
    struct json *names = json_ensure_object(d, action, "names");
    rule_text(d, names, "namespace", json_string_at(ingress, "metadata.namespace"));
    rule_text(d, names, "ingress_name", json_string_at(ingress, "metadata.name"));
    rule_text(d, names, "service_name", json_string_at(backend, "service.name"));
    rule_text(d, names, "service_port", json_string_at(backend, "service.port.name"));
    rule_number(d, names, "service_port", json_int_at(backend, "service.port.number", 0));
}

/* `path` is the element of http.paths, or NULL for the default backend. */
static void add_served(struct work *w, const struct place *at, struct route r, const struct json *path,
                       const struct json *backend)
{
    struct json_doc *d = w->out->doc;
    const struct annotated *a = at->of;
    const struct slice text = json_string_at(path, "path"), target = annotation(a, "rewrite-target");
    const bool is_challenge = slice_has_prefix(text, CHALLENGE_PATH); /* as in ingress-nginx, it needs no login */
    if (at->closed_status != 0) {
        add_closed(w, at, r.sort, r.path, r.rank);
        return;
    }
    r.host = at->host;
    r.ingress = a->ingress;
    r.is_nginx = a->is_nginx;
    r.client = is_challenge && a->client == NULL ? NULL : at->client;
    r.access = a->access;
    r.has_login = a->has_login;
    r.is_challenge = is_challenge;
    r.action = json_new_object(d);
    if (a->policy != NULL)
        json_set(d, r.action, "policy", json_alias(d, a->policy));
    rule_flag(d, r.action, "rewrites", r.sort == ROUTE_PATTERN && target.size > 0 && !slice_is(target, r.path));
    if (a->has_variables)
        add_names(d, a->ingress, backend, r.action);
    json_append(rule_list(d, r.action, "targets"), nginx_target(w, a, a, backend, text));
    const size_t index = w->out->route_count;
    model_add_route(w, r);
    if (w->has_canaries && w->out->route_count > index && !w->out->routes[index].is_taken)
        map_put(&w->mains, model_main_key(w, a->ingress, at->host, path),
                arena_dup(&w->out->arena, &(struct main_route){index, a}, sizeof(struct main_route)));
}

/* --- paths --- */

/* Requests never contain these characters unencoded. */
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
static bool close_pattern(struct work *w, const struct place *at, const struct json *rule)
{
    const struct json *annotations = json_at(at->of->ingress, "metadata.annotations");
    const bool has_regex = json_get(annotations, NGINX_PREFIX "use-regex") != NULL ||
                           json_get(annotations, NGINX_PREFIX "rewrite-target") != NULL;
    const struct slice path = json_string_at(rule, "path"), type = json_string_at(rule, "pathType");
    const struct slice prefix = literal_prefix(path, has_regex);
    if (!has_regex && slice_equal(prefix, path) && (slice_is(type, "Exact") || slice_is(type, "Prefix")))
        return false;
    /* ingress-nginx's expressions ignore case */
    const struct slice key = has_regex ? json_string(rule_lower(w->out->doc, prefix)) : prefix;
    add_closed(w, at, ROUTE_PREFIX, arena_strdup(&w->out->arena, key), path.size);
    return true;
}

/* The requests for a guarded path that is omitted must not reach a wider rule. */
static void omit_path(struct work *w, const struct place *at, const struct json *rule, const char *why)
{
    const struct slice path = json_string_at(rule, "path");
    model_problem(w->out, at->of->ingress, "ImpossiblePath",
                  arena_printf(&w->out->arena, "the path \"%.*s\" %s", (int)MIN(path.size, (size_t)100),
                               path.size == 0 ? "" : path.data, why));
    if (place_is_guarded(at) && !close_pattern(w, at, rule))
        add_closed(w, at, ROUTE_PREFIX, path.data, path.size);
}

/* A guest's expression that names no path, such as "/.*", gets only the requests that no other rule matches. */
static size_t rank_of_pattern(struct work *w, const struct place *at, struct slice path)
{
    return strspn(path.data, "/.*+?()[]{},:|^$") == path.size && is_guest(w, at) ? 0 : path.size;
}

static void add_pattern(struct work *w, const struct place *at, const struct json *rule, struct slice path)
{
    const struct slice key = model_tenant_key(w->out, slice_str(at->host), at->of->ingress);
    map_count(&w->patterns, key, true);
    if (!nginx_is_regex(path))
        omit_path(w, at, rule, "is not a supported regular expression");
    else if (map_counted(&w->patterns, key) > INGRESS_PATTERNS_MAX)
        omit_path(w, at, rule, "is beyond the limit of 1000 regular expressions for a host");
    else
        add_served(w, at, (struct route){ROUTE_PATTERN, .path = path.data, .rank = rank_of_pattern(w, at, path)}, rule,
                   json_get(rule, "backend"));
}

/* For the class nginx, ImplementationSpecific is a prefix of characters. */
static void add_literal(struct work *w, const struct place *at, const struct json *rule, struct slice path)
{
    const struct slice type = json_string_at(rule, "pathType");
    const bool is_nginx = at->of->is_nginx;
    struct route r = {slice_is(type, "Exact") ? ROUTE_EXACT : ROUTE_PREFIX, .path = path.data, .rank = path.size};
    r.needs_slash = is_nginx && path.size > 1 && path.data[path.size - 1] == '/';
    if (r.sort == ROUTE_PREFIX && !r.needs_slash && !(is_nginx && slice_is(type, "ImplementationSpecific"))) {
        while (path.size > 0 && path.data[path.size - 1] == '/')
            path.size--;
        r.path = arena_printf(&w->out->arena, "%.*s/", SLICE_ARGS(path));
    }
    add_served(w, at, r, rule, json_get(rule, "backend"));
}

static void add_path(struct work *w, const struct place *at, const struct json *rule)
{
    const struct slice given = json_string_at(rule, "path"), path = given.size == 0 ? SLICE("/") : given;
    if (at->is_refused && close_pattern(w, at, rule))
        return;
    if (path.size > INGRESS_PATH_BYTES_MAX || path.data[0] != '/' ||
        (given.size == 0 && slice_is(json_string_at(rule, "pathType"), "Exact")))
        omit_path(w, at, rule, "must begin with / and have at most 8192 bytes");
    else if (nginx_path_is_regex(at->of->values, path) || (at->has_patterns && nginx_is_regex(path)))
        add_pattern(w, at, rule, path);
    else if (at->of->is_nginx ? !nginx_is_text(path) : !path_is_possible(path))
        omit_path(w, at, rule, "matches no request: percent-encode spaces and non-ASCII characters, as in %20");
    else if (place_is_guarded(at) && !at->of->is_nginx && slice_find(path, '%') < path.size)
        omit_path(w, at, rule, "cannot be guarded, because clients can encode it in other ways");
    else
        add_literal(w, at, rule, path);
}

/* --- hosts --- */

/* A setting for a whole host reaches the Ingresses of its own namespace, and the younger ones of others. */
static const struct annotated *host_setter(struct work *w, enum host_note note, const struct place *at)
{
    const struct annotated *own = model_noted(w, note, at->host, at->of->ingress),
                           *any = model_noted(w, note, at->host, NULL);
    return own != NULL ? own : any != NULL && any < at->of && at->of->is_nginx ? any : NULL;
}

static struct place place_of(struct work *w, const struct annotated *a, const char *host)
{
    struct place at = {.of = a,
                       .host = host,
                       .closed_status = a->closed_status,
                       .is_refused = a->strictest >= INGRESS_ANNOTATION_GUARDS_PATHS};
    const struct annotated *refuser = model_noted(w, NOTE_REFUSED, host, a->ingress);
    const struct annotated *setter = a->client != NULL ? a : host_setter(w, NOTE_CLIENT, &at);
    at.client = setter == NULL ? NULL : setter->client;
    at.has_patterns = host_setter(w, NOTE_PATTERNS, &at) != NULL;
    refuser = refuser == NULL && at.client != NULL && at.client->options == NULL ? setter : refuser;
    if (refuser != NULL || at.is_refused || (a->is_omitted && at.client != NULL))
        at.closed_status = 403;
    if (refuser != NULL && refuser != a && !at.is_refused)
        model_problem(
            w->out, a->ingress, "Refused",
            arena_printf(
                &w->out->arena,
                "the host \"%s%s\" is not served: an annotation of Ingress %s may restrict access to all of it",
                host[0] == '.' ? "*" : "", host, model_name_of(w, refuser->ingress)));
    return at;
}

static void add_application_root(struct work *w, const struct place *at)
{
    struct json_doc *d = w->out->doc;
    struct route r = {ROUTE_EXACT,
                      at->host,
                      "/",
                      .is_nginx = at->of->is_nginx,
                      .ingress = at->of->ingress,
                      .action = json_new_object(d)};
    struct json *step = rule_step(d, json_ensure_object(d, r.action, "policy"), "early_steps", "redirect");
    rule_text(d, step, "location", annotation(at->of, "app-root"));
    rule_number(d, step, "status", 302);
    rule_flag(d, step, "is_absolute", true);
    if (map_get(&w->taken, key_of(w, &r)) == NULL)
        model_add_route(w, r);
}

/* HAProxy sees nothing of such a connection but its source. */
static const char *hinders_passthrough(struct work *w, const struct place *at)
{
    const struct annotated *a = at->of, *guarded = model_noted(w, NOTE_GUARDED, at->host, a->ingress);
    if (at->host[0] == '\0')
        return "it needs a host name";
    if (is_guest(w, at))
        return "an older Ingress of another namespace has the host";
    if (guarded != NULL || at->client != NULL)
        return "the host has access restrictions that need its requests";
    return NULL;
}

static void add_passthrough(struct work *w, const struct place *at, const struct json *paths)
{
    const struct json *backend = json_get(json_element(paths, 0), "backend");
    const char *why = hinders_passthrough(w, at);
    for (struct json_iterator i = json_iterate(paths); json_next(&i);)
        if (slice_is(json_string_at(i.value, "path"), "/"))
            backend = json_get(i.value, "backend");
    if (why != NULL) {
        model_problem(w->out, at->of->ingress, "NotSupported",
                      arena_printf(&w->out->arena, "ssl-passthrough has no effect: %s", why));
        return;
    }
    struct json_doc *d = w->out->doc;
    struct json *action = json_new_object(d);
    const struct annotated like = {.ingress = at->of->ingress, .variant.protocol = BACKEND_TCP};
    json_append(rule_list(d, action, "targets"), nginx_target(w, at->of, &like, backend, SLICE("")));
    model_add_route(w, (struct route){ROUTE_PASSTHROUGH, at->host, "", .ingress = at->of->ingress, .action = action,
                                      .access = at->of->access});
}

void model_add_rules(struct work *w, const struct annotated *a)
{
    const struct json *rules = json_at(a->ingress, "spec.rules"),
                      *fallback = json_at(a->ingress, "spec.defaultBackend");
    const struct route default_route = {ROUTE_DEFAULT, .path = ""};
    for (struct json_iterator rule = json_iterate(rules); json_next(&rule);) {
        if (!model_host_is_usable(w, a->ingress, json_string_at(rule.value, "host")))
            continue;
        const struct place at = place_of(w, a, model_host_pattern(w, json_string_at(rule.value, "host")));
        const struct json *paths = json_at(rule.value, "http.paths");
        model_report_barred(w, a, at.host);
        if (a->is_omitted && at.closed_status == 0)
            continue;
        if (at.closed_status == 0 && annotation(a, "app-root").size > 0)
            add_application_root(w, &at);
        for (struct json_iterator path = json_iterate(paths); json_next(&path);)
            add_path(w, &at, path.value);
        if (fallback != NULL)
            add_served(w, &at, default_route, NULL, fallback);
        if (at.closed_status == 0 && annotation_is_on(a, "ssl-passthrough", false) && json_size(paths) > 0)
            add_passthrough(w, &at, paths);
    }
    if (fallback != NULL && json_size(rules) == 0) {
        const struct place at = place_of(w, a, "");
        if (!a->is_omitted || at.closed_status != 0)
            add_served(w, &at, default_route, NULL, fallback);
    }
}

/* The annotations that build on the routes of other Ingresses: canaries, aliases and the redirect from or to www. */
#include "common/base.h"

#include "netproxy/ingress/model/model_parts.h"

#define ALIAS_ROUTES_MAX 4096 /* for one Ingress: its aliases × the routes of their host */

/* --- canaries --- */

static bool asks_for_more(const struct annotated *canary, const struct annotated *main)
{
    return canary->closed_status != 0 || canary->strictest >= INGRESS_ANNOTATION_GUARDS_PATHS ||
           (canary->access != NULL && (main->access == NULL || !json_equal(canary->access, main->access))) ||
           (canary->client != NULL &&
            (main->client == NULL || canary->client->rule == NULL || main->client->rule == NULL ||
             !json_equal(canary->client->rule, main->client->rule)));
}

static struct json *conditions_of(struct json_doc *d, const struct annotated *a)
{
    struct json *canary = json_new_object(d);
    const struct slice pattern = annotation(a, "canary-by-header-pattern");
    if (annotation(a, "canary-by-header").size > 0)
        json_set(d, canary, "header", rule_lower(d, annotation(a, "canary-by-header")));
    rule_text(d, canary, "value", annotation(a, "canary-by-header-value"));
    if (pattern.size > 0)
        json_set(d, canary, "pattern", rule_pattern(d, pattern, NULL, false, a->ingress));
    rule_text(d, canary, "cookie", annotation(a, "canary-by-cookie"));
    json_set_int(d, canary, "weight", MAX(nginx_number(annotation(a, "canary-weight")), (int64_t)0));
    json_set_int(d, canary, "total", MAX(nginx_number(annotation(a, "canary-weight-total")), (int64_t)100));
    return canary;
}

/* `path` NULL: the default backend. */
static void join(struct work *w, const struct annotated *a, const char *host, const struct json *path,
                 const struct json *backend)
{
    struct model *m = w->out;
    const struct main_route *main = map_get(&w->mains, model_main_key(w, a->ingress, host, path));
    struct json *action = main == NULL ? NULL : m->routes[main->index].action;
    const char *why = main == NULL || m->routes[main->index].ingress != main->of->ingress
                          ? "no other Ingress of this namespace has it"
                      : json_get(action, "canary") != NULL ? "it has an older canary"
                      : asks_for_more(a, main->of)         ? "its access restrictions differ from the main Ingress's"
                                                           : NULL;
    if (why != NULL) {
        model_problem(m, a->ingress, "Refused",
                      arena_printf(&m->arena, "the canary for %s%.*s is not served: %s", host,
                                   SLICE_ARGS(json_string_at(path, "path")), why));
        return;
    }
    if (m->routes[main->index].closed_status != 0)
        return;
    struct json *canary = conditions_of(m->doc, a);
    struct json *target = nginx_target(w, a, main->of, backend, json_string_at(path, "path"));
    if (slice_is(annotation(a, "affinity-canary-behavior"), "legacy"))
        (void)json_remove(target, "cookie");
    json_set(m->doc, canary, "target", target);
    if (!slice_is(json_string_at(target, "backend"), "unavailable"))
        json_set(m->doc, action, "canary", canary);
}

void nginx_add_canary(struct work *w, const struct annotated *a)
{
    const struct json *rules = json_at(a->ingress, "spec.rules"),
                      *fallback = json_at(a->ingress, "spec.defaultBackend");
    if (fallback != NULL && json_size(rules) == 0)
        join(w, a, "", NULL, fallback);
    for (struct json_iterator rule = json_iterate(rules); json_next(&rule);) {
        const char *host = model_host_pattern(w, json_string_at(rule.value, "host"));
        for (struct json_iterator path = json_iterate(json_at(rule.value, "http.paths")); json_next(&path);)
            join(w, a, host, path.value, json_get(path.value, "backend"));
    }
}

/* --- further hosts --- */

struct host_routes {
    size_t *indexes;
    size_t count, capacity, guard_count;
};

static bool holds_guard(const struct route *r) { return route_is_guarded(r) && !r->is_taken; }

static struct host_routes *routes_of(struct model *m, struct map *index, struct slice key)
{
    if (map_get(index, key) == NULL)
        map_put(index, key, arena_alloc(&m->arena, sizeof(struct host_routes)));
    return map_get(index, key);
}

static void index_route(struct model *m, struct host_routes *of, size_t i)
{
    ARENA_GROW(&m->arena, of->indexes, of->count, of->capacity, 4);
    of->indexes[of->count++] = i;
    of->guard_count += holds_guard(&m->routes[i]);
}

/* "host namespace" → its routes, and "host" → the guarded routes of all namespaces. */
static void index_routes(struct work *w, struct map *ret)
{
    struct model *m = w->out;
    for (size_t i = 0; i < m->route_count; i++) {
        const struct route *r = &m->routes[i];
        index_route(m, routes_of(m, ret, model_tenant_key(m, slice_str(r->host), r->ingress)), i);
        if (holds_guard(r))
            index_route(m, routes_of(m, ret, slice_str(r->host)), i);
    }
}

/* NULL: an Ingress has that host, or it is invalid. */
static const char *claim(struct work *w, const struct annotated *a, struct slice name)
{
    const char *host = model_host_pattern(w, name);
    if (!model_is_host(name) || model_noted(w, NOTE_USED, host, NULL) != NULL)
        return NULL;
    model_report_barred(w, a, host);
    model_note(w, NOTE_USED, host, a);
    return host;
}

/* An alias has all guards of its host. Those whose paths it does not serve are closed. */
static void copy_to_alias(struct work *w, const struct annotated *a, struct route r, const char *alias)
{
    if (a->is_omitted || !model_same_namespace(r.ingress, a->ingress)) {
        if (!route_is_guarded(&r) || r.sort == ROUTE_PASSTHROUGH)
            return;
        model_close_route(w, &r, 403);
        r.ingress = a->ingress;
    }

    r.host = alias;
    r.is_taken = false;
    model_add_route(w, r);
}

static void add_aliases(struct work *w, const struct annotated *a, struct slice host, struct map *index)
{
    struct model *m = w->out;
    const char *pattern = model_host_pattern(w, host);
    const struct host_routes *own = routes_of(m, index, model_tenant_key(m, slice_str(pattern), a->ingress));
    const struct host_routes *guarded = routes_of(m, index, slice_str(pattern));
    const size_t count = own->count + guarded->count - own->guard_count;
    struct slice rest = annotation(a, "server-alias");
    size_t added = 0;

    for (struct slice item; count > 0 && (item = nginx_next_item(&rest)).size > 0;) {
        if ((added += count) > ALIAS_ROUTES_MAX) {
            model_problem(m, a->ingress, "NotSupported", "server-alias: aliases × paths exceed the limit of 4096");
            return;
        }
        const struct slice name = json_string(rule_lower(m->doc, item));
        const char *alias = claim(w, a, name);
        if (alias == NULL)
            continue;

        for (size_t i = 0; i < own->count; i++)
            copy_to_alias(w, a, m->routes[own->indexes[i]], alias);
        for (size_t i = 0; i < guarded->count; i++)
            if (!model_same_namespace(m->routes[guarded->indexes[i]].ingress, a->ingress))
                copy_to_alias(w, a, m->routes[guarded->indexes[i]], alias);
        if (!a->is_omitted)
            model_add_alias_certificate(w, a->ingress, host, name);
    }
}

struct slice nginx_www_twin(struct arena *arena, struct slice host)
{
    if (slice_has_prefix(host, SLICE("www.")))
        return slice_from(host, strlen("www."));
    return slice_str(arena_printf(arena, "www.%.*s", SLICE_ARGS(host)));
}

static void add_www(struct work *w, const struct annotated *a, struct slice host)
{
    struct json_doc *d = w->out->doc;
    const struct slice name = nginx_www_twin(&w->out->arena, host);
    const char *other = claim(w, a, name);
    if (other == NULL)
        return;
    struct json *action = json_new_object(d), *policy = json_ensure_object(d, action, "policy");
    struct json *step = rule_step(d, policy, "early_steps", "redirect");
    rule_number(d, step, "status", 308);
    rule_text(d, step, "host", host);
    rule_flag(d, step, "trims_slash", true);
    model_add_route(
        w, (struct route){ROUTE_DEFAULT, other, "", .is_nginx = true, .ingress = a->ingress, .action = action});
    model_add_alias_certificate(w, a->ingress, host, name);
}

void nginx_add_hosts(struct work *w, const struct annotated *all, size_t count)
{
    SCOPED(map_release) struct map index = {0};
    for (const struct annotated *a = all; a < all + count; a++) {
        const bool has_aliases = annotation(a, "server-alias").size > 0;
        const bool has_www = !a->is_omitted && annotation_is_on(a, "from-to-www-redirect", false);
        if (a->is_canary || (!has_aliases && !has_www))
            continue;
        if (index.size == 0)
            index_routes(w, &index);
        for (struct json_iterator rule = json_iterate(json_at(a->ingress, "spec.rules")); json_next(&rule);) {
            const struct slice host = json_string_at(rule.value, "host");
            if (has_aliases && rule.position == 1) /* an alias can stand for only one host */
                add_aliases(w, a, host, &index);
            if (has_www && model_is_host(host) && host.data[0] != '*')
                add_www(w, a, host);
        }
    }
}

/* Closes the Ingresses that depend on a restriction in ingress-nginx's ConfigMap. Enforcing that instead would open
 * every Ingress on the day that ingress-nginx is uninstalled. */
#include "common/base.h"

#include "netproxy/ingress/model/model_parts.h"

#define ANNOTATE "give this Ingress the annotation " NGINX_PREFIX

/* It follows from the class, because no tenant's ConfigMap may close the Ingresses of others. */
static struct slice namespace_of(const struct json *class)
{
    const struct json *annotations = json_at(class, "metadata.annotations");
    const struct slice name = json_string(json_get(annotations, "meta.helm.sh/release-namespace"));
    return name.size > 0 ? name : SLICE("ingress-nginx");
}

static struct slice release_of(const struct json *object)
{
    return json_string(json_get(json_at(object, "metadata.labels"), "app.kubernetes.io/instance"));
}

/* A namespace may have one release for public hosts and one for internal hosts. Different labels alone do not show
 * that, because a class can be managed apart from its release. */
static bool is_of_other_class(const struct model_input *in, const struct json *map, const struct json *class)
{
    if (release_of(map).size == 0 || release_of(class).size == 0 || slice_equal(release_of(map), release_of(class)))
        return false;

    for (size_t i = 0; i < in->class_count; i++)
        if (slice_equal(release_of(map), release_of(in->classes[i])))
            return true;
    return false;
}

static bool has(const struct annotated *a, const char *name) { return annotation(a, name).size > 0; }

/* NULL: the Ingress's own annotation replaces this key. */
static const char *remedy_for(const struct annotated *a, struct slice key)
{
    const struct json *annotations = json_at(a->ingress, "metadata.annotations");
    const bool is_exempt = slice_is(json_string(json_get(annotations, NGINX_PREFIX "enable-global-auth")), "false");

    if (slice_is(key, "whitelist-source-range"))
        return has(a, "allowlist-source-range") || has(a, "whitelist-source-range") ? NULL
                                                                                    : ANNOTATE "allowlist-source-range";
    if (nginx_is_among(key, "denylist-source-range block-cidrs"))
        return has(a, "denylist-source-range") ? NULL : ANNOTATE "denylist-source-range";
    if (slice_is(key, "global-auth-url"))
        return has(a, "auth-url") || is_exempt ? NULL : ANNOTATE "auth-url";
    return "remove that key if the Ingresses can do without it";
}

static void close_for_map(struct work *w, struct annotated *a, const struct json *map)
{
    for (struct json_iterator i = json_iterate(json_get(map, "data")); json_next(&i);) {
        const char *remedy = nginx_is_global_guard(i.key, json_string(i.value)) ? remedy_for(a, i.key) : NULL;
        if (remedy == NULL)
            continue;
        model_problem(w->out, a->ingress, "Refused",
                      arena_printf(&w->out->arena,
                                   "not served: %.*s in the ConfigMap %s may restrict access, and keelson does not "
                                   "enforce it: %s",
                                   SLICE_ARGS(i.key), model_name_of(w, map), remedy));
        a->closed_status = 403;
    }
}

/* The ConfigMap's name is configurable, so it is known by its keys. */
void nginx_close_for_globals(struct work *w, struct annotated *a, const struct json *class)
{
    const struct slice namespace = namespace_of(class);
    const struct host_owners *owners = w->in->owners;
    if (owners == NULL || owners->namespaces == NULL || map_get(owners->namespaces, namespace) == NULL)
        return;

    struct arena *arena = &w->out->arena;
    const struct slice key = slice_str(arena_printf(arena, "%.*s/", SLICE_ARGS(namespace)));
    struct reference maps;
    struct err why;
    const int rv = w->in->view.reference(w->in->view.arg, REFERENCE_NGINX_GLOBALS, key, &maps, &why);
    if (rv == ERR_NOT_FOUND)
        return;
    if (rv != 0) {
        model_problem(w->out, a->ingress, "NoReference",
                      arena_printf(arena, "ingress-nginx's ConfigMap in %.*s: %s", SLICE_ARGS(namespace), why.message));
        a->closed_status = 503;
        return;
    }

    for (struct json_iterator i = json_iterate(maps.data); json_next(&i);)
        if (!is_of_other_class(w->in, i.value, class))
            close_for_map(w, a, i.value);
}

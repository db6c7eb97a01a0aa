/* Closes the Ingresses that depend on the source ranges or the authentication in ingress-nginx's ConfigMap. Enforcing
 * those instead would open every Ingress on the day that ingress-nginx is uninstalled. */
#include "common/base.h"

#include "netproxy/ingress/model/model_parts.h"

#define CHART "ingress-nginx"

static struct slice text_or_chart(const struct json *object, const char *key)
{
    const struct slice text = json_string(json_get(object, key));
    return text.size > 0 ? text : SLICE(CHART);
}

/* The name that ingress-nginx's chart and manifests give it. It follows from the class, because no tenant's ConfigMap
 * may close the Ingresses of others. NULL: its namespace does not exist. */
static const char *config_map_of(struct work *w, const struct json *class)
{
    const struct json *labels = json_at(class, "metadata.labels");
    const struct slice release = text_or_chart(labels, "app.kubernetes.io/instance"),
                       chart = text_or_chart(labels, "app.kubernetes.io/name"),
                       namespace =
                           text_or_chart(json_at(class, "metadata.annotations"), "meta.helm.sh/release-namespace");
    const struct host_owners *owners = w->in->owners;
    if (owners == NULL || owners->namespaces == NULL || map_get(owners->namespaces, namespace) == NULL)
        return NULL;

    if (memmem(release.data, release.size, chart.data, chart.size) != NULL)
        return arena_printf(&w->out->arena, "%.*s/%.*s-controller", SLICE_ARGS(namespace), SLICE_ARGS(release));
    return arena_printf(&w->out->arena, "%.*s/%.*s-%.*s-controller", SLICE_ARGS(namespace), SLICE_ARGS(release),
                        SLICE_ARGS(chart));
}

static bool has(const struct annotated *a, const char *name) { return annotation(a, name).size > 0; }

/* The annotation that has to replace this key, or NULL. Snippets and the like have none, and close nothing. */
static const char *missing_annotation(const struct annotated *a, struct slice key)
{
    const struct json *annotations = json_at(a->ingress, "metadata.annotations");
    const bool is_exempt = slice_is(json_string(json_get(annotations, NGINX_PREFIX "enable-global-auth")), "false");

    if (slice_is(key, "whitelist-source-range") && !has(a, "allowlist-source-range") &&
        !has(a, "whitelist-source-range"))
        return "allowlist-source-range";
    if (nginx_is_among(key, "denylist-source-range block-cidrs") && !has(a, "denylist-source-range"))
        return "denylist-source-range";
    return slice_is(key, "global-auth-url") && !has(a, "auth-url") && !is_exempt ? "auth-url" : NULL;
}

void nginx_close_for_globals(struct work *w, struct annotated *a, const struct json *class)
{
    struct arena *arena = &w->out->arena;
    const char *key = config_map_of(w, class);
    struct reference map;
    struct err why;
    const int rv = key == NULL
                       ? ERR_NOT_FOUND
                       : w->in->view.reference(w->in->view.arg, REFERENCE_CONFIG_MAP, slice_str(key), &map, &why);
    if (rv == ERR_NOT_FOUND)
        return;
    if (rv != 0) {
        model_problem(w->out, a->ingress, "NoReference", arena_printf(arena, "ConfigMap %s: %s", key, why.message));
        a->closed_status = 503;
        return;
    }

    for (struct json_iterator i = json_iterate(map.data); json_next(&i);) {
        const char *missing = nginx_is_global_guard(i.key, json_string(i.value)) ? missing_annotation(a, i.key) : NULL;
        if (missing == NULL)
            continue;
        model_problem(w->out, a->ingress, "Refused",
                      arena_printf(arena,
                                   "not served: %.*s in the ConfigMap %s restricts access, and keelson does not "
                                   "enforce it: give this Ingress the annotation " NGINX_PREFIX "%s",
                                   SLICE_ARGS(i.key), key, missing));
        a->closed_status = 403;
    }
}

/* Speaks the custom and external metrics APIs: the request for a metric, and the values in the response that the engine has
 * cached. autoscaler_metric.c and horizontalpodautoscaler.c call it. Pure. */
#include "common/base.h"

#include "common/encoding/json_scan.h"
#include "common/env/http.h"
#include "common/kube/path.h"
#include "common/kube/quantity.h"
#include "controllers/autoscaling/autoscaler.h"
#include "controllers/framework/resource.h"

/* --- requests --- */

static void add_selector(struct buf *path, const char *parameter, const struct selector *s)
{
    SCOPED(buf_release) struct buf text = {0};
    selector_print(s, &text);
    if (text.size > 0) {
        buf_printf(path, "%c%s=", strchr(path->data, '?') == NULL ? '?' : '&', parameter);
        http_percent_encode(buf_slice(&text), path);
    }
}

/* A Namespace is always the autoscaler's own, whatever name the reference has. */
static const char *add_object(const struct autoscaler_target *t, const struct json *reference, struct buf *path)
{
    const struct slice version = json_string_at(reference, "apiVersion"), kind = json_string_at(reference, "kind");
    const struct resource *r = resources_of_group_kind(t->view->resources, version, kind);
    if (r == NULL)
        return arena_printf(&t->plan->arena,
                            "unable to map kind %.*s to resource: no matches for kind \"%.*s\" in version \"%.*s\"",
                            SLICE_ARGS(kind), SLICE_ARGS(kind), SLICE_ARGS(version));
    if (strcmp(r->name, "namespaces") == 0)
        buf_append_str(path, "/metrics");
    else
        kube_path_append(path, "/%s/%.*s", r->name, SLICE_ARGS(json_string_at(reference, "name")));
    return NULL;
}

/* The path without the metric's name. Returns why there is none, or NULL. */
static const char *begin_path(const struct autoscaler_target *t, const struct json *metric, struct buf *path)
{
    const struct slice type = json_string_at(metric, "type");
    const char *version = t->view->resources == NULL ? NULL : t->view->resources->custom_metrics;
    if (slice_is(type, "External")) {
        kube_path_append(path, "/apis/external.metrics.k8s.io/v1beta1/namespaces/%.*s", SLICE_ARGS(t->namespace));
        return NULL;
    }
    if (version == NULL)
        return "no custom metrics API (custom.metrics.k8s.io) registered";
    kube_path_append(path, "/apis/custom.metrics.k8s.io/%s/namespaces/%.*s", version, SLICE_ARGS(t->namespace));
    if (slice_is(type, "Object"))
        return add_object(t, json_at(metric, "object.describedObject"), path);
    buf_append_str(path, "/pods/*");
    return NULL;
}

const char *autoscaler_path(const struct autoscaler_target *t, const struct json *metric, const char **ret_why)
{
    const struct slice type = json_string_at(metric, "type");
    const bool of_pods = slice_is(type, "Pods"), external = slice_is(type, "External");
    if (!of_pods && !external && !slice_is(type, "Object"))
        return NULL;
    const struct json *name = json_at(metric, of_pods ? "pods.metric" : external ? "external.metric" : "object.metric");
    struct selector series = {0};
    SCOPED(buf_release) struct buf path = {0};
    struct err invalid;
    const char *why = begin_path(t, metric, &path), *text = NULL;
    if (why == NULL && json_get(name, "selector") != NULL &&
        selector_from_json(json_get(name, "selector"), &series, &invalid) != 0)
        why = arena_strdup(&t->plan->arena, slice_str(invalid.message));
    if (why == NULL) {
        kube_path_append(&path, "/%.*s", SLICE_ARGS(json_string_at(name, "name")));
        if (of_pods)
            add_selector(&path, "labelSelector", t->selector);
        add_selector(&path, external ? "labelSelector" : "metricLabelSelector", &series);
        text = arena_strdup(&t->plan->arena, buf_slice(&path));
    } else {
        *ret_why = why;
    }
    selector_release(&series);
    return text;
}

/* --- responses --- */

const struct object *autoscaler_response(const struct autoscaler_target *t, const char *path)
{
    return view_get(t->view, AUTOSCALER_READINGS,
                    slice_str(arena_printf(&t->plan->arena, "%s %s", t->autoscaler, path)));
}

/* Both versions of the custom API and the external one agree in these members. A quantity may be a JSON number. */
static const char *visit_items(const struct autoscaler_target *t, const struct object *response,
                               autoscaler_value_fn *each, void *arg, size_t *count)
{
    static const char *const outer[] = {"items", "error"}, *const inner[] = {"describedObject.name", "value"};
    struct slice all[ARRAY_LEN(outer)] = {{0}}, item, v[ARRAY_LEN(inner)];
    struct quantity q;
    (void)json_pick(bytes_slice(response->json), outer, ARRAY_LEN(outer), all, NULL); /* the cache has checked it */
    if (all[1].size > 0)
        return arena_strdup(&t->plan->arena, json_string_at(object_tree(response, t->plan->doc), "error"));
    for (size_t at = 0; json_pick_element(all[0], &at, &item); ++*count) {
        if (json_pick(item, inner, ARRAY_LEN(inner), v, NULL) != 0 || v[1].size == 0 ||
            quantity_parse(v[1].data[0] == '"' ? json_unquoted(v[1]) : v[1], &q, NULL) != 0)
            return "an item of the response has no valid value";
        each(arg, json_unquoted(v[0]), quantity_milli(q));
    }
    return NULL;
}

const char *autoscaler_values(const struct autoscaler_target *t, const struct json *metric, autoscaler_value_fn *each,
                              void *arg)
{
    const struct slice type = json_string_at(metric, "type");
    const char *api = slice_is(type, "External") ? "external" : "custom", *why = "no response has arrived yet";
    const char *path = autoscaler_path(t, metric, &why);
    const struct object *response = path == NULL ? NULL : autoscaler_response(t, path);
    size_t count = 0;
    if (response != NULL)
        why = visit_items(t, response, each, arg, &count);
    if (why == NULL && slice_is(type, "Object") && count != 1)
        why = arena_printf(&t->plan->arena,
                           "the custom metrics API server returned %zu results when we asked for exactly one", count);
    if (why != NULL)
        return arena_printf(&t->plan->arena, "unable to fetch metrics from %s metrics API: %s", api, why);
    return count > 0 ? NULL : arena_printf(&t->plan->arena, "no metrics returned from %s metrics API", api);
}

const char *autoscaler_selector_text(struct arena *arena, const struct json *selector)
{
    struct buf text = {0};
    if (selector == NULL)
        return "nil";
    buf_append_str(&text, "&LabelSelector{MatchLabels:map[string]string{");
    for (struct json_iterator i = json_iterate(json_get(selector, "matchLabels")); json_next(&i);)
        buf_printf(&text, "%.*s: %.*s,", SLICE_ARGS(i.key), SLICE_ARGS(json_string(i.value)));
    buf_append_str(&text, "},MatchExpressions:[]LabelSelectorRequirement{");
    for (struct json_iterator i = json_iterate(json_get(selector, "matchExpressions")); json_next(&i);) {
        buf_printf(&text, "LabelSelectorRequirement{Key:%.*s,Operator:%.*s,Values:[",
                   SLICE_ARGS(json_string_at(i.value, "key")), SLICE_ARGS(json_string_at(i.value, "operator")));
        for (struct json_iterator k = json_iterate(json_get(i.value, "values")); json_next(&k);)
            buf_printf(&text, "%s%.*s", k.position > 1 ? " " : "", SLICE_ARGS(json_string(k.value)));
        buf_append_str(&text, "],},");
    }
    buf_append_str(&text, "},}");
    const char *copy = arena_strdup(arena, buf_slice(&text));
    buf_release(&text);
    return copy;
}

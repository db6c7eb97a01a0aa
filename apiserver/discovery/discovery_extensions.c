/* Merges the resources of aggregated servers into discovery documents. */
#include "common/base.h"

#include "apiserver/discovery/discovery_extensions.h"
#include "apiserver/kinds/kinds.h"
#include "apiserver/proxy/extension_openapi.h"

#define CRD_RANK 1000 /* the groupPriorityMinimum of a CRD's group in Kubernetes */

/* The first element of a list that has this string at this path. */
static struct json *find(const struct json *list, const char *path, struct slice text, size_t *ret_index)
{
    struct json_iterator i = json_iterate(list);
    for (*ret_index = 0; json_next(&i); ++*ret_index)
        if (slice_equal(json_string_at(i.value, path), text))
            return i.value;
    return NULL;
}

/* Clients resolve an ambiguous name to the first group that has it. The built-in groups come first, and those of CRDs
 * follow by name. */
struct groups {
    struct json *list;
    const char *name_path;
    size_t leading; /* the count of groups that rank above those of CRDs */
};

static bool is_built_in(struct slice group)
{
    const struct kind *const *k = kinds_all();
    while (*k != NULL && !slice_is(group, (*k)->group))
        k++;
    return *k != NULL;
}

/* A metrics-server takes the whole group over. Otherwise clients would prefer a built-in version that it lacks. */
static struct groups groups_of(struct json *list, const char *name_path, const struct extension *const *servers,
                               size_t n)
{
    struct groups g = {list, name_path, 0};
    for (size_t i = 0, at; i < n; i++)
        if (slice_is(servers[i]->group, kind_nodemetrics.group) &&
            find(list, name_path, servers[i]->group, &at) != NULL)
            json_remove_element(list, at);

    for (struct json_iterator i = json_iterate(list); json_next(&i) && is_built_in(json_string_at(i.value, name_path));)
        g.leading++;
    return g;
}

static size_t place_by_name(const struct groups *g, struct slice name)
{
    for (struct json_iterator i = json_iterate(g->list); json_next(&i);)
        if (i.position > g->leading && slice_compare(json_string_at(i.value, g->name_path), name) > 0)
            return i.position - 1;
    return json_size(g->list);
}

/* `at` is the group's index, or the size of the list for a new one. Servers must come in descending rank. */
static void groups_place(struct groups *g, struct json *group, size_t at, const struct extension *e)
{
    const bool is_new = at == json_size(g->list);
    if (e->group_rank > CRD_RANK && at >= g->leading) {
        if (!is_new)
            json_remove_element(g->list, at);
        json_insert(g->list, g->leading++, group);
    } else if (is_new) {
        json_insert(g->list, e->group_rank == CRD_RANK ? place_by_name(g, e->group) : at, group);
    }
}

static struct json *group_version(struct json_doc *d, const struct extension *e)
{
    struct json *v = json_new_object(d);
    SCOPED(buf_release) struct buf text = {0};
    buf_printf(&text, "%.*s/%.*s", SLICE_ARGS(e->group), SLICE_ARGS(e->version));
    json_set_string(d, v, "groupVersion", buf_slice(&text));
    json_set_string(d, v, "version", e->version);
    return v;
}

void extensions_into_groups(struct json_doc *d, struct json *document, const struct extension *const *list, size_t n)
{
    struct groups groups = groups_of(json_get(document, "groups"), "name", list, n);
    size_t at;
    for (size_t i = 0; i < n; i++) {
        struct json *group = find(groups.list, groups.name_path, list[i]->group, &at);
        if (group == NULL) {
            group = json_new_object(d);
            json_set_string(d, group, "name", list[i]->group);
            json_set(d, group, "versions", json_new_array(d));
            json_set(d, group, "preferredVersion", group_version(d, list[i]));
        }
        groups_place(&groups, group, at, list[i]);

        if (find(json_get(group, "versions"), "version", list[i]->version, &at) == NULL)
            json_append(json_get(group, "versions"), group_version(d, list[i]));
    }
}

/* An unavailable server is listed with its last known resources, marked as stale. Clients then omit it and warn. */
static struct json *aggregated_version(struct json_doc *d, const struct extension *e)
{
    struct json *v = json_new_object(d), *resources = NULL;
    bool known = e->resources.size > 0 && json_parse(d, buf_slice(&e->resources), &resources, NULL) == 0;
    json_set_string(d, v, "version", e->version);
    json_set_str(d, v, "freshness", e->available && known ? "Current" : "Stale");
    json_set(d, v, "resources", known ? resources : json_new_array(d));
    return v;
}

void extensions_into_aggregated(struct json_doc *d, struct json *document, const struct extension *const *list,
                                size_t n)
{
    struct groups groups = groups_of(json_get(document, "items"), "metadata.name", list, n);
    size_t at;
    for (size_t i = 0; i < n; i++) {
        struct json *group = find(groups.list, groups.name_path, list[i]->group, &at);
        if (group == NULL) {
            group = json_new_object(d);
            json_set_string(d, json_ensure_object(d, group, "metadata"), "name", list[i]->group);
            json_set(d, group, "versions", json_new_array(d));
        }
        groups_place(&groups, group, at, list[i]);

        struct json *versions = json_get(group, "versions");
        if (find(versions, "version", list[i]->version, &at) != NULL)
            json_replace_element(versions, at, aggregated_version(d, list[i]));
        else
            json_append(versions, aggregated_version(d, list[i]));
    }
}

void extensions_into_openapi(struct json_doc *d, struct json *document, const struct extension *const *list, size_t n)
{
    struct json *paths = json_get(document, "paths");
    SCOPED(buf_release) struct buf path = {0};
    for (size_t i = 0; i < n; i++) {
        buf_reset(&path);
        buf_printf(&path, "apis/%.*s/%.*s", SLICE_ARGS(list[i]->group), SLICE_ARGS(list[i]->version));
        (void)json_remove(paths, path.data); /* if both servers have this version */
        if (list[i]->openapi.size == 0)
            continue;
        struct json *to = json_new_object(d);
        json_set_string(d, to, "serverRelativeURL", buf_slice(&list[i]->openapi));
        json_set_slice(d, paths, buf_slice(&path), to);
    }
}

void extensions_into_openapi_v2(struct json_doc *d, struct json *document, const struct extension *const *list,
                                size_t n)
{
    for (size_t i = 0; i < n; i++) {
        struct json *more = NULL;
        struct json_iterator path = json_iterate(json_get(document, "paths"));
        while (json_next(&path)) /* the extension's paths replace ours for the same version */
            if (extension_has(list[i], path.key))
                json_iterator_remove(&path);
        if (list[i]->openapi_v2 != NULL && json_parse(d, bytes_slice(list[i]->openapi_v2), &more, NULL) == 0)
            openapi_v2_add(d, document, more);
    }
}

/* Resolves the names of resources and the paths of objects; see session.h. */
#include "common/base.h"
#include "tools/keelson/undo/session.h"

#include <strings.h>

#include "common/kube/path.h"

static void append_version(struct slice version, struct buf *path)
{
    const struct slice first = slice_cut(&version, '/');
    if (version.size == 0)
        kube_path_append(path, "/api/%.*s", SLICE_ARGS(first));
    else
        kube_path_append(path, "/apis/%.*s/%.*s", SLICE_ARGS(first), SLICE_ARGS(version));
}

static char *path_of(struct slice version, struct slice plural, struct slice namespace, struct slice name)
{
    struct buf path = {0};
    append_version(version, &path);
    if (namespace.size > 0)
        kube_path_append(&path, "/namespaces/%.*s", SLICE_ARGS(namespace));
    kube_path_append(&path, "/%.*s", SLICE_ARGS(plural));
    if (name.size > 0)
        kube_path_append(&path, "/%.*s", SLICE_ARGS(name));
    return path.data;
}

char *undo_object_path(const struct undo_object *o, bool is_collection)
{
    return path_of(slice_str(undo_object_version(o)), slice_of(o->resource, strcspn(o->resource, ".")),
                   slice_str(o->namespace), slice_str(is_collection ? "" : o->name));
}

/* --- discovery --- */

/* A group that does not respond has no resources. */
static void add_resources(struct undo_session *s, struct slice version)
{
    struct json_doc *d = s->plan.doc;
    struct json *list = NULL;
    struct buf path = {0};
    struct err why;
    append_version(version, &path);
    (void)api_request(s->api, "GET", path.data, NULL, d, &list, &why);
    for (struct json_iterator i = json_iterate(json_get(list, "resources")); json_next(&i);) {
        const struct slice name = json_string_at(i.value, "name");
        if (name.size == 0 || slice_find(name, '/') < name.size)
            continue;
        struct json *copy = json_copy(d, i.value);
        json_set_string(d, copy, "groupVersion", version);
        json_append(s->resources, copy);
    }
    buf_release(&path);
}

static int discover(struct undo_session *s, struct err *reterr)
{
    struct json *groups = NULL;
    const int rv = s->resources != NULL
                       ? 0
                       : api_result(api_request(s->api, "GET", "/apis", NULL, s->plan.doc, &groups, reterr), reterr);
    if (rv != 0 || s->resources != NULL)
        return rv;
    s->resources = json_new_array(s->plan.doc);
    add_resources(s, SLICE("v1"));
    for (struct json_iterator i = json_iterate(json_get(groups, "groups")); json_next(&i);)
        add_resources(s, json_string_at(i.value, "preferredVersion.groupVersion"));
    return 0;
}

static struct slice group_of(struct slice version)
{
    const struct slice first = slice_cut(&version, '/');
    return version.size > 0 ? first : SLICE("");
}

static bool is_named(const struct json *name, struct slice word)
{
    return json_string(name).size == word.size && word.size > 0 &&
           strncasecmp(json_string(name).data, word.data, word.size) == 0;
}

static bool has_name(const struct json *resource, struct slice word)
{
    for (struct json_iterator i = json_iterate(json_get(resource, "shortNames")); json_next(&i);)
        if (is_named(i.value, word))
            return true;
    return is_named(json_get(resource, "name"), word) || is_named(json_get(resource, "singularName"), word) ||
           is_named(json_get(resource, "kind"), word);
}

int undo_find_resource(struct undo_session *s, const char *word, const char **ret, bool *ret_namespaced,
                       struct err *reterr)
{
    struct slice wanted_group = slice_str(word);
    const struct slice name = slice_cut(&wanted_group, '.');
    const int rv = discover(s, reterr);
    for (struct json_iterator i = json_iterate(s->resources); json_next(&i);) {
        const struct slice group = group_of(json_string_at(i.value, "groupVersion"));
        if (!has_name(i.value, name) || (wanted_group.size > 0 && !slice_equal(wanted_group, group)))
            continue;
        *ret = arena_printf(&s->plan.memory, "%s%s%.*s", json_string_at(i.value, "name").data,
                            group.size > 0 ? "." : "", SLICE_ARGS(group));
        *ret_namespaced = json_bool_at(i.value, "namespaced", false);
        return 0;
    }
    *ret = word;
    if (rv != 0 || slice_find(wanted_group, '.') < wanted_group.size)
        return rv;
    return err_set(reterr, ERR_NOT_FOUND,
                   "the cluster has no resource \"%.100s\": name one whose CRD is deleted as PLURAL.GROUP", word);
}

struct slice undo_find_owner(struct undo_session *s, const struct undo_object *o, const struct json *reference)
{
    const struct slice group = group_of(json_string_at(reference, "apiVersion"));
    struct json *owner = NULL;
    struct err why;
    (void)discover(s, &why); /* the owner then counts as gone */
    for (struct json_iterator i = json_iterate(s->resources); owner == NULL && json_next(&i);) {
        const struct slice version = json_string_at(i.value, "groupVersion");
        if (!slice_equal(group_of(version), group) ||
            !is_named(json_get(i.value, "kind"), json_string_at(reference, "kind")))
            continue;
        char *path = path_of(version, json_string_at(i.value, "name"),
                             slice_str(json_bool_at(i.value, "namespaced", false) ? o->namespace : ""),
                             json_string_at(reference, "name"));
        (void)api_request(s->api, "GET", path, NULL, s->plan.doc, &owner, &why); /* a Status has no UID */
        mem_free(path);
    }
    return json_at(owner, "metadata.deletionTimestamp") != NULL ? SLICE("") : json_string_at(owner, "metadata.uid");
}

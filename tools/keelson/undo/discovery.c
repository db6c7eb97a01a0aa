/* Resolves the names of resources and the paths of objects; see session.h. */
#include "common/base.h"
#include "tools/keelson/undo/session.h"

#include <strings.h>

#include "common/kube/fields.h"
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

char *undo_resource_path(const struct json *resource, const char *namespace)
{
    return path_of(json_string_at(resource, "groupVersion"), json_string_at(resource, "name"), slice_str(namespace),
                   SLICE(""));
}

/* --- discovery --- */

static struct slice group_of(struct slice version)
{
    const struct slice first = slice_cut(&version, '/');
    return version.size > 0 ? first : SLICE("");
}

static void add_resource(struct undo_session *s, struct slice version, const struct json *resource)
{
    const struct slice name = json_string_at(resource, "name"), group = group_of(version);
    if (name.size == 0 || slice_find(name, '/') < name.size)
        return;

    char *full = mem_printf("%s%s%.*s", name.data, group.size > 0 ? "." : "", SLICE_ARGS(group));
    if (json_find(s->resources, "fullName", slice_str(full)) == NULL) {
        struct json *copy = json_copy(s->plan.doc, resource);
        json_set_string(s->plan.doc, copy, "groupVersion", version);
        json_set_str(s->plan.doc, copy, "fullName", full);
        json_append(s->resources, copy);
    }
    mem_free(full);
}

/* A group that fails must not prevent the undo that repairs it, so its error is kept for those who need the group. */
static void add_resources(struct undo_session *s, struct slice version)
{
    struct json_doc *d = s->plan.doc;
    struct json *list = NULL;
    struct buf path = {0};
    struct err why = {.message = "the response is not JSON"};
    append_version(version, &path);
    const int status = api_request(s->api, "GET", path.data, NULL, d, &list, &why);
    buf_release(&path);

    if (status != 404 && (status != 200 || list == NULL)) {
        struct json *failure = json_new_object(d);
        json_set_int(d, failure, "status", status);
        json_set_str(d, failure, "message", why.message);
        json_set_slice(d, s->undiscovered, version, failure);
    }
    for (struct json_iterator i = json_iterate(json_get(list, "resources")); json_next(&i);)
        add_resource(s, version, i.value);
}

/* The preferred version need not have all kinds of its group. */
static void add_group(struct undo_session *s, const struct json *group)
{
    const struct slice preferred = json_string_at(group, "preferredVersion.groupVersion");
    add_resources(s, preferred);
    for (struct json_iterator i = json_iterate(json_get(group, "versions")); json_next(&i);)
        if (!slice_equal(json_string_at(i.value, "groupVersion"), preferred))
            add_resources(s, json_string_at(i.value, "groupVersion"));
}

int undo_discover(struct undo_session *s, struct err *reterr)
{
    struct json *groups = NULL;
    if (s->resources != NULL)
        return 0;

    const int rv = api_result(api_request(s->api, "GET", "/apis", NULL, s->plan.doc, &groups, reterr), reterr);
    if (rv != 0)
        return rv;
    if (json_size(json_get(groups, "groups")) == 0)
        return err_set(reterr, ERR_CORRUPT, "the response of /apis lists no groups");

    s->resources = json_new_array(s->plan.doc);
    s->undiscovered = json_new_object(s->plan.doc);
    add_resources(s, SLICE("v1"));
    for (struct json_iterator i = json_iterate(json_get(groups, "groups")); json_next(&i);)
        add_group(s, i.value);
    return 0;
}

/* A resource that was not found is absent only if its group has responded. `group` NULL: any group. */
static int check_discovered(const struct undo_session *s, const struct slice *group, struct err *reterr)
{
    for (struct json_iterator i = json_iterate(s->undiscovered); json_next(&i);)
        if (group == NULL || slice_equal(group_of(i.key), *group))
            return err_set(reterr, ERR_UNAVAILABLE, "the discovery of %s has failed: %s", i.key.data,
                           json_string_at(i.value, "message").data);
    return 0;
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
    const int rv = undo_discover(s, reterr);
    for (struct json_iterator i = json_iterate(s->resources); json_next(&i);) {
        const struct slice group = group_of(json_string_at(i.value, "groupVersion"));
        if (!has_name(i.value, name) || (wanted_group.size > 0 && !slice_equal(wanted_group, group)))
            continue;
        *ret = json_string_at(i.value, "fullName").data;
        *ret_namespaced = json_bool_at(i.value, "namespaced", false);
        return 0;
    }
    *ret = word;
    if (rv != 0 || slice_find(wanted_group, '.') < wanted_group.size)
        return rv;
    if (check_discovered(s, NULL, reterr) != 0)
        return err_wrap(reterr, ERR_UNAVAILABLE, "found no resource \"%.100s\"", word);
    return err_set(reterr, ERR_NOT_FOUND,
                   "the cluster has no resource \"%.100s\": name one whose CRD is deleted as PLURAL.GROUP", word);
}

static const struct json *find_kind(const struct undo_session *s, struct slice group, struct slice kind)
{
    for (struct json_iterator i = json_iterate(s->resources); json_next(&i);)
        if (slice_equal(group_of(json_string_at(i.value, "groupVersion")), group) &&
            is_named(json_get(i.value, "kind"), kind))
            return i.value;
    return NULL;
}

int undo_find_owner(struct undo_session *s, const struct undo_object *o, const struct json *reference,
                    struct slice *ret_uid, struct err *reterr)
{
    const struct slice group = group_of(json_string_at(reference, "apiVersion"));
    const int rv = undo_discover(s, reterr);
    const struct json *resource = find_kind(s, group, json_string_at(reference, "kind"));
    *ret_uid = SLICE("");
    if (resource == NULL)
        return rv != 0 ? rv : check_discovered(s, &group, reterr);

    struct json *owner = NULL;
    char *path = path_of(json_string_at(resource, "groupVersion"), json_string_at(resource, "name"),
                         slice_str(json_bool_at(resource, "namespaced", false) ? o->namespace : ""),
                         json_string_at(reference, "name"));
    const int status = api_request(s->api, "GET", path, NULL, s->plan.doc, &owner, reterr);
    mem_free(path);
    if (status != 200)
        return status == 404 ? 0 : api_result(status, reterr);
    if (json_string_at(owner, "metadata.uid").size == 0)
        return err_set(reterr, ERR_CORRUPT, "the response has no UID");

    if (json_at(owner, "metadata.deletionTimestamp") == NULL)
        *ret_uid = json_string_at(owner, "metadata.uid");
    return 0;
}

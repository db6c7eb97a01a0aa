/* Reads /apis and the lists of resources, each once; see discovery.h. */
#include "common/base.h"
#include "tools/keelson/api/discovery.h"

#include <strings.h>

#include "common/kube/fields.h"
#include "common/kube/path.h"

static struct slice group_of(struct slice version)
{
    const struct slice first = slice_cut(&version, '/');
    return version.data != NULL ? first : SLICE("");
}

static void version_path(struct slice version, struct buf *out)
{
    const struct slice first = slice_cut(&version, '/');
    if (version.data == NULL)
        kube_path_append(out, "/api/%.*s", SLICE_ARGS(first));
    else
        kube_path_append(out, "/apis/%.*s/%.*s", SLICE_ARGS(first), SLICE_ARGS(version));
}

void discovery_path(struct slice version, struct slice resource, struct slice namespace, struct buf *out)
{
    const struct slice plural = slice_cut(&resource, '.');
    version_path(version, out);
    if (namespace.size > 0)
        kube_path_append(out, "/namespaces/%.*s", SLICE_ARGS(namespace));
    kube_path_append(out, "/%.*s", SLICE_ARGS(plural));
}

/* --- requests --- */

/* A path that is not served gives an empty object. */
static int fetch(struct discovery *dc, const char *path, const struct json **ret, struct err *reterr)
{
    struct json *response = json_get(dc->responses, path);
    if (response == NULL) {
        dc->status = api_request(dc->api, "GET", path, NULL, dc->d, &response, reterr);
        if (dc->status != 404 && api_result(dc->status, reterr) != 0)
            return reterr->code;
        if (dc->status != 404 && response == NULL)
            return err_set(reterr, ERR_CORRUPT, "the response of %s is not JSON", path);

        response = dc->status == 404 ? json_new_object(dc->d) : json_share(dc->d, response);
        json_set(dc->d, dc->responses, path, response);
    }
    *ret = response;
    return 0;
}

/* Without subresources. */
static int resources_of(struct discovery *dc, struct slice version, const struct json **ret, struct err *reterr)
{
    const struct json *list = NULL;
    struct buf path = {0};
    version_path(version, &path);
    const int rv = fetch(dc, path.data, &list, reterr);
    buf_release(&path);

    *ret = json_get(list, "resources");
    for (struct json_iterator i = json_iterate(*ret); json_next(&i);) {
        const struct slice name = json_string_at(i.value, "name"), group = group_of(version);
        if (name.size == 0 || slice_find(name, '/') < name.size) {
            json_iterator_remove(&i);
        } else if (json_get(i.value, "fullName") == NULL) {
            SCOPED_TEXT char *full = mem_printf("%s%s%.*s", name.data, group.size > 0 ? "." : "", SLICE_ARGS(group));
            json_set_str(dc->d, i.value, "fullName", full);
            json_set_string(dc->d, i.value, "groupVersion", version);
        }
    }
    return rv;
}

static int groups_of(struct discovery *dc, const struct json **ret, struct err *reterr)
{
    const struct json *list = NULL;
    const int rv = fetch(dc, "/apis", &list, reterr);
    *ret = json_get(list, "groups");
    if (rv == 0 && json_size(*ret) == 0)
        return err_set(reterr, ERR_CORRUPT, "the response of /apis lists no groups");
    return rv;
}

/* --- one resource --- */

int discovery_find(struct discovery *dc, struct slice version, const char *member, struct slice value,
                   const struct json **ret, struct err *reterr)
{
    const struct json *resources;
    const int rv = resources_of(dc, version, &resources, reterr);
    if (rv != 0)
        return rv == ERR_NOT_FOUND ? ERR_CONNECT : rv; /* the server's name was not found */

    *ret = json_find(resources, member, value);
    if (*ret != NULL)
        return 0;

    const struct slice group = group_of(version);
    const bool may_be_custom = slice_find(group, '.') < group.size; /* the group of a CRD has a dot */
    return err_set(reterr, ERR_NOT_FOUND, "the API has no kind %.*s in %.*s: check the kind and the apiVersion%s",
                   SLICE_ARGS(value), SLICE_ARGS(version), may_be_custom ? ", or install its CRD" : "");
}

int discovery_find_in_group(struct discovery *dc, struct slice version, const char *member, struct slice value,
                            const struct json **ret, struct err *reterr)
{
    const struct json *groups;
    int rv = discovery_find(dc, version, member, value, ret, reterr);
    if (rv != ERR_NOT_FOUND)
        return rv;
    if (groups_of(dc, &groups, reterr) != 0)
        return ERR_UNAVAILABLE;

    const struct json *versions = json_get(json_find(groups, "name", group_of(version)), "versions");
    for (struct json_iterator i = json_iterate(versions); rv == ERR_NOT_FOUND && json_next(&i);)
        rv = discovery_find(dc, json_string_at(i.value, "groupVersion"), member, value, ret, reterr);
    return rv;
}

/* --- all resources --- */

/* A group that fails must not prevent the command that repairs it. */
static void add_version(struct discovery *dc, struct slice version, struct discovered *all)
{
    const struct json *resources;
    struct err why;
    if (json_get_slice(all->failures, version) != NULL || dc->status == ERR_CANCELED)
        return;

    if (resources_of(dc, version, &resources, &why) != 0) {
        struct json *failure = json_new_object(dc->d);
        json_set_int(dc->d, failure, "status", dc->status);
        json_set_str(dc->d, failure, "message", why.message);
        json_set_slice(dc->d, all->failures, version, failure);
    }
    for (struct json_iterator i = json_iterate(resources); json_next(&i);)
        if (json_find(all->resources, "fullName", json_string_at(i.value, "fullName")) == NULL)
            json_append(all->resources, json_share(dc->d, i.value));
}

int discovery_list(struct discovery *dc, struct discovered *ret, struct err *reterr)
{
    const struct json *groups;
    const int rv = groups_of(dc, &groups, reterr);
    if (rv != 0)
        return rv;

    *ret = (struct discovered){json_new_array(dc->d), json_new_object(dc->d)};
    add_version(dc, SLICE("v1"), ret);
    for (struct json_iterator group = json_iterate(groups); json_next(&group);) {
        add_version(dc, json_string_at(group.value, "preferredVersion.groupVersion"), ret);
        for (struct json_iterator i = json_iterate(json_get(group.value, "versions")); json_next(&i);)
            add_version(dc, json_string_at(i.value, "groupVersion"), ret);
    }
    return dc->status == ERR_CANCELED ? err_set(reterr, ERR_CANCELED, "interrupted") : 0;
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

const struct json *discovery_named(const struct discovered *all, const char *word)
{
    struct slice group = slice_str(word);
    const struct slice name = slice_cut(&group, '.');
    for (struct json_iterator i = json_iterate(all->resources); json_next(&i);)
        if (has_name(i.value, name) &&
            (group.size == 0 || slice_equal(group, group_of(json_string_at(i.value, "groupVersion")))))
            return i.value;
    return NULL;
}

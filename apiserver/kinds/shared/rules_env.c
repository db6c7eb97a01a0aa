/* Validates environment sources and the downward API of a pod. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/names.h"
#include "apiserver/kinds/shared/pod_rules.h"
#include "apiserver/kinds/shared/types.h"

#include <ctype.h>

void check_config_key(struct check *c, const struct json *v)
{
    if (json_string(v).size > 0)
        check_config_key_text(c, json_string(v));
}

void check_reference_name(struct check *c, const struct json *v)
{
    struct err why;
    struct slice name = v == NULL ? SLICE("") : json_string(v);
    if (name_check_subdomain(name, &why) != 0)
        check_fail_text(c, CHECK_INVALID, name, "%s", why.message);
}

void check_env_from(struct check *c, const struct json *v)
{
    struct json_iterator i = json_iterate(v);
    while (json_next(&i)) {
        size_t n =
            (json_get(i.value, "configMapRef") != NULL ? 1u : 0u) + (json_get(i.value, "secretRef") != NULL ? 1u : 0u);
        if (n == 0)
            check_fail_text(c, CHECK_INVALID, SLICE(""), "must specify one of: `configMapRef` or `secretRef`");
        else if (n > 1)
            check_fail_text(c, CHECK_INVALID, SLICE(""), "may not have more than one field specified at a time");
    }
}

void check_env_files(struct check *c, const struct json *container, const struct map *volumes)
{
    for (struct json_iterator i = json_iterate(json_get(container, "env")); json_next(&i);) {
        const struct json *ref = json_get(json_get(i.value, "valueFrom"), "fileKeyRef"),
                          *name = json_get(ref, "volumeName");
        if (ref == NULL)
            continue;
        const struct json *volume = map_get(volumes, json_string(name));
        const size_t mark = check_enter_item(c, "env", i.position - 1);
        (void)check_enter(c, "valueFrom.fileKeyRef.volumeName"); /* `mark` undoes it */
        if (volume == NULL)
            check_fail_text_at(c, "", CHECK_NOT_FOUND, json_string(name), "%s", "");
        else if (json_get(volume, "emptyDir") == NULL)
            check_fail(c, CHECK_INVALID, name, "referenced volume must be of type emptyDir");
        check_leave(c, mark);
    }
}

/* --- fields of the pod --- */

/* The x of metadata.labels['x']; data NULL: the path has no subscript. */
static struct slice subscript(struct slice path)
{
    size_t open = slice_find(path, '[');
    if (path.size < open + 4 || path.data[open + 1] != '\'' || path.data[path.size - 2] != '\'' ||
        path.data[path.size - 1] != ']')
        return (struct slice){0};
    return slice_of(path.data + open + 2, path.size - open - 4);
}

/* check_field_path reports a path that is not a pod field at all. */
static void check_field(struct check *c, const struct json *v, const char *const *allowed)
{
    struct slice path = json_string_at(v, "fieldPath"), key = subscript(path);
    SCOPED(buf_release) struct buf name = {0};
    struct err why;
    if (path.size > 0 && !slice_is(json_string_at(v, "apiVersion"), "v1"))
        check_fail_at(c, "fieldPath", CHECK_INVALID, json_get(v, "fieldPath"),
                      "error converting fieldPath: unsupported pod version: %.*s",
                      SLICE_ARGS(json_string_at(v, "apiVersion")));
    buf_append_slice(&name, key);
    for (size_t i = 0; i < name.size && slice_has_prefix(path, SLICE("metadata.annotations")); i++)
        name.data[i] = (char)tolower((unsigned char)name.data[i]);
    if (key.data != NULL && name_check_qualified(buf_slice(&name), &why) != 0)
        check_fail_text(c, CHECK_INVALID, buf_slice(&name), "%s", why.message);
    if (key.data == NULL && is_pod_field(path) && !is_one_of(path, allowed))
        check_fail_one_of_at(c, "fieldPath", json_get(v, "fieldPath"), allowed);
}

void check_env_field(struct check *c, const struct json *v)
{
    static const char *const allowed[] = {
        "metadata.name", "metadata.namespace", "metadata.uid", "spec.nodeName", "spec.serviceAccountName",
        "status.hostIP", "status.hostIPs",     "status.podIP", "status.podIPs", NULL};
    check_field(c, v, allowed);
}

void check_file_field(struct check *c, const struct json *v)
{
    static const char *const allowed[] = {"metadata.annotations", "metadata.labels", "metadata.name",
                                          "metadata.namespace",   "metadata.uid",    NULL};
    check_field(c, v, allowed);
}

/* --- requests and limits --- */

static const char *const sizes[] = {"1",   "1k",  "1M",  "1G",  "1T",  "1P",  "1E",
                                    "1Ki", "1Mi", "1Gi", "1Ti", "1Pi", "1Ei", NULL};
static const char *const shares[] = {"1m", "1", NULL};

/* Validates the divisor for a resource `name` such as "limits.cpu". */
static void check_divisor(struct check *c, struct slice name, struct slice divisor)
{
    static const struct {
        const char *resource, *word;
        const char *const *units;
        const char *text;
    } rules[] = {{"cpu", "cpu", shares, "1m and 1"},
                 {"memory", "memory", sizes, "1, 1k, 1M, 1G, 1T, 1P, 1E, 1Ki, 1Mi, 1Gi, 1Ti, 1Pi, 1Ei"},
                 {"ephemeral-storage", "local ephemeral storage", sizes,
                  "1, 1k, 1M, 1G, 1T, 1P, 1E, 1Ki, 1Mi, 1Gi, 1Ti, 1Pi, 1Ei"},
                 {"hugepages-", "hugepages", sizes, "1, 1k, 1M, 1G, 1T, 1P, 1E, 1Ki, 1Mi, 1Gi, 1Ti, 1Pi, 1Ei"}};
    struct slice resource = slice_from(name, MIN(slice_find(name, '.') + 1, name.size));
    for (size_t i = 0; i < ARRAY_LEN(rules); i++)
        if (slice_has_prefix(resource, slice_str(rules[i].resource)) && divisor.size > 0 && !slice_is(divisor, "0") &&
            !is_one_of(divisor, rules[i].units))
            check_fail_text_at(c, "divisor", CHECK_INVALID, name,
                               "only divisor's values %s are supported with the %s resource", rules[i].text,
                               rules[i].word);
}

static void check_resource(struct check *c, const struct json *v)
{
    static const char *const allowed[] = {"limits.cpu",
                                          "limits.ephemeral-storage",
                                          "limits.memory",
                                          "requests.cpu",
                                          "requests.ephemeral-storage",
                                          "requests.memory",
                                          NULL};
    struct slice name = json_string_at(v, "resource");
    bool pages =
        slice_has_prefix(name, SLICE("limits.hugepages-")) || slice_has_prefix(name, SLICE("requests.hugepages-"));
    if (name.size > 0 && !pages && !is_one_of(name, allowed))
        check_fail_one_of_at(c, "resource", json_get(v, "resource"), allowed);
    check_divisor(c, name, json_string_at(v, "divisor"));
}

void check_env_resource(struct check *c, const struct json *v) { check_resource(c, v); }

/* A file belongs to no container, so it must name one. */
void check_file_resource(struct check *c, const struct json *v)
{
    if (json_string_at(v, "containerName").size == 0)
        check_fail_at(c, "containerName", CHECK_REQUIRED, NULL, "%s", "");
    else
        check_resource(c, v);
}

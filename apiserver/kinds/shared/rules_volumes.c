/* Validates the paths, numbers and sources of a pod's volumes. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/kinds/shared/pod_rules.h"
#include "apiserver/kinds/shared/types.h"

#define TOKEN_SECONDS_MIN 600
#define TOKEN_SECONDS_MAX ((int64_t)1 << 32)

void check_absolute_path(struct check *c, const struct json *v)
{
    struct slice path = json_string(v);
    if (path.size == 0)
        check_fail(c, CHECK_REQUIRED, NULL, "%s", "");
    if (!slice_has_prefix(path, SLICE("/")))
        check_fail_text_at(c, "", CHECK_INVALID, path, "must be an absolute path");
}

static bool has_way_up(struct slice path)
{
    while (path.data != NULL)
        if (slice_is(slice_cut(&path, '/'), ".."))
            return true;
    return false;
}

void check_no_way_up(struct check *c, const struct json *v)
{
    if (has_way_up(json_string(v)))
        check_fail(c, CHECK_INVALID, v, "must not contain '..'");
}

/* A file in a volume that the node agent writes. Names that begin with ".." are reserved for the agent. */
void check_file_path(struct check *c, const struct json *v)
{
    struct slice path = json_string(v);
    check_inner_path(c, v);
    if (slice_has_prefix(path, SLICE("..")) && path.size > 2 && path.data[2] != '/')
        check_fail(c, CHECK_INVALID, v, "must not start with '..'");
}

void check_disk_partition(struct check *c, const struct json *v)
{
    if (json_int_or(v, 0) < 0 || json_int_or(v, 0) > 255)
        check_fail(c, CHECK_INVALID, v, "must be between 1 and 255, inclusive");
}

void check_lun(struct check *c, const struct json *v)
{
    if (json_int_or(v, 0) < 0 || json_int_or(v, 0) > 255)
        check_fail(c, CHECK_INVALID, v, "must be between 0 and 255, inclusive");
}

void check_fc(struct check *c, const struct json *v)
{
    const struct json *names = json_get(v, "targetWWNs"), *ids = json_get(v, "wwids");
    if (json_size(names) == 0 && json_size(ids) == 0)
        check_fail_at(c, "targetWWNs", CHECK_REQUIRED, NULL, "must specify either targetWWNs or wwids, but not both");
    if (json_size(names) > 0 && json_size(ids) > 0)
        check_fail_at(c, "targetWWNs", CHECK_INVALID, names,
                      "targetWWNs and wwids can not be specified simultaneously");
    if (json_size(names) > 0 && json_get(v, "lun") == NULL)
        check_fail_at(c, "lun", CHECK_REQUIRED, NULL, "lun is required if targetWWNs is specified");
    if (json_size(names) > 0)
        check_member(c, v, "lun", check_lun);
}

void check_downward_file(struct check *c, const struct json *v)
{
    bool field = json_get(v, "fieldRef") != NULL, resource = json_get(v, "resourceFieldRef") != NULL;
    if (field && resource)
        check_fail_text(c, CHECK_INVALID, SLICE("resource"),
                        "fieldRef and resourceFieldRef can not be specified simultaneously");
    if (!field && !resource)
        check_fail(c, CHECK_REQUIRED, NULL, "one of fieldRef and resourceFieldRef is required");
}

void check_projection(struct check *c, const struct json *v)
{
    if (json_size(v) > 1)
        check_fail(c, CHECK_FORBIDDEN, NULL, "may not specify more than 1 volume type per source");
}

void check_token_seconds(struct check *c, const struct json *v)
{
    if (json_int_or(v, 0) < TOKEN_SECONDS_MIN)
        check_fail(c, CHECK_INVALID, v, "may not specify a duration less than 10 minutes");
    if (json_int_or(v, 0) > TOKEN_SECONDS_MAX)
        check_fail(c, CHECK_INVALID, v, "may not specify a duration larger than 2^32 seconds");
}

void check_volume_mount(struct check *c, const struct json *v)
{
    if (json_get(v, "subPath") != NULL && json_get(v, "subPathExpr") != NULL)
        check_fail_at(c, "subPathExpr", CHECK_INVALID, json_get(v, "subPathExpr"),
                      "subPathExpr and subPath are mutually exclusive");
}

/* Kubernetes' path has no index. */
void check_recursive_mounts(struct check *c, const struct json *container)
{
    static const char path[] = "volumeMounts.recursiveReadOnly";
    for (struct json_iterator i = json_iterate(json_get(container, "volumeMounts")); json_next(&i);) {
        const struct slice recursive = json_string_at(i.value, "recursiveReadOnly");
        const struct json *propagation = json_get(i.value, "mountPropagation");
        if (!slice_is(recursive, "Enabled") && !slice_is(recursive, "IfPossible"))
            continue;
        if (!json_bool_at(i.value, "readOnly", false))
            check_fail_at(c, path, CHECK_FORBIDDEN, NULL, "may only be specified when readOnly is true");
        if (propagation != NULL && !slice_is(json_string(propagation), "None"))
            check_fail_at(c, path, CHECK_FORBIDDEN, NULL,
                          "may only be specified when mountPropagation is None or not specified");
    }
}

void check_device_path(struct check *c, const struct json *v)
{
    if (has_way_up(json_string(v)))
        check_fail(c, CHECK_INVALID, v, "can not contain backsteps ('..')");
}

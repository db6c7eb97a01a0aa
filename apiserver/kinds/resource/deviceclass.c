/* DeviceClass, resource.k8s.io/v1. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/names.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/kinds/resource/resource.h"
#include "apiserver/kinds/resource/resource_parts.h"
#include "apiserver/kinds/shared/object_rows.h"

static const struct field fields_device_class_configuration[] = {
    {.name = "",
     .type = FIELD_OBJECT,
     .object = &type_device_configuration,
     .proto = 1,
     .flags = FIELD_INLINE,
     .doc = "The settings."},
    {.name = NULL},
};
static const struct type type_device_class_configuration = {
    .name = "DeviceClassConfiguration",
    .doc = "Settings for every device of a class.",
    .fields = fields_device_class_configuration,
};

/* A quota must be able to name it, with the prefix "requests.". */
static void check_extended_name(struct check *c, const struct json *v)
{
    const struct slice name = json_string(v);
    SCOPED(buf_release) struct buf in_quota = {0};
    struct err why;
    buf_append_str(&in_quota, "requests.");
    buf_append_slice(&in_quota, name);

    if (!text_has(name, "/"))
        check_fail(c, CHECK_INVALID, v, "a name must be a domain-prefixed path, such as 'example.com/my-prop'");
    else if (text_has(name, "kubernetes.io/"))
        check_fail(c, CHECK_INVALID, v, "must not have \"kubernetes.io/\" domain");
    if (slice_has_prefix(name, SLICE("requests.")))
        check_fail(c, CHECK_INVALID, v, "must not have \"requests.\" prefix");
    if (name_check_qualified(buf_slice(&in_quota), &why) != 0)
        check_fail(c, CHECK_INVALID, v, "%s", why.message);
}

static void check_configs(struct check *c, const struct json *v)
{
    (void)check_item_count(c, v, "", DEVICE_CONFIGS_MAX); /* their rows validate them */
}

static const struct field fields_device_class_spec[] = {
    {.name = "selectors",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_device_selector,
     .proto = 1,
     .check = check_selector_count,
     .doc = "Selectors, all of which a device must match."},
    {.name = "config",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_device_class_configuration,
     .proto = 2,
     .check = check_configs,
     .doc = "Settings for the drivers."},
    {.name = "extendedResourceName",
     .type = FIELD_STRING,
     .proto = 4,
     .flags = FIELD_POINTER,
     .check = check_extended_name,
     .doc = "An extended resource by which containers can request these devices."},
    {.name = NULL},
};
static const struct type type_device_class_spec = {
    .name = "DeviceClassSpec",
    .doc = "The devices of a class and their settings.",
    .fields = fields_device_class_spec,
};

static const struct field fields_device_class[] = {
    OBJECT_ROWS,
    {.name = "spec",
     .type = FIELD_OBJECT,
     .object = &type_device_class_spec,
     .proto = 2,
     .flags = FIELD_ALWAYS,
     .doc = "The devices and their settings."},
    {.name = NULL},
};
static const struct type type_device_class = {
    .name = "DeviceClass",
    .doc = "A category of devices that claims can request.",
    .fields = fields_device_class,
};

static void check_create(struct check *c, const struct json *object)
{
    check_member(c, object, "spec", check_selector_expressions);
}

static void check_update(struct check *c, const struct json *object, const struct json *old)
{
    if (!json_same(json_at(object, "spec.selectors"), json_at(old, "spec.selectors")))
        check_create(c, object);
}

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the object, unique in the cluster."},
    {.name = "Age", .type = "string", .doc = "Time since it was created."},
    {.name = NULL},
};

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    cells_add(out, json_string_at(o, "metadata.name"));
    cells_age(out, json_string_at(o, "metadata.creationTimestamp"), now);
}

const struct kind kind_deviceclass = {
    .group = "resource.k8s.io",
    .version = "v1",
    .name = "DeviceClass",
    .plural = "deviceclasses",
    .singular = "deviceclass",
    .since = RESOURCE_SINCE,
    .storage_prefix = "deviceclasses",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_device_class,
    .columns = columns,
    .row = row,
    .check_create = check_create,
    .check_update = check_update,
    .delete_answers_object = true,
};

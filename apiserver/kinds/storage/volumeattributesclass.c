/* VolumeAttributesClass, storage.k8s.io/v1. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"
#include "apiserver/kinds/storage/storage.h"

static void check_some_parameters(struct check *c, const struct json *v)
{
    check_parameters(c, v);
    if (json_size(v) == 0)
        check_fail(c, CHECK_REQUIRED, NULL, "must contain at least one key/value pair");
}

static const struct field fields_volume_attributes_class[] = {
    OBJECT_ROWS,
    {.name = "driverName",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_REQUIRED,
     .check = check_provisioner,
     .doc = "Name of the CSI driver. It cannot be changed."},
    {.name = "parameters",
     .type = FIELD_STRING,
     .shape = FIELD_MAP,
     .proto = 3,
     .flags = FIELD_JUDGED,
     .check = check_some_parameters,
     .doc = "Attributes that the driver gives a volume, such as its throughput. They cannot be changed."},
    {.name = NULL},
};
static const struct type type_volume_attributes_class = {
    .name = "VolumeAttributesClass",
    .doc = "Attributes that a CSI driver can change on an existing volume.",
    .fields = fields_volume_attributes_class,
};

static void check_update(struct check *c, const struct json *object, const struct json *old)
{
    static const char *const fixed[] = {"driverName", "parameters"};
    for (size_t i = 0; i < ARRAY_LEN(fixed); i++)
        if (!json_equal(json_get(object, fixed[i]), json_get(old, fixed[i])))
            check_fail_at(c, fixed[i], CHECK_FORBIDDEN, NULL, "updates to %s are forbidden.", fixed[i]);
}

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the object, unique in the cluster."},
    {.name = "DriverName", .type = "string", .doc = "Name of the CSI driver."},
    {.name = "Age", .type = "string", .doc = "Time since it was created."},
    {.name = NULL},
};

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    cells_add(out, json_string_at(o, "metadata.name"));
    cells_add(out, json_string_at(o, "driverName"));
    cells_age(out, json_string_at(o, "metadata.creationTimestamp"), now);
}

const struct kind kind_volumeattributesclass = {
    .group = "storage.k8s.io",
    .version = "v1",
    .name = "VolumeAttributesClass",
    .plural = "volumeattributesclasses",
    .singular = "volumeattributesclass",
    .short_names = WORDS("vac"),
    .since = 34,
    .storage_prefix = "volumeattributesclasses",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_volume_attributes_class,
    .columns = columns,
    .row = row,
    .check_update = check_update,
    .no_generation = true,
    .delete_answers_object = true,
};

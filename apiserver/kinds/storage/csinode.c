/* CSINode, storage.k8s.io/v1. */
#include "common/base.h"

#include "apiserver/fields/go_text.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/fields/check.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/fields/names.h"
#include "apiserver/kinds/shared/disabled_types.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"
#include "apiserver/kinds/storage/storage.h"

#define NODE_ID_MAX 256

static void check_node_id(struct check *c, const struct json *v);
static void check_node_driver(struct check *c, const struct json *v);

static const struct field fields_volume_node_resources[] = {
    {.name = "count",
     .type = FIELD_INT32,
     .proto = 1,
     .flags = FIELD_POINTER,
     .check = check_not_negative,
     .doc = "Maximum number of volumes. Default: unlimited."},
    {.name = NULL},
};
static const struct type type_volume_node_resources = {
    .name = "VolumeNodeResources",
    .doc = "Volume limit of a node.",
    .fields = fields_volume_node_resources,
};

static const struct field fields_csi_node_driver[] = {
    {.name = "name",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED | FIELD_TOLD,
     .doc = "Name of the CSIDriver."},
    {.name = "nodeID",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_REQUIRED,
     .check = check_node_id,
     .doc = "The driver's ID of the node."},
    {.name = "topologyKeys",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 3,
     .flags = FIELD_ALWAYS,
     .doc = "Node label keys that define the driver's topology."},
    {.name = "allocatable",
     .type = FIELD_OBJECT,
     .object = &type_volume_node_resources,
     .proto = 4,
     .doc = "The driver's volume limit on the node."},
    {.name = NULL},
};
static const struct type type_csi_node_driver = {
    .name = "CSINodeDriver",
    .doc = "A CSI driver on a node.",
    .fields = fields_csi_node_driver,
    .check = check_node_driver,
};

static const struct field fields_csi_node_spec[] = {
    {.name = "drivers",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_csi_node_driver,
     .proto = 1,
     .flags = FIELD_REQUIRED | FIELD_TOLD | FIELD_ALWAYS,
     .list = LIST_MAP,
     .list_keys = "name",
     .patch = PATCH_MERGE,
     .merge_key = "name",
     .doc = "Installed CSI drivers."},
    {.name = NULL},
};
static const struct type type_csi_node_spec = {
    .name = "CSINodeSpec",
    .doc = "Drivers of a node.",
    .fields = fields_csi_node_spec,
};

static const struct field fields_csi_node[] = {
    OBJECT_ROWS,
    SPEC_ROW(type_csi_node_spec, FIELD_REQUIRED | FIELD_ALWAYS),
    {.name = "status",
     .type = FIELD_OBJECT,
     .object = &type_csi_node_status,
     .proto = 3,
     .flags = FIELD_ALWAYS,
     .doc = "Health of the node's storage."},
    {.name = NULL},
};
static const struct type type_csi_node = {
    .name = "CSINode",
    .doc = "The CSI drivers installed on a node.",
    .fields = fields_csi_node,
};

static void check_node_id(struct check *c, const struct json *v)
{
    if (json_string(v).size > NODE_ID_MAX)
        check_fail(c, CHECK_INVALID, v, "must be %d characters or less", NODE_ID_MAX);
}

static void check_node_driver(struct check *c, const struct json *v)
{
    const struct json *keys = json_get(v, "topologyKeys");
    check_driver_name(c, "name", json_get(v, "name"));
    struct json_iterator i = json_iterate(keys);
    struct seen seen = {0};
    while (json_next(&i)) {
        struct slice key = json_string(i.value);
        if (seen_text_before(&seen, key))
            check_fail_text(c, CHECK_DUPLICATE, key, "%s", "");
        if (key.size == 0)
            check_fail(c, CHECK_REQUIRED, NULL, "%s", "");
        check_qualified(c, i.value);
    }
    seen_release(&seen);
}

/* Drivers come and go; one that stays is what it was. */
static void check_update(struct check *c, const struct json *object, const struct json *old)
{
    struct json_iterator i = json_iterate(json_at(old, "spec.drivers"));
    struct elements now;
    elements_init(&now, json_at(object, "spec.drivers"), "name");
    while (json_next(&i)) {
        const struct json *driver = elements_get(&now, json_string_at(i.value, "name"));
        struct json_doc *d = json_doc_new();
        struct json *before = json_share(d, i.value), *after = json_share(d, driver);
        if (after != NULL) { /* the limit of volumes may change */
            (void)json_remove(before, "allocatable");
            (void)json_remove(after, "allocatable");
        }
        if (after != NULL && !json_equal(before, after))
            check_fail_struct(c, "spec.drivers", CHECK_INVALID, &type_csi_node_driver, after, "field is immutable");
        json_doc_free(d);
    }
    elements_release(&now);
}

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the node."},
    {.name = "Drivers", .type = "integer", .doc = "Number of installed drivers."},
    {.name = "Age", .type = "string", .doc = "Time since the object was created."},
    {.name = NULL},
};

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    cells_add(out, json_string_at(o, "metadata.name"));
    cells_int(out, (int64_t)json_size(json_at(o, "spec.drivers")));
    cells_age(out, json_string_at(o, "metadata.creationTimestamp"), now);
}

static const struct subresource subresources[] = {
    {"status", "storage.k8s.io", "v1", "CSINode", "get,patch,update", CONNECTS_NOT},
    {.name = NULL},
};

const struct kind kind_csinode = {
    .group = "storage.k8s.io",
    .version = "v1",
    .name = "CSINode",
    .plural = "csinodes",
    .singular = "csinode",
    .storage_prefix = "csinodes",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_csi_node,
    .subresources = subresources,
    .columns = columns,
    .row = row,
    .check_update = check_update,
    .update_needs_version = true,
    .no_generation = true,
    .delete_answers_object = true,
};

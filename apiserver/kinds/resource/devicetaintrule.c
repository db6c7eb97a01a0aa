/* DeviceTaintRule, resource.k8s.io/v1. */
#include "common/base.h"

#include "apiserver/fields/print/columns.h"
#include "apiserver/kinds/resource/resource.h"
#include "apiserver/kinds/resource/resource_parts.h"
#include "apiserver/kinds/shared/object_rows.h"

static const struct field fields_device_taint_selector[] = {
    {.name = "driver", .type = FIELD_STRING, .proto = 2, .flags = FIELD_POINTER, .doc = "Name of the driver."},
    {.name = "pool", .type = FIELD_STRING, .proto = 3, .flags = FIELD_POINTER, .doc = "Name of the pool."},
    {.name = "device", .type = FIELD_STRING, .proto = 4, .flags = FIELD_POINTER, .doc = "Name of the device."},
    {.name = NULL},
};
static const struct type type_device_taint_selector = {.name = "DeviceTaintSelector",
                                                       .doc = "Selects the devices that match all of its fields.",
                                                       .fields = fields_device_taint_selector};

static const struct field fields_device_taint_rule_spec[] = {
    {.name = "deviceSelector",
     .type = FIELD_OBJECT,
     .object = &type_device_taint_selector,
     .proto = 1,
     .doc = "The devices. Without a selector, none match; with an empty one, all do."},
    {.name = "taint",
     .type = FIELD_OBJECT,
     .object = &type_device_taint,
     .proto = 2,
     .flags = FIELD_ZERO | FIELD_ALWAYS,
     .doc = "The taint."},
    {.name = NULL},
};
static const struct type type_device_taint_rule_spec = {.name = "DeviceTaintRuleSpec",
                                                        .doc = "A taint and the devices that get it.",
                                                        .fields = fields_device_taint_rule_spec};

static const struct field fields_device_taint_rule_status[] = {
    CONDITIONS_ROW(type_condition, 1),
    {.name = NULL},
};
static const struct type type_device_taint_rule_status = {.name = "DeviceTaintRuleStatus",
                                                          .doc = "The progress of the evictions that a rule causes.",
                                                          .fields = fields_device_taint_rule_status};

static const struct field fields_device_taint_rule[] = {
    OBJECT_ROWS,
    SPEC_ROW(type_device_taint_rule_spec, FIELD_ALWAYS | FIELD_ZERO),
    STATUS_ROW(type_device_taint_rule_status, 3),
    {.name = NULL},
};
static const struct type type_device_taint_rule = {.name = "DeviceTaintRule",
                                                   .doc = "A taint for all devices that match a selector.",
                                                   .fields = fields_device_taint_rule};

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the object, unique in the cluster."},
    {.name = "Age", .type = "string", .doc = "Time since the object was created."},
    {.name = NULL},
};

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    cells_add(out, json_string_at(o, "metadata.name"));
    cells_age(out, json_string_at(o, "metadata.creationTimestamp"), now);
}

static const struct subresource subresources[] = {
    {"status", "resource.k8s.io", "v1", "DeviceTaintRule", "get,patch,update", CONNECTS_NOT},
    {.name = NULL},
};

const struct kind kind_devicetaintrule = {
    .group = "resource.k8s.io",
    .version = "v1",
    .name = "DeviceTaintRule",
    .plural = "devicetaintrules",
    .singular = "devicetaintrule",
    .since = 37,
    .storage_prefix = "devicetaintrules",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_device_taint_rule,
    .subresources = subresources,
    .columns = columns,
    .row = row,
};

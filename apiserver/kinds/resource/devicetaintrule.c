/* DeviceTaintRule, resource.k8s.io/v1: a taint for devices, which the scheduler and the controllers treat like one in
 * their ResourceSlices. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/kinds/resource/resource.h"
#include "apiserver/kinds/resource/resource_parts.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "common/kube/fields.h"

#define CONDITIONS_MAX 8

static const struct field fields_device_taint_selector[] = {
    {.name = "driver",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_POINTER,
     .check = check_device_driver,
     .doc = "Name of the driver."},
    {.name = "pool",
     .type = FIELD_STRING,
     .proto = 3,
     .flags = FIELD_POINTER,
     .check = check_pool_name,
     .doc = "Name of the pool."},
    {.name = "device",
     .type = FIELD_STRING,
     .proto = 4,
     .flags = FIELD_POINTER,
     .check = check_short_name,
     .doc = "Name of the device."},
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

/* Tolerations count from timeAdded, so a new effect gets a new time. */
static void complete(struct json_doc *d, struct json *o, const struct json *old, int64_t now_us)
{
    struct json *taint = json_at(o, "spec.taint");
    const struct json *before = json_at(old, "spec.taint");
    const struct slice time = json_string_at(taint, "timeAdded");
    const bool is_outdated = slice_equal(time, json_string_at(before, "timeAdded")) &&
                             !slice_equal(json_string_at(taint, "effect"), json_string_at(before, "effect"));
    if (taint != NULL && (time.size == 0 || is_outdated))
        json_set_time(d, taint, "timeAdded", now_us);
}

static void check_status(struct check *c, const struct json *o, const struct json *)
{
    (void)check_item_count(c, o, "status.conditions", CONDITIONS_MAX); /* the elements are validated either way */
    const size_t mark = check_enter(c, "status.conditions");
    check_conditions_fully(c, json_at(o, "status.conditions"));
    check_leave(c, mark);
}

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the object, unique in the cluster."},
    {.name = "Key", .type = "string", .doc = "Key of the taint."},
    {.name = "Value", .type = "string", .doc = "Value of the taint."},
    {.name = "Effect", .type = "string", .doc = "Effect of the taint."},
    {.name = "TimeAdded", .type = "string", .doc = "Time since the taint got its effect."},
    {.name = "Age", .type = "string", .doc = "Time since the object was created."},
    {.name = NULL},
};

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    cells_add(out, json_string_at(o, "metadata.name"));
    cells_add(out, json_string_at(o, "spec.taint.key"));
    cells_or(out, json_string_at(o, "spec.taint.value"), "");
    cells_add(out, json_string_at(o, "spec.taint.effect"));
    cells_age(out, json_string_at(o, "spec.taint.timeAdded"), now);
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
    .complete = complete,
    .check_status = check_status,
    .update_needs_version = true,
};

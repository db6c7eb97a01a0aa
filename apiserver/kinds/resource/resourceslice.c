/* ResourceSlice, resource.k8s.io/v1. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/go_text.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/kinds/resource/resource.h"
#include "apiserver/kinds/resource/resource_parts.h"
#include "apiserver/kinds/shared/object_rows.h"

#define DEVICES_MAX 128
#define ADVANCED_DEVICES_MAX 64 /* if one has taints or consumes counters */
#define COUNTER_SETS_MAX 8

#define SLICE_NODES "exactly one of `nodeName`, `nodeSelector`, `allNodes`, `perDeviceNodeSelection` is required"
#define DEVICE_NODES                                                                                                   \
    "exactly one of `nodeName`, `nodeSelector`, or `allNodes` is required when `perDeviceNodeSelection` is set to "    \
    "true in the ResourceSlice spec"

static void check_pool(struct check *c, const struct json *v)
{
    const struct json *count = json_get(v, "resourceSliceCount"), *generation = json_get(v, "generation");
    if (json_int_or(count, 0) <= 0)
        check_fail_at(c, "resourceSliceCount", CHECK_INVALID, count, "must be greater than zero");
    if (json_int_or(generation, 0) < 0)
        check_fail_at(c, "generation", CHECK_INVALID, generation, "must be greater than or equal to zero");
}

static const struct field fields_resource_pool[] = {
    {.name = "name",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED,
     .check = check_pool_name,
     .doc = "Name of the pool, unique for its driver."},
    {.name = "generation",
     .type = FIELD_INT64,
     .proto = 2,
     .flags = FIELD_ALWAYS | FIELD_ZERO,
     .doc = "Version of the pool. Only slices with the highest one count."},
    {.name = "resourceSliceCount",
     .type = FIELD_INT64,
     .proto = 3,
     .flags = FIELD_ALWAYS | FIELD_ZERO,
     .doc = "Number of slices in this generation of the pool."},
    {.name = NULL},
};
static const struct type type_resource_pool = {
    .name = "ResourcePool",
    .doc = "The pool that a slice is part of.",
    .fields = fields_resource_pool,
    .check = check_pool,
};

static void check_slice_nodes(struct check *c, const struct json *v)
{
    const struct json *terms = json_at(v, "nodeSelector.nodeSelectorTerms");
    SCOPED(buf_release) struct buf shown = {0};
    const size_t choices = check_node_choices(c, v, "must be either unset or set to a non-empty string", &shown);
    if (json_get(v, "nodeSelector") != NULL && json_size(terms) != 1)
        check_fail_struct(c, "nodeSelector.nodeSelectorTerms", CHECK_INVALID, &type_node_selector_term, terms,
                          "must have exactly one node selector term");
    if (choices == 0)
        check_fail(c, CHECK_REQUIRED, NULL, SLICE_NODES);
    else if (choices > 1)
        check_fail_text(c, CHECK_INVALID, buf_slice(&shown), SLICE_NODES ", but multiple fields are set");
}

static void check_own_nodes(struct check *c, const struct json *device)
{
    SCOPED(buf_release) struct buf shown = {0};
    const size_t choices = check_node_choices(c, device, "must not be empty", &shown);
    if (choices == 0)
        check_fail(c, CHECK_REQUIRED, NULL, DEVICE_NODES);
    else if (choices > 1)
        check_fail_text(c, CHECK_INVALID, buf_slice(&shown), DEVICE_NODES);
}

static void check_no_own_nodes(struct check *c, const struct json *device)
{
    if (json_get(device, "nodeName") != NULL || json_get(device, "nodeSelector") != NULL ||
        json_get(device, "allNodes") != NULL)
        check_fail(c, CHECK_INVALID, NULL,
                   "`nodeName`, `nodeSelector` and `allNodes` can only be set if `perDeviceNodeSelection` is set to "
                   "true in the ResourceSlice spec");
}

static void check_slice(struct check *c, const struct json *v)
{
    bool advanced = false;
    check_slice_nodes(c, v);
    if (json_get(v, "sharedCounters") != NULL && json_get(v, "devices") != NULL)
        check_fail_text(c, CHECK_INVALID, SLICE(""), "only one of `sharedCounters` or `devices` is allowed");
    for (struct json_iterator i = json_iterate(json_get(v, "devices")); !advanced && json_next(&i);)
        advanced = json_get(i.value, "taints") != NULL || json_get(i.value, "consumesCounters") != NULL;
    check_items(c, v, "devices",
                json_bool_at(v, "perDeviceNodeSelection", false) ? check_own_nodes : check_no_own_nodes);
    check_device_set(c, v, "devices", "name", advanced ? ADVANCED_DEVICES_MAX : DEVICES_MAX);
    check_device_set(c, v, "sharedCounters", "name", COUNTER_SETS_MAX);
}

static const struct field fields_resource_slice_spec[] = {
    {.name = "driver",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED,
     .check = check_device_driver,
     .doc = "Name of the driver."},
    {.name = "pool",
     .type = FIELD_OBJECT,
     .object = &type_resource_pool,
     .proto = 2,
     .flags = FIELD_ALWAYS | FIELD_ZERO,
     .doc = "The pool that the slice is part of."},
    {.name = "nodeName",
     .type = FIELD_STRING,
     .proto = 3,
     .flags = FIELD_POINTER,
     .doc = "The node that can use the devices."},
    {.name = "nodeSelector",
     .type = FIELD_OBJECT,
     .object = &type_node_selector,
     .proto = 4,
     .doc = "The nodes that can use the devices. It has exactly one term."},
    {.name = "allNodes",
     .type = FIELD_BOOL,
     .proto = 5,
     .flags = FIELD_POINTER,
     .doc = "Whether every node can use the devices."},
    {.name = "devices",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_device,
     .proto = 6,
     .doc = "The devices; at most 128, or 64 with taints or counters."},
    {.name = "perDeviceNodeSelection",
     .type = FIELD_BOOL,
     .proto = 7,
     .flags = FIELD_POINTER,
     .doc = "Whether each device names its own nodes."},
    {.name = "sharedCounters",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_counter_set,
     .proto = 8,
     .doc = "Counter sets for the devices in the pool's other slices."},
    {.name = "partitionTypeAttribute",
     .type = FIELD_STRING,
     .proto = 9,
     .flags = FIELD_POINTER,
     .since = SINCE_DISABLED,
     .doc = "Attribute that names the type of a partition. The feature is disabled."},
    {.name = "skipNodeOperations",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 10,
     .list = LIST_SET,
     .since = SINCE_DISABLED,
     .published = WORDS("*", "NodePrepareResources", "NodeUnprepareResources"),
     .doc = "Calls that the node omits. The feature is disabled."},
    {.name = NULL},
};
static const struct type type_resource_slice_spec = {
    .name = "ResourceSliceSpec",
    .doc = "Devices or counter sets of one pool, and the nodes that can use them.",
    .fields = fields_resource_slice_spec,
    .check = check_slice,
};

static const struct field fields_resource_slice[] = {
    OBJECT_ROWS,
    {.name = "spec",
     .type = FIELD_OBJECT,
     .object = &type_resource_slice_spec,
     .proto = 2,
     .flags = FIELD_ALWAYS | FIELD_ZERO,
     .doc = "The devices."},
    {.name = NULL},
};
static const struct type type_resource_slice = {
    .name = "ResourceSlice",
    .doc = "Devices that a driver publishes.",
    .fields = fields_resource_slice,
};

static void complete(struct json_doc *d, struct json *o, const struct json *old, int64_t now_us)
{
    (void)old;
    for (struct json_iterator device = json_iterate(json_at(o, "spec.devices")); json_next(&device);)
        for (struct json_iterator i = json_iterate(json_get(device.value, "taints")); json_next(&i);)
            if (json_string_at(i.value, "timeAdded").size == 0)
                json_set_time(d, i.value, "timeAdded", now_us);
}

static void check_no_policies(struct check *c, const struct json *capacity)
{
    for (struct json_iterator i = json_iterate(capacity); json_next(&i);) {
        const size_t mark = check_enter_entry(c, "capacity", i.key);
        if (json_get(i.value, "requestPolicy") != NULL)
            check_fail_at(c, "requestPolicy", CHECK_FORBIDDEN, NULL, "allowMultipleAllocations must be true");
        check_leave(c, mark);
    }
}

/* A device that is no longer shared may keep its request policies while its capacity stays. `old` may be NULL. */
static void check_policies(struct check *c, const struct json *object, const struct json *old)
{
    for (struct json_iterator i = json_iterate(json_at(object, "spec.devices")); json_next(&i);) {
        const struct json *capacity = json_get(i.value, "capacity"),
                          *was = json_find(json_at(old, "spec.devices"), "name", json_string_at(i.value, "name"));
        if (json_bool_at(i.value, "allowMultipleAllocations", false) || json_equal(capacity, json_get(was, "capacity")))
            continue;
        const size_t mark = check_enter_item(c, "spec.devices", i.position - 1);
        check_no_policies(c, capacity);
        check_leave(c, mark);
    }
}

static void check_create(struct check *c, const struct json *object) { check_policies(c, object, NULL); }

static void check_update(struct check *c, const struct json *object, const struct json *old)
{
    check_policies(c, object, old);
    static const char *const fixed[] = {"spec.pool.name", "spec.driver", "spec.nodeName"};
    for (size_t i = 0; i < ARRAY_LEN(fixed); i++)
        if (!json_same(json_at(object, fixed[i]), json_at(old, fixed[i])))
            check_fail_at(c, fixed[i], CHECK_INVALID, json_at(object, fixed[i]), "field is immutable");
}

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the object, unique in the cluster."},
    {.name = "Node", .type = "string", .doc = "The node that can use the devices, if it is only one."},
    {.name = "Driver", .type = "string", .doc = "Driver of the devices."},
    {.name = "Pool", .type = "string", .doc = "Pool of the devices."},
    {.name = "Age", .type = "string", .doc = "Time since it was created."},
    {.name = NULL},
};

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    cells_add(out, json_string_at(o, "metadata.name"));
    cells_or(out, json_string_at(o, "spec.nodeName"), "");
    cells_add(out, json_string_at(o, "spec.driver"));
    cells_add(out, json_string_at(o, "spec.pool.name"));
    cells_age(out, json_string_at(o, "metadata.creationTimestamp"), now);
}

static const struct selectable selectable[] = {
    {.label = "spec.nodeName"}, {.label = "spec.driver"}, {.label = "spec.pool.name"}, {.label = NULL}};

const struct kind kind_resourceslice = {
    .group = "resource.k8s.io",
    .version = "v1",
    .name = "ResourceSlice",
    .plural = "resourceslices",
    .singular = "resourceslice",
    .since = RESOURCE_SINCE,
    .storage_prefix = "resourceslices",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_resource_slice,
    .columns = columns,
    .row = row,
    .selectable = selectable,
    .complete = complete,
    .check_create = check_create,
    .check_update = check_update,
    .delete_answers_object = true,
};

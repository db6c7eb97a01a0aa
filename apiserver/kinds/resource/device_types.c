/* The devices of a ResourceSlice: attributes, counters and taints. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/names.h"
#include "apiserver/kinds/resource/resource_parts.h"
#include "apiserver/kinds/shared/disabled_types.h"

#include <ctype.h>

#define ATTRIBUTES_MAX 32 /* with the capacities */
#define ATTRIBUTE_VALUES_MAX 48
#define ATTRIBUTE_BYTES_MAX 64
#define COUNTERS_MAX 32
#define CONSUMPTIONS_MAX 2
#define TAINTS_MAX 16

/* --- attributes --- */

/* Counts identifiers between dots; 0: one is invalid. Numbers have no leading zeros, except in build metadata. */
static size_t count_identifiers(struct slice rest, bool numbers_only, bool build)
{
    size_t count = 0;
    for (; rest.data != NULL; count++) {
        const struct slice id = slice_cut(&rest, '.');
        bool number = true, word = id.size > 0;
        for (size_t i = 0; i < id.size; i++) {
            number &= isdigit((unsigned char)id.data[i]) != 0;
            word &= isalnum((unsigned char)id.data[i]) || id.data[i] == '-';
        }
        if (!word || (numbers_only && !number) || (number && !build && id.size > 1 && id.data[0] == '0'))
            return 0;
    }
    return count;
}

static void check_version(struct check *c, const struct json *v)
{
    struct slice build = json_string(v), pre_release = slice_cut(&build, '+');
    const struct slice core = slice_cut(&pre_release, '-');
    if (count_identifiers(core, true, false) != 3 ||
        (pre_release.data != NULL && count_identifiers(pre_release, false, false) == 0) ||
        (build.data != NULL && count_identifiers(build, false, true) == 0))
        check_fail(c, CHECK_INVALID, v, "must be a string compatible with semver.org spec 2.0.0");
}

static void check_attribute(struct check *c, const struct json *v)
{
    static const char *const members[][2] = {
        {"IntValue", "int"},   {"BoolValue", "bool"},   {"StringValue", "string"},   {"VersionValue", "version"},
        {"IntValues", "ints"}, {"BoolValues", "bools"}, {"StringValues", "strings"}, {"VersionValues", "versions"}};
    check_text_size(c, v, "string", ATTRIBUTE_BYTES_MAX);
    check_text_size(c, v, "version", ATTRIBUTE_BYTES_MAX);
    if (json_size(v) == 1)
        return;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *shown = json_size(v) == 0 ? json_new_str(d, "") : json_new_object(d);
    for (size_t i = 0; i < ARRAY_LEN(members) && json_size(v) > 0; i++) {
        const struct json *value = json_get(v, members[i][1]);
        json_set(d, shown, members[i][0], value == NULL ? json_new_null(d) : json_share(d, value));
    }
    check_fail(c, CHECK_INVALID, shown, "exactly one value must be specified");
}

static const struct field fields_device_attribute[] = {
    {.name = "int", .type = FIELD_INT64, .proto = 2, .flags = FIELD_POINTER, .doc = "A number."},
    {.name = "bool", .type = FIELD_BOOL, .proto = 3, .flags = FIELD_POINTER, .doc = "A boolean."},
    {.name = "string",
     .type = FIELD_STRING,
     .proto = 4,
     .flags = FIELD_POINTER,
     .doc = "A string of at most 64 bytes."},
    {.name = "version",
     .type = FIELD_STRING,
     .proto = 5,
     .flags = FIELD_POINTER,
     .check = check_version,
     .doc = "A semantic version."},
    {.name = "ints",
     .type = FIELD_INT64,
     .shape = FIELD_LIST,
     .proto = 6,
     .since = SINCE_DISABLED,
     .doc = "Numbers. The feature is disabled."},
    {.name = "bools",
     .type = FIELD_BOOL,
     .shape = FIELD_LIST,
     .proto = 7,
     .since = SINCE_DISABLED,
     .doc = "Booleans. The feature is disabled."},
    {.name = "strings",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 8,
     .since = SINCE_DISABLED,
     .doc = "Strings. The feature is disabled."},
    {.name = "versions",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 9,
     .since = SINCE_DISABLED,
     .doc = "Semantic versions. The feature is disabled."},
    {.name = NULL},
};
static const struct type type_device_attribute = {
    .name = "DeviceAttribute",
    .doc = "A property of a device. It has exactly one value.",
    .fields = fields_device_attribute,
    .check = check_attribute,
};

static void check_attribute_names(struct check *c, const struct json *v)
{
    for (struct json_iterator i = json_iterate(v); json_next(&i);)
        check_attribute_name(c, i.key);
}

/* --- counters --- */

static void check_counters(struct check *c, const struct json *v)
{
    struct err why;
    if (!check_item_count(c, v, "", COUNTERS_MAX))
        return;
    if (json_size(v) == 0)
        check_fail(c, CHECK_REQUIRED, NULL, "%s", "");
    for (struct json_iterator i = json_iterate(v); json_next(&i);)
        if (name_check_label(i.key, &why) != 0)
            check_fail_text(c, CHECK_INVALID, i.key, "%s", why.message);
}

static const struct field fields_counter[] = {
    {.name = "value",
     .type = FIELD_QUANTITY,
     .proto = 1,
     .flags = FIELD_ZERO,
     .fallback = "\"0\"",
     .doc = "The amount."},
    {.name = NULL},
};
static const struct type type_counter = {
    .name = "Counter",
    .doc = "An amount that several devices draw on.",
    .fields = fields_counter,
};

static const struct field fields_counter_set[] = {
    {.name = "name",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED,
     .check = check_dns_label,
     .doc = "Name of the set, unique in the pool."},
    {.name = "counters",
     .type = FIELD_OBJECT,
     .shape = FIELD_MAP,
     .object = &type_counter,
     .proto = 2,
     .flags = FIELD_REQUIRED,
     .check = check_counters,
     .doc = "Available amounts, by name."},
    {.name = NULL},
};
const struct type type_counter_set = {
    .name = "CounterSet",
    .doc = "Amounts that the devices of a pool share, such as the memory of a partitioned GPU.",
    .fields = fields_counter_set,
};

static const struct field fields_device_counter_consumption[] = {
    {.name = "counterSet",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED,
     .check = check_dns_label,
     .doc = "Name of the set."},
    {.name = "counters",
     .type = FIELD_OBJECT,
     .shape = FIELD_MAP,
     .object = &type_counter,
     .proto = 2,
     .flags = FIELD_REQUIRED,
     .check = check_counters,
     .doc = "Amounts, by name."},
    {.name = "compatibilityGroups",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 3,
     .since = SINCE_DISABLED,
     .doc = "Groups of devices that can share the counters. The feature is disabled."},
    {.name = NULL},
};
static const struct type type_device_counter_consumption = {
    .name = "DeviceCounterConsumption",
    .doc = "What an allocated device takes from a counter set.",
    .fields = fields_device_counter_consumption,
};

/* --- devices --- */

static const struct field fields_device_taint[] = {
    {.name = "key",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED | FIELD_JUDGED,
     .check = check_qualified,
     .doc = "Key of the taint."},
    {.name = "value", .type = FIELD_STRING, .proto = 2, .check = check_label_value, .doc = "Value of the taint."},
    {.name = "effect",
     .type = FIELD_STRING,
     .proto = 3,
     .flags = FIELD_REQUIRED,
     .one_of = device_taint_effects,
     .doc = "NoSchedule, NoExecute to evict pods too, or None."},
    {.name = "timeAdded",
     .type = FIELD_TIME,
     .proto = 4,
     .flags = FIELD_POINTER,
     .doc = "When it was added. The API server sets it if it is absent."},
    {.name = NULL},
};
const struct type type_device_taint = {
    .name = "DeviceTaint",
    .doc = "Keeps a device from claims that do not tolerate it.",
    .fields = fields_device_taint,
};

size_t check_node_choices(struct check *c, const struct json *v, const char *empty_name, struct buf *ret_shown)
{
    static const char *const choices[] = {"nodeName", "nodeSelector", "allNodes", "perDeviceNodeSelection"};
    size_t count = 0;
    buf_append_char(ret_shown, '{');
    for (size_t i = 0; i < ARRAY_LEN(choices); i++) {
        const struct json *choice = json_get(v, choices[i]);
        if (json_type(choice) == JSON_STRING && json_string(choice).size == 0)
            check_fail_at(c, choices[i], CHECK_INVALID, choice, "%s", empty_name);
        else if (!json_bool(choice, true))
            check_fail_at(c, choices[i], CHECK_INVALID, choice, "must be either unset or set to true");
        else if (choice != NULL)
            buf_printf(ret_shown, "%s`%s`", count++ == 0 ? "" : ", ", choices[i]);
    }
    buf_append_char(ret_shown, '}');
    if (json_string_at(v, "nodeName").size > 0)
        check_member(c, v, "nodeName", check_dns_subdomain);
    return count;
}

static void check_total(struct check *c, size_t count, const char *what, size_t most)
{
    if (count <= most)
        return;
    SCOPED_TEXT char *shown = mem_printf("%zu", count);
    check_fail_shown(c, "", CHECK_INVALID, shown, "the total number of %s must not exceed %zu", what, most);
}

static void check_device(struct check *c, const struct json *v)
{
    const size_t attributes = json_size(json_get(v, "attributes"));
    check_total(c, attributes + json_size(json_get(v, "capacity")), "attributes and capacities", ATTRIBUTES_MAX);
    check_total(c, attributes, "attribute values", ATTRIBUTE_VALUES_MAX);
    (void)check_item_count(c, v, "taints", TAINTS_MAX); /* their rows validate them */
    check_device_set(c, v, "consumesCounters", "counterSet", CONSUMPTIONS_MAX);
    check_binding_conditions(c, v);
}

static const struct field fields_device[] = {
    {.name = "name",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED | FIELD_JUDGED,
     .check = check_short_name,
     .doc = "Name of the device, unique in its pool."},
    {.name = "attributes",
     .type = FIELD_OBJECT,
     .shape = FIELD_MAP,
     .object = &type_device_attribute,
     .proto = 2,
     .check = check_attribute_names,
     .doc = "Properties, by name. A name without a domain has the driver's."},
    {.name = "capacity",
     .type = FIELD_OBJECT,
     .shape = FIELD_MAP,
     .object = &type_device_capacity,
     .proto = 3,
     .check = check_attribute_names,
     .doc = "Amounts that it provides, by name."},
    {.name = "consumesCounters",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_device_counter_consumption,
     .proto = 4,
     .doc = "What its allocation takes from the pool's counter sets."},
    {.name = "nodeName",
     .type = FIELD_STRING,
     .proto = 5,
     .flags = FIELD_POINTER,
     .doc = "The node that can use it. Requires perDeviceNodeSelection."},
    {.name = "nodeSelector",
     .type = FIELD_OBJECT,
     .object = &type_node_selector,
     .proto = 6,
     .doc = "The nodes that can use it. Requires perDeviceNodeSelection."},
    {.name = "allNodes",
     .type = FIELD_BOOL,
     .proto = 7,
     .flags = FIELD_POINTER,
     .doc = "Whether every node can use it. Requires perDeviceNodeSelection."},
    {.name = "taints",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_device_taint,
     .proto = 8,
     .doc = "Taints that a claim must tolerate."},
    {.name = "bindsToNode",
     .type = FIELD_BOOL,
     .proto = 9,
     .flags = FIELD_POINTER,
     .doc = "Whether its allocation holds only for the node that it was made for."},
    {.name = "bindingConditions",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 10,
     .each = check_qualified,
     .doc = "Conditions that must be true before a pod is bound."},
    {.name = "bindingFailureConditions",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 11,
     .each = check_qualified,
     .doc = "Conditions that end the wait for the device."},
    {.name = "allowMultipleAllocations",
     .type = FIELD_BOOL,
     .proto = 12,
     .flags = FIELD_POINTER,
     .doc = "Whether several claims can share its capacity."},
    {.name = "nodeAllocatableResources",
     .type = FIELD_OBJECT,
     .shape = FIELD_MAP,
     .object = &type_node_allocatable_resource,
     .proto = 14,
     .since = SINCE_DISABLED,
     .doc = "Node resources that it provides or costs. The feature is disabled."},
    {.name = NULL},
};
const struct type type_device = {
    .name = "Device",
    .doc = "A device that can be allocated.",
    .fields = fields_device,
    .check = check_device,
};

/* The spec of a ResourceClaim: requests, selectors, constraints and driver configuration. Templates, classes and
 * allocations share these types. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/kinds/resource/resource_parts.h"
#include "apiserver/kinds/shared/disabled_types.h"
#include "common/cel/device_selector.h"

#define SELECTORS_MAX 32
#define ALTERNATIVES_MAX 8
#define CONSTRAINTS_MAX 32

/* --- selectors --- */

void check_selector_count(struct check *c, const struct json *v) { (void)check_item_count(c, v, "", SELECTORS_MAX); }

static void check_expression(struct check *c, const struct json *v)
{
    struct device_selector *compiled = NULL;
    struct err why;
    if (json_string(v).size > DEVICE_SELECTOR_SIZE_MAX)
        check_fail(c, CHECK_TOO_LONG, NULL, "may not be more than %d bytes", DEVICE_SELECTOR_SIZE_MAX);
    else if (device_selector_compile(json_string(v), &compiled, &why) != 0)
        check_fail(c, CHECK_INVALID, v, "%s", why.message);
    else if (device_selector_cost(compiled) > DEVICE_SELECTOR_COST_MAX)
        check_fail(c, CHECK_FORBIDDEN, NULL, "too complex, exceeds cost limit");
    device_selector_free(compiled);
}

/* Runs `rule` on the elements of a list that is within its limit. */
static void check_bounded(struct check *c, const struct json *v, const char *list, size_t most,
                          void (*rule)(struct check *c, const struct json *element))
{
    if (json_size(json_at(v, list)) <= most)
        check_items(c, v, list, rule);
}

static void check_selector(struct check *c, const struct json *v)
{
    check_member(c, v, "cel.expression", check_expression);
}

void check_selector_expressions(struct check *c, const struct json *holder)
{
    check_bounded(c, holder, "selectors", SELECTORS_MAX, check_selector);
}

static void check_request_expressions(struct check *c, const struct json *request)
{
    check_member(c, request, "exactly", check_selector_expressions);
    check_bounded(c, request, "firstAvailable", ALTERNATIVES_MAX, check_selector_expressions);
}

void check_claim_expressions(struct check *c, const struct json *spec)
{
    check_bounded(c, spec, "devices.requests", DEVICE_REQUESTS_MAX, check_request_expressions);
}

static const struct field fields_cel_device_selector[] = {
    {.name = "expression",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_ALWAYS | FIELD_ZERO,
     .doc = "Evaluates to true for a matching `device`, which has `driver`, `attributes` and `capacity`."},
    {.name = NULL},
};
static const struct type type_cel_device_selector = {
    .name = "CELDeviceSelector",
    .doc = "A CEL expression that selects devices.",
    .fields = fields_cel_device_selector,
};

static const struct field fields_device_selector[] = {
    {.name = "cel",
     .type = FIELD_OBJECT,
     .object = &type_cel_device_selector,
     .proto = 1,
     .flags = FIELD_REQUIRED | FIELD_OPTIONAL,
     .doc = "The condition in CEL."},
    {.name = NULL},
};
const struct type type_device_selector = {
    .name = "DeviceSelector",
    .doc = "A condition on devices.",
    .fields = fields_device_selector,
};

/* --- configuration --- */

static const struct field fields_opaque_device_configuration[] = {
    {.name = "driver",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED,
     .check = check_device_driver,
     .doc = "Name of the driver."},
    {.name = "parameters",
     .type = FIELD_RAW,
     .proto = 2,
     .flags = FIELD_REQUIRED,
     .check = check_driver_data,
     .doc = "A JSON object of at most 10 KiB."},
    {.name = NULL},
};
static const struct type type_opaque_device_configuration = {
    .name = "OpaqueDeviceConfiguration",
    .doc = "Settings that only one driver interprets.",
    .fields = fields_opaque_device_configuration,
};

static const struct field fields_device_configuration[] = {
    {.name = "opaque",
     .type = FIELD_OBJECT,
     .object = &type_opaque_device_configuration,
     .proto = 1,
     .flags = FIELD_REQUIRED | FIELD_OPTIONAL,
     .doc = "Settings for one driver."},
    {.name = NULL},
};
const struct type type_device_configuration = {
    .name = "DeviceConfiguration",
    .doc = "Settings for devices.",
    .fields = fields_device_configuration,
};

static const struct field fields_device_claim_configuration[] = {
    {.name = "requests",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 1,
     .doc = "Requests that they apply to; all if empty."},
    {.name = "",
     .type = FIELD_OBJECT,
     .object = &type_device_configuration,
     .proto = 2,
     .flags = FIELD_INLINE,
     .doc = "The settings."},
    {.name = NULL},
};
static const struct type type_device_claim_configuration = {
    .name = "DeviceClaimConfiguration",
    .doc = "Settings for some or all devices of a claim.",
    .fields = fields_device_claim_configuration,
};

/* --- requests --- */

static const char *const toleration_operators[] = {"Equal", "Exists", NULL};

static void check_toleration_value(struct check *c, const struct json *v)
{
    if (slice_is(json_string_at(v, "operator"), "Equal"))
        check_member(c, v, "value", check_label_value);
    else if (slice_is(json_string_at(v, "operator"), "Exists") && json_get(v, "value") != NULL)
        check_fail_at(c, "value", CHECK_INVALID, json_get(v, "value"), "must be empty for operator `Exists`");
}

static const struct field fields_device_toleration[] = {
    {.name = "key",
     .type = FIELD_STRING,
     .proto = 1,
     .check = check_qualified,
     .doc = "Key of the taint; empty matches every key."},
    {.name = "operator",
     .type = FIELD_STRING,
     .proto = 2,
     .fallback = "\"Equal\"",
     .one_of = toleration_operators,
     .doc = "Equal, or Exists to match every value."},
    {.name = "value", .type = FIELD_STRING, .proto = 3, .doc = "Value of the taint."},
    {.name = "effect",
     .type = FIELD_STRING,
     .proto = 4,
     .one_of = device_taint_effects,
     .doc = "Effect of the taint; empty matches every effect."},
    {.name = "tolerationSeconds",
     .type = FIELD_INT64,
     .proto = 5,
     .flags = FIELD_POINTER,
     .doc = "Seconds until a NoExecute taint evicts the pods; unlimited if absent."},
    {.name = NULL},
};
const struct type type_device_toleration = {
    .name = "DeviceToleration",
    .doc = "Allows devices with a matching taint.",
    .fields = fields_device_toleration,
    .check = check_toleration_value,
};

static const struct field fields_capacity_requirements[] = {
    {.name = "requests",
     .type = FIELD_QUANTITY,
     .shape = FIELD_MAP,
     .proto = 1,
     .doc = "Amounts, by the name of the capacity."},
    {.name = NULL},
};
static const struct type type_capacity_requirements = {
    .name = "CapacityRequirements",
    .doc = "Capacity that a request needs of a device.",
    .fields = fields_capacity_requirements,
};

static const char *const allocation_modes[] = {"All", "ExactCount", NULL};

static void fill_count(struct json_doc *d, struct json *v)
{
    if (slice_is(json_string_at(v, "allocationMode"), "ExactCount") && json_int_at(v, "count", 0) == 0)
        json_set_int(d, v, "count", 1);
}

static void check_count(struct check *c, const struct json *v)
{
    const struct slice mode = json_string_at(v, "allocationMode");
    const struct json *count = json_get(v, "count");
    if (slice_is(mode, "All") && json_int_or(count, 0) != 0)
        check_fail_at(c, "count", CHECK_INVALID, count, "must not be specified when allocationMode is 'All'");
    if (slice_is(mode, "ExactCount") && json_int_or(count, 0) <= 0)
        check_fail_at(c, "count", CHECK_INVALID, count, "must be greater than zero");
}

static const struct field fields_exact_device_request[] = {
    {.name = "deviceClassName",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED,
     .check = check_dns_subdomain,
     .doc = "DeviceClass that the devices must belong to."},
    {.name = "selectors",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_device_selector,
     .proto = 2,
     .check = check_selector_count,
     .doc = "Further selectors, all of which a device must match."},
    {.name = "allocationMode",
     .type = FIELD_STRING,
     .proto = 3,
     .fallback = "\"ExactCount\"",
     .one_of = allocation_modes,
     .doc = "ExactCount, or All for every matching device of a node."},
    {.name = "count", .type = FIELD_INT64, .proto = 4, .doc = "Number of devices with ExactCount; 1 by default."},
    {.name = "adminAccess",
     .type = FIELD_BOOL,
     .proto = 5,
     .flags = FIELD_POINTER,
     .doc = "Whether it may use devices that other claims hold. The namespace must allow this."},
    {.name = "tolerations",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_device_toleration,
     .proto = 6,
     .doc = "Taints that the devices may have."},
    {.name = "capacity",
     .type = FIELD_OBJECT,
     .object = &type_capacity_requirements,
     .proto = 7,
     .doc = "Capacity that it needs of each device."},
    {.name = "derivedAttributes",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_device_derived_attribute,
     .proto = 8,
     .since = SINCE_DISABLED,
     .doc = "Attributes that expressions compute. The feature is disabled."},
    {.name = NULL},
};
static const struct type type_exact_device_request = {
    .name = "ExactDeviceRequest",
    .doc = "A request for devices of one class.",
    .fields = fields_exact_device_request,
    .fill = fill_count,
    .check = check_count,
};

static const struct field fields_device_sub_request[] = {
    {.name = "name",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED | FIELD_JUDGED,
     .check = check_short_name,
     .doc = "Name of the alternative, unique in its request."},
    {.name = "deviceClassName",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_REQUIRED,
     .check = check_dns_subdomain,
     .doc = "DeviceClass that the devices must belong to."},
    {.name = "selectors",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_device_selector,
     .proto = 3,
     .check = check_selector_count,
     .doc = "Further selectors, all of which a device must match."},
    {.name = "allocationMode",
     .type = FIELD_STRING,
     .proto = 4,
     .fallback = "\"ExactCount\"",
     .one_of = allocation_modes,
     .doc = "ExactCount, or All for every matching device of a node."},
    {.name = "count", .type = FIELD_INT64, .proto = 5, .doc = "Number of devices with ExactCount; 1 by default."},
    {.name = "tolerations",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_device_toleration,
     .proto = 6,
     .doc = "Taints that the devices may have."},
    {.name = "capacity",
     .type = FIELD_OBJECT,
     .object = &type_capacity_requirements,
     .proto = 7,
     .doc = "Capacity that it needs of each device."},
    {.name = "derivedAttributes",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_device_derived_attribute,
     .proto = 8,
     .since = SINCE_DISABLED,
     .doc = "Attributes that expressions compute. The feature is disabled."},
    {.name = NULL},
};
static const struct type type_device_sub_request = {
    .name = "DeviceSubRequest",
    .doc = "One alternative of a request.",
    .fields = fields_device_sub_request,
    .fill = fill_count,
    .check = check_count,
};

static void check_request(struct check *c, const struct json *v)
{
    const bool exact = json_get(v, "exactly") != NULL, alternatives = json_size(json_get(v, "firstAvailable")) > 0;
    if (!exact && !alternatives)
        check_fail(c, CHECK_REQUIRED, NULL, "exactly one of `exactly` or `firstAvailable` is required");
    else if (exact && alternatives)
        check_fail(c, CHECK_INVALID, NULL,
                   "exactly one of `exactly` or `firstAvailable` is required, but multiple fields are set");
    else
        check_device_set(c, v, "firstAvailable", "name", ALTERNATIVES_MAX);
}

static const struct field fields_device_request[] = {
    {.name = "name",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED | FIELD_JUDGED,
     .check = check_short_name,
     .doc = "Name of the request, unique in the claim."},
    {.name = "exactly",
     .type = FIELD_OBJECT,
     .object = &type_exact_device_request,
     .proto = 2,
     .doc = "The devices that it needs."},
    {.name = "firstAvailable",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_device_sub_request,
     .proto = 3,
     .doc = "Alternatives, of which the first that can be allocated is used."},
    {.name = NULL},
};
static const struct type type_device_request = {
    .name = "DeviceRequest",
    .doc = "A request for devices.",
    .fields = fields_device_request,
    .check = check_request,
};

static void check_full_name(struct check *c, const struct json *v)
{
    check_attribute_name(c, json_string(v));
    if (!text_has(json_string(v), "/"))
        check_fail(c, CHECK_INVALID, v, "a fully qualified name must be a domain and a name separated by a slash");
}

static void check_constraint(struct check *c, const struct json *v)
{
    if (json_get(v, "matchAttribute") == NULL && json_get(v, "distinctAttribute") == NULL)
        check_fail(
            c, CHECK_REQUIRED, NULL,
            "exactly one of \"matchAttribute\" or \"distinctAttribute\" is required, but multiple fields are set");
}

static const struct field fields_device_constraint[] = {
    {.name = "requests",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 1,
     .doc = "Requests that it applies to; all if empty."},
    {.name = "matchAttribute",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_POINTER,
     .check = check_full_name,
     .doc = "An attribute, as DOMAIN/NAME, that has the same value in all devices."},
    {.name = "distinctAttribute",
     .type = FIELD_STRING,
     .proto = 3,
     .flags = FIELD_POINTER,
     .check = check_full_name,
     .doc = "An attribute, as DOMAIN/NAME, that has a different value in each device."},
    {.name = NULL},
};
static const struct type type_device_constraint = {
    .name = "DeviceConstraint",
    .doc = "A condition on the devices of several requests.",
    .fields = fields_device_constraint,
    .check = check_constraint,
};

static void check_claim(struct check *c, const struct json *v)
{
    struct request_names names;
    request_names_init(&names, json_get(v, "requests"));
    check_device_set(c, v, "requests", "name", DEVICE_REQUESTS_MAX);
    check_request_lists(c, v, "constraints", CONSTRAINTS_MAX, &names);
    check_request_lists(c, v, "config", DEVICE_CONFIGS_MAX, &names);
    request_names_release(&names);
}

static const struct field fields_device_claim[] = {
    {.name = "requests",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_device_request,
     .proto = 1,
     .flags = FIELD_ALWAYS,
     .doc = "Requests, all of which must be satisfied."},
    {.name = "constraints",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_device_constraint,
     .proto = 2,
     .doc = "Conditions on the allocated devices."},
    {.name = "config",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_device_claim_configuration,
     .proto = 3,
     .doc = "Settings for the drivers."},
    {.name = NULL},
};
static const struct type type_device_claim = {
    .name = "DeviceClaim",
    .doc = "The devices that a claim needs.",
    .fields = fields_device_claim,
    .check = check_claim,
};

static const struct field fields_resource_claim_spec[] = {
    {.name = "devices",
     .type = FIELD_OBJECT,
     .object = &type_device_claim,
     .proto = 1,
     .flags = FIELD_ALWAYS,
     .doc = "The requested devices."},
    {.name = NULL},
};
const struct type type_resource_claim_spec = {
    .name = "ResourceClaimSpec",
    .doc = "What a ResourceClaim requests.",
    .fields = fields_resource_claim_spec,
};

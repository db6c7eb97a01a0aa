/* The status of a ResourceClaim: its allocation, its consumers, and what drivers report about its devices. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/go_text.h"
#include "apiserver/kinds/resource/resource_parts.h"
#include "common/ip.h"

#include <ctype.h>

#define RESULTS_MAX 32
#define CONSUMERS_MAX 256
#define DEVICE_CONDITIONS_MAX 8
#define DEVICE_ADDRESSES_MAX 16
#define INTERFACE_NAME_MAX 256
#define HARDWARE_ADDRESS_MAX 128
#define UUID_SIZE 36

static void check_share_id(struct check *c, const struct json *v)
{
    const struct slice id = json_string(v);
    const bool other_form = id.size == 32 || id.size == 38 || id.size == 45; /* no dashes, braces, urn:uuid: */
    bool good = true, lower = true;
    for (size_t i = 0; i < id.size; i++) {
        good &= i == 8 || i == 13 || i == 18 || i == 23 ? id.data[i] == '-' : isxdigit((unsigned char)id.data[i]) != 0;
        lower &= !isupper((unsigned char)id.data[i]);
    }
    if (id.size != UUID_SIZE && !other_form)
        check_fail(c, CHECK_INVALID, v, "error validating uid: invalid UUID length: %zu", id.size);
    else if (!other_form && !good)
        check_fail(c, CHECK_INVALID, v, "error validating uid: invalid UUID format");
    else if (other_form || !lower)
        check_fail(c, CHECK_INVALID, v,
                   "uid must be in RFC 4122 normalized form, `xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx` with lowercase "
                   "hexadecimal characters");
}

static const struct field fields_device_request_allocation_result[] = {
    {.name = "request",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_ALWAYS | FIELD_ZERO,
     .doc = "The request that it satisfies, as REQUEST or REQUEST/SUBREQUEST."},
    {.name = "driver",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_REQUIRED,
     .check = check_device_driver,
     .doc = "Driver of the device."},
    {.name = "pool",
     .type = FIELD_STRING,
     .proto = 3,
     .flags = FIELD_REQUIRED,
     .check = check_pool_name,
     .doc = "Pool of the device."},
    {.name = "device",
     .type = FIELD_STRING,
     .proto = 4,
     .flags = FIELD_REQUIRED | FIELD_JUDGED,
     .check = check_short_name,
     .doc = "Name of the device in its pool."},
    {.name = "adminAccess",
     .type = FIELD_BOOL,
     .proto = 5,
     .flags = FIELD_POINTER,
     .doc = "Whether it is allocated for administrative access."},
    {.name = "tolerations",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_device_toleration,
     .proto = 6,
     .doc = "Tolerations of the request."},
    {.name = "bindingConditions",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 7,
     .each = check_qualified,
     .doc = "Conditions that must be true before a pod is bound."},
    {.name = "bindingFailureConditions",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 8,
     .each = check_qualified,
     .doc = "Conditions that end the wait for the device."},
    {.name = "shareID",
     .type = FIELD_STRING,
     .proto = 9,
     .flags = FIELD_POINTER,
     .check = check_share_id,
     .doc = "Identifies this share of a device that several claims use."},
    {.name = "consumedCapacity",
     .type = FIELD_QUANTITY,
     .shape = FIELD_MAP,
     .proto = 10,
     .doc = "Capacity that this share uses."},
    {.name = "skipNodeOperations",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 11,
     .list = LIST_SET,
     .since = SINCE_DISABLED,
     .published = WORDS("*", "NodePrepareResources", "NodeUnprepareResources"),
     .doc = "Calls that the node omits. The feature is disabled."},
    {.name = NULL},
};
static const struct type type_device_request_allocation_result = {
    .name = "DeviceRequestAllocationResult",
    .doc = "One allocated device.",
    .fields = fields_device_request_allocation_result,
    .check = check_binding_conditions,
};

static const char *const config_sources[] = {"FromClaim", "FromClass", NULL};

static const struct field fields_device_allocation_configuration[] = {
    {.name = "source",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED,
     .one_of = config_sources,
     .doc = "FromClass or FromClaim."},
    {.name = "requests",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 2,
     .doc = "Requests that they apply to; all if empty."},
    {.name = "",
     .type = FIELD_OBJECT,
     .object = &type_device_configuration,
     .proto = 3,
     .flags = FIELD_INLINE,
     .doc = "The settings."},
    {.name = NULL},
};
static const struct type type_device_allocation_configuration = {
    .name = "DeviceAllocationConfiguration",
    .doc = "Settings for allocated devices.",
    .fields = fields_device_allocation_configuration,
};

static const struct field fields_device_allocation_result[] = {
    {.name = "results",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_device_request_allocation_result,
     .proto = 1,
     .doc = "The devices."},
    {.name = "config",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_device_allocation_configuration,
     .proto = 2,
     .doc = "Settings from the classes and the claim, as they were at the allocation."},
    {.name = NULL},
};
static const struct type type_device_allocation_result = {
    .name = "DeviceAllocationResult",
    .doc = "The allocated devices and their settings.",
    .fields = fields_device_allocation_result,
};

static const struct field fields_allocation_result[] = {
    {.name = "devices",
     .type = FIELD_OBJECT,
     .object = &type_device_allocation_result,
     .proto = 1,
     .flags = FIELD_ALWAYS,
     .doc = "The devices and their settings."},
    {.name = "nodeSelector",
     .type = FIELD_OBJECT,
     .object = &type_node_selector,
     .proto = 3,
     .doc = "Nodes that can use the devices; all if absent."},
    {.name = "allocationTimestamp",
     .type = FIELD_TIME,
     .proto = 5,
     .flags = FIELD_POINTER,
     .doc = "When the devices were allocated."},
    {.name = NULL},
};
static const struct type type_allocation_result = {
    .name = "AllocationResult",
    .doc = "What is allocated to a claim.",
    .fields = fields_allocation_result,
};

static const struct field fields_resource_claim_consumer_reference[] = {
    {.name = "apiGroup", .type = FIELD_STRING, .proto = 1, .doc = "API group of the object; empty for a pod."},
    {.name = "resource",
     .type = FIELD_STRING,
     .proto = 3,
     .flags = FIELD_REQUIRED,
     .doc = "Resource of the object, such as pods."},
    {.name = "name", .type = FIELD_STRING, .proto = 4, .flags = FIELD_REQUIRED, .doc = "Name of the object."},
    {.name = "uid", .type = FIELD_STRING, .proto = 5, .flags = FIELD_REQUIRED, .doc = "UID of the object."},
    {.name = NULL},
};
static const struct type type_resource_claim_consumer_reference = {
    .name = "ResourceClaimConsumerReference",
    .doc = "An object in the same namespace that uses a claim.",
    .fields = fields_resource_claim_consumer_reference,
};

/* An address with the prefix length of its network. */
static void check_interface_address(struct check *c, const struct json *v)
{
    const struct slice text = json_string(v);
    struct network network;
    struct ip address;
    char canonical[IP_TEXT_MAX];
    if (!network_parse(text, &network) || !ip_read(slice_of(text.data, slice_find(text, '/')), &address)) {
        check_fail(c, CHECK_INVALID, v, "must be a valid address in CIDR form, (e.g. 10.9.8.7/24 or 2001:db8::1/64)");
        return;
    }
    ip_print(&address, canonical);
    if (!slice_is(slice_of(text.data, slice_find(text, '/')), canonical))
        check_fail(c, CHECK_INVALID, v, "must be in canonical form (\"%s/%zu\")", canonical, network.bits);
}

static void check_network_data(struct check *c, const struct json *v)
{
    check_text_size(c, v, "interfaceName", INTERFACE_NAME_MAX);
    check_text_size(c, v, "hardwareAddress", HARDWARE_ADDRESS_MAX);
    check_device_set(c, v, "ips", NULL, DEVICE_ADDRESSES_MAX);
}

static const struct field fields_network_device_data[] = {
    {.name = "interfaceName", .type = FIELD_STRING, .proto = 1, .doc = "Name of the interface in the pod."},
    {.name = "ips",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 2,
     .each = check_interface_address,
     .doc = "Its addresses, with their prefix lengths."},
    {.name = "hardwareAddress", .type = FIELD_STRING, .proto = 3, .doc = "Its hardware address."},
    {.name = NULL},
};
static const struct type type_network_device_data = {
    .name = "NetworkDeviceData",
    .doc = "The state of a network device.",
    .fields = fields_network_device_data,
    .check = check_network_data,
};

static void check_device_conditions(struct check *c, const struct json *v)
{
    (void)check_item_count(c, v, "", DEVICE_CONDITIONS_MAX); /* the elements are validated either way */
    check_conditions_fully(c, v);
}

static const struct field fields_allocated_device_status[] = {
    {.name = "driver",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED,
     .check = check_device_driver,
     .doc = "Driver of the device."},
    {.name = "pool",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_REQUIRED,
     .check = check_pool_name,
     .doc = "Pool of the device."},
    {.name = "device",
     .type = FIELD_STRING,
     .proto = 3,
     .flags = FIELD_REQUIRED | FIELD_JUDGED,
     .check = check_short_name,
     .doc = "Name of the device in its pool."},
    {.name = "shareID",
     .type = FIELD_STRING,
     .proto = 7,
     .flags = FIELD_POINTER,
     .check = check_share_id,
     .doc = "The share of a device that several claims use."},
    {.name = "conditions",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_condition,
     .proto = 4,
     .flags = FIELD_ALWAYS,
     .list = LIST_MAP,
     .list_keys = "type",
     .check = check_device_conditions,
     .doc = "Current conditions, one per type."},
    {.name = "data",
     .type = FIELD_RAW,
     .proto = 5,
     .flags = FIELD_POINTER,
     .check = check_driver_data,
     .doc = "A JSON object of at most 10 KiB, defined by the driver."},
    {.name = "networkData",
     .type = FIELD_OBJECT,
     .object = &type_network_device_data,
     .proto = 6,
     .doc = "The state of a network device."},
    {.name = NULL},
};
static const struct type type_allocated_device_status = {
    .name = "AllocatedDeviceStatus",
    .doc = "What a driver reports about an allocated device.",
    .fields = fields_allocated_device_status,
};

static void check_consumers(struct check *c, const struct json *v)
{
    check_device_set(c, v, "reservedFor", "uid", CONSUMERS_MAX);
    if (json_size(json_get(v, "reservedFor")) > 0 && json_get(v, "allocation") == NULL)
        check_fail_at(c, "reservedFor", CHECK_FORBIDDEN, NULL, "may not be specified when `allocated` is not set");
}

static const struct field fields_resource_claim_status[] = {
    {.name = "allocation",
     .type = FIELD_OBJECT,
     .object = &type_allocation_result,
     .proto = 1,
     .doc = "The allocated devices. It can be removed but not changed."},
    {.name = "reservedFor",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_resource_claim_consumer_reference,
     .proto = 2,
     .list = LIST_MAP,
     .list_keys = "uid",
     .patch = PATCH_MERGE,
     .merge_key = "uid",
     .doc = "The pods that may use the claim; at most 256."},
    {.name = "devices",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_allocated_device_status,
     .proto = 4,
     .list = LIST_MAP,
     .list_keys = "driver,device,pool,shareID",
     .doc = "What drivers report about the devices."},
    {.name = NULL},
};
const struct type type_resource_claim_status = {
    .name = "ResourceClaimStatus",
    .doc = "The allocation and use of a ResourceClaim.",
    .fields = fields_resource_claim_status,
    .check = check_consumers,
};

/* --- rules that need the spec or the old status --- */

static struct slice allocated_device_key(const struct json *device, struct buf *out)
{
    buf_reset(out);
    buf_printf(out, "%.*s/%.*s/%.*s/%.*s", SLICE_ARGS(json_string_at(device, "driver")),
               SLICE_ARGS(json_string_at(device, "pool")), SLICE_ARGS(json_string_at(device, "device")),
               SLICE_ARGS(json_string_at(device, "shareID")));
    return buf_slice(out);
}

static void allocated_devices(const struct json *claim, struct map *ret, struct buf *key)
{
    for (struct json_iterator i = json_iterate(json_at(claim, "status.allocation.devices.results")); json_next(&i);)
        (void)map_put(ret, allocated_device_key(i.value, key), i.value); /* any of equal keys will do */
}

/* A client that deallocates a claim need not know of the drivers' reports. */
void drop_deallocated_devices(struct json_doc *d, struct json *claim, const struct json *old)
{
    struct map before = {0}, now = {0};
    struct buf key = {0};
    (void)d;
    if (json_at(claim, "status.devices") == NULL)
        return;
    allocated_devices(old, &before, &key);
    allocated_devices(claim, &now, &key);
    for (struct json_iterator i = json_iterate(json_at(claim, "status.devices")); json_next(&i);)
        if (map_get(&before, allocated_device_key(i.value, &key)) != NULL && map_get(&now, buf_slice(&key)) == NULL)
            json_iterator_remove(&i);
    map_release(&before);
    map_release(&now);
    buf_release(&key);
}

static void fail_device(struct check *c, enum check_kind kind, const struct json *device, const char *text)
{
    static const char *const members[][2] = {
        {"Driver", "driver"}, {"Pool", "pool"}, {"Device", "device"}, {"ShareID", "shareID"}};
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *shown = json_new_object(d);
    for (size_t i = 0; i < ARRAY_LEN(members); i++) {
        const struct json *value = json_get(device, members[i][1]);
        json_set_string(d, shown, members[i][0], value == NULL ? SLICE("") : json_string(value));
    }
    check_fail(c, kind, shown, "%s", text);
}

static void check_reported_devices(struct check *c, const struct json *claim)
{
    struct map allocated = {0}, reported = {0};
    struct buf key = {0};
    if (json_at(claim, "status.devices") == NULL)
        return;
    allocated_devices(claim, &allocated, &key);
    for (struct json_iterator i = json_iterate(json_at(claim, "status.devices")); json_next(&i);) {
        const size_t mark = check_enter_item(c, "status.devices", i.position - 1);
        if (map_get(&allocated, allocated_device_key(i.value, &key)) == NULL)
            fail_device(c, CHECK_INVALID, i.value, "must be an allocated device in the claim");
        if (map_put(&reported, buf_slice(&key), i.value) != NULL)
            fail_device(c, CHECK_DUPLICATE, i.value, "");
        check_leave(c, mark);
    }
    map_release(&allocated);
    map_release(&reported);
    buf_release(&key);
}

static bool adds_consumer(const struct json *claim, const struct json *old)
{
    struct values before;
    bool adds = false;
    values_init(&before, json_at(old, "status.reservedFor"));
    for (struct json_iterator i = json_iterate(json_at(claim, "status.reservedFor")); !adds && json_next(&i);)
        adds = !values_have(&before, i.value);
    values_release(&before);
    return adds;
}

static void check_new_allocation(struct check *c, const struct json *claim)
{
    const struct json *devices = json_at(claim, "status.allocation.devices");
    const size_t outer = check_enter(c, "status.allocation.devices");
    const bool bounded = check_item_count(c, devices, "results", RESULTS_MAX);
    struct request_names names;
    request_names_init(&names, json_at(claim, "spec.devices.requests"));
    for (struct json_iterator i = json_iterate(json_get(devices, "results")); bounded && json_next(&i);) {
        const size_t mark = check_enter_item(c, "results", i.position - 1);
        (void)check_enter(c, "request"); /* `mark` undoes it */
        check_request_name(c, json_get(i.value, "request"), &names);
        check_leave(c, mark);
    }
    check_request_lists(c, devices, "config", 2 * DEVICE_CONFIGS_MAX, &names); /* from classes and the claim */
    request_names_release(&names);
    check_leave(c, outer);
}

void check_claim_status(struct check *c, const struct json *claim, const struct json *old)
{
    const struct json *now = json_at(claim, "status.allocation"), *was = json_at(old, "status.allocation");
    check_reported_devices(c, claim);
    if (now != NULL && json_at(claim, "metadata.deletionTimestamp") != NULL && adds_consumer(claim, old))
        check_fail_at(c, "status.reservedFor", CHECK_FORBIDDEN, NULL,
                      "new entries may not be added while `deallocationRequested` or `deletionTimestamp` are set");
    if (now != NULL && was == NULL)
        check_new_allocation(c, claim);
    else if (now != NULL && !json_equal(now, was))
        check_fail_struct(c, "status.allocation", CHECK_INVALID, &type_allocation_result, now, "field is immutable");
}

/* Node, core/v1. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/go_text.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/kinds/core/core.h"
#include "apiserver/kinds/shared/disabled_types.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"
#include "common/ip.h"
#include "common/kube/list_limits.h"

#include <ctype.h>

#define FEATURE_NAME_MAX 253

static const struct field fields_taint[] = {
    {.name = "key", .type = FIELD_STRING, .proto = 1, .flags = FIELD_REQUIRED | FIELD_JUDGED, .check = check_qualified, .doc = "Name of the taint."},
    {.name = "value", .type = FIELD_STRING, .proto = 2, .check = check_label_value, .doc = "Value of the taint."},
    {.name = "effect",
     .type = FIELD_STRING,
     .proto = 3,
     .flags = FIELD_REQUIRED,
     .published = taint_effects,
     .doc = "NoSchedule, PreferNoSchedule or NoExecute."},
    {.name = "timeAdded", .type = FIELD_TIME, .proto = 4, .doc = "When a NoExecute taint was added."},
    {.name = NULL},
};
static const struct type type_taint = {
    .name = "Taint", .doc = "Repels pods that do not tolerate it.", .fields = fields_taint, .check = check_taint};

static const struct field fields_config_map_node_config_source[] = {
    {.name = "namespace",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED,
     .doc = "Namespace of the ConfigMap."},
    {.name = "name", .type = FIELD_STRING, .proto = 2, .flags = FIELD_REQUIRED, .doc = "Name of the ConfigMap."},
    {.name = "uid", .type = FIELD_STRING, .proto = 3, .doc = "UID of the ConfigMap."},
    {.name = "resourceVersion", .type = FIELD_STRING, .proto = 4, .doc = "Version of the ConfigMap."},
    {.name = "kubeletConfigKey",
     .type = FIELD_STRING,
     .proto = 5,
     .flags = FIELD_REQUIRED,
     .doc = "Key that holds the settings."},
    {.name = NULL},
};
static const struct type type_config_map_node_config_source = {
    .name = "ConfigMapNodeConfigSource",
    .doc = "No longer used: node agent configuration in a ConfigMap.",
    .fields = fields_config_map_node_config_source,
};

static const struct field fields_node_config_source[] = {
    {.name = "configMap",
     .type = FIELD_OBJECT,
     .object = &type_config_map_node_config_source,
     .proto = 2,
     .doc = "A ConfigMap."},
    {.name = NULL},
};
static const struct type type_node_config_source = {.name = "NodeConfigSource",
                                                    .doc = "No longer used: source of the node agent's configuration.",
                                                    .fields = fields_node_config_source};

/* Of two with one key and effect the later is told. */
static void check_taints(struct check *c, const struct json *v)
{
    struct seen seen = {0};
    struct buf text = {0};
    struct json_iterator i = json_iterate(v);
    check_at_most(c, v, NODE_TAINTS_MAX);
    while (json_next(&i)) {
        struct slice key = json_string_at(i.value, "key"), effect = json_string_at(i.value, "effect");
        size_t mark = check_enter_index(c, i.position - 1);
        buf_reset(&text);
        buf_printf(&text, "%.*s\n%.*s", SLICE_ARGS(key), SLICE_ARGS(effect));
        if (seen_text_before(&seen, buf_slice(&text)))
            check_fail_struct(c, "", CHECK_DUPLICATE, &type_taint, i.value,
                              "taints must be unique by key and effect pair");
        check_leave(c, mark);
    }
    seen_release(&seen);
    buf_release(&text);
}

/* podCIDR and the first of podCIDRs are one thing; older clients know the one only. */
static void fill_ranges(struct json_doc *d, struct json *v)
{
    struct slice one = json_string_at(v, "podCIDR"), first = json_string(json_element(json_get(v, "podCIDRs"), 0));
    if (one.size > 0 && !slice_equal(one, first)) {
        json_set(d, v, "podCIDRs", json_new_array(d));
        json_append(json_get(v, "podCIDRs"), json_new_string(d, one));
    } else if (one.size == 0 && first.size > 0) {
        json_set_string(d, v, "podCIDR", first);
    }
}

static void check_ranges(struct check *c, const struct json *v)
{
    struct ip_range a, b;
    if (json_size(v) > 2 || (ip_network_read(json_string(json_element(v, 0)), &a) &&
                             ip_network_read(json_string(json_element(v, 1)), &b) && a.first.size == b.first.size))
        check_fail(c, CHECK_INVALID, v, "may specify no more than one CIDR for each IP family");
}

static const struct field fields_node_spec[] = {
    {.name = "podCIDR", .type = FIELD_STRING, .proto = 1, .doc = "IP range of the node's pods."},
    {.name = "externalID", .type = FIELD_STRING, .proto = 2, .doc = "No longer used."},
    {.name = "providerID", .type = FIELD_STRING, .proto = 3, .doc = "The cloud provider's ID of the node."},
    {.name = "unschedulable", .type = FIELD_BOOL, .proto = 4, .doc = "Whether scheduling of new pods is disabled."},
    {.name = "taints",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_taint,
     .proto = 5,
     .told_at = "metadata.taints", .check = check_taints, .doc = "Taints, which repel pods that do not tolerate them."},
    {.name = "configSource",
     .type = FIELD_OBJECT,
     .object = &type_node_config_source,
     .proto = 6,
     .doc = "No longer used."},
    {.name = "podCIDRs",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 7,
     .list = LIST_SET,
     .patch = PATCH_MERGE,
     .check = check_ranges, .each = check_cidr, .doc = "IP ranges of the node's pods, one per IP family."},
    {.name = "podPreemptionPolicy",
     .type = FIELD_OBJECT,
     .object = &type_node_pod_preemption_policy,
     .proto = 8,
     .since = SINCE_DISABLED,
     .doc = "Limits of preemption on this node. The feature is disabled."},
    {.name = NULL},
};
static const struct type type_node_spec = {
    .name = "NodeSpec", .doc = "Desired state of a node.", .fields = fields_node_spec, .fill = fill_ranges};

static const struct field fields_node_condition[] = {
    CONDITION_STATE_ROWS(FIELD_ZERO),
    {.name = "lastHeartbeatTime",
     .type = FIELD_TIME,
     .proto = 3,
     .flags = FIELD_ALWAYS,
     .doc = "When the condition was last reported."},
    CONDITION_CHANGE_ROWS(4, 5, 6),
    {.name = NULL},
};
static const struct type type_node_condition = {
    .name = "NodeCondition", .doc = "A condition of a node.", .fields = fields_node_condition};

static const struct field fields_node_address[] = {
    {.name = "type",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_ZERO,
     .doc = "Hostname, InternalIP, ExternalIP, InternalDNS or ExternalDNS."},
    {.name = "address", .type = FIELD_STRING, .proto = 2, .flags = FIELD_ZERO, .doc = "The address."},
    {.name = NULL},
};
static const struct type type_node_address = {
    .name = "NodeAddress", .doc = "An address of a node.", .fields = fields_node_address};

static const struct field fields_daemon_endpoint[] = {
    {.name = "Port", .type = FIELD_INT32, .proto = 1, .flags = FIELD_ZERO | FIELD_ALWAYS, .doc = "Number of the port."},
    {.name = NULL},
};
static const struct type type_daemon_endpoint = {
    .name = "DaemonEndpoint", .doc = "Where a daemon listens.", .fields = fields_daemon_endpoint};

static const struct field fields_node_daemon_endpoints[] = {
    {.name = "kubeletEndpoint",
     .type = FIELD_OBJECT,
     .object = &type_daemon_endpoint,
     .proto = 1,
     .flags = FIELD_ALWAYS,
     .doc = "Where the node agent listens."},
    {.name = NULL},
};
static const struct type type_node_daemon_endpoints = {
    .name = "NodeDaemonEndpoints",
    .doc = "Daemons of a node.",
    .fields = fields_node_daemon_endpoints,
};

static void check_swap(struct check *c, const struct json *v)
{
    if (json_int_or(v, 1) <= 0)
        check_fail(c, CHECK_INVALID, v, "must be greater than zero");
}

static const struct field fields_node_swap_status[] = {
    {.name = "capacity", .type = FIELD_INT64, .proto = 1, .flags = FIELD_POINTER, .check = check_swap, .doc = "Its size in bytes."},
    {.name = NULL},
};
static const struct type type_node_swap_status = {
    .name = "NodeSwapStatus",
    .doc = "Swap space of a node.",
    .fields = fields_node_swap_status};

static const struct field fields_node_system_info[] = {
    {.name = "machineID", .type = FIELD_STRING, .proto = 1, .flags = FIELD_ZERO | FIELD_ALWAYS, .doc = "ID of the installation."},
    {.name = "systemUUID", .type = FIELD_STRING, .proto = 2, .flags = FIELD_ZERO | FIELD_ALWAYS, .doc = "ID of the machine."},
    {.name = "bootID", .type = FIELD_STRING, .proto = 3, .flags = FIELD_ZERO | FIELD_ALWAYS, .doc = "ID of the last boot."},
    {.name = "kernelVersion", .type = FIELD_STRING, .proto = 4, .flags = FIELD_ZERO | FIELD_ALWAYS, .doc = "Version of the kernel."},
    {.name = "osImage", .type = FIELD_STRING, .proto = 5, .flags = FIELD_ZERO | FIELD_ALWAYS, .doc = "Name of the operating system."},
    {.name = "containerRuntimeVersion",
     .type = FIELD_STRING,
     .proto = 6,
     .flags = FIELD_ZERO | FIELD_ALWAYS,
     .doc = "Name and version of the container runtime."},
    {.name = "kubeletVersion",
     .type = FIELD_STRING,
     .proto = 7,
     .flags = FIELD_ZERO | FIELD_ALWAYS,
     .doc = "Version of the node agent."},
    {.name = "kubeProxyVersion", .type = FIELD_STRING, .proto = 8, .flags = FIELD_ZERO | FIELD_ALWAYS, .doc = "No longer used."},
    {.name = "operatingSystem",
     .type = FIELD_STRING,
     .proto = 9,
     .flags = FIELD_ZERO | FIELD_ALWAYS,
     .doc = "Family of the operating system, such as linux."},
    {.name = "architecture",
     .type = FIELD_STRING,
     .proto = 10,
     .flags = FIELD_ZERO | FIELD_ALWAYS,
     .doc = "CPU architecture, such as amd64."},
    {.name = "swap",
     .type = FIELD_OBJECT,
     .object = &type_node_swap_status,
     .proto = 11,
     .since = 33,
     .doc = "Swap space of the node."},
    {.name = "runningInUserNamespace",
     .type = FIELD_BOOL,
     .proto = 12,
     .flags = FIELD_POINTER,
     .since = 37,
     .doc = "Whether the node's agent runs in a user namespace."},
    {.name = NULL},
};
static const struct type type_node_system_info = {
    .name = "NodeSystemInfo", .doc = "Machine and software of a node.", .fields = fields_node_system_info};

static const struct field fields_container_image[] = {
    {.name = "names", .type = FIELD_STRING, .shape = FIELD_LIST, .proto = 1, .doc = "Its names."},
    {.name = "sizeBytes", .type = FIELD_INT64, .proto = 2, .doc = "Its size in bytes."},
    {.name = NULL},
};
static const struct type type_container_image = {
    .name = "ContainerImage", .doc = "An image present on a node.", .fields = fields_container_image};

static const struct field fields_attached_volume[] = {
    {.name = "name", .type = FIELD_STRING, .proto = 1, .flags = FIELD_ZERO, .doc = "Name of the volume."},
    {.name = "devicePath", .type = FIELD_STRING, .proto = 2, .flags = FIELD_ZERO, .doc = "Path of the device."},
    {.name = NULL},
};
static const struct type type_attached_volume = {
    .name = "AttachedVolume", .doc = "A volume that is attached to a node.", .fields = fields_attached_volume};

static const struct field fields_node_config_status[] = {
    {.name = "assigned",
     .type = FIELD_OBJECT,
     .object = &type_node_config_source,
     .proto = 1,
     .doc = "Assigned configuration."},
    {.name = "active",
     .type = FIELD_OBJECT,
     .object = &type_node_config_source,
     .proto = 2,
     .doc = "Active configuration."},
    {.name = "lastKnownGood",
     .type = FIELD_OBJECT,
     .object = &type_node_config_source,
     .proto = 3,
     .doc = "Last working configuration."},
    {.name = "error", .type = FIELD_STRING, .proto = 4, .doc = "Error in the assigned configuration."},
    {.name = NULL},
};
static const struct type type_node_config_status = {.name = "NodeConfigStatus",
                                                    .doc = "No longer used: state of the node agent's configuration.",
                                                    .fields = fields_node_config_status};

static const struct field fields_node_runtime_handler_features[] = {
    {.name = "recursiveReadOnlyMounts",
     .type = FIELD_BOOL,
     .proto = 1,
     .flags = FIELD_POINTER,
     .doc = "Whether recursive read-only mounts are supported."},
    {.name = "userNamespaces",
     .type = FIELD_BOOL,
     .proto = 2,
     .flags = FIELD_POINTER,
     .doc = "Whether user namespaces are supported."},
    {.name = NULL},
};
static const struct type type_node_runtime_handler_features = {
    .name = "NodeRuntimeHandlerFeatures",
    .doc = "Features of a runtime handler.",
    .fields = fields_node_runtime_handler_features,
};

static const struct field fields_node_runtime_handler[] = {
    {.name = "name", .type = FIELD_STRING, .proto = 1, .doc = "Name of the handler; empty for the default."},
    {.name = "features",
     .type = FIELD_OBJECT,
     .object = &type_node_runtime_handler_features,
     .proto = 2,
     .doc = "Supported features."},
    {.name = NULL},
};
static const struct type type_node_runtime_handler = {
    .name = "NodeRuntimeHandler",
    .doc = "A runtime handler of a node.",
    .fields = fields_node_runtime_handler,
};

static const struct field fields_node_features[] = {
    {.name = "supplementalGroupsPolicy",
     .type = FIELD_BOOL,
     .proto = 1,
     .flags = FIELD_POINTER,
     .doc = "Whether supplementalGroupsPolicy is supported."},
    {.name = NULL},
};
static const struct type type_node_features = {
    .name = "NodeFeatures", .doc = "Features of a node.", .fields = fields_node_features};

static bool is_feature_name(struct slice name)
{
    bool good = name.size > 0 && isupper((unsigned char)name.data[0]) && name.data[name.size - 1] != '/';
    for (size_t i = 1; i < name.size; i++) {
        const unsigned char one = (unsigned char)name.data[i];
        good &= name.data[i - 1] == '/' ? isalpha(one) != 0 : isalnum(one) || one == '/';
    }
    return good;
}

static void check_features(struct check *c, const struct json *v)
{
    struct slice before = {0};
    for (struct json_iterator i = json_iterate(v); json_next(&i); before = json_string(i.value)) {
        const struct slice name = json_string(i.value);
        const size_t mark = check_enter_index(c, i.position - 1);
        if (i.position > 1 && slice_equal(before, name))
            check_fail(c, CHECK_DUPLICATE, i.value, "%s", "");
        else if (i.position > 1 && slice_compare(before, name) > 0)
            check_fail(c, CHECK_INVALID, i.value, "list must be sorted alphabetically");
        if (name.size > FEATURE_NAME_MAX)
            check_fail(c, CHECK_INVALID, i.value, "invalid feature name \"%.*s\": must be no more than %d characters",
                       SLICE_ARGS(name), FEATURE_NAME_MAX);
        else if (!is_feature_name(name))
            check_fail(c, CHECK_INVALID, i.value,
                       "invalid feature name \"%.*s\": must start with an UpperCamelCase segment, with subsequent "
                       "segments separated by '/' (e.g., MyFeature or MyFeature/mySubFeature), and contain only "
                       "alphanumeric characters and slashes",
                       SLICE_ARGS(name));
        check_leave(c, mark);
    }
}

static const struct field fields_node_status[] = {
    {.name = "capacity",
     .type = FIELD_QUANTITY,
     .shape = FIELD_MAP,
     .proto = 1,
     .check = check_resources,
     .doc = "Resources of the machine."},
    {.name = "allocatable",
     .type = FIELD_QUANTITY,
     .shape = FIELD_MAP,
     .proto = 2,
     .check = check_resources,
     .doc = "Resources available to pods."},
    {.name = "phase", .type = FIELD_STRING, .proto = 3, .published = WORDS("Pending", "Running", "Terminated"),
     .doc = "No longer used."},
    CONDITIONS_ROW(type_node_condition, 4),
    {.name = "addresses",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_node_address,
     .proto = 5,
     .list = LIST_MAP,
     .list_keys = "type",
     .patch = PATCH_MERGE,
     .merge_key = "type",
     .doc = "Addresses of the node."},
    {.name = "daemonEndpoints",
     .type = FIELD_OBJECT,
     .object = &type_node_daemon_endpoints,
     .proto = 6,
     .flags = FIELD_ALWAYS,
     .doc = "Where its daemons listen."},
    {.name = "nodeInfo",
     .type = FIELD_OBJECT,
     .object = &type_node_system_info,
     .proto = 7,
     .flags = FIELD_ALWAYS,
     .doc = "Machine and software."},
    {.name = "images",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_container_image,
     .proto = 8,
     .doc = "Images present on the node."},
    {.name = "volumesInUse",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 9,
     .doc = "Volumes in use by the node's pods."},
    {.name = "volumesAttached",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_attached_volume,
     .proto = 10,
     .doc = "Volumes attached to the node."},
    {.name = "config", .type = FIELD_OBJECT, .object = &type_node_config_status, .proto = 11, .doc = "No longer used."},
    {.name = "runtimeHandlers",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_node_runtime_handler,
     .proto = 12,
     .doc = "Available runtime handlers."},
    {.name = "features", .type = FIELD_OBJECT, .object = &type_node_features, .proto = 13, .doc = "Supported features."},
    {.name = "declaredFeatures",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 14,
     .since = 36,
     .check = check_features,
     .doc = "Features of the node that pods may depend on."},
    {.name = NULL},
};
static const struct type type_node_status = {
    .name = "NodeStatus",
    .doc = "State of a node.",
    .fields = fields_node_status,
    .fill = fill_node_status,
};

static const struct field fields_node[] = {
    OBJECT_ROWS,
    SPEC_ROW(type_node_spec, FIELD_ALWAYS),
    STATUS_ROW(type_node_status, 3),
    {.name = NULL},
};
static const struct type type_node = {.name = "Node", .doc = "A machine that runs pods.", .fields = fields_node};

static void check_status(struct check *c, const struct json *object, const struct json *old)
{
    const size_t mark = check_enter(c, "status.addresses");
    (void)old;
    check_each_once(c, json_at(object, "status.addresses"));
    check_leave(c, mark);
}

static void check_update(struct check *c, const struct json *object, const struct json *old)
{
    const struct json *ranges = json_at(old, "spec.podCIDRs");
    struct slice id = json_string_at(old, "spec.providerID"), range = json_string_at(old, "spec.podCIDR");
    if (ranges != NULL ? !json_equal(ranges, json_at(object, "spec.podCIDRs"))
                       : range.size > 0 && !slice_equal(range, json_string_at(object, "spec.podCIDR")))
        check_fail_at(c, "spec.podCIDRs", CHECK_FORBIDDEN, NULL, "node updates may not change podCIDR except from \"\" to valid");
    if (!slice_equal(json_string_at(object, "spec.externalID"), json_string_at(old, "spec.externalID")))
        check_fail_at(c, "spec.externalID", CHECK_FORBIDDEN, NULL, "may not be updated");
    if (id.size > 0 && !slice_equal(id, json_string_at(object, "spec.providerID")))
        check_fail_shown(c, "spec.providerID", CHECK_INVALID, "null", "field cannot be %s once set",
                         json_string_at(object, "spec.providerID").size > 0 ? "modified" : "cleared");
}

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the object, unique within its namespace."},
    {.name = "Status", .type = "string", .doc = "Ready, NotReady or Unknown, and SchedulingDisabled."},
    {.name = "Roles", .type = "string", .doc = "Roles named by labels."},
    {.name = "Age", .type = "string", .doc = "Time since the object was created."},
    {.name = "Version", .type = "string", .doc = "Version of the node agent."},
    {.name = "Internal-IP", .type = "string", .doc = "Address within the cluster.", .priority = 1},
    {.name = "External-IP", .type = "string", .doc = "Address outside the cluster.", .priority = 1},
    {.name = "OS-Image", .type = "string", .doc = "Operating system.", .priority = 1},
    {.name = "Kernel-Version", .type = "string", .doc = "Kernel of the node.", .priority = 1},
    {.name = "Container-Runtime", .type = "string", .doc = "Container runtime and its version.", .priority = 1},
    {.name = NULL},
};

void fill_node_status(struct json_doc *d, struct json *v)
{
    if (json_get(v, "allocatable") == NULL && json_get(v, "capacity") != NULL)
        json_set(d, v, "allocatable", json_copy(d, json_get(v, "capacity")));
}

static void status_text(const struct json *o, struct buf *out)
{
    const char *word = "Unknown";
    struct json_iterator i = json_iterate(json_at(o, "status.conditions"));
    while (json_next(&i)) {
        if (!slice_is(json_string_at(i.value, "type"), "Ready"))
            continue;
        word = slice_is(json_string_at(i.value, "status"), "True") ? "Ready" : "NotReady";
    }
    buf_append_str(out, word);
    if (json_bool_at(o, "spec.unschedulable", false))
        buf_append_str(out, ",SchedulingDisabled");
}

static void add_role(struct slice role, struct buf *out)
{
    if (role.size > 0)
        buf_printf(out, "%s%.*s", out->size > 0 ? "," : "", SLICE_ARGS(role));
}

/* Sorted, and each once. The labels are sorted, so only the role of the older label needs a place. */
static void roles_text(const struct json *o, struct buf *out)
{
    const struct slice prefix = SLICE("node-role.kubernetes.io/");
    const struct json *labels = json_at(o, "metadata.labels");
    struct slice older = json_string(json_get(labels, "kubernetes.io/role"));
    for (struct json_iterator i = json_iterate(labels); json_next(&i);) {
        if (!slice_has_prefix(i.key, prefix))
            continue;
        const struct slice role = slice_from(i.key, prefix.size);
        const int order = slice_compare(older, role);
        if (order < 0)
            add_role(older, out);
        if (order <= 0)
            older.size = 0;
        add_role(role, out);
    }
    add_role(older, out);
}

static struct slice address(const struct json *o, const char *type)
{
    struct json_iterator i = json_iterate(json_at(o, "status.addresses"));
    while (json_next(&i)) {
        if (slice_is(json_string_at(i.value, "type"), type))
            return json_string_at(i.value, "address");
    }
    return (struct slice){NULL, 0};
}

static void kernel_cell(const struct json *info, struct cells *out)
{
    const struct slice known = json_string_at(info, "kernelVersion"), machine = json_string_at(info, "architecture");
    const struct slice kernel = known.size > 0 ? known : SLICE("<unknown>");
    if (machine.size == 0)
        cells_add(out, kernel);
    else
        cells_printf(out, "%.*s (%.*s)", SLICE_ARGS(kernel), SLICE_ARGS(machine));
}

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    struct buf text = {0};
    cells_add(out, json_string_at(o, "metadata.name"));
    status_text(o, &text);
    cells_add(out, buf_slice(&text));
    buf_reset(&text);
    roles_text(o, &text);
    cells_or(out, buf_slice(&text), "<none>");
    buf_release(&text);
    cells_age(out, json_string_at(o, "metadata.creationTimestamp"), now);
    cells_add(out, json_string_at(o, "status.nodeInfo.kubeletVersion"));
    cells_or(out, address(o, "InternalIP"), "<none>");
    cells_or(out, address(o, "ExternalIP"), "<none>");
    cells_or(out, json_string_at(o, "status.nodeInfo.osImage"), "<unknown>");
    kernel_cell(json_at(o, "status.nodeInfo"), out);
    cells_or(out, json_string_at(o, "status.nodeInfo.containerRuntimeVersion"), "<unknown>");
}

static const char *const short_names[] = {"no", NULL};
static const struct subresource subresources[] = {
    {"proxy", "", "v1", "NodeProxyOptions", PROXY_VERBS, CONNECTS_PROXY},
    {"status", "", "v1", "Node", "get,patch,update", CONNECTS_NOT},
    {.name = NULL},
};
static const struct selectable selectable[] = {
    {.label = "spec.unschedulable", .absent = "false"},
    {.label = NULL},
};

const struct kind kind_node = {
    .group = "",
    .version = "v1",
    .name = "Node",
    .plural = "nodes",
    .singular = "node",
    .short_names = short_names,
    .namespaced = false,
    .storage_prefix = "minions",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_node,
    .subresources = subresources,
    .selectable = selectable,
    .columns = columns,
    .row = row,
    .check_update = check_update,
    .create_keeps_status = true,
    .no_generation = true,
    .check_status = check_status,
};

/* Pod, core/v1. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/kinds/core/core.h"
#include "apiserver/kinds/shared/disabled_types.h"
#include "apiserver/kinds/shared/pod_rules.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/shared.h"
#include "apiserver/kinds/shared/types.h"
#include "common/env/clock.h"

#include <stdio.h>

static const struct field fields_pod_condition[] = {
    CONDITION_STATE_ROWS(FIELD_ZERO),
    {.name = "lastProbeTime",
     .type = FIELD_TIME,
     .proto = 3,
     .flags = FIELD_ALWAYS,
     .doc = "When the condition was last checked."},
    CONDITION_CHANGE_ROWS(4, 5, 6),
    {.name = "observedGeneration",
     .type = FIELD_INT64,
     .proto = 7,
     .since = 34,
     .doc = "Generation of the pod that the condition is based on."},
    {.name = NULL},
};
static const struct type type_pod_condition = {
    .name = "PodCondition", .doc = "A condition of a pod.", .fields = fields_pod_condition};

static const struct field fields_container_state_waiting[] = {
    {.name = "reason", .type = FIELD_STRING, .proto = 1, .doc = "Machine-readable reason, in one word."},
    {.name = "message", .type = FIELD_STRING, .proto = 2, .doc = "Human-readable details."},
    {.name = NULL},
};
static const struct type type_container_state_waiting = {
    .name = "ContainerStateWaiting",
    .doc = "A container that is not running yet.",
    .fields = fields_container_state_waiting,
};

static const struct field fields_container_state_running[] = {
    {.name = "startedAt", .type = FIELD_TIME, .proto = 1, .flags = FIELD_ALWAYS, .doc = "When it was started."},
    {.name = NULL},
};
static const struct type type_container_state_running = {
    .name = "ContainerStateRunning",
    .doc = "A running container.",
    .fields = fields_container_state_running,
};

static const struct field fields_container_state_terminated[] = {
    {.name = "exitCode", .type = FIELD_INT32, .proto = 1, .flags = FIELD_ZERO, .doc = "Exit code of its process."},
    {.name = "signal", .type = FIELD_INT32, .proto = 2, .doc = "Signal that terminated it."},
    {.name = "reason", .type = FIELD_STRING, .proto = 3, .doc = "Machine-readable reason, in one word."},
    {.name = "message", .type = FIELD_STRING, .proto = 4, .doc = "Termination message."},
    {.name = "startedAt", .type = FIELD_TIME, .proto = 5, .flags = FIELD_ALWAYS, .doc = "When it was started."},
    {.name = "finishedAt", .type = FIELD_TIME, .proto = 6, .flags = FIELD_ALWAYS, .doc = "When it terminated."},
    {.name = "containerID", .type = FIELD_STRING, .proto = 7, .doc = "ID of the container."},
    {.name = NULL},
};
static const struct type type_container_state_terminated = {
    .name = "ContainerStateTerminated",
    .doc = "A terminated container.",
    .fields = fields_container_state_terminated,
};

static const struct field fields_container_state[] = {
    {.name = "waiting",
     .type = FIELD_OBJECT,
     .object = &type_container_state_waiting,
     .proto = 1,
     .doc = "Set while the container is waiting."},
    {.name = "running", .type = FIELD_OBJECT, .object = &type_container_state_running, .proto = 2, .doc = "Set while the container is running."},
    {.name = "terminated",
     .type = FIELD_OBJECT,
     .object = &type_container_state_terminated,
     .proto = 3,
     .doc = "Set once the container has terminated."},
    {.name = NULL},
};
static const struct type type_container_state = {
    .name = "ContainerState", .doc = "State of a container; one member is set.", .fields = fields_container_state};

static const struct field fields_image_volume_status[] = {
    {.name = "imageRef", .type = FIELD_STRING, .proto = 1, .flags = FIELD_ZERO, .doc = "Digest of the mounted image."},
    {.name = NULL},
};
static const struct type type_image_volume_status = {
    .name = "ImageVolumeStatus",
    .doc = "State of an image volume.",
    .fields = fields_image_volume_status};

static const struct field fields_volume_status[] = {
    {.name = "image",
     .type = FIELD_OBJECT,
     .object = &type_image_volume_status,
     .proto = 1,
     .doc = "State of an image volume."},
    {.name = NULL},
};
static const struct type type_volume_status = {
    .name = "VolumeStatus",
    .doc = "State of a mounted volume.",
    .fields = fields_volume_status};

static const struct field fields_volume_mount_status[] = {
    {.name = "name", .type = FIELD_STRING, .proto = 1, .flags = FIELD_ZERO, .doc = "Name of the volume."},
    {.name = "mountPath", .type = FIELD_STRING, .proto = 2, .flags = FIELD_ZERO, .doc = "Where it is mounted."},
    {.name = "readOnly", .type = FIELD_BOOL, .proto = 3, .doc = "Whether it is read-only."},
    {.name = "recursiveReadOnly",
     .type = FIELD_STRING,
     .proto = 4,
     .flags = FIELD_POINTER,
     .doc = "Whether submounts are read-only too."},
    {.name = "volumeStatus",
     .type = FIELD_OBJECT,
     .object = &type_volume_status,
     .proto = 5,
     .since = SINCE_DISABLED,
     .doc = "State of the volume. The feature is disabled."},
    {.name = NULL},
};
static const struct type type_volume_mount_status = {
    .name = "VolumeMountStatus",
    .doc = "Status of a volume mount.",
    .fields = fields_volume_mount_status,
};

static const struct field fields_linux_container_user[] = {
    {.name = "uid", .type = FIELD_INT64, .proto = 1, .flags = FIELD_ZERO, .doc = "ID of the user."},
    {.name = "gid", .type = FIELD_INT64, .proto = 2, .flags = FIELD_ZERO, .doc = "ID of the primary group."},
    {.name = "supplementalGroups",
     .type = FIELD_INT64,
     .shape = FIELD_LIST,
     .proto = 3,
     .doc = "IDs of supplemental groups."},
    {.name = NULL},
};
static const struct type type_linux_container_user = {
    .name = "LinuxContainerUser",
    .doc = "User of a container's first process.",
    .fields = fields_linux_container_user,
};

static const struct field fields_container_user[] = {
    {.name = "linux", .type = FIELD_OBJECT, .object = &type_linux_container_user, .proto = 1, .doc = "On Linux."},
    {.name = NULL},
};
static const struct type type_container_user = {
    .name = "ContainerUser", .doc = "User of a container's first process.", .fields = fields_container_user};

static const struct field fields_resource_health[] = {
    {.name = "resourceID", .type = FIELD_STRING, .proto = 1, .flags = FIELD_ZERO, .doc = "ID of the device."},
    {.name = "health", .type = FIELD_STRING, .proto = 2, .doc = "Healthy, Unhealthy or Unknown."},
    {.name = "message",
     .type = FIELD_STRING,
     .proto = 6,
     .flags = FIELD_POINTER,
     .since = 36,
     .doc = "Details of the health."},
    {.name = NULL},
};
static const struct type type_resource_health = {
    .name = "ResourceHealth", .doc = "Health of a device.", .fields = fields_resource_health};

static const struct field fields_resource_status[] = {
    {.name = "name", .type = FIELD_STRING, .proto = 1, .flags = FIELD_ZERO, .doc = "Name of the resource."},
    {.name = "resources",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_resource_health,
     .proto = 2,
     .list = LIST_MAP,
     .list_keys = "resourceID",
     .doc = "The devices."},
    {.name = NULL},
};
static const struct type type_resource_status = {
    .name = "ResourceStatus", .doc = "Devices of one resource allocated to a container.", .fields = fields_resource_status};

static const struct field fields_container_status[] = {
    {.name = "name", .type = FIELD_STRING, .proto = 1, .flags = FIELD_ZERO, .doc = "Name of the container."},
    {.name = "state",
     .type = FIELD_OBJECT,
     .object = &type_container_state,
     .proto = 2,
     .flags = FIELD_ALWAYS,
     .doc = "Current state."},
    {.name = "lastState",
     .type = FIELD_OBJECT,
     .object = &type_container_state,
     .proto = 3,
     .flags = FIELD_ALWAYS,
     .doc = "State before the last restart."},
    {.name = "ready", .type = FIELD_BOOL, .proto = 4, .flags = FIELD_ZERO, .doc = "Whether it is ready."},
    {.name = "restartCount",
     .type = FIELD_INT32,
     .proto = 5,
     .flags = FIELD_ZERO,
     .doc = "Number of restarts."},
    {.name = "image", .type = FIELD_STRING, .proto = 6, .flags = FIELD_ZERO, .doc = "Image that it runs."},
    {.name = "imageID", .type = FIELD_STRING, .proto = 7, .flags = FIELD_ZERO, .doc = "ID of that image."},
    {.name = "containerID", .type = FIELD_STRING, .proto = 8, .doc = "Runtime name and container ID."},
    {.name = "started",
     .type = FIELD_BOOL,
     .proto = 9,
     .flags = FIELD_POINTER,
     .doc = "Whether its startup probe has succeeded."},
    {.name = "allocatedResources",
     .type = FIELD_QUANTITY,
     .shape = FIELD_MAP,
     .proto = 10,
     .doc = "Resources allocated by the node."},
    {.name = "resources",
     .type = FIELD_OBJECT,
     .object = &type_resource_requirements,
     .proto = 11,
     .doc = "Requests and limits in effect."},
    {.name = "volumeMounts",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_volume_mount_status,
     .proto = 12,
     .list = LIST_MAP,
     .list_keys = "mountPath",
     .patch = PATCH_MERGE,
     .merge_key = "mountPath",
     .doc = "Status of the volume mounts."},
    {.name = "user", .type = FIELD_OBJECT, .object = &type_container_user, .proto = 13, .doc = "User it runs as."},
    {.name = "allocatedResourcesStatus",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_resource_status,
     .proto = 14,
     .list = LIST_MAP,
     .list_keys = "name",
     .patch = PATCH_MERGE,
     .merge_key = "name",
     .doc = "Status of the allocated devices."},
    {.name = "stopSignal",
     .type = FIELD_STRING,
     .proto = 15,
     .flags = FIELD_POINTER,
     .since = SINCE_DISABLED,
     .doc = "Signal that stops it. The feature is disabled."},
    {.name = NULL},
};
static const struct type type_container_status = {
    .name = "ContainerStatus", .doc = "State of a container of a pod.", .fields = fields_container_status};

static const struct field fields_ip[] = {
    {.name = "ip", .type = FIELD_STRING, .proto = 1, .flags = FIELD_ZERO, .doc = "The address."},
    {.name = NULL},
};
static const struct type type_pod_ip = {.name = "PodIP", .doc = "An address of a pod.", .fields = fields_ip};

static const struct field fields_pod_resource_claim_status[] = {
    {.name = "name", .type = FIELD_STRING, .proto = 1, .flags = FIELD_ZERO, .doc = "Name of the claim in the pod."},
    {.name = "resourceClaimName",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_POINTER,
     .doc = "Name of the ResourceClaim."},
    {.name = NULL},
};
static const struct type type_pod_resource_claim_status = {
    .name = "PodResourceClaimStatus",
    .doc = "Status of a pod's resource claim.",
    .fields = fields_pod_resource_claim_status,
};

static const struct type type_host_ip = {
    .name = "HostIP", .doc = "An address of a pod's node.", .fields = fields_ip};

static const struct field fields_container_extended_resource_request[] = {
    {.name = "containerName", .type = FIELD_STRING, .proto = 1, .flags = FIELD_ZERO, .doc = "Name of the container."},
    {.name = "resourceName",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_ZERO,
     .doc = "Name of the extended resource."},
    {.name = "requestName", .type = FIELD_STRING, .proto = 3, .flags = FIELD_ZERO, .doc = "Name of the request."},
    {.name = NULL},
};
static const struct type type_container_extended_resource_request = {
    .name = "ContainerExtendedResourceRequest",
    .doc = "Maps an extended resource of a container to a request of a claim.",
    .fields = fields_container_extended_resource_request};

static const struct field fields_pod_extended_resource_claim_status[] = {
    {.name = "requestMappings",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_container_extended_resource_request,
     .proto = 1,
     .flags = FIELD_ZERO,
     .doc = "The request of the claim for each container and resource."},
    {.name = "resourceClaimName", .type = FIELD_STRING, .proto = 2, .flags = FIELD_ZERO, .doc = "Name of the claim."},
    {.name = NULL},
};
static const struct type type_pod_extended_resource_claim_status = {
    .name = "PodExtendedResourceClaimStatus",
    .doc = "The ResourceClaim for the extended resources of a pod.",
    .fields = fields_pod_extended_resource_claim_status};

static const struct field fields_pod_status[] = {
    {.name = "phase",
     .type = FIELD_STRING,
     .proto = 1,
     .fallback = "\"Pending\"",
     .published = WORDS("Failed", "Pending", "Running", "Succeeded", "Unknown"),
     .doc = "Pending, Running, Succeeded, Failed or Unknown."},
    CONDITIONS_ROW(type_pod_condition, 2),
    {.name = "message", .type = FIELD_STRING, .proto = 3, .doc = "Human-readable reason for the state."},
    {.name = "reason", .type = FIELD_STRING, .proto = 4, .doc = "Machine-readable reason for the state."},
    {.name = "hostIP", .type = FIELD_STRING, .proto = 5, .doc = "Address of its node."},
    {.name = "podIP", .type = FIELD_STRING, .proto = 6, .doc = "Address of the pod."},
    {.name = "startTime", .type = FIELD_TIME, .proto = 7, .doc = "When the node accepted the pod."},
    {.name = "containerStatuses",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_container_status,
     .proto = 8,
     .doc = "State of its containers."},
    {.name = "qosClass",
     .type = FIELD_STRING,
     .proto = 9,
     .published = WORDS("BestEffort", "Burstable", "Guaranteed"),
     .doc = "Guaranteed, Burstable or BestEffort, by its requests and limits."},
    {.name = "initContainerStatuses",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_container_status,
     .proto = 10,
     .doc = "State of its init containers."},
    {.name = "nominatedNodeName", .type = FIELD_STRING, .proto = 11, .doc = "Node on which pods are being preempted for this pod."},
    {.name = "podIPs",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_pod_ip,
     .proto = 12,
     .list = LIST_MAP,
     .list_keys = "ip",
     .patch = PATCH_MERGE,
     .merge_key = "ip",
     .doc = "Addresses of the pod, one per IP family."},
    {.name = "ephemeralContainerStatuses",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_container_status,
     .proto = 13,
     .doc = "State of its ephemeral containers."},
    {.name = "resize", .type = FIELD_STRING, .proto = 14, .doc = "Status of an in-place resize."},
    {.name = "resourceClaimStatuses",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_pod_resource_claim_status,
     .proto = 15,
     .flags = FIELD_ZERO | FIELD_OPTIONAL, /* only [] empties it (verbs/subresource.c) */
     .list = LIST_MAP,
     .list_keys = "name",
     .patch = PATCH_MERGE | PATCH_RETAIN_KEYS,
     .merge_key = "name",
     .doc = "Status of its resource claims."},
    {.name = "hostIPs",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_host_ip,
     .proto = 16,
     .patch = PATCH_MERGE,
     .merge_key = "ip",
     .doc = "Addresses of its node, one per IP family."},
    {.name = "observedGeneration",
     .type = FIELD_INT64,
     .proto = 17,
     .since = 34,
     .doc = "Generation of the pod that the node has seen."},
    {.name = "extendedResourceClaimStatus",
     .type = FIELD_OBJECT,
     .object = &type_pod_extended_resource_claim_status,
     .proto = 18,
     .since = 36,
     .doc = "ResourceClaim that provides its extended resources."},
    {.name = "allocatedResources",
     .type = FIELD_QUANTITY,
     .shape = FIELD_MAP,
     .proto = 19,
     .since = 36,
     .doc = "Resources that the node has reserved for the whole pod."},
    {.name = "resources",
     .type = FIELD_OBJECT,
     .object = &type_resource_requirements,
     .proto = 20,
     .since = 36,
     .doc = "Requests and limits that are in force for the whole pod."},
    {.name = "nodeAllocatableResourceClaimStatuses",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_node_allocatable_resource_claim_status,
     .proto = 21,
     .list = LIST_MAP,
     .list_keys = "resourceClaimName",
     .patch = PATCH_MERGE,
     .merge_key = "resourceClaimName",
     .since = SINCE_DISABLED,
     .doc = "Node resources that its claims provide. The feature is disabled."},
    {.name = "volumeHealth",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_pod_volume_health,
     .proto = 22,
     .list = LIST_MAP,
     .list_keys = "name",
     .since = SINCE_DISABLED,
     .doc = "Health of its volumes. The feature is disabled."},
    {.name = NULL},
};
/* podIP and the first of podIPs are one thing; a client may send either. */
static void fill_addresses(struct json_doc *d, struct json *v)
{
    struct slice one = json_string_at(v, "podIP"), first = json_string_at(json_element(json_get(v, "podIPs"), 0), "ip");
    if (one.size > 0 && !slice_equal(one, first)) {
        struct json *address = json_new_object(d);
        json_set_string(d, address, "ip", one);
        json_set(d, v, "podIPs", json_new_array(d));
        json_append(json_get(v, "podIPs"), address);
    } else if (one.size == 0 && first.size > 0) {
        json_set_string(d, v, "podIP", first);
    }
}

static const struct type type_pod_status = {
    .name = "PodStatus", .doc = "State of a pod.", .fields = fields_pod_status, .fill = fill_addresses};

static const struct field fields_pod[] = {
    OBJECT_ROWS,
    SPEC_ROW(type_pod_spec, FIELD_ALWAYS),
    STATUS_ROW(type_pod_status, 3),
    {.name = NULL},
};
static void check_pod(struct check *c, const struct json *v)
{
    check_pod_annotations(c, v);
    check_pod_volumes(c, v);
    if (json_at(v, "spec.resourceClaims") != NULL &&
        json_get(json_at(v, "metadata.annotations"), "kubernetes.io/config.mirror") != NULL)
        check_fail(c, CHECK_FORBIDDEN, NULL, "static pods do not support resource claims");
}

static const struct type type_pod = {
    .name = "Pod", .doc = "Containers that run together on one node.", .fields = fields_pod, .fill = fill_pod, .begin = begin_pod,
    .check = check_pod};

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the object, unique within its namespace."},
    {.name = "Ready", .type = "string", .doc = "Ready containers out of all."},
    {.name = "Status", .type = "string", .doc = "Status of the pod."},
    {.name = "Restarts", .type = "string", .doc = "Container restarts, and time since the last."},
    {.name = "Age", .type = "string", .doc = "Time since the object was created."},
    {.name = "IP", .type = "string", .doc = "Address of the pod.", .priority = 1},
    {.name = "Node", .type = "string", .doc = "Node that runs the pod.", .priority = 1},
    {.name = "Nominated Node", .type = "string", .doc = "Node that may run the pod after preemption.", .priority = 1},
    {.name = "Readiness Gates",
     .type = "string",
     .doc = "Satisfied readiness gates out of all.",
     .priority = 1},
    {.name = NULL},
};

/* What the Pod row shows, gathered from spec and status; the rules are those of kubectl's documented STATUS column.
 * A row can read only the fields that fields/print/row_fields.c lists. */
struct pod_view {
    struct buf reason;
    int64_t restarts, sidecar_restarts;
    size_t ready, total;
    struct slice last_restart, sidecar_last_restart;
};

static bool has_condition(const struct json *o, const char *type, const char *status)
{
    struct json_iterator i = json_iterate(json_at(o, "status.conditions"));
    while (json_next(&i)) {
        if (slice_is(json_string_at(i.value, "type"), type) && slice_is(json_string_at(i.value, "status"), status))
            return true;
    }
    return false;
}

static void set_reason(struct pod_view *v, const char *format, ...) PRINTF_ARGS(2, 3);
static void set_reason(struct pod_view *v, const char *format, ...)
{
    char text[256];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args); /* a longer reason is cut */
    va_end(args);
    buf_reset(&v->reason);
    buf_append_str(&v->reason, text);
}

static void note_restart(struct pod_view *v, const struct json *status)
{
    struct slice finished = json_string_at(status, "lastState.terminated.finishedAt");
    v->restarts += json_int_at(status, "restartCount", 0);
    if (slice_compare(finished, v->last_restart) > 0)
        v->last_restart = finished; /* one format, so byte order is time order */
}

/* Sidecars go on beside the others, and their restarts go on counting. */
static void note_sidecar(struct pod_view *v, const struct json *status)
{
    struct slice finished = json_string_at(status, "lastState.terminated.finishedAt");
    v->sidecar_restarts += json_int_at(status, "restartCount", 0);
    if (slice_compare(finished, v->sidecar_last_restart) > 0)
        v->sidecar_last_restart = finished;
}

static void terminated_reason(struct pod_view *v, const struct json *terminated, const char *prefix)
{
    struct slice reason = json_string_at(terminated, "reason");
    int64_t signal = json_int_at(terminated, "signal", 0);
    if (reason.size > 0)
        set_reason(v, "%s%.*s", prefix, SLICE_ARGS(reason));
    else if (signal != 0)
        set_reason(v, "%sSignal:%lld", prefix, (long long)signal);
    else
        set_reason(v, "%sExitCode:%lld", prefix, (long long)json_int_at(terminated, "exitCode", 0));
}

/* True while init containers are not through: then they say what the pod is doing. */
static bool view_init(const struct json *o, const struct elements *containers, struct pod_view *v)
{
    size_t total = json_size(json_at(o, "spec.initContainers"));
    struct json_iterator i = json_iterate(json_at(o, "status.initContainerStatuses"));
    while (json_next(&i)) {
        const struct json *terminated = json_at(i.value, "state.terminated"),
                          *waiting = json_at(i.value, "state.waiting");
        const struct json *container = elements_get(containers, json_string_at(i.value, "name"));
        bool sidecar = slice_is(json_string_at(container, "restartPolicy"), "Always");
        note_restart(v, i.value);
        if (sidecar)
            note_sidecar(v, i.value);
        if (terminated != NULL && json_int_at(terminated, "exitCode", 0) == 0)
            continue;
        if (sidecar && json_bool_at(i.value, "started", false)) {
            v->ready += json_bool_at(i.value, "ready", false) ? 1 : 0;
            continue;
        }
        struct slice why = json_string_at(waiting, "reason");
        if (terminated != NULL)
            terminated_reason(v, terminated, "Init:");
        else if (why.size > 0 && !slice_is(why, "PodInitializing"))
            set_reason(v, "Init:%.*s", SLICE_ARGS(why));
        else
            set_reason(v, "Init:%zu/%zu", i.position - 1, total);
        return true;
    }
    return false;
}

static void view_containers(const struct json *o, struct pod_view *v)
{
    const struct json *statuses = json_at(o, "status.containerStatuses");
    const struct json *failed = NULL;
    bool running = false;
    v->restarts = v->sidecar_restarts; /* those of init containers count while they run only */
    v->last_restart = v->sidecar_last_restart;
    size_t n = json_size(statuses);
    const struct json **backwards = mem_alloc((n + 1) * sizeof *backwards);
    struct json_iterator i = json_iterate(statuses);
    while (json_next(&i))
        backwards[n - i.position] = i.value;
    for (size_t at = 0; at < n; at++) {
        const struct json *s = backwards[at];
        struct slice waiting = json_string_at(s, "state.waiting.reason");
        const struct json *terminated = json_at(s, "state.terminated");
        note_restart(v, s);
        if (waiting.size > 0) {
            set_reason(v, "%.*s", SLICE_ARGS(waiting));
        } else if (terminated != NULL) {
            terminated_reason(v, terminated, "");
            failed = json_int_at(terminated, "exitCode", 0) != 0 ? terminated : failed;
        } else if (json_bool_at(s, "ready", false) && json_at(s, "state.running") != NULL) {
            running = true;
            v->ready++;
        }
    }
    mem_free(backwards);
    if (!slice_is(buf_slice(&v->reason), "Completed"))
        return;
    if (running && has_condition(o, "Ready", "True"))
        set_reason(v, "Running");
    else if (failed != NULL)
        terminated_reason(v, failed, "");
    else if (running)
        set_reason(v, "NotReady");
}

static void view(const struct json *o, struct pod_view *v)
{
    struct slice reason = json_string_at(o, "status.reason");
    v->total = json_size(json_at(o, "spec.containers"));
    for (struct json_iterator i = json_iterate(json_at(o, "spec.initContainers")); json_next(&i);)
        v->total += slice_is(json_string_at(i.value, "restartPolicy"), "Always") ? 1 : 0;
    buf_append_slice(&v->reason, reason.size > 0 ? reason : json_string_at(o, "status.phase"));
    struct json_iterator i = json_iterate(json_at(o, "status.conditions"));
    while (json_next(&i)) {
        if (slice_is(json_string_at(i.value, "type"), "PodScheduled") &&
            slice_is(json_string_at(i.value, "reason"), "SchedulingGated"))
            set_reason(v, "SchedulingGated");
    }
    struct elements init_containers;
    elements_init(&init_containers, json_at(o, "spec.initContainers"), "name");
    if (!view_init(o, &init_containers, v) || has_condition(o, "Initialized", "True"))
        view_containers(o, v);
    elements_release(&init_containers);
    if (json_string_at(o, "metadata.deletionTimestamp").size > 0) {
        if (slice_is(reason, "NodeLost"))
            set_reason(v, "Unknown");
        else if (!slice_is(json_string_at(o, "status.phase"), "Succeeded") &&
                 !slice_is(json_string_at(o, "status.phase"), "Failed"))
            set_reason(v, "Terminating");
    }
}

static void restarts_cell(const struct pod_view *v, const struct column_now *now, struct cells *out)
{
    int64_t us;
    char age[AGE_TEXT_MAX];
    if (v->restarts == 0 || v->last_restart.size == 0 || time_parse(v->last_restart, &us) != 0) {
        cells_add(out, decimal_text(v->restarts, (char[DECIMAL_TEXT_SIZE]){0}));
        return;
    }
    age_text((now->wall_ms - us / 1000) / 1000, age);
    cells_printf(out, "%lld (%s ago)", (long long)v->restarts, age);
}

static void gates_cell(const struct json *o, struct cells *out)
{
    size_t total = 0, held = 0;
    struct json_iterator i = json_iterate(json_at(o, "spec.readinessGates"));
    struct elements conditions;
    elements_init(&conditions, json_at(o, "status.conditions"), "type");
    while (json_next(&i)) {
        struct slice type = json_string_at(i.value, "conditionType");
        total++;
        held += type.size > 0 && slice_is(json_string_at(elements_get(&conditions, type), "status"), "True") ? 1 : 0;
    }
    elements_release(&conditions);
    if (total == 0)
        cells_str(out, "<none>");
    else
        cells_printf(out, "%zu/%zu", held, total);
}

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    struct pod_view v = {0};
    view(o, &v);
    cells_add(out, json_string_at(o, "metadata.name"));
    cells_printf(out, "%zu/%zu", v.ready, v.total);
    cells_add(out, buf_slice(&v.reason));
    restarts_cell(&v, now, out);
    cells_age(out, json_string_at(o, "metadata.creationTimestamp"), now);
    cells_or(out, json_string_at(o, "status.podIP"), "<none>");
    cells_or(out, json_string_at(o, "spec.nodeName"), "<none>");
    cells_or(out, json_string_at(o, "status.nominatedNodeName"), "<none>");
    gates_cell(o, out);
    buf_release(&v.reason);
}

static struct json *gated_condition(struct json_doc *d)
{
    struct json *list = json_new_array(d), *condition = json_new_object(d);
    json_set_str(d, condition, "type", "PodScheduled");
    json_set_str(d, condition, "status", "False");
    json_set(d, condition, "lastProbeTime", json_new_null(d));
    json_set(d, condition, "lastTransitionTime", json_new_null(d));
    json_set_str(d, condition, "reason", "SchedulingGated");
    json_set_str(d, condition, "message", "Scheduling is blocked due to non-empty scheduling gates");
    json_append(list, condition);
    return list;
}

static void prepare_create(struct json_doc *d, struct json *o)
{
    struct json *status = json_new_object(d);
    json_set_str(d, status, "phase", "Pending");
    if (json_size(json_at(o, "spec.schedulingGates")) > 0)
        json_set(d, status, "conditions", gated_condition(d));
    fill_pod_resources(d, json_get(o, "spec"));
    json_set_str(d, status, "qosClass", pod_qos_class(json_get(o, "spec")));
    json_set(d, o, "status", status);
}

/* A pod that no node has taken, or that is over, goes at once; else the node agent ends it within its grace. */
static int64_t grace_seconds(const struct json *o, int64_t asked)
{
    struct slice phase = json_string_at(o, "status.phase");
    if (json_string_at(o, "spec.nodeName").size == 0 || slice_is(phase, "Succeeded") || slice_is(phase, "Failed"))
        return 0;
    return asked >= 0 ? asked : json_int_at(o, "spec.terminationGracePeriodSeconds", 30);
}

static void keep_observed(struct json_doc *d, struct json *now, const struct json *was)
{
    const int64_t before = json_int_or(json_get(was, "observedGeneration"), 0);
    if (before != 0 && json_get(now, "observedGeneration") == NULL)
        json_set_int(d, now, "observedGeneration", before);
}

/* A client that does not know observedGeneration must not erase it. */
static void keep_generations(struct json_doc *d, struct json *status, const struct json *old)
{
    struct elements before;
    keep_observed(d, status, old);
    elements_init(&before, json_get(old, "conditions"), "type");
    for (struct json_iterator i = json_iterate(json_get(status, "conditions")); json_next(&i);)
        if (json_get(i.value, "observedGeneration") == NULL)
            keep_observed(d, i.value, elements_get(&before, json_string(json_get(i.value, "type"))));
    elements_release(&before);
}

/* Before Kubernetes 1.8, they defined init containers. Templates keep them, because a change would replace their pods. */
static void drop_init_annotations(struct json *annotations)
{
    static const char *const keys[] = {
        "pod.alpha.kubernetes.io/init-containers", "pod.alpha.kubernetes.io/init-container-statuses",
        "pod.beta.kubernetes.io/init-containers", "pod.beta.kubernetes.io/init-container-statuses"};
    for (size_t i = 0; i < ARRAY_LEN(keys) && annotations != NULL; i++)
        (void)json_remove(annotations, keys[i]); /* absent is as good */
}

static void complete(struct json_doc *d, struct json *o, const struct json *old, int64_t now_us)
{
    (void)now_us;
    drop_init_annotations(json_at(o, "metadata.annotations"));
    if (old != NULL) {
        struct json *status = json_ensure_object(d, o, "status");
        keep_generations(d, status, json_get(old, "status"));
        member_keep_omitted(d, status, json_get(old, "status"), "qosClass");
        member_keep_omitted(d, json_get(o, "spec"), json_get(old, "spec"), "resources");
        return;
    }
    merge_label_keys(d, o);
    copy_app_armor_annotations(d, o);
}

static void check_create(struct check *c, const struct json *object)
{
    const struct json *spec = json_get(object, "spec");
    check_profiles_agree(c, object);
    if (json_size(json_get(spec, "ephemeralContainers")) > 0)
        check_fail_at(c, "spec.ephemeralContainers", CHECK_FORBIDDEN, NULL, "cannot be set on create");
    if (json_string_at(spec, "nodeName").size > 0 && json_size(json_get(spec, "schedulingGates")) > 0)
        check_fail_at(c, "spec.nodeName", CHECK_FORBIDDEN, NULL, "cannot be set until all schedulingGates have been cleared");
}

static const char *const short_names[] = {"po", NULL};
static const char *const categories[] = {"all", NULL};
static const struct subresource subresources[] = {
    {"attach", "", "v1", "PodAttachOptions", "create,get", CONNECTS_NODE},
    {"binding", "", "v1", "Binding", "create", CONNECTS_NOT},
    {"ephemeralcontainers", "", "v1", "Pod", "get,patch,update", CONNECTS_NOT},
    {"eviction", "policy", "v1", "Eviction", "create", CONNECTS_NOT},
    {"exec", "", "v1", "PodExecOptions", "create,get", CONNECTS_NODE},
    {"log", "", "v1", "Pod", "get", CONNECTS_NOT},
    {"portforward", "", "v1", "PodPortForwardOptions", "create,get", CONNECTS_NODE},
    {"proxy", "", "v1", "PodProxyOptions", PROXY_VERBS, CONNECTS_PROXY},
    {"resize", "", "v1", "Pod", "get,patch,update", CONNECTS_NOT},
    {"status", "", "v1", "Pod", "get,patch,update", CONNECTS_NOT},
    {.name = NULL},
};
static const struct selectable selectable[] = {
    {.label = "spec.nodeName"},
    {.label = "spec.host", .instead = "spec.nodeName"},
    {.label = "spec.restartPolicy"},
    {.label = "spec.schedulerName"},
    {.label = "spec.serviceAccountName"},
    {.label = "spec.hostNetwork", .absent = "false"},
    {.label = "status.phase"},
    {.label = "status.podIP"},
    {.label = "status.podIPs", .path = "status.none"}, /* Kubernetes accepts it, and its value is always empty */
    {.label = "status.nominatedNodeName"},
    {.label = NULL},
};

static bool is_resize(const char *subresource) { return subresource != NULL && strcmp(subresource, "resize") == 0; }

const struct kind kind_pod = {
    .group = "",
    .version = "v1",
    .name = "Pod",
    .plural = "pods",
    .singular = "pod",
    .short_names = short_names,
    .categories = categories,
    .namespaced = true,
    .storage_prefix = "pods",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_pod,
    .subresources = subresources,
    .selectable = selectable,
    .columns = columns,
    .row = row,
    .prepare_create = prepare_create,
    .check_create = check_create,
    .check_update = check_pod_update,
    .grace_seconds = grace_seconds,
    .delete_answers_object = true,
    .check_subresource_metadata = check_pod_annotation_changes,
    .update_uses_quota = is_resize,
    .create_needs_account = true,
    .pod_spec = "spec",
    .check_status = check_pod_status,
    .complete = complete,
    .status_keeps = KEPT_OWNERS,
};

/* The message tables; see device_messages.h. The numbers are those of each API's api.proto. */
#include "common/base.h"
#include "nodeagent/device/device_messages.h"

#define RESPONSE_MAX (512 * 1024) /* more could not be parsed within one event-loop iteration */

/* clang-format off */
GRPC_EMPTY_MESSAGE(nothing);
GRPC_MESSAGE(entry, "a map entry", GRPC_STRING(1, "key"), GRPC_STRING(2, "value"));
GRPC_MESSAGE(cdi_device, "CDIDevice", GRPC_STRING(1, "name"));
GRPC_MESSAGE(numa_node, "NUMANode", GRPC_INT(1, "ID"));
GRPC_MESSAGE(topology, "TopologyInfo", GRPC_OBJECTS(1, "nodes", numa_node));

/* --- device plugins --- */

GRPC_MESSAGE(registration, "RegisterRequest",
    GRPC_STRING(1, "version"), GRPC_STRING(2, "endpoint"), GRPC_STRING(3, "resource_name"));
GRPC_MESSAGE(options, "DevicePluginOptions",
    GRPC_BOOL(1, "pre_start_required"), GRPC_BOOL(2, "get_preferred_allocation_available"));
GRPC_MESSAGE(device, "Device", GRPC_STRING(1, "ID"), GRPC_STRING(2, "health"), GRPC_OBJECT(3, "topology", topology));
GRPC_MESSAGE(device_list, "ListAndWatchResponse", GRPC_OBJECTS(1, "devices", device));
GRPC_MESSAGE(ids, "a list of device IDs", GRPC_STRINGS(1, "ids"));
GRPC_MESSAGE(ids_by_container, "device IDs of containers", GRPC_OBJECTS(1, "containers", ids));
GRPC_MESSAGE(choice, "ContainerPreferredAllocationRequest",
    GRPC_STRINGS(1, "available"), GRPC_STRINGS(2, "must_include"), GRPC_INT(3, "size"));
GRPC_MESSAGE(choices, "PreferredAllocationRequest", GRPC_OBJECTS(1, "containers", choice));
GRPC_MESSAGE(mount, "Mount", GRPC_STRING(1, "container_path"), GRPC_STRING(2, "host_path"), GRPC_BOOL(3, "read_only"));
GRPC_MESSAGE(node, "DeviceSpec",
    GRPC_STRING(1, "container_path"), GRPC_STRING(2, "host_path"), GRPC_STRING(3, "permissions"));
GRPC_MESSAGE(allocation, "ContainerAllocateResponse",
    GRPC_OBJECTS(1, "envs", entry), GRPC_OBJECTS(2, "mounts", mount), GRPC_OBJECTS(3, "devices", node),
    GRPC_OBJECTS(4, "annotations", entry), GRPC_OBJECTS(5, "cdi_devices", cdi_device));
GRPC_MESSAGE(allocations, "AllocateResponse", GRPC_OBJECTS(1, "containers", allocation));

#define PLUGIN(path, request, response) {"/v1beta1.DevicePlugin/" path, &(request), &(response), RESPONSE_MAX}
const struct grpc_method device_register = {"/v1beta1.Registration/Register", &registration, &nothing, 0};
const struct grpc_method device_options = PLUGIN("GetDevicePluginOptions", nothing, options);
const struct grpc_method device_watch = {"/v1beta1.DevicePlugin/ListAndWatch", &nothing, &device_list, 2 * RESPONSE_MAX};
const struct grpc_method device_preference = PLUGIN("GetPreferredAllocation", choices, ids_by_container);
const struct grpc_method device_allocate = PLUGIN("Allocate", ids_by_container, allocations);
const struct grpc_method device_pre_start = PLUGIN("PreStartContainer", ids, nothing);

/* --- DRA drivers --- */

GRPC_MESSAGE(claim, "Claim", GRPC_STRING(1, "namespace"), GRPC_STRING(2, "uid"), GRPC_STRING(3, "name"));
GRPC_MESSAGE(claims, "a request with claims", GRPC_OBJECTS(1, "claims", claim));
GRPC_MESSAGE(prepared_device, "Device",
    GRPC_STRINGS(1, "request_names"), GRPC_STRING(2, "pool_name"), GRPC_STRING(3, "device_name"),
    GRPC_STRINGS(4, "cdi_device_ids"), GRPC_STRING(5, "share_id"));
GRPC_MESSAGE(prepared, "NodePrepareResourceResponse", GRPC_OBJECTS(1, "devices", prepared_device), GRPC_STRING(2, "error"));
GRPC_MESSAGE(prepared_entry, "a map entry", GRPC_STRING(1, "key"), GRPC_OBJECT(2, "value", prepared));
GRPC_MESSAGE(all_prepared, "NodePrepareResourcesResponse", GRPC_OBJECTS(1, "claims", prepared_entry));
GRPC_MESSAGE(unprepared, "NodeUnprepareResourceResponse", GRPC_STRING(1, "error"));
GRPC_MESSAGE(unprepared_entry, "a map entry", GRPC_STRING(1, "key"), GRPC_OBJECT(2, "value", unprepared));
GRPC_MESSAGE(all_unprepared, "NodeUnprepareResourcesResponse", GRPC_OBJECTS(1, "claims", unprepared_entry));
GRPC_MESSAGE(identifier, "DeviceIdentifier", GRPC_STRING(1, "pool_name"), GRPC_STRING(2, "device_name"));
GRPC_MESSAGE(health, "DeviceHealth",
    GRPC_OBJECT(1, "device", identifier), GRPC_INT(2, "health"), GRPC_INT(4, "timeout_seconds"), GRPC_STRING(5, "message"));
GRPC_MESSAGE(healths, "NodeWatchResourcesResponse", GRPC_OBJECTS(1, "devices", health));

#define SERVICE(name) {name, \
    {"/k8s.io.kubelet.pkg.apis.dra." name "/NodePrepareResources", &claims, &all_prepared, RESPONSE_MAX}, \
    {"/k8s.io.kubelet.pkg.apis.dra." name "/NodeUnprepareResources", &claims, &all_unprepared, RESPONSE_MAX}}
const struct dra_service dra_services[2] = {SERVICE("v1.DRAPlugin"), SERVICE("v1beta1.DRAPlugin")};
const struct grpc_method dra_watch_health = {"/v1.DRAResourceHealth/NodeWatchResources", &nothing, &healths, RESPONSE_MAX};
const struct grpc_method dra_watch_health_alpha = {"/v1alpha1.DRAResourceHealth/NodeWatchResources", &nothing, &healths, RESPONSE_MAX};

/* --- pod resources --- */

GRPC_MESSAGE(container_devices, "ContainerDevices",
    GRPC_STRING(1, "resource_name"), GRPC_STRINGS(2, "device_ids"), GRPC_OBJECT(3, "topology", topology));
GRPC_MESSAGE(claim_resource, "ClaimResource",
    GRPC_OBJECTS(1, "cdi_devices", cdi_device), GRPC_STRING(2, "driver_name"), GRPC_STRING(3, "pool_name"),
    GRPC_STRING(4, "device_name"), GRPC_STRING(5, "share_id"));
GRPC_MESSAGE(dynamic_resource, "DynamicResource",
    GRPC_STRING(2, "claim_name"), GRPC_STRING(3, "claim_namespace"), GRPC_OBJECTS(4, "claim_resources", claim_resource));
GRPC_MESSAGE(container, "ContainerResources",
    GRPC_STRING(1, "name"), GRPC_OBJECTS(2, "devices", container_devices),
    GRPC_OBJECTS(5, "dynamic_resources", dynamic_resource));
GRPC_MESSAGE(pod, "PodResources", GRPC_STRING(1, "name"), GRPC_STRING(2, "namespace"), GRPC_OBJECTS(3, "containers", container));
GRPC_MESSAGE(pod_list, "ListPodResourcesResponse", GRPC_OBJECTS(1, "pod_resources", pod));
GRPC_MESSAGE(pod_name, "GetPodResourcesRequest", GRPC_STRING(1, "pod_name"), GRPC_STRING(2, "pod_namespace"));
GRPC_MESSAGE(one_pod, "GetPodResourcesResponse", GRPC_OBJECT(1, "pod_resources", pod));
GRPC_MESSAGE(allocatable, "AllocatableResourcesResponse", GRPC_OBJECTS(1, "devices", container_devices));

const struct grpc_method pod_resources_list = {"/v1.PodResourcesLister/List", &nothing, &pod_list, 0};
/* Its fields are among those of v1, with the same numbers. */
const struct grpc_method pod_resources_list_alpha = {"/v1alpha1.PodResourcesLister/List", &nothing, &pod_list, 0};
const struct grpc_method pod_resources_allocatable = {"/v1.PodResourcesLister/GetAllocatableResources", &nothing, &allocatable, 0};
const struct grpc_method pod_resources_get = {"/v1.PodResourcesLister/Get", &pod_name, &one_pod, 0};
/* clang-format on */

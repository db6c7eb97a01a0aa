/* The message tables; see messages.h. Numbers and names are those of api.proto of CRI v1, except that every ID field
 * is called "id". Fields that the agent does not need are omitted, and skipped in responses. */
#include "common/base.h"
#include "nodeagent/cri/messages.h"

/* clang-format off */
static const struct protobuf_field nothing_fields[] = {
    {0},
};
static const struct protobuf_message nothing = {"any empty message", nothing_fields};
static const struct protobuf_field one_id_fields[] = {
    {.number = 1, .name = "id"},
    {0},
};
static const struct protobuf_message one_id = {"a sandbox or container", one_id_fields};
static const struct protobuf_field version_request_fields[] = {
    {.number = 1, .name = "version"},
    {0},
};
static const struct protobuf_message version_request = {"VersionRequest", version_request_fields};
static const struct protobuf_field version_fields[] = {
    {.number = 2, .name = "runtime_name"},
    {.number = 3, .name = "runtime_version"},
    {.number = 4, .name = "runtime_api_version"},
    {0},
};
static const struct protobuf_message version = {"VersionResponse", version_fields};
static const struct protobuf_field condition_fields[] = {
    {.number = 1, .name = "type"},
    {.number = 2, .name = "status", .type = PROTOBUF_BOOL},
    {.number = 3, .name = "reason"},
    {.number = 4, .name = "message"},
    {0},
};
static const struct protobuf_message condition = {"RuntimeCondition", condition_fields};
static const struct protobuf_field runtime_status_fields[] = {
    {.number = 1, .name = "conditions", .type = PROTOBUF_MESSAGE, .repeated = true, .message = &condition},
    {0},
};
static const struct protobuf_message runtime_status = {"RuntimeStatus", runtime_status_fields};
static const struct protobuf_field verbose_fields[] = {
    {.number = 1, .name = "verbose", .type = PROTOBUF_BOOL},
    {0},
};
static const struct protobuf_message verbose = {"StatusRequest", verbose_fields};
static const struct protobuf_field handler_features_fields[] = {
    {.number = 1, .name = "recursive_read_only_mounts", .type = PROTOBUF_BOOL},
    {0},
};
static const struct protobuf_message handler_features = {"RuntimeHandlerFeatures", handler_features_fields};
static const struct protobuf_field handler_fields[] = {
    {.number = 1, .name = "name"},
    {.number = 2, .name = "features", .type = PROTOBUF_MESSAGE, .message = &handler_features},
    {0},
};
static const struct protobuf_message handler = {"RuntimeHandler", handler_fields};
static const struct protobuf_field features_fields[] = {
    {.number = 1, .name = "supplemental_groups_policy", .type = PROTOBUF_BOOL},
    {0},
};
static const struct protobuf_message features = {"RuntimeFeatures", features_fields};
static const struct protobuf_field status_fields[] = {
    {.number = 1, .name = "status", .type = PROTOBUF_MESSAGE, .message = &runtime_status},
    {.number = 2, .name = "info", .type = PROTOBUF_MAP},
    {.number = 3, .name = "runtime_handlers", .type = PROTOBUF_MESSAGE, .repeated = true, .message = &handler},
    {.number = 4, .name = "features", .type = PROTOBUF_MESSAGE, .message = &features},
    {0},
};
static const struct protobuf_message status = {"StatusResponse", status_fields};
static const struct protobuf_field linux_config_fields[] = {
    {.number = 1, .name = "cgroup_driver", .type = PROTOBUF_INT},
    {0},
};
static const struct protobuf_message linux_config = {"LinuxRuntimeConfiguration", linux_config_fields};
static const struct protobuf_field runtime_config_fields[] = {
    {.number = 1, .name = "linux", .type = PROTOBUF_MESSAGE, .message = &linux_config},
    {0},
};
static const struct protobuf_message runtime_config = {"RuntimeConfigResponse", runtime_config_fields};
static const struct protobuf_field dns_fields[] = {
    {.number = 1, .name = "servers", .repeated = true},
    {.number = 2, .name = "searches", .repeated = true},
    {.number = 3, .name = "options", .repeated = true},
    {0},
};
static const struct protobuf_message dns = {"DNSConfig", dns_fields};
static const struct protobuf_field port_mapping_fields[] = {
    {.number = 1, .name = "protocol", .type = PROTOBUF_INT},
    {.number = 2, .name = "container_port", .type = PROTOBUF_INT},
    {.number = 3, .name = "host_port", .type = PROTOBUF_INT},
    {.number = 4, .name = "host_ip"},
    {0},
};
static const struct protobuf_message port_mapping = {"PortMapping", port_mapping_fields};
static const struct protobuf_field number_fields[] = {
    {.number = 1, .name = "value", .type = PROTOBUF_INT},
    {0},
};
static const struct protobuf_message number = {"Int64Value", number_fields};
static const struct protobuf_field profile_fields[] = {
    {.number = 1, .name = "profile_type", .type = PROTOBUF_INT},
    {.number = 2, .name = "localhost_ref"},
    {0},
};
static const struct protobuf_message profile = {"SecurityProfile", profile_fields};
static const struct protobuf_field namespaces_fields[] = {
    {.number = 1, .name = "network", .type = PROTOBUF_INT},
    {.number = 2, .name = "pid", .type = PROTOBUF_INT},
    {.number = 3, .name = "ipc", .type = PROTOBUF_INT},
    {.number = 4, .name = "target_id"},
    {0},
};
static const struct protobuf_message namespaces = {"NamespaceOption", namespaces_fields};
static const struct protobuf_field sandbox_security_fields[] = {
    {.number = 1, .name = "namespace_options", .type = PROTOBUF_MESSAGE, .message = &namespaces},
    {.number = 6, .name = "privileged", .type = PROTOBUF_BOOL},
    {.number = 9, .name = "seccomp", .type = PROTOBUF_MESSAGE, .message = &profile},
    {0},
};
static const struct protobuf_message sandbox_security = {"LinuxSandboxSecurityContext", sandbox_security_fields};
GRPC_MESSAGE(page_limit, "HugepageLimit", GRPC_STRING(1, "page_size"), GRPC_INT(2, "limit"));
static const struct protobuf_field resources_fields[] = {
    {.number = 1, .name = "cpu_period", .type = PROTOBUF_INT},
    {.number = 2, .name = "cpu_quota", .type = PROTOBUF_INT},
    {.number = 3, .name = "cpu_shares", .type = PROTOBUF_INT},
    {.number = 4, .name = "memory_limit_in_bytes", .type = PROTOBUF_INT},
    {.number = 5, .name = "oom_score_adj", .type = PROTOBUF_INT},
    GRPC_OBJECTS(8, "hugepage_limits", page_limit),
    {.number = 9, .name = "unified", .type = PROTOBUF_MAP},
    {.number = 10, .name = "memory_swap_limit_in_bytes", .type = PROTOBUF_INT},
    {0},
};
static const struct protobuf_message resources = {"LinuxContainerResources", resources_fields};
static const struct protobuf_field linux_sandbox_fields[] = {
    {.number = 1, .name = "cgroup_parent"},
    {.number = 2, .name = "security_context", .type = PROTOBUF_MESSAGE, .message = &sandbox_security},
    {.number = 3, .name = "sysctls", .type = PROTOBUF_MAP},
    {.number = 4, .name = "overhead", .type = PROTOBUF_MESSAGE, .message = &resources},
    {.number = 5, .name = "resources", .type = PROTOBUF_MESSAGE, .message = &resources},
    {0},
};
static const struct protobuf_message linux_sandbox = {"LinuxPodSandboxConfig", linux_sandbox_fields};
static const struct protobuf_field sandbox_metadata_fields[] = {
    {.number = 1, .name = "name"},
    {.number = 2, .name = "uid"},
    {.number = 3, .name = "namespace"},
    {.number = 4, .name = "attempt", .type = PROTOBUF_INT},
    {0},
};
static const struct protobuf_message sandbox_metadata = {"PodSandboxMetadata", sandbox_metadata_fields};
static const struct protobuf_field sandbox_config_fields[] = {
    {.number = 1, .name = "metadata", .type = PROTOBUF_MESSAGE, .message = &sandbox_metadata},
    {.number = 2, .name = "hostname"},
    {.number = 3, .name = "log_directory"},
    {.number = 4, .name = "dns_config", .type = PROTOBUF_MESSAGE, .message = &dns},
    {.number = 5, .name = "port_mappings", .type = PROTOBUF_MESSAGE, .repeated = true, .message = &port_mapping},
    {.number = 6, .name = "labels", .type = PROTOBUF_MAP},
    {.number = 7, .name = "annotations", .type = PROTOBUF_MAP},
    {.number = 8, .name = "linux", .type = PROTOBUF_MESSAGE, .message = &linux_sandbox},
    {0},
};
static const struct protobuf_message sandbox_config = {"PodSandboxConfig", sandbox_config_fields};
static const struct protobuf_field sandbox_run_fields[] = {
    {.number = 1, .name = "config", .type = PROTOBUF_MESSAGE, .message = &sandbox_config},
    {.number = 2, .name = "runtime_handler"},
    {0},
};
static const struct protobuf_message sandbox_run = {"RunPodSandboxRequest", sandbox_run_fields};
static const struct protobuf_field status_request_fields[] = {
    {.number = 1, .name = "id"},
    {.number = 2, .name = "verbose", .type = PROTOBUF_BOOL},
    {0},
};
static const struct protobuf_message status_request = {"a request for a status", status_request_fields};
static const struct protobuf_field ip_fields[] = {
    {.number = 1, .name = "ip"},
    {0},
};
static const struct protobuf_message ip = {"PodIP", ip_fields};
static const struct protobuf_field sandbox_network_fields[] = {
    {.number = 1, .name = "ip"},
    {.number = 2, .name = "additional_ips", .type = PROTOBUF_MESSAGE, .repeated = true, .message = &ip},
    {0},
};
static const struct protobuf_message sandbox_network = {"PodSandboxNetworkStatus", sandbox_network_fields};
static const struct protobuf_field sandbox_status_fields[] = {
    {.number = 1, .name = "id"},
    {.number = 3, .name = "state", .type = PROTOBUF_INT},
    {.number = 5, .name = "network", .type = PROTOBUF_MESSAGE, .message = &sandbox_network},
    {0},
};
static const struct protobuf_message sandbox_status = {"PodSandboxStatus", sandbox_status_fields};
static const struct protobuf_field sandbox_status_response_fields[] = {
    {.number = 1, .name = "status", .type = PROTOBUF_MESSAGE, .message = &sandbox_status},
    {.number = 2, .name = "info", .type = PROTOBUF_MAP},
    {0},
};
static const struct protobuf_message sandbox_status_response = {"PodSandboxStatusResponse", sandbox_status_response_fields};
static const struct protobuf_field sandbox_filter_fields[] = {
    {.number = 3, .name = "label_selector", .type = PROTOBUF_MAP},
    {0},
};
static const struct protobuf_message sandbox_filter = {"PodSandboxFilter", sandbox_filter_fields};
static const struct protobuf_field sandbox_list_fields[] = {
    {.number = 1, .name = "filter", .type = PROTOBUF_MESSAGE, .message = &sandbox_filter},
    {0},
};
static const struct protobuf_message sandbox_list = {"ListPodSandboxRequest", sandbox_list_fields};
static const struct protobuf_field sandbox_fields[] = {
    {.number = 1, .name = "id"},
    {.number = 2, .name = "metadata", .type = PROTOBUF_MESSAGE, .message = &sandbox_metadata},
    {.number = 3, .name = "state", .type = PROTOBUF_INT},
    {.number = 5, .name = "labels", .type = PROTOBUF_MAP},
    {0},
};
static const struct protobuf_message sandbox = {"PodSandbox", sandbox_fields};
static const struct protobuf_field sandboxes_fields[] = {
    {.number = 1, .name = "items", .type = PROTOBUF_MESSAGE, .repeated = true, .message = &sandbox},
    {0},
};
static const struct protobuf_message sandboxes = {"ListPodSandboxResponse", sandboxes_fields};
static const struct protobuf_field container_metadata_fields[] = {
    {.number = 1, .name = "name"},
    {.number = 2, .name = "attempt", .type = PROTOBUF_INT},
    {0},
};
static const struct protobuf_message container_metadata = {"ContainerMetadata", container_metadata_fields};
static const struct protobuf_field image_spec_fields[] = {
    {.number = 1, .name = "image"},
    {0},
};
static const struct protobuf_message image_spec = {"ImageSpec", image_spec_fields};
static const struct protobuf_field variable_fields[] = {
    {.number = 1, .name = "key"},
    {.number = 2, .name = "value"},
    {0},
};
static const struct protobuf_message variable = {"KeyValue", variable_fields};
static const struct protobuf_field mount_fields[] = {
    {.number = 1, .name = "container_path"},
    {.number = 2, .name = "host_path"},
    {.number = 3, .name = "readonly", .type = PROTOBUF_BOOL},
    {.number = 5, .name = "propagation", .type = PROTOBUF_INT},
    {.number = 8, .name = "recursive_read_only", .type = PROTOBUF_BOOL},
    {0},
};
static const struct protobuf_message mount = {"Mount", mount_fields};
static const struct protobuf_field device_fields[] = {
    {.number = 1, .name = "container_path"},
    {.number = 2, .name = "host_path"},
    {.number = 3, .name = "permissions"},
    {0},
};
static const struct protobuf_message device = {"Device", device_fields};
GRPC_MESSAGE(cdi_device, "CDIDevice", GRPC_STRING(1, "name"));
static const struct protobuf_field capabilities_fields[] = {
    {.number = 1, .name = "add_capabilities", .repeated = true},
    {.number = 2, .name = "drop_capabilities", .repeated = true},
    {0},
};
static const struct protobuf_message capabilities = {"Capability", capabilities_fields};
static const struct protobuf_field container_security_fields[] = {
    {.number = 1, .name = "capabilities", .type = PROTOBUF_MESSAGE, .message = &capabilities},
    {.number = 2, .name = "privileged", .type = PROTOBUF_BOOL},
    {.number = 3, .name = "namespace_options", .type = PROTOBUF_MESSAGE, .message = &namespaces},
    {.number = 5, .name = "run_as_user", .type = PROTOBUF_MESSAGE, .message = &number},
    {.number = 12, .name = "run_as_group", .type = PROTOBUF_MESSAGE, .message = &number},
    {.number = 6, .name = "run_as_username"},
    {.number = 7, .name = "readonly_rootfs", .type = PROTOBUF_BOOL},
    {.number = 8, .name = "supplemental_groups", .type = PROTOBUF_INT, .repeated = true},
    {.number = 17, .name = "supplemental_groups_policy", .type = PROTOBUF_INT},
    {.number = 11, .name = "no_new_privs", .type = PROTOBUF_BOOL},
    {.number = 13, .name = "masked_paths", .repeated = true},
    {.number = 14, .name = "readonly_paths", .repeated = true},
    {.number = 15, .name = "seccomp", .type = PROTOBUF_MESSAGE, .message = &profile},
    {.number = 16, .name = "apparmor", .type = PROTOBUF_MESSAGE, .message = &profile},
    {0},
};
static const struct protobuf_message container_security = {"LinuxContainerSecurityContext", container_security_fields};
static const struct protobuf_field linux_container_fields[] = {
    {.number = 1, .name = "resources", .type = PROTOBUF_MESSAGE, .message = &resources},
    {.number = 2, .name = "security_context", .type = PROTOBUF_MESSAGE, .message = &container_security},
    {0},
};
static const struct protobuf_message linux_container = {"LinuxContainerConfig", linux_container_fields};
static const struct protobuf_field container_config_fields[] = {
    {.number = 1, .name = "metadata", .type = PROTOBUF_MESSAGE, .message = &container_metadata},
    {.number = 2, .name = "image", .type = PROTOBUF_MESSAGE, .message = &image_spec},
    {.number = 3, .name = "command", .repeated = true},
    {.number = 4, .name = "args", .repeated = true},
    {.number = 5, .name = "working_dir"},
    {.number = 6, .name = "envs", .type = PROTOBUF_MESSAGE, .repeated = true, .message = &variable},
    {.number = 7, .name = "mounts", .type = PROTOBUF_MESSAGE, .repeated = true, .message = &mount},
    {.number = 8, .name = "devices", .type = PROTOBUF_MESSAGE, .repeated = true, .message = &device},
    {.number = 9, .name = "labels", .type = PROTOBUF_MAP},
    {.number = 10, .name = "annotations", .type = PROTOBUF_MAP},
    {.number = 11, .name = "log_path"},
    {.number = 12, .name = "stdin", .type = PROTOBUF_BOOL},
    {.number = 13, .name = "stdin_once", .type = PROTOBUF_BOOL},
    {.number = 14, .name = "tty", .type = PROTOBUF_BOOL},
    {.number = 15, .name = "linux", .type = PROTOBUF_MESSAGE, .message = &linux_container},
    GRPC_OBJECTS(17, "CDI_devices", cdi_device),
    {0},
};
static const struct protobuf_message container_config = {"ContainerConfig", container_config_fields};
static const struct protobuf_field container_create_fields[] = {
    {.number = 1, .name = "pod_sandbox_id"},
    {.number = 2, .name = "config", .type = PROTOBUF_MESSAGE, .message = &container_config},
    {.number = 3, .name = "sandbox_config", .type = PROTOBUF_MESSAGE, .message = &sandbox_config},
    {0},
};
static const struct protobuf_message container_create = {"CreateContainerRequest", container_create_fields};
static const struct protobuf_field container_stop_fields[] = {
    {.number = 1, .name = "id"},
    {.number = 2, .name = "timeout", .type = PROTOBUF_INT},
    {0},
};
static const struct protobuf_message container_stop = {"StopContainerRequest", container_stop_fields};
static const struct protobuf_field linux_user_fields[] = {
    {.number = 1, .name = "uid", .type = PROTOBUF_INT},
    {.number = 2, .name = "gid", .type = PROTOBUF_INT},
    {.number = 3, .name = "supplementalGroups", .type = PROTOBUF_INT, .repeated = true}, /* the name in a pod's status */
    {0},
};
static const struct protobuf_message linux_user = {"LinuxContainerUser", linux_user_fields};
static const struct protobuf_field user_fields[] = {
    {.number = 1, .name = "linux", .type = PROTOBUF_MESSAGE, .message = &linux_user},
    {0},
};
static const struct protobuf_message user = {"ContainerUser", user_fields};
static const struct protobuf_field container_status_fields[] = {
    {.number = 1, .name = "id"},
    {.number = 3, .name = "state", .type = PROTOBUF_INT},
    {.number = 5, .name = "started_at", .type = PROTOBUF_INT},
    {.number = 6, .name = "finished_at", .type = PROTOBUF_INT},
    {.number = 7, .name = "exit_code", .type = PROTOBUF_INT},
    {.number = 10, .name = "reason"},
    {.number = 11, .name = "message"},
    {.number = 18, .name = "user", .type = PROTOBUF_MESSAGE, .message = &user},
    {0},
};
static const struct protobuf_message container_status = {"ContainerStatus", container_status_fields};
static const struct protobuf_field container_status_response_fields[] = {
    {.number = 1, .name = "status", .type = PROTOBUF_MESSAGE, .message = &container_status},
    {.number = 2, .name = "info", .type = PROTOBUF_MAP},
    {0},
};
static const struct protobuf_message container_status_response = {"ContainerStatusResponse", container_status_response_fields};
static const struct protobuf_field container_filter_fields[] = {
    {.number = 4, .name = "label_selector", .type = PROTOBUF_MAP},
    {0},
};
static const struct protobuf_message container_filter = {"ContainerFilter", container_filter_fields};
static const struct protobuf_field container_list_fields[] = {
    {.number = 1, .name = "filter", .type = PROTOBUF_MESSAGE, .message = &container_filter},
    {0},
};
static const struct protobuf_message container_list = {"ListContainersRequest", container_list_fields};
static const struct protobuf_field container_fields[] = {
    {.number = 1, .name = "id"},
    {.number = 2, .name = "pod_sandbox_id"},
    {.number = 3, .name = "metadata", .type = PROTOBUF_MESSAGE, .message = &container_metadata},
    {.number = 4, .name = "image", .type = PROTOBUF_MESSAGE, .message = &image_spec},
    {.number = 5, .name = "image_ref"},
    {.number = 6, .name = "state", .type = PROTOBUF_INT},
    {.number = 8, .name = "labels", .type = PROTOBUF_MAP},
    {0},
};
static const struct protobuf_message container = {"Container", container_fields};
static const struct protobuf_field containers_fields[] = {
    {.number = 1, .name = "containers", .type = PROTOBUF_MESSAGE, .repeated = true, .message = &container},
    {0},
};
static const struct protobuf_message containers = {"ListContainersResponse", containers_fields};
static const struct protobuf_field container_update_fields[] = {
    {.number = 1, .name = "id"},
    {.number = 2, .name = "linux", .type = PROTOBUF_MESSAGE, .message = &resources},
    {0},
};
static const struct protobuf_message container_update = {"UpdateContainerResourcesRequest", container_update_fields};
static const struct protobuf_field count_fields[] = {
    {.number = 1, .name = "value", .type = PROTOBUF_INT},
    {0},
};
static const struct protobuf_message count = {"UInt64Value", count_fields};
static const struct protobuf_field place_fields[] = {
    {.number = 1, .name = "mountpoint"},
    {0},
};
static const struct protobuf_message place = {"FilesystemIdentifier", place_fields};
static const struct protobuf_field disk_fields[] = {
    {.number = 1, .name = "timestamp", .type = PROTOBUF_INT},
    {.number = 2, .name = "fs_id", .type = PROTOBUF_MESSAGE, .message = &place},
    {.number = 3, .name = "used_bytes", .type = PROTOBUF_MESSAGE, .message = &count},
    {.number = 4, .name = "inodes_used", .type = PROTOBUF_MESSAGE, .message = &count},
    {0},
};
static const struct protobuf_message disk = {"FilesystemUsage", disk_fields};
static const struct protobuf_field container_attributes_fields[] = {
    {.number = 1, .name = "id"},
    {0},
};
static const struct protobuf_message container_attributes = {"ContainerAttributes", container_attributes_fields};
GRPC_MESSAGE(cpu_usage, "CpuUsage", GRPC_OBJECT(2, "usage_core_nano_seconds", count));
GRPC_MESSAGE(memory_usage, "MemoryUsage", GRPC_OBJECT(2, "working_set_bytes", count), GRPC_OBJECT(3, "available_bytes", count),
             GRPC_OBJECT(4, "usage_bytes", count), GRPC_OBJECT(5, "rss_bytes", count), GRPC_OBJECT(6, "page_faults", count),
             GRPC_OBJECT(7, "major_page_faults", count));
static const struct protobuf_field container_stats_fields[] = {
    {.number = 1, .name = "attributes", .type = PROTOBUF_MESSAGE, .message = &container_attributes},
    GRPC_OBJECT(2, "cpu", cpu_usage),
    GRPC_OBJECT(3, "memory", memory_usage),
    {.number = 4, .name = "writable_layer", .type = PROTOBUF_MESSAGE, .message = &disk},
    {0},
};
static const struct protobuf_message container_stats = {"ContainerStats", container_stats_fields};
static const struct protobuf_field stats_list_fields[] = {
    {0},
};
static const struct protobuf_message stats_list = {"ListContainerStatsRequest", stats_list_fields};
static const struct protobuf_field stats_fields[] = {
    {.number = 1, .name = "stats", .type = PROTOBUF_MESSAGE, .repeated = true, .message = &container_stats},
    {0},
};
static const struct protobuf_message stats = {"ListContainerStatsResponse", stats_fields};
static const struct protobuf_field exec_sync_fields[] = {
    {.number = 1, .name = "id"},
    {.number = 2, .name = "cmd", .repeated = true},
    {.number = 3, .name = "timeout", .type = PROTOBUF_INT},
    {0},
};
static const struct protobuf_message exec_sync = {"ExecSyncRequest", exec_sync_fields};
static const struct protobuf_field exec_result_fields[] = {
    {.number = 1, .name = "stdout", .type = PROTOBUF_BYTES},
    {.number = 2, .name = "stderr", .type = PROTOBUF_BYTES},
    {.number = 3, .name = "exit_code", .type = PROTOBUF_INT},
    {0},
};
static const struct protobuf_message exec_result = {"ExecSyncResponse", exec_result_fields};
static const struct protobuf_field exec_fields[] = {
    {.number = 1, .name = "id"},
    {.number = 2, .name = "cmd", .repeated = true},
    {.number = 3, .name = "tty", .type = PROTOBUF_BOOL},
    {.number = 4, .name = "stdin", .type = PROTOBUF_BOOL},
    {.number = 5, .name = "stdout", .type = PROTOBUF_BOOL},
    {.number = 6, .name = "stderr", .type = PROTOBUF_BOOL},
    {0},
};
static const struct protobuf_message exec = {"ExecRequest", exec_fields};
static const struct protobuf_field attach_fields[] = {
    {.number = 1, .name = "id"},
    {.number = 2, .name = "stdin", .type = PROTOBUF_BOOL},
    {.number = 3, .name = "tty", .type = PROTOBUF_BOOL},
    {.number = 4, .name = "stdout", .type = PROTOBUF_BOOL},
    {.number = 5, .name = "stderr", .type = PROTOBUF_BOOL},
    {0},
};
static const struct protobuf_message attach = {"AttachRequest", attach_fields};
static const struct protobuf_field port_forward_fields[] = {
    {.number = 1, .name = "id"},
    {.number = 2, .name = "port", .type = PROTOBUF_INT, .repeated = true},
    {0},
};
static const struct protobuf_message port_forward = {"PortForwardRequest", port_forward_fields};
static const struct protobuf_field url_fields[] = {
    {.number = 1, .name = "url"},
    {0},
};
static const struct protobuf_message url = {"where a stream is served", url_fields};
static const struct protobuf_field image_one_fields[] = {
    {.number = 1, .name = "image", .type = PROTOBUF_MESSAGE, .message = &image_spec},
    {0},
};
static const struct protobuf_message image_one = {"a request about an image", image_one_fields};
static const struct protobuf_field image_fields[] = {
    {.number = 1, .name = "id"},
    {.number = 2, .name = "repo_tags", .repeated = true},
    {.number = 3, .name = "repo_digests", .repeated = true},
    {.number = 4, .name = "size", .type = PROTOBUF_INT},
    {.number = 5, .name = "uid", .type = PROTOBUF_MESSAGE, .message = &number},
    {.number = 6, .name = "username"},
    {.number = 8, .name = "pinned", .type = PROTOBUF_BOOL},
    {0},
};
static const struct protobuf_message image = {"Image", image_fields};
static const struct protobuf_field images_fields[] = {
    {.number = 1, .name = "images", .type = PROTOBUF_MESSAGE, .repeated = true, .message = &image},
    {0},
};
static const struct protobuf_message images = {"ListImagesResponse", images_fields};
static const struct protobuf_field image_status_fields[] = {
    {.number = 1, .name = "image", .type = PROTOBUF_MESSAGE, .message = &image},
    {0},
};
static const struct protobuf_message image_status = {"ImageStatusResponse", image_status_fields};
static const struct protobuf_field credentials_fields[] = {
    {.number = 1, .name = "username"},
    {.number = 2, .name = "password"},
    {.number = 3, .name = "auth"},
    {.number = 4, .name = "server_address"},
    {.number = 5, .name = "identity_token"},
    {.number = 6, .name = "registry_token"},
    {0},
};
static const struct protobuf_message credentials = {"AuthConfig", credentials_fields};
static const struct protobuf_field image_pull_fields[] = {
    {.number = 1, .name = "image", .type = PROTOBUF_MESSAGE, .message = &image_spec},
    {.number = 2, .name = "auth", .type = PROTOBUF_MESSAGE, .message = &credentials},
    {.number = 3, .name = "sandbox_config", .type = PROTOBUF_MESSAGE, .message = &sandbox_config},
    {0},
};
static const struct protobuf_message image_pull = {"PullImageRequest", image_pull_fields};
static const struct protobuf_field image_pulled_fields[] = {
    {.number = 1, .name = "image_ref"},
    {0},
};
static const struct protobuf_message image_pulled = {"PullImageResponse", image_pulled_fields};
static const struct protobuf_field disks_fields[] = {
    {.number = 1, .name = "image_filesystems", .type = PROTOBUF_MESSAGE, .repeated = true, .message = &disk},
    {0},
};
static const struct protobuf_message disks = {"ImageFsInfoResponse", disks_fields};

/* containerd's introspection.proto */
GRPC_MESSAGE(plugin, "Plugin", GRPC_STRING(1, "type"), GRPC_STRING(2, "id"), {.number = 5, .name = "exports", .type = PROTOBUF_MAP});
GRPC_MESSAGE(plugins, "PluginsResponse", GRPC_OBJECTS(1, "plugins", plugin));
/* clang-format on */

#define RESPONSE_BYTES_MAX ((size_t)16 << 20) /* a kubelet's limit: a list has the annotations of all pods */
#define RUNTIME(name, path, request, response)                                                                         \
    const struct grpc_method name = {"/runtime.v1.RuntimeService/" path, &(request), &(response), RESPONSE_BYTES_MAX}
#define IMAGE(name, path, request, response)                                                                           \
    const struct grpc_method name = {"/runtime.v1.ImageService/" path, &(request), &(response), RESPONSE_BYTES_MAX}

RUNTIME(cri_version, "Version", version_request, version);
RUNTIME(cri_status, "Status", verbose, status);
RUNTIME(cri_runtime_config, "RuntimeConfig", nothing, runtime_config);
RUNTIME(cri_sandbox_run, "RunPodSandbox", sandbox_run, one_id);
RUNTIME(cri_sandbox_stop, "StopPodSandbox", one_id, nothing);
RUNTIME(cri_sandbox_remove, "RemovePodSandbox", one_id, nothing);
RUNTIME(cri_sandbox_status, "PodSandboxStatus", status_request, sandbox_status_response);
RUNTIME(cri_sandbox_list, "ListPodSandbox", sandbox_list, sandboxes);
RUNTIME(cri_container_create, "CreateContainer", container_create, one_id);
RUNTIME(cri_container_start, "StartContainer", one_id, nothing);
RUNTIME(cri_container_stop, "StopContainer", container_stop, nothing);
RUNTIME(cri_container_remove, "RemoveContainer", one_id, nothing);
RUNTIME(cri_container_status, "ContainerStatus", status_request, container_status_response);
RUNTIME(cri_container_list, "ListContainers", container_list, containers);
RUNTIME(cri_container_update, "UpdateContainerResources", container_update, nothing);
RUNTIME(cri_container_reopen_log, "ReopenContainerLog", one_id, nothing);
RUNTIME(cri_container_stats, "ListContainerStats", stats_list, stats);
RUNTIME(cri_exec_sync, "ExecSync", exec_sync, exec_result);
RUNTIME(cri_exec, "Exec", exec, url);
RUNTIME(cri_attach, "Attach", attach, url);
RUNTIME(cri_port_forward, "PortForward", port_forward, url);
IMAGE(cri_image_list, "ListImages", nothing, images);
IMAGE(cri_image_status, "ImageStatus", image_one, image_status);
IMAGE(cri_image_pull, "PullImage", image_pull, image_pulled);
IMAGE(cri_image_remove, "RemoveImage", image_one, nothing);
IMAGE(cri_image_disk, "ImageFsInfo", nothing, disks);

const struct grpc_method containerd_plugins = {"/containerd.services.introspection.v1.Introspection/Plugins", &nothing,
                                               &plugins, RESPONSE_BYTES_MAX};

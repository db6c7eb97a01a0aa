/* The message tables; see csi_messages.h. Numbers and names are those of csi.proto. Fields that the agent does not need are omitted, and skipped in responses. */
#include "common/base.h"
#include "nodeagent/volume/csi_messages.h"

/* --- messages --- */

/* clang-format off */
static const struct protobuf_field nothing_fields[] = {
    {0},
};
static const struct protobuf_message nothing = {"any empty message", nothing_fields};
static const struct protobuf_field topology_fields[] = {
    {.number = 1, .name = "segments", .type = PROTOBUF_MAP},
    {0},
};
static const struct protobuf_message topology = {"Topology", topology_fields};
static const struct protobuf_field node_info_fields[] = {
    {.number = 1, .name = "node_id"},
    {.number = 2, .name = "max_volumes_per_node", .type = PROTOBUF_INT},
    {.number = 3, .name = "accessible_topology", .type = PROTOBUF_MESSAGE, .message = &topology},
    {0},
};
static const struct protobuf_message node_info = {"NodeGetInfoResponse", node_info_fields};
static const struct protobuf_field rpc_fields[] = {
    {.number = 1, .name = "type", .type = PROTOBUF_INT},
    {0},
};
static const struct protobuf_message rpc = {"NodeServiceCapability.RPC", rpc_fields};
static const struct protobuf_field capability_fields[] = {
    {.number = 1, .name = "rpc", .type = PROTOBUF_MESSAGE, .message = &rpc},
    {0},
};
static const struct protobuf_message capability = {"NodeServiceCapability", capability_fields};
static const struct protobuf_field capabilities_fields[] = {
    {.number = 1, .name = "capabilities", .type = PROTOBUF_MESSAGE, .repeated = true, .message = &capability},
    {0},
};
static const struct protobuf_message capabilities = {"NodeGetCapabilitiesResponse", capabilities_fields};
static const struct protobuf_field mount_fields[] = {
    {.number = 1, .name = "fs_type"},
    {.number = 2, .name = "mount_flags", .repeated = true},
    {.number = 3, .name = "volume_mount_group"},
    {0},
};
static const struct protobuf_message mount = {"VolumeCapability.MountVolume", mount_fields};
static const struct protobuf_field access_mode_fields[] = {
    {.number = 1, .name = "mode", .type = PROTOBUF_INT},
    {0},
};
static const struct protobuf_message access_mode = {"VolumeCapability.AccessMode", access_mode_fields};
static const struct protobuf_field volume_capability_fields[] = {
    {.number = 1, .name = "block", .type = PROTOBUF_MESSAGE, .message = &nothing},
    {.number = 2, .name = "mount", .type = PROTOBUF_MESSAGE, .message = &mount},
    {.number = 3, .name = "access_mode", .type = PROTOBUF_MESSAGE, .message = &access_mode},
    {0},
};
static const struct protobuf_message volume_capability = {"VolumeCapability", volume_capability_fields};
static const struct protobuf_field stage_fields[] = {
    {.number = 1, .name = "volume_id"},
    {.number = 2, .name = "publish_context", .type = PROTOBUF_MAP},
    {.number = 3, .name = "staging_target_path"},
    {.number = 4, .name = "volume_capability", .type = PROTOBUF_MESSAGE, .message = &volume_capability},
    {.number = 5, .name = "secrets", .type = PROTOBUF_MAP},
    {.number = 6, .name = "volume_context", .type = PROTOBUF_MAP},
    {0},
};
static const struct protobuf_message stage = {"NodeStageVolumeRequest", stage_fields};
static const struct protobuf_field unstage_fields[] = {
    {.number = 1, .name = "volume_id"},
    {.number = 2, .name = "staging_target_path"},
    {0},
};
static const struct protobuf_message unstage = {"NodeUnstageVolumeRequest", unstage_fields};
static const struct protobuf_field publish_fields[] = {
    {.number = 1, .name = "volume_id"},
    {.number = 2, .name = "publish_context", .type = PROTOBUF_MAP},
    {.number = 3, .name = "staging_target_path"},
    {.number = 4, .name = "target_path"},
    {.number = 5, .name = "volume_capability", .type = PROTOBUF_MESSAGE, .message = &volume_capability},
    {.number = 6, .name = "readonly", .type = PROTOBUF_BOOL},
    {.number = 7, .name = "secrets", .type = PROTOBUF_MAP},
    {.number = 8, .name = "volume_context", .type = PROTOBUF_MAP},
    {0},
};
static const struct protobuf_message publish = {"NodePublishVolumeRequest", publish_fields};
static const struct protobuf_field unpublish_fields[] = {
    {.number = 1, .name = "volume_id"},
    {.number = 2, .name = "target_path"},
    {0},
};
static const struct protobuf_message unpublish = {"NodeUnpublishVolumeRequest", unpublish_fields};
static const struct protobuf_field range_fields[] = {
    {.number = 1, .name = "required_bytes", .type = PROTOBUF_INT},
    {.number = 2, .name = "limit_bytes", .type = PROTOBUF_INT},
    {0},
};
static const struct protobuf_message range = {"CapacityRange", range_fields};
static const struct protobuf_field expand_fields[] = {
    {.number = 1, .name = "volume_id"},
    {.number = 2, .name = "volume_path"},
    {.number = 3, .name = "capacity_range", .type = PROTOBUF_MESSAGE, .message = &range},
    {.number = 4, .name = "staging_target_path"},
    {.number = 5, .name = "volume_capability", .type = PROTOBUF_MESSAGE, .message = &volume_capability},
    {.number = 6, .name = "secrets", .type = PROTOBUF_MAP},
    {0},
};
static const struct protobuf_message expand = {"NodeExpandVolumeRequest", expand_fields};
static const struct protobuf_field expanded_fields[] = {
    {.number = 1, .name = "capacity_bytes", .type = PROTOBUF_INT},
    {0},
};
static const struct protobuf_message expanded = {"NodeExpandVolumeResponse", expanded_fields};
static const struct protobuf_field stats_fields[] = {
    {.number = 1, .name = "volume_id"},
    {.number = 2, .name = "volume_path"},
    {0},
};
static const struct protobuf_message stats = {"NodeGetVolumeStatsRequest", stats_fields};
static const struct protobuf_field usage_fields[] = {
    {.number = 1, .name = "available", .type = PROTOBUF_INT},
    {.number = 2, .name = "total", .type = PROTOBUF_INT},
    {.number = 3, .name = "used", .type = PROTOBUF_INT},
    {.number = 4, .name = "unit", .type = PROTOBUF_INT},
    {0},
};
static const struct protobuf_message usage = {"VolumeUsage", usage_fields};
static const struct protobuf_field usages_fields[] = {
    {.number = 1, .name = "usage", .type = PROTOBUF_MESSAGE, .repeated = true, .message = &usage},
    {0},
};
static const struct protobuf_message usages = {"NodeGetVolumeStatsResponse", usages_fields};
/* clang-format on */

/* --- methods --- */

#define METHOD(name, path, request, response) const struct grpc_method name = {path, &(request), &(response), 0}

METHOD(csi_node_info, "/csi.v1.Node/NodeGetInfo", nothing, node_info);
METHOD(csi_node_capabilities, "/csi.v1.Node/NodeGetCapabilities", nothing, capabilities);
METHOD(csi_stage, "/csi.v1.Node/NodeStageVolume", stage, nothing);
METHOD(csi_unstage, "/csi.v1.Node/NodeUnstageVolume", unstage, nothing);
METHOD(csi_publish, "/csi.v1.Node/NodePublishVolume", publish, nothing);
METHOD(csi_unpublish, "/csi.v1.Node/NodeUnpublishVolume", unpublish, nothing);
METHOD(csi_expand, "/csi.v1.Node/NodeExpandVolume", expand, expanded);
METHOD(csi_volume_stats, "/csi.v1.Node/NodeGetVolumeStats", stats, usages);

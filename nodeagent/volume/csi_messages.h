/* The gRPC methods that csi_steps.c and csi_drivers.c call: the node service of CSI 1.x. Messages are JSON trees with the field names of csi.proto. */
#ifndef NODEAGENT_VOLUME_CSI_MESSAGES_H
#define NODEAGENT_VOLUME_CSI_MESSAGES_H

#include "common/base.h"
#include "nodeagent/host/grpc_query.h"

/* NodeServiceCapability.RPC.Type: what a driver can do on a node. */
enum csi_ability {
    CSI_STAGES = 1,
    CSI_HAS_STATS = 2,
    CSI_EXPANDS = 3,
    CSI_KNOWS_SINGLE_WRITERS = 5,
    CSI_GIVES_TO_GROUP = 6,
    CSI_ABILITY_MAX = 31,
};

/* VolumeCapability.AccessMode.Mode */
enum csi_access {
    CSI_SINGLE_NODE_WRITER = 1,
    CSI_MULTI_NODE_READER_ONLY = 3,
    CSI_MULTI_NODE_MULTI_WRITER = 5,
    CSI_SINGLE_NODE_SINGLE_WRITER = 6,
    CSI_SINGLE_NODE_MULTI_WRITER = 7,
};

/* VolumeUsage.Unit */
enum csi_unit { CSI_BYTES = 1, CSI_INODES = 2 };

extern const struct grpc_method csi_node_info, csi_node_capabilities, csi_stage, csi_unstage, csi_publish,
    csi_unpublish, csi_expand, csi_volume_stats;

#endif

/* The methods of CRI v1's runtime and image services that the files of cri/ call. Messages are JSON trees with the
 * field names of api.proto. */
#ifndef NODEAGENT_CRI_MESSAGES_H
#define NODEAGENT_CRI_MESSAGES_H

#include "nodeagent/host/grpc_query.h"

enum cri_namespace { CRI_NAMESPACE_POD, CRI_NAMESPACE_CONTAINER, CRI_NAMESPACE_NODE, CRI_NAMESPACE_TARGET };
enum cri_profile { CRI_PROFILE_DEFAULT, CRI_PROFILE_NONE, CRI_PROFILE_LOCAL };
enum cri_state { CRI_CREATED, CRI_RUNNING, CRI_EXITED, CRI_UNKNOWN };
enum cri_cgroup_driver { CRI_SYSTEMD, CRI_CGROUPFS };
enum cri_sandbox_state { CRI_SANDBOX_READY, CRI_SANDBOX_NOT_READY };

extern const struct grpc_method cri_version, cri_status, cri_runtime_config, cri_sandbox_run, cri_sandbox_stop,
    cri_sandbox_remove, cri_sandbox_status, cri_sandbox_list, cri_container_create, cri_container_start,
    cri_container_stop, cri_container_remove, cri_container_status, cri_container_list, cri_container_update,
    cri_container_reopen_log, cri_container_stats, cri_exec_sync, cri_exec, cri_attach, cri_port_forward;
extern const struct grpc_method cri_image_list, cri_image_status, cri_image_pull, cri_image_remove, cri_image_disk;
extern const struct grpc_method containerd_plugins; /* a method of its introspection service */

#endif

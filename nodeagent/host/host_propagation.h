/* Mount propagation among the containers of a pod, for volumes that are no directories of the host. Such a volume
 * gets a shared mount in the pod's tmpfs, from which all containers take it. What a container with Bidirectional
 * mounts there reaches the others, and disappears with the sandbox. */
#ifndef NODEAGENT_HOST_HOST_PROPAGATION_H
#define NODEAGENT_HOST_HOST_PROPAGATION_H

#include "common/base.h"
#include "common/err.h"

/* Below the pod's directory. An entry {"source", "shared"} of a container's memory.json asks for a mount there. */
#define HOST_PROPAGATION "memory/shared"

/* Mounts `source` at `target` as the first of a new peer group, unless an earlier container has done that. */
int host_propagation_share(const char *source, const char *target, struct err *reterr);

/* Moves this process into a new mount namespace. Its mounts are slaves, except for the pod's shared volumes.
 * `pod_directory` is NULL for a sandbox. */
int host_propagation_unshare(const char *pod_directory, struct err *reterr);

#endif

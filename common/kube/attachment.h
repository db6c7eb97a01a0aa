/* Computes the names of CSI volumes exactly as Kubernetes does, for the code that attaches and mounts them. Results
 * live in the arena. Pure. */
#ifndef COMMON_KUBE_ATTACHMENT_H
#define COMMON_KUBE_ATTACHMENT_H

#include "common/base.h"
#include "common/mem.h"

/* The name of the VolumeAttachment for a volume on a node: "csi-…". */
char *attachment_name(struct arena *arena, struct slice driver, struct slice handle, struct slice node);

/* The name of the volume in the lists of a Node's status. */
char *attachment_volume(struct arena *arena, struct slice driver, struct slice handle);

#endif

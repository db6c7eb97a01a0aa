/* Questions about mounts that the mount table answers, so that no file system is asked. */
#ifndef NODEAGENT_HOST_MOUNTINFO_H
#define NODEAGENT_HOST_MOUNTINFO_H

#include "common/base.h"
#include "common/buf.h"

/* An agent that leaves the host's mount namespace sets this variable to a path of that namespace, for its helpers. */
#define HOST_MOUNTS_VARIABLE "NODEAGENT_HOST_MOUNTS"

bool host_mount_is_read_only(const char *path, struct buf *table); /* `table` is as for host_restrictions */

/* Finds the volume whose mount point ends in `ending`, and appends another of its mount points that does not. False:
 * there is none. Copies of a directory above a mount point keep its ending. */
bool host_volume_other_mount(const char *ending, struct buf *out);

#endif

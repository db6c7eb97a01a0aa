/* Questions about mounts that the mount table answers, so that no file system is asked. */
#ifndef NODEAGENT_HOST_MOUNTINFO_H
#define NODEAGENT_HOST_MOUNTINFO_H

#include "common/base.h"

#include <sys/stat.h>

#include "common/buf.h"
#include "common/encoding/json.h"

/* An agent that leaves the host's mount namespace sets this variable to a path of that namespace, for its helpers. */
#define HOST_MOUNTS_VARIABLE "NODEAGENT_HOST_MOUNTS"

bool host_mount_is_read_only(const char *path, struct buf *table); /* `table` is as for host_restrictions */

/* Whether both the mount and its file system are read-only. */
bool host_filesystem_is_read_only(const char *path, struct buf *table);

/* Sets "readOnly" and "readOnlyFilesystem" in `o`, and adds to its "restrictions". With `same`, it asks the file
 * system, and does nothing unless `path` is that file. A remount does not propagate, so callers repeat this on the
 * host. */
void host_mount_describe(const char *path, const struct stat *same, struct json_doc *d, struct json *o);

/* Finds the volume whose mount point ends in `ending`, and appends another of its mount points that does not. False:
 * there is none. Copies of a directory above a mount point keep its ending. */
bool host_volume_other_mount(const char *ending, struct buf *out);

#endif

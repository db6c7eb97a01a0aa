/* A file system for containers on a node whose directory is on overlayfs, as inside another container. Overlayfs can
 * hold neither a writable layer nor an image's whiteouts. Such a node keeps `layers` and `run` in a sparse ext4 image,
 * which is mounted only in its mount namespace. Persistent volumes and logs stay outside. */
#ifndef NODEAGENT_HOST_BACKING_DISK_H
#define NODEAGENT_HOST_BACKING_DISK_H

#include "common/err.h"

/* Call it once in the node's new mount namespace. It does nothing on other file systems, unless the image exists. */
int host_backing_disk_mount(const char *root, struct err *reterr);
/* The path of ROOT/run for a process outside that namespace. The caller frees it. */
char *host_mounts_run_directory(const char *root);

#endif

/* Cgroups that are systemd slices, for a CRI runtime with the systemd cgroup driver. systemd resets the limits of its
 * cgroups to those that it knows, for example at `systemctl daemon-reload`, so it has to be told of them. */
#ifndef NODEAGENT_HOST_SLICES_H
#define NODEAGENT_HOST_SLICES_H

#include "common/base.h"
#include "common/err.h"

#define HOST_SLICE_SUFFIX ".slice"
#define HOST_SLICE_FILE "cgroup-slice" /* in the node's directory: the slice above its pods, if they are in one */
#define HOST_SLICE_ARGUMENTS 5

static inline bool host_is_slice(const char *cgroup)
{
    return slice_has_suffix(slice_str(cgroup), SLICE(HOST_SLICE_SUFFIX));
}

/* `nodeagent slices [CGROUP CPU_WEIGHT CPU_QUOTA_US MEMORY_BYTES PIDS]…` starts slices, or updates them. The weight is
 * that of the host's cgroup version, and the quota is for each second. A limit of 0 or less stays as it is. */
int host_slices_main(int argc, char **argv);
/* For helpers, because it waits for systemd. Absent is fine. */
int host_slice_stop(const char *cgroup, struct err *reterr);
/* For `nodeagent leave`: kills the node's pods and removes their slices. */
void host_slices_leave(const char *root);

#endif

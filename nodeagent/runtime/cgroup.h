/* Names and limits of the cgroups of pods: <root>/kubepods/[burstable|besteffort/]pod<uid>/<container>. */
#ifndef NODEAGENT_CGROUP_H
#define NODEAGENT_CGROUP_H

#include "common/base.h"
#include "common/err.h"
#include "nodeagent/pod/resources.h"

/* Terminated, of the caller (mem_free). `root` without slashes around; `container` NULL: the pod's own. */
char *cgroup_path_of(const char *root, const struct pod *p, const char *container);

/* Creates a cgroup above pods, with the weight of that CPU request. `memory_bytes` -1: no limit is written. */
int cgroup_group_set(const char *path, int64_t cpu_milli, int64_t memory_bytes, struct err *reterr);
/* Makes the pod's cgroup and writes what the pod's containers may use together. `pids_max` 0 or less: unlimited. */
int cgroup_pod_make(const char *root, const struct pod *p, int64_t pids_max, struct err *reterr);
/* Writes it anew; `unlimited`: they are bound by their own limits only. */
int cgroup_pod_limit(const char *root, const struct pod *p, bool unlimited, struct err *reterr);

#endif

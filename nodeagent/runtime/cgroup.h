/* Names and limits of the cgroups of pods: <root>/kubepods/[burstable|besteffort/]pod<uid>/<container>.
 * If the root is a systemd slice, they have a kubelet's names for that driver:
 * r.slice/r-kubepods.slice/r-kubepods-burstable.slice/r-kubepods-burstable-pod<uid>.slice/cri-containerd-<container>.scope */
#ifndef NODEAGENT_CGROUP_H
#define NODEAGENT_CGROUP_H

#include "common/base.h"
#include "common/err.h"
#include "common/mem.h"
#include "nodeagent/pod/resources.h"

/* Terminated, of the caller (mem_free). `root` without slashes around; `container` NULL: the pod's own. */
char *cgroup_path_of(const char *root, const struct pod *p, const char *container);

/* The same for `names` with slashes, such as "kubepods/burstable", below `root`. */
char *cgroup_below(const char *root, const char *names);
/* The root as a slice: "a-1/b" is "a_1.slice/a_1-b.slice". */
char *cgroup_slice_root(const char *root);
/* Writes the HOST_SLICE_ARGUMENTS arguments that give a slice these limits (slices.h). */
void cgroup_slice_arguments(const char *path, const struct cgroup_limits *limits, int64_t pids_max, const char **argv, struct arena *arena);
/* The pod's request, and the limits that its cgroup has now. */
struct cgroup_limits cgroup_pod_in_force(const char *root, const struct pod *p);

/* Creates a cgroup above pods, with the weight of that CPU request. `memory_bytes` -1: no limit is written. */
int cgroup_group_set(const char *path, int64_t cpu_milli, int64_t memory_bytes, struct err *reterr);
/* Makes the pod's cgroup and writes what the pod's containers may use together. `pids_max` 0 or less: unlimited. */
int cgroup_pod_make(const char *root, const struct pod *p, int64_t pids_max, const struct host_facts *host, struct err *reterr);
/* Writes it anew. Before the containers are resized, `raises_only` keeps the limits that would be lowered. */
int cgroup_pod_limit(const char *root, const struct pod *p, bool raises_only, struct err *reterr);
/* ERR_UNAVAILABLE if `limit_bytes` would lower the cgroup's memory limit below its usage, which causes OOM kills on
 * cgroup v2. `container` is for the message; NULL: the cgroup is the pod's. */
int cgroup_memory_check(const char *path, const char *container, int64_t limit_bytes, struct err *reterr);

#endif

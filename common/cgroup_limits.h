/* Reads the CPU quota and the memory limit that a process's cgroups and their ancestors set, on cgroup v1 and v2. It
 * reads files directly, for a `main` that has no event loop yet. */
#ifndef COMMON_CGROUP_LIMITS_H
#define COMMON_CGROUP_LIMITS_H

#include "common/base.h"

/* UINT64_MAX: there is no limit, or it cannot be read. */
struct cgroup_limits {
    uint64_t cpu_milli, memory_bytes;
};

/* The arguments are "/proc/self/cgroup" and "/sys/fs/cgroup", except in tests. */
struct cgroup_limits cgroup_limits_read(const char *membership_file, const char *mount);

#endif

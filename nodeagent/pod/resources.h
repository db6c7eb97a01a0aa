/* Resource arithmetic: what a node offers to pods, and what a pod's containers use together. Pure. The Node's status,
 * the cgroups, the downward API and memory-backed volumes all use these numbers. */
#ifndef NODEAGENT_POD_RESOURCES_H
#define NODEAGENT_POD_RESOURCES_H

#include "common/base.h"
#include "nodeagent/host/host.h"
#include "nodeagent/pod/pod_spec.h"

struct node_amounts {
    uint64_t cpu_milli, memory_bytes, disk_bytes;
};
struct node_amounts node_capacity(const struct host_facts *host);
/* The capacity minus `reserved` and a margin of memory. */
struct node_amounts node_allocatable(const struct host_facts *host, const struct node_amounts *reserved);

/* A limit is -1 if a container has none. */
struct cgroup_limits {
    int64_t cpu_request_milli, cpu_limit_milli, memory_limit_bytes;
};
struct cgroup_limits pod_cgroup_limits(const struct pod *p);

#endif

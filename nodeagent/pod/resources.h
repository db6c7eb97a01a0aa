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

/* An absolute amount, or a share of some capacity. */
struct node_margin {
    uint64_t amount, millionths;
};
uint64_t node_margin_of(struct node_margin m, uint64_t capacity);

struct node_reservation {
    uint64_t cpu_milli, memory_bytes, disk_bytes, pids; /* for the system and keelson */
    struct node_margin memory_margin, disk_margin;      /* the hard eviction thresholds */
};
/* The capacity minus `reserved` and huge pages. Pods that stay within it cause no eviction. */
struct node_amounts node_allocatable(const struct host_facts *host, const struct node_reservation *reserved);

/* A limit is -1 if neither the pod nor each of its containers has one. */
struct cgroup_limits {
    int64_t cpu_request_milli, cpu_limit_milli, memory_limit_bytes;
};
struct cgroup_limits pod_cgroup_limits(const struct pod *p);

struct pod_requests {
    int64_t cpu_milli, memory_bytes;
};
/* What the pod takes of its node: spec.resources, or else the peak of its containers, and the overhead. */
struct pod_requests pod_requests_of(const struct pod *p);         /* as granted */
struct pod_requests pod_requests_wanted(const struct pod *p);     /* as in its spec, which differs during a resize */
struct pod_requests pod_containers_requests(const struct pod *p); /* only the peak of its containers, as granted */

/* What the container's cgroup gets: its own resources, and the pod's limits where it has none. `tree` is NULL. */
struct pod_resources pod_container_limits(const struct pod_container *c);
/* The swap that the container may use with the resources `r`. */
int64_t pod_container_swap_bytes(const struct pod_container *c, const struct pod_resources *r,
                                 const struct host_facts *host);

#endif

/* Resource arithmetic of nodes and pods; see resources.h. */
#include "common/base.h"

#include "nodeagent/pod/resources.h"

#define MEMORY_LOW_BYTES (100LL * 1024 * 1024)

static uint64_t without(uint64_t all, uint64_t reserved) { return all - MIN(all, reserved); }

struct node_amounts node_capacity(const struct host_facts *host)
{
    return (struct node_amounts){(uint64_t)host->cpu_count * 1000, host->memory_bytes, host->disk_bytes};
}

struct node_amounts node_allocatable(const struct host_facts *host, const struct node_amounts *reserved)
{
    const struct node_amounts all = node_capacity(host);
    return (struct node_amounts){without(all.cpu_milli, reserved->cpu_milli),
                                 without(all.memory_bytes, reserved->memory_bytes + MEMORY_LOW_BYTES),
                                 without(all.disk_bytes, reserved->disk_bytes)};
}

static int64_t limit_sum(int64_t a, int64_t b) { return a < 0 || b <= 0 ? -1 : a + b; }
static int64_t limit_max(int64_t a, int64_t b) { return a < 0 || b < 0 ? -1 : MAX(a, b); }

static struct cgroup_limits limits_add(struct cgroup_limits s, const struct pod_resources *r)
{
    return (struct cgroup_limits){
        s.cpu_request_milli + MAX(r->cpu_request_milli < 0 ? r->cpu_limit_milli : r->cpu_request_milli, 0),
        limit_sum(s.cpu_limit_milli, r->cpu_limit_milli), limit_sum(s.memory_limit_bytes, r->memory_limit_bytes)};
}

/* Init containers come first in the list. Each runs together with the sidecars before it, and the peak counts. */
struct cgroup_limits pod_cgroup_limits(const struct pod *p)
{
    struct cgroup_limits lasting = {0}, most = {0};
    for (size_t i = 0; i < p->own_count; i++) {
        const struct pod_container *c = &p->containers[i];
        const struct cgroup_limits now = limits_add(lasting, &c->has);
        if (!c->init || c->sidecar)
            lasting = now;
        most = (struct cgroup_limits){MAX(most.cpu_request_milli, now.cpu_request_milli),
                                      limit_max(most.cpu_limit_milli, now.cpu_limit_milli),
                                      limit_max(most.memory_limit_bytes, now.memory_limit_bytes)};
    }
    return (struct cgroup_limits){most.cpu_request_milli + (p->qos == POD_QOS_BEST_EFFORT ? 0 : p->overhead_cpu_milli),
                                  limit_sum(p->overhead_cpu_milli, most.cpu_limit_milli),
                                  limit_sum(p->overhead_memory_bytes, most.memory_limit_bytes)};
}

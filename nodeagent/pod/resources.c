/* Resource arithmetic of nodes and pods; see resources.h. */
#include "common/base.h"

#include "nodeagent/pod/resources.h"

#define CRITICAL_PRIORITY 2000000000 /* value of system-cluster-critical */

static uint64_t without(uint64_t all, uint64_t reserved) { return all - MIN(all, reserved); }

struct node_amounts node_capacity(const struct host_facts *host)
{
    return (struct node_amounts){(uint64_t)host->cpu_count * 1000, host->memory_bytes, host->disk_bytes};
}

uint64_t node_margin_of(struct node_margin m, uint64_t capacity)
{
    return m.amount + (uint64_t)((__int128)capacity * m.millionths / 1000000);
}

struct node_amounts node_allocatable(const struct host_facts *host, const struct node_reservation *reserved)
{
    const struct node_amounts all = node_capacity(host);
    uint64_t huge_bytes = 0;
    for (size_t i = 0; i < host->page_size_count; i++)
        huge_bytes += host->pages[i].page_bytes * host->pages[i].count;

    const uint64_t memory = without(all.memory_bytes, node_margin_of(reserved->memory_margin, all.memory_bytes));
    const uint64_t disk = without(all.disk_bytes, node_margin_of(reserved->disk_margin, all.disk_bytes));
    return (struct node_amounts){without(all.cpu_milli, reserved->cpu_milli),
                                 without(memory, reserved->memory_bytes + huge_bytes),
                                 without(disk, reserved->disk_bytes)};
}

/* --- requests --- */

/* The API fills in a missing request from the limit. A static pod has not passed through it. */
static int64_t request_of(int64_t request, int64_t limit) { return MAX(request < 0 ? limit : request, 0); }

/* Init containers come first in the list. Each runs together with the sidecars before it, and the peak counts. */
static struct pod_requests containers_peak(const struct pod *p, bool wanted)
{
    struct pod_requests lasting = {0}, most = {0};
    for (size_t i = 0; i < p->own_count; i++) {
        const struct pod_container *c = &p->containers[i];
        const struct pod_resources *r = wanted ? &c->wanted : &c->has;
        const struct pod_requests now = {lasting.cpu_milli + request_of(r->cpu_request_milli, r->cpu_limit_milli),
                                         lasting.memory_bytes +
                                             request_of(r->memory_request_bytes, r->memory_limit_bytes)};
        if (!c->init || c->sidecar)
            lasting = now;
        most = (struct pod_requests){MAX(most.cpu_milli, now.cpu_milli), MAX(most.memory_bytes, now.memory_bytes)};
    }
    return most;
}

static int64_t whole_request(int64_t request, int64_t limit, int64_t of_containers)
{
    return request < 0 && of_containers > 0 ? of_containers : request_of(request, limit);
}

static struct pod_requests whole_requests(const struct pod *p, bool wanted)
{
    const struct pod_resources *r = wanted ? &p->wanted : &p->has;
    const struct pod_requests peak = containers_peak(p, wanted);
    return (struct pod_requests){
        whole_request(r->cpu_request_milli, r->cpu_limit_milli, peak.cpu_milli) + p->overhead_cpu_milli,
        whole_request(r->memory_request_bytes, r->memory_limit_bytes, peak.memory_bytes) + p->overhead_memory_bytes};
}

struct pod_requests pod_requests_of(const struct pod *p) { return whole_requests(p, false); }
struct pod_requests pod_requests_wanted(const struct pod *p) { return whole_requests(p, true); }
struct pod_requests pod_containers_requests(const struct pod *p) { return containers_peak(p, false); }

/* --- limits --- */

static int64_t limit_sum(int64_t a, int64_t b) { return a < 0 || b <= 0 ? -1 : a + b; }
static int64_t limit_max(int64_t a, int64_t b) { return a < 0 || b < 0 ? -1 : MAX(a, b); }
static int64_t limit_or(int64_t limit, int64_t fallback) { return limit > 0 ? limit : fallback; }

struct cgroup_limits pod_cgroup_limits(const struct pod *p)
{
    struct cgroup_limits lasting = {0}, most = {0};
    for (size_t i = 0; i < p->own_count; i++) { /* as in containers_peak */
        const struct pod_container *c = &p->containers[i];
        const struct cgroup_limits now = {0, limit_sum(lasting.cpu_limit_milli, c->has.cpu_limit_milli),
                                          limit_sum(lasting.memory_limit_bytes, c->has.memory_limit_bytes)};
        if (!c->init || c->sidecar)
            lasting = now;
        most = (struct cgroup_limits){0, limit_max(most.cpu_limit_milli, now.cpu_limit_milli),
                                      limit_max(most.memory_limit_bytes, now.memory_limit_bytes)};
    }
    return (struct cgroup_limits){
        p->qos == POD_QOS_BEST_EFFORT ? 0 : pod_requests_of(p).cpu_milli,
        limit_sum(p->overhead_cpu_milli, limit_or(p->has.cpu_limit_milli, most.cpu_limit_milli)),
        limit_sum(p->overhead_memory_bytes, limit_or(p->has.memory_limit_bytes, most.memory_limit_bytes))};
}

/* An ephemeral container cannot be resized. On cgroup v1 its quota would keep the pod's from being lowered. */
struct pod_resources pod_container_limits(const struct pod_container *c)
{
    struct pod_resources r = c->has;
    r.tree = NULL;
    if (c->ephemeral)
        return r;
    r.cpu_limit_milli = limit_or(r.cpu_limit_milli, limit_or(c->pod->has.cpu_limit_milli, r.cpu_limit_milli));
    r.memory_limit_bytes =
        limit_or(r.memory_limit_bytes, limit_or(c->pod->has.memory_limit_bytes, r.memory_limit_bytes));
    return r;
}

/* LimitedSwap: a container that may burst gets the share of the node's swap that it requests of its memory. */
int64_t pod_container_swap_bytes(const struct pod_container *c, const struct pod_resources *r,
                                 const struct host_facts *host)
{
    const struct pod *p = c->pod;
    const int64_t request = request_of(r->memory_request_bytes, r->memory_limit_bytes);
    const bool is_critical = p->is_static || json_int_at(p->tree, "spec.priority", 0) >= CRITICAL_PRIORITY;
    if (!host->limited_swap || !host->cgroup_v2 || !host->swap_accounting || is_critical ||
        p->qos != POD_QOS_BURSTABLE || request == 0 || request == r->memory_limit_bytes ||
        (uint64_t)request > host->memory_bytes)
        return 0;
    return (int64_t)((__int128)request * host->swap_bytes / host->memory_bytes);
}

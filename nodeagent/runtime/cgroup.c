#include "common/base.h"
#include "nodeagent/runtime/cgroup.h"

#include "common/mem.h"
#include "nodeagent/host/host.h"
#include "nodeagent/runtime/oci_spec.h"

#define CPU_PERIOD_US 100000

char *cgroup_path_of(const char *root, const struct pod *p, const char *container)
{
    static const char *const folders[] = {"", "burstable/", "besteffort/"};
    return mem_printf("%s/kubepods/%spod%s%s%s", root, folders[p->qos], p->uid, container == NULL ? "" : "/",
                      container == NULL ? "" : container);
}

static int64_t limit_sum(int64_t a, int64_t b) { return a < 0 || b <= 0 ? -1 : a + b; }
static int64_t limit_max(int64_t a, int64_t b) { return a < 0 || b < 0 ? -1 : MAX(a, b); }

static struct cgroup_limits limits_add(struct cgroup_limits s, const struct pod_resources *r)
{
    return (struct cgroup_limits){s.cpu_request_milli + MAX(r->cpu_request_milli < 0 ? r->cpu_limit_milli : r->cpu_request_milli, 0),
                                  limit_sum(s.cpu_limit_milli, r->cpu_limit_milli), limit_sum(s.memory_limit_bytes, r->memory_limit_bytes)};
}

/* Init containers come first in the list. Each runs beside the sidecars before it, and the busiest moment counts. */
struct cgroup_limits cgroup_pod_limits(const struct pod *p)
{
    struct cgroup_limits lasting = {0}, most = {0};
    for (size_t i = 0; i < p->own_count; i++) {
        const struct pod_container *c = &p->containers[i];
        const struct cgroup_limits now = limits_add(lasting, &c->has);
        if (!c->init || c->sidecar)
            lasting = now;
        most = (struct cgroup_limits){MAX(most.cpu_request_milli, now.cpu_request_milli), limit_max(most.cpu_limit_milli, now.cpu_limit_milli),
                                      limit_max(most.memory_limit_bytes, now.memory_limit_bytes)};
    }
    return most;
}

static int put(const char *controller, const char *path, const char *file, int64_t value, struct err *reterr)
{
    char *text = mem_printf("%lld", (long long)value);
    int rv = host_cgroup_write(controller, path, file, text, reterr);
    mem_free(text);
    return rv;
}

static int limits_v1(const char *path, const struct cgroup_limits *s, struct err *reterr)
{
    int rv = put("cpu", path, "cpu.shares", oci_cpu_shares(s->cpu_request_milli), reterr);
    if (rv == 0 && s->cpu_limit_milli > 0)
        rv = put("cpu", path, "cpu.cfs_quota_us", oci_cpu_quota_us(s->cpu_limit_milli), reterr);
    if (rv == 0 && s->memory_limit_bytes > 0)
        rv = put("memory", path, "memory.limit_in_bytes", s->memory_limit_bytes, reterr);
    return rv;
}

/* cpu.weight from shares as the runtimes convert: 2…262144 to 1…10000. */
static int limits_v2(const char *path, const struct cgroup_limits *s, struct err *reterr)
{
    int rv = put("cpu", path, "cpu.weight", 1 + (oci_cpu_shares(s->cpu_request_milli) - 2) * 9999 / 262142, reterr);
    if (rv == 0 && s->cpu_limit_milli > 0) {
        char *text = mem_printf("%lld %d", (long long)oci_cpu_quota_us(s->cpu_limit_milli), CPU_PERIOD_US);
        rv = host_cgroup_write("cpu", path, "cpu.max", text, reterr);
        mem_free(text);
    }
    if (rv == 0 && s->memory_limit_bytes > 0)
        rv = put("memory", path, "memory.max", s->memory_limit_bytes, reterr);
    return rv;
}

static int limits_lift(const char *path, struct err *reterr)
{
    const bool is_v2 = host_cgroup_version() == 2;
    int rv = host_cgroup_write("memory", path, is_v2 ? "memory.max" : "memory.limit_in_bytes", is_v2 ? "max" : "-1", reterr);
    return rv < 0 ? rv : host_cgroup_write("cpu", path, is_v2 ? "cpu.max" : "cpu.cfs_quota_us", is_v2 ? "max" : "-1", reterr);
}

int cgroup_pod_limit(const char *root, const struct pod *p, bool unlimited, struct err *reterr)
{
    char *path = cgroup_path_of(root, p, NULL);
    struct cgroup_limits sums = cgroup_pod_limits(p);
    int rv = unlimited                     ? limits_lift(path, reterr)
             : host_cgroup_version() == 2 ? limits_v2(path, &sums, reterr)
                                          : limits_v1(path, &sums, reterr);
    if (rv < 0)
        (void)err_wrap(reterr, rv, "cgroup of pod %s/%s", p->namespace, p->name);
    mem_free(path);
    return rv;
}

int cgroup_group_set(const char *path, int64_t cpu_milli, int64_t memory_bytes, struct err *reterr)
{
    const struct cgroup_limits limits = {cpu_milli, -1, memory_bytes};
    int rv = host_cgroup_make(path, reterr);
    return rv < 0 ? rv : host_cgroup_version() == 2 ? limits_v2(path, &limits, reterr) : limits_v1(path, &limits, reterr);
}

int cgroup_pod_make(const char *root, const struct pod *p, int64_t pids_max, struct err *reterr)
{
    char *path = cgroup_path_of(root, p, NULL);
    int rv = host_cgroup_make(path, reterr);
    if (rv == 0 && pids_max > 0)
        rv = put("pids", path, "pids.max", pids_max, reterr);
    mem_free(path);
    return rv < 0 ? err_wrap(reterr, rv, "cgroup of pod %s/%s", p->namespace, p->name) : cgroup_pod_limit(root, p, false, reterr);
}

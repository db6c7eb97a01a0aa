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
    struct cgroup_limits sums = pod_cgroup_limits(p);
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

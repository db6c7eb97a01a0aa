#include "common/base.h"
#include "nodeagent/runtime/cgroup.h"

#include <stdlib.h>

#include "common/mem.h"
#include "nodeagent/host/host.h"
#include "nodeagent/host/slices.h"
#include "nodeagent/pod/huge_pages.h"
#include "nodeagent/runtime/oci_spec.h"

#define CPU_PERIOD_US 100000

/* A dash in a slice's name separates it from its parent's, so the kubelet replaces those in `names`. */
static char *slices_below(const char *parent, const char *names)
{
    struct buf path = {0}, unit = {0};
    const char *last = strrchr(parent, '/') == NULL ? parent : strrchr(parent, '/') + 1;
    buf_append_str(&path, parent);
    if (*parent != '\0')
        buf_append(&unit, last, strlen(last) - strlen(HOST_SLICE_SUFFIX));
    for (struct slice rest = slice_str(names); rest.size > 0;) {
        const struct slice name = slice_cut(&rest, '/');
        if (name.size == 0)
            continue;
        buf_append_str(&unit, unit.size == 0 ? "" : "-");
        for (size_t i = 0; i < name.size; i++)
            buf_append(&unit, name.data[i] == '-' ? "_" : name.data + i, 1);
        buf_printf(&path, "%s%s" HOST_SLICE_SUFFIX, path.size == 0 ? "" : "/", unit.data);
    }
    char *text = mem_slice_dup(buf_slice(&path));
    buf_release(&path);
    buf_release(&unit);
    return text;
}

/* A kubelet's pods are directly below the root slice. Ours need a slice whose name tells the driver. */
char *cgroup_slice_root(const char *root) { return slices_below("", root[strspn(root, "/")] == '\0' ? "keelson" : root); }

char *cgroup_below(const char *root, const char *names)
{
    return host_is_slice(root) ? slices_below(root, names) : mem_printf("%s%s%s", root, slice_has_suffix(slice_str(root), SLICE("/")) ? "" : "/", names);
}

char *cgroup_path_of(const char *root, const struct pod *p, const char *container)
{
    static const char *const folders[] = {"", "burstable/", "besteffort/"};
    char *names = mem_printf("kubepods/%spod%s", folders[p->qos], p->uid), *pod = cgroup_below(root, names);
    char *path = container == NULL ? mem_strdup(pod) : mem_printf(host_is_slice(root) ? "%s/cri-containerd-%s.scope" : "%s/%s", pod, container);
    mem_free(names);
    mem_free(pod);
    return path;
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
static int64_t weight_of(int64_t cpu_milli) { return 1 + (oci_cpu_shares(cpu_milli) - 2) * 9999 / 262142; }

static int limits_v2(const char *path, const struct cgroup_limits *s, struct err *reterr)
{
    int rv = put("cpu", path, "cpu.weight", weight_of(s->cpu_request_milli), reterr);
    if (rv == 0 && s->cpu_limit_milli > 0) {
        char *text = mem_printf("%lld %d", (long long)oci_cpu_quota_us(s->cpu_limit_milli), CPU_PERIOD_US);
        rv = host_cgroup_write("cpu", path, "cpu.max", text, reterr);
        mem_free(text);
    }
    if (rv == 0 && s->memory_limit_bytes > 0)
        rv = put("memory", path, "memory.max", s->memory_limit_bytes, reterr);
    return rv;
}

/* The first number in a file of the cgroup. INT64_MAX: "max" or -1, or the file cannot be read. */
static int64_t get(const char *controller, const char *path, const char *v1_file, const char *v2_file)
{
    struct buf text = {0};
    const char *file = host_cgroup_version() == 2 ? v2_file : v1_file;
    const bool is_number = host_cgroup_read(controller, path, file, &text, NULL) == 0 && text.size > 0 &&
                           text.data[0] >= '0' && text.data[0] <= '9';
    const int64_t value = is_number ? strtoll(text.data, NULL, 10) : INT64_MAX;
    buf_release(&text);
    return value;
}

static int64_t memory_limit(const char *path) { return get("memory", path, "memory.limit_in_bytes", "memory.max"); }

int cgroup_memory_check(const char *path, const char *container, int64_t limit_bytes, struct err *reterr)
{
    if (limit_bytes <= 0 || limit_bytes >= memory_limit(path))
        return 0;
    const int64_t used = get("memory", path, "memory.usage_in_bytes", "memory.current");
    if (used < limit_bytes || used == INT64_MAX) /* a cgroup that is gone fails the next step */
        return 0;
    return err_set(reterr, ERR_UNAVAILABLE,
                   "cannot decrease memory limits: attempting to set %s%s%s memory limit (%lld) below current usage (%lld)",
                   container == NULL ? "pod" : "container \"", container == NULL ? "" : container, container == NULL ? "" : "\"",
                   (long long)limit_bytes, (long long)used);
}

int cgroup_pod_limit(const char *root, const struct pod *p, bool raises_only, struct err *reterr)
{
    char *path = cgroup_path_of(root, p, NULL);
    struct cgroup_limits sums = pod_cgroup_limits(p);
    if (raises_only && oci_cpu_quota_us(sums.cpu_limit_milli) <= get("cpu", path, "cpu.cfs_quota_us", "cpu.max"))
        sums.cpu_limit_milli = -1;
    if (raises_only && sums.memory_limit_bytes <= memory_limit(path))
        sums.memory_limit_bytes = -1;
    int rv = cgroup_memory_check(path, NULL, sums.memory_limit_bytes, reterr);
    if (rv == 0 && (rv = host_cgroup_version() == 2 ? limits_v2(path, &sums, reterr) : limits_v1(path, &sums, reterr)) < 0)
        (void)err_wrap(reterr, rv, "cgroup of pod %s/%s", p->namespace, p->name);
    mem_free(path);
    return rv;
}

struct cgroup_limits cgroup_pod_in_force(const char *root, const struct pod *p)
{
    char *path = cgroup_path_of(root, p, NULL);
    struct cgroup_limits limits = pod_cgroup_limits(p);
    const int64_t quota_us = get("cpu", path, "cpu.cfs_quota_us", "cpu.max"), memory_bytes = memory_limit(path);
    limits.cpu_limit_milli = quota_us == INT64_MAX ? -1 : quota_us / (CPU_PERIOD_US / 1000);
    limits.memory_limit_bytes = limits.memory_limit_bytes <= 0 || memory_bytes == INT64_MAX ? -1 : memory_bytes;
    mem_free(path);
    return limits;
}

void cgroup_slice_arguments(const char *path, const struct cgroup_limits *limits, int64_t pids_max, const char **argv, struct arena *arena)
{
    const int64_t values[HOST_SLICE_ARGUMENTS - 1] = {
        host_cgroup_version() == 2 ? weight_of(limits->cpu_request_milli) : oci_cpu_shares(limits->cpu_request_milli),
        limits->cpu_limit_milli > 0 ? oci_cpu_quota_us(limits->cpu_limit_milli) * (1000000 / CPU_PERIOD_US) : -1,
        limits->memory_limit_bytes, pids_max};
    argv[0] = arena_strdup(arena, slice_str(path));
    for (size_t i = 0; i < ARRAY_LEN(values); i++)
        argv[1 + i] = arena_printf(arena, "%lld", (long long)values[i]);
}

int cgroup_group_set(const char *path, int64_t cpu_milli, int64_t memory_bytes, struct err *reterr)
{
    const struct cgroup_limits limits = {cpu_milli, -1, memory_bytes};
    int rv = host_cgroup_make(path, reterr);
    return rv < 0 ? rv : host_cgroup_version() == 2 ? limits_v2(path, &limits, reterr) : limits_v1(path, &limits, reterr);
}

/* With the limit of reservations, which Linux has since 5.7, a process gets an error from mmap instead of SIGBUS. */
static int huge_pages_limit(const char *path, const struct pod *p, uint64_t page_bytes, struct err *reterr)
{
    char size[HUGE_PAGES_NAME_SIZE];
    const char *suffix = host_cgroup_version() == 2 ? "max" : "limit_in_bytes";
    huge_pages_cgroup_name(page_bytes, size);
    char *used = mem_printf("hugetlb.%s.%s", size, suffix), *reserved = mem_printf("hugetlb.%s.rsvd.%s", size, suffix);
    int rv = host_cgroup_add_hugetlb(path, reterr);
    if (rv == 0)
        rv = put("hugetlb", path, used, huge_pages_of_pod(p, page_bytes), reterr);
    if (rv == 0)
        (void)put("hugetlb", path, reserved, huge_pages_of_pod(p, page_bytes), NULL);
    mem_free(used);
    mem_free(reserved);
    return rv;
}

int cgroup_pod_make(const char *root, const struct pod *p, int64_t pids_max, const struct host_facts *host, struct err *reterr)
{
    char *path = cgroup_path_of(root, p, NULL);
    int rv = host_cgroup_make(path, reterr);
    if (rv == 0 && pids_max > 0)
        rv = put("pids", path, "pids.max", pids_max, reterr);
    for (size_t i = 0; i < host->page_size_count && rv == 0; i++)
        if (huge_pages_are_limited(host, &host->pages[i]))
            rv = huge_pages_limit(path, p, host->pages[i].page_bytes, reterr);
    mem_free(path);
    return rv < 0 ? err_wrap(reterr, rv, "cgroup of pod %s/%s", p->namespace, p->name) : cgroup_pod_limit(root, p, false, reterr);
}

/* Samples the cgroups of the node, its pods and their containers; see stats.h. */
#include "common/base.h"
#include "nodeagent/node/stats.h"

#include "common/mem.h"
#include "common/crypto/pki_csr.h"
#include "common/crypto/tls.h"
#include "nodeagent/node/agent.h"
#include "nodeagent/node/agent_runtime.h"
#include "nodeagent/runtime/cgroup.h"
#include "nodeagent/node/disk_stats.h"
#include "nodeagent/host/host.h"
#include "nodeagent/node/pod_walk.h"
#include "nodeagent/node/process_usage.h"
#include "nodeagent/oci/runtime_oci_parts.h"

#include <inttypes.h>

#define PROC_BYTES_MAX 65536

struct stats {
    struct nodeagent *agent;
    struct map meters; /* cgroup path and container attempt → struct meter * */
    uint64_t looks;
    int64_t started_ms, booted_ms;
    struct process_counters runtime;
    struct disk_stats *disks;
    struct tls *client_tls, *server_tls;
    struct timer timer;
    struct pod_walk look;
};

struct meter {
    struct usage_meter usage;
    uint64_t look; /* the last round that found it */
};

static bool read_cpu(const char *path, struct buf *text, uint64_t *ret_ns)
{
    int version = host_cgroup_version();
    buf_reset(text);
    return host_cgroup_read("cpuacct", path, version == 2 ? "cpu.stat" : "cpuacct.usage", text, NULL) == 0 &&
           usage_read_cpu(version, buf_slice(text), ret_ns);
}

static bool read_memory(const char *path, struct buf *text, struct usage_reading *ret)
{
    const int version = host_cgroup_version();
    SCOPED(buf_release) struct buf charged = {0}, limit = {0};
    buf_reset(text);
    return host_cgroup_read("memory", path, version == 2 ? "memory.current" : "memory.usage_in_bytes", &charged,
                            NULL) == 0 &&
           host_cgroup_read("memory", path, version == 2 ? "memory.max" : "memory.limit_in_bytes", &limit, NULL) == 0 &&
           host_cgroup_read("memory", path, "memory.stat", text, NULL) == 0 &&
           usage_read_cgroup_memory(version, buf_slice(&charged), buf_slice(text), buf_slice(&limit), ret);
}

/* The root cgroup lacks the memory figures in some versions. */
static bool read_node_memory(struct buf *text, struct usage_reading *ret)
{
    SCOPED(buf_release) struct buf vmstat = {0};
    buf_reset(text);
    (void)host_read_file("/proc/vmstat", 0, PROC_BYTES_MAX, &vmstat, NULL); /* it has only the page faults */
    return host_read_file("/proc/meminfo", 0, PROC_BYTES_MAX, text, NULL) == 0 &&
           usage_read_node_memory(buf_slice(text), buf_slice(&vmstat), ret);
}

/* 0: not known. A pod's start is not that of its cgroup. */
static int64_t created_ms(const struct usage_entry *e) { return e->container == NULL ? 0 : e->started_ms; }

/* Returns the meter of a cgroup, and creates it on first use. Each attempt of a container has its own, because a
 * restart resets the cgroup. */
static struct usage_meter *meter_of(struct stats *s, const char *path, const struct usage_entry *e, bool look)
{
    SCOPED_TEXT char *key = mem_printf("%s@%lld", path, (long long)created_ms(e));
    struct meter *m = map_get(&s->meters, slice_str(key));
    if (m == NULL && look) {
        m = NEW(struct meter);
        (void)map_put(&s->meters, slice_str(key), m);
    }
    if (m != NULL)
        m->look = s->looks;
    return m == NULL ? NULL : &m->usage;
}

static bool read_cgroup(const char *path, struct usage_reading *ret)
{
    SCOPED(buf_release) struct buf text = {0};
    return read_cpu(path, &text, &ret->cpu_ns) &&
           (*path == '\0' ? read_node_memory(&text, ret) : read_memory(path, &text, ret));
}

/* Adds an entry that has its reading to the report. With `ret` NULL it only keeps the sample for later rates. */
static void record(struct stats *s, const char *meter, struct usage_entry *e, struct usage_report *ret)
{
    struct usage_meter young = {0}, *m = meter_of(s, meter, e, ret == NULL);
    const uint64_t now_ms = clock_monotonic_ms(&s->agent->env->clock);
    if (e->reading.at_ms == 0)
        e->reading.at_ms = now_ms;
    e->at_ms = clock_wall_ms(&s->agent->env->clock) - (int64_t)(now_ms - e->reading.at_ms);
    uint64_t age_ms = created_ms(e) == 0 ? UINT64_MAX : (uint64_t)MAX(e->at_ms - e->started_ms, (int64_t)0);
    if (ret == NULL || m == NULL)
        usage_meter_sample(m == NULL ? &young : m, &e->reading, age_ms);
    if (ret != NULL) {
        e->nanocores = usage_meter_rate(m == NULL ? &young : m, &e->reading, &e->window_ms);
        usage_report_add(ret, e);
    }
}

void stats_read_pressure(const char *path, struct usage_entry *e)
{
    static const char *const of_node[USAGE_RESOURCES] = {"/proc/pressure/cpu", "/proc/pressure/memory",
                                                         "/proc/pressure/io"};
    static const char *const of_cgroup[USAGE_RESOURCES] = {"cpu.pressure", "memory.pressure", "io.pressure"};
    SCOPED(buf_release) struct buf text = {0};
    for (size_t i = 0; i < USAGE_RESOURCES && (*path == '\0' || host_cgroup_version() == 2); i++) {
        buf_reset(&text);
        if ((*path == '\0' ? host_read_file(of_node[i], 0, PROC_BYTES_MAX, &text, NULL)
                           : host_cgroup_read("cpu", path, of_cgroup[i], &text, NULL)) == 0)
            e->pressure[i] = usage_read_pressure(buf_slice(&text));
    }
}

/* A missing file means that the kernel does not account for swap. */
static struct usage_swap read_swap(const char *path)
{
    const int version = host_cgroup_version();
    SCOPED(buf_release) struct buf used = {0}, limit = {0};
    struct usage_swap swap;
    if (*path == '\0') {
        (void)host_read_file("/proc/meminfo", 0, PROC_BYTES_MAX, &used, NULL);
        swap = usage_read_node_swap(buf_slice(&used));
    } else {
        (void)host_cgroup_read("memory", path, version == 2 ? "memory.swap.current" : "memory.stat", &used, NULL);
        (void)host_cgroup_read("memory", path, version == 2 ? "memory.swap.max" : "memory.memsw.limit_in_bytes", &limit,
                               NULL);
        swap = usage_read_swap(version, buf_slice(&used), buf_slice(&limit));
    }

    return swap;
}

static bool read_from_runtime(struct stats *s, struct usage_entry *e)
{
    const struct runtime_usage u = agent_runtime_usage(s->agent, e->uid, e->container);
    if (u.at_ms == 0)
        return false;

    e->reading =
        (struct usage_reading){.at_ms = u.at_ms,
                               .cpu_ns = u.cpu_ns,
                               .memory_bytes = u.working_set_bytes,
                               .charged_bytes = u.charged_bytes,
                               .rss_bytes = u.rss_bytes,
                               .page_faults = u.page_faults,
                               .major_page_faults = u.major_page_faults,
                               .limit_bytes = u.available_bytes == 0 ? 0 : u.available_bytes + u.working_set_bytes};
    return true;
}

/* False: the usage is not known. Under gVisor or Kata, a container's cgroup on the host is missing, or lacks its processes. */
static bool measure(struct stats *s, const char *path, struct usage_entry *e, struct usage_report *ret)
{
    const bool read = (e->container != NULL && read_from_runtime(s, e)) || read_cgroup(path, &e->reading);
    if (read && ret != NULL)
        e->swap = read_swap(path);
    if (read && ret != NULL && ret->wants_pressure)
        stats_read_pressure(path, e);
    if (read)
        record(s, path, e, ret);
    else if (ret != NULL)
        ret->failed = true; /* it may have just exited */
    return read;
}

void stats_measure_pod(struct stats *s, const struct pod_worker *w, struct usage_report *ret)
{
    const struct pod *p = pod_worker_pod(w);
    bool has_pod_entry = false;
    for (size_t i = 0; p != NULL && i < p->container_count; i++) {
        const char *name = p->containers[i].name;
        struct usage_entry e = {.namespace = p->namespace, .pod = p->name, .uid = p->uid};
        if (!pod_worker_runs(w, name))
            continue;
        if (!has_pod_entry) {
            e.started_ms = pod_worker_start_time_ms(w);
            SCOPED_TEXT char *path = cgroup_path_of(agent_runtime_cgroup_root(s->agent), p, NULL);
            bool read = measure(s, path, &e, ret);
            if (!read)
                return;
            has_pod_entry = true;
        }
        e = (struct usage_entry){.namespace = p->namespace,
                                 .pod = p->name,
                                 .uid = p->uid,
                                 .container = name,
                                 .started_ms = pod_worker_started_ms(w, name)};
        SCOPED_TEXT char *path = agent_runtime_cgroup(s->agent, w, name);
        (void)measure(s, path, &e, ret); /* reported as scrape_error */
    }
}

void stats_measure_node(struct stats *s, struct usage_report *ret)
{
    (void)measure(s, "", &(struct usage_entry){.started_ms = s->booted_ms}, ret); /* reported as scrape_error */
}

void stats_measure_system(struct stats *s, struct usage_report *ret)
{
    struct usage_entry agent = {.container = "kubelet", .started_ms = s->started_ms};
    struct usage_entry runtime = {.container = "runtime", .started_ms = s->booted_ms};
    struct usage_entry pods = {.container = "pods", .started_ms = s->booted_ms};
    SCOPED_TEXT char *path = cgroup_below(agent_runtime_cgroup_root(s->agent), "kubepods");
    if (process_usage_of_agent(&agent.reading))
        record(s, agent.container, &agent, ret);
    if (process_usage_of_runtime(&s->runtime, s->agent, &runtime.reading))
        record(s, runtime.container, &runtime, ret);
    if (ret != NULL)
        pods.swap = read_swap(path);
    if (ret != NULL && ret->wants_pressure)
        stats_read_pressure(path, &pods);
    if (read_cgroup(path, &pods.reading))
        record(s, path, &pods, ret);
}

bool stats_read_pod_memory(const struct nodeagent *a, const struct pod *p, struct usage_reading *ret)
{
    SCOPED(buf_release) struct buf text = {0};
    const char *root = agent_runtime_cgroup_root(a);
    SCOPED_TEXT char *path = p == NULL ? cgroup_below(root, "kubepods") : cgroup_path_of(root, p, NULL);
    return read_memory(path, &text, ret);
}

bool stats_read_container_memory(const struct nodeagent *a, const struct pod_worker *w, const char *container,
                                 struct usage_reading *ret)
{
    SCOPED(buf_release) struct buf text = {0};
    SCOPED_TEXT char *path = agent_runtime_cgroup(a, w, container);
    return read_memory(path, &text, ret);
}

bool stats_count_processes(const char *cgroup, struct buf *text, uint64_t *ret)
{
    buf_reset(text);
    if (host_cgroup_read("pids", cgroup, "cgroup.procs", text, NULL) < 0)
        return false;

    *ret = 0;
    for (size_t i = 0; i < text->size; i++)
        *ret += text->data[i] == '\n';
    return true;
}

/* --- periodic sampling --- */

static void look_at_pod(struct pod_walk *walk, const struct pod_worker *w)
{
    stats_measure_pod(container_of(walk, struct stats, look), w, NULL);
}

static void look_finish(struct pod_walk *walk)
{
    struct stats *s = container_of(walk, struct stats, look);
    struct map_entry *e;
    pod_walk_stop(walk);
    stats_measure_node(s, NULL);
    stats_measure_system(s, NULL);
    for (size_t i = 0; (e = map_next(&s->meters, &i)) != NULL;) {
        struct meter *m = e->value;
        if (m->look == s->looks)
            continue;
        (void)map_remove(&s->meters, map_key(e));
        mem_free(m);
    }
    loop_timer_start(&s->agent->env->loop, &s->timer, USAGE_WINDOW_MS);
}

static void look_begin(struct timer *t)
{
    struct stats *s = container_of(t, struct stats, timer);
    s->looks++;
    pod_walk_start(&s->look);
}

/* --- networks, PVCs and certificates --- */

bool stats_read_network(const struct nodeagent *a, const struct pod *p, struct buf *text)
{
    SCOPED_TEXT char *sandbox = mem_printf("%s/run/%s/sandbox", a->root, p->uid);
    const int pid = p->host_network ? 0 : runtime_oci_pid(sandbox, "pid");
    SCOPED_TEXT char *path = mem_printf("/proc/%d/net/dev", pid);
    buf_reset(text);
    return pid > 0 && host_read_file(path, 0, STATS_NETWORK_BYTES_MAX, text, NULL) == 0;
}

static void print_lifetime(const struct stats *s, const char *side, const struct tls *tls, struct buf *out)
{
    int64_t until_s;
    if (tls == NULL || pki_certificate_until(tls_own(tls).certificate, &until_s, NULL) != 0)
        return;
    buf_printf(
        out,
        "# HELP kubelet_certificate_manager_%s_ttl_seconds Time until the certificate in use expires.\n"
        "# TYPE kubelet_certificate_manager_%s_ttl_seconds gauge\nkubelet_certificate_manager_%s_ttl_seconds %" PRId64
        "\n",
        side, side, side, until_s - clock_wall_ms(&s->agent->env->clock) / 1000);
}

void stats_print_metrics(struct stats *s, struct buf *out)
{
    disk_stats_refresh(s->disks);
    disk_stats_print_claims(s->disks, out);
    print_lifetime(s, "client", s->client_tls, out);
    print_lifetime(s, "server", s->server_tls, out);
}

/* --- life cycle --- */

struct stats *stats_new(struct nodeagent *a, const struct nodeagent_options *o)
{
    struct stats *s = NEW(struct stats);
    s->agent = a;
    s->started_ms = clock_wall_ms(&a->env->clock);
    s->booted_ms = s->started_ms - (int64_t)clock_monotonic_ms(&a->env->clock);
    s->disks = disk_stats_new(a, o->self);
    s->client_tls = o->tls == NULL ? NULL : tls_ref(o->tls);
    s->server_tls = o->server_tls == NULL ? NULL : tls_ref(o->server_tls);
    s->look = (struct pod_walk){.agent = a, .visit = look_at_pod, .finish = look_finish};
    timer_init(&s->timer, look_begin);
    loop_timer_start(&a->env->loop, &s->timer, 0);
    return s;
}

struct disk_stats *stats_disks(const struct stats *s) { return s->disks; }

void stats_close(struct stats *s, void (*closed)(void *arg), void *arg)
{
    disk_stats_close(s->disks, closed, arg);
    tls_unref(s->client_tls);
    tls_unref(s->server_tls);
    loop_timer_stop(&s->agent->env->loop, &s->timer);
    if (s->looks > 0)
        pod_walk_stop(&s->look);
    MAP_RELEASE_WITH(&s->meters, mem_free);
    process_counters_release(&s->runtime);
    mem_free(s);
}

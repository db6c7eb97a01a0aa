/* /metrics/cadvisor; see cadvisor.h. */
#include "common/base.h"
#include "nodeagent/server/cadvisor.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/kube/client/share.h"
#include "common/mem.h"
#include "nodeagent/node/agent.h"
#include "nodeagent/node/agent_runtime.h"
#include "nodeagent/runtime/cgroup.h"
#include "nodeagent/runtime/oci_spec.h"
#include "nodeagent/node/disk_stats.h"
#include "nodeagent/host/host.h"
#include "nodeagent/node/pod_walk.h"

enum figure {
    CPU_NS,
    CPU_PERIODS,
    CPU_THROTTLED_PERIODS,
    CPU_THROTTLED_NS,
    MEMORY_USAGE,
    MEMORY_WORKING_SET,
    MEMORY_RSS,
    MEMORY_CACHE,
    MEMORY_LIMIT,
    CPU_QUOTA,
    CPU_PERIOD,
    START_MS,
    RECEIVED_BYTES,
    RECEIVED_PACKETS,
    RECEIVE_ERRORS,
    RECEIVE_DROPPED,
    SENT_BYTES,
    SENT_PACKETS,
    SEND_ERRORS,
    SEND_DROPPED,
    MEMORY_SWAP,
    FS_USED,
    FS_LIMIT,
    FS_INODES_FREE,
    FS_INODES,
    FS_READ_BYTES,
    FS_WRITTEN_BYTES,
    FS_READS,
    FS_WRITES,
    LAST_SEEN_MS,
    MEMORY_PEAK,
    OOM_KILLS,
    THREADS,
    THREADS_MAX,
    PROCESSES,
    CPU_USER_US,
    CPU_SYSTEM_US,
    CPU_SHARES,
    MEMORY_MAPPED,
    MEMORY_LIMIT_HITS,
    FIGURES
};

#define DEVICES_MAX 16   /* devices per container */
#define TICK_US 10000    /* the unit of cpuacct.stat */
#define PERIOD_US 100000 /* as in the runtime's configuration (oci_spec.c) */

static const struct {
    const char *name, *help; /* the name after "container_" */
    unsigned divisor;        /* converts a value to seconds; 0: no conversion */
} families[FIGURES] = {
    [CPU_NS] = {"cpu_usage_seconds_total", "Cumulative cpu time consumed", 1000000000},
    [CPU_PERIODS] = {"cpu_cfs_periods_total", "Number of elapsed enforcement period intervals", 0},
    [CPU_THROTTLED_PERIODS] = {"cpu_cfs_throttled_periods_total", "Number of throttled period intervals", 0},
    [CPU_THROTTLED_NS] = {"cpu_cfs_throttled_seconds_total", "Time that the container was throttled", 1000000000},
    [MEMORY_USAGE] = {"memory_usage_bytes", "Memory in use, regardless of when it was accessed", 0},
    [MEMORY_WORKING_SET] = {"memory_working_set_bytes", "Current working set", 0},
    [MEMORY_RSS] = {"memory_rss", "Size of RSS", 0},
    [MEMORY_CACHE] = {"memory_cache", "Number of bytes of page cache memory", 0},
    [MEMORY_LIMIT] = {"spec_memory_limit_bytes", "Memory limit for the container, 0 where there is none", 0},
    [CPU_QUOTA] = {"spec_cpu_quota", "CPU quota of the container", 0},
    [CPU_PERIOD] = {"spec_cpu_period", "CPU period of the container", 0},
    [START_MS] = {"start_time_seconds", "Start time of the container since unix epoch", 1000},
    [RECEIVED_BYTES] = {"network_receive_bytes_total", "Bytes received", 0},
    [RECEIVED_PACKETS] = {"network_receive_packets_total", "Packets received", 0},
    [RECEIVE_ERRORS] = {"network_receive_errors_total", "Errors while receiving", 0},
    [RECEIVE_DROPPED] = {"network_receive_packets_dropped_total", "Packets dropped while receiving", 0},
    [SENT_BYTES] = {"network_transmit_bytes_total", "Bytes transmitted", 0},
    [SENT_PACKETS] = {"network_transmit_packets_total", "Packets transmitted", 0},
    [SEND_ERRORS] = {"network_transmit_errors_total", "Errors while transmitting", 0},
    [SEND_DROPPED] = {"network_transmit_packets_dropped_total", "Packets dropped while transmitting", 0},
    [MEMORY_SWAP] = {"memory_swap", "Bytes of swap in use", 0},
    [FS_USED] = {"fs_usage_bytes", "Bytes in the container's writable layer", 0},
    [FS_LIMIT] = {"fs_limit_bytes", "Size of the filesystem of the agent's directory", 0},
    [FS_INODES_FREE] = {"fs_inodes_free", "Free inodes of that filesystem", 0},
    [FS_INODES] = {"fs_inodes_total", "Inodes of that filesystem", 0},
    [FS_READ_BYTES] = {"fs_reads_bytes_total", "Bytes read from the device", 0},
    [FS_WRITTEN_BYTES] = {"fs_writes_bytes_total", "Bytes written to the device", 0},
    [FS_READS] = {"fs_reads_total", "Completed reads of the device", 0},
    [FS_WRITES] = {"fs_writes_total", "Completed writes to the device", 0},
    [LAST_SEEN_MS] = {"last_seen", "Time at which the container was last seen", 1000},
    [MEMORY_PEAK] = {"memory_max_usage_bytes", "Highest memory usage so far", 0},
    [OOM_KILLS] = {"oom_events_total", "Processes that were killed for lack of memory", 0},
    [THREADS] = {"threads", "Threads in the container", 0},
    [THREADS_MAX] = {"threads_max", "Thread limit of the container, 0 where there is none", 0},
    [PROCESSES] = {"processes", "Processes in the container", 0},
    [CPU_USER_US] = {"cpu_user_seconds_total", "Cumulative cpu time consumed in user mode", 1000000},
    [CPU_SYSTEM_US] = {"cpu_system_seconds_total", "Cumulative cpu time consumed in the kernel", 1000000},
    [CPU_SHARES] = {"spec_cpu_shares", "CPU shares of the container", 0},
    [MEMORY_MAPPED] = {"memory_mapped_file", "Bytes of mapped files", 0},
    [MEMORY_LIMIT_HITS] = {"memory_failcnt", "Number of times that the memory usage reached the limit", 0},
};

struct row {
    char *labels;
    uint64_t figures[FIGURES];
    bool known[FIGURES];
};

struct rows {
    struct row *list;
    size_t count, capacity;
    struct map devices; /* file in /sys → path in /dev */
};

static void set(struct row *r, enum figure f, uint64_t value)
{
    r->figures[f] = value;
    r->known[f] = true;
}

static bool read_file(const char *controller, const char *path, const char *file, struct buf *text)
{
    buf_reset(text);
    return host_cgroup_read(controller, path, file, text, NULL) == 0 && text->size > 0;
}

static void read_line(struct row *r, enum figure f, const struct buf *text, const char *name, uint64_t unit)
{
    uint64_t n;
    if (usage_line(buf_slice(text), name, &n))
        set(r, f, n * unit);
}

static void read_cpu(struct row *r, const char *path, struct buf *text)
{
    const int version = host_cgroup_version();
    uint64_t n;
    if (read_file("cpuacct", path, version == 2 ? "cpu.stat" : "cpuacct.usage", text) &&
        usage_read_cpu(version, buf_slice(text), &n))
        set(r, CPU_NS, n);
    if (version == 2 || read_file("cpuacct", path, "cpuacct.stat", text)) {
        read_line(r, CPU_USER_US, text, version == 2 ? "user_usec" : "user", version == 2 ? 1 : TICK_US);
        read_line(r, CPU_SYSTEM_US, text, version == 2 ? "system_usec" : "system", version == 2 ? 1 : TICK_US);
    }
    if (version != 2 && !read_file("cpu", path, "cpu.stat", text))
        return;
    read_line(r, CPU_PERIODS, text, "nr_periods", 1);
    read_line(r, CPU_THROTTLED_PERIODS, text, "nr_throttled", 1);
    read_line(r, CPU_THROTTLED_NS, text, version == 2 ? "throttled_usec" : "throttled_time", version == 2 ? 1000 : 1);
}

static void read_memory(struct row *r, const char *path, struct buf *text)
{
    const int version = host_cgroup_version();
    struct buf charged = {0};
    uint64_t n;
    if (read_file("memory", path, version == 2 ? "memory.current" : "memory.usage_in_bytes", &charged))
        set(r, MEMORY_USAGE, strtoull(charged.data, NULL, 10));
    if (charged.size > 0 && read_file("memory", path, "memory.stat", text)) {
        if (usage_read_memory(version, buf_slice(&charged), buf_slice(text), &n))
            set(r, MEMORY_WORKING_SET, n);
        read_line(r, MEMORY_RSS, text, version == 2 ? "anon" : "total_rss", 1);
        read_line(r, MEMORY_CACHE, text, version == 2 ? "file" : "total_cache", 1);
        read_line(r, MEMORY_MAPPED, text, version == 2 ? "file_mapped" : "total_mapped_file", 1);
        read_line(r, MEMORY_SWAP, text, "total_swap", 1);
    }
    if (version == 2 && read_file("memory", path, "memory.swap.current", text))
        set(r, MEMORY_SWAP, strtoull(text->data, NULL, 10));
    buf_release(&charged);
}

static void read_peaks(struct row *r, const char *path, struct buf *text)
{
    const int version = host_cgroup_version();
    if (read_file("memory", path, version == 2 ? "memory.peak" : "memory.max_usage_in_bytes", text))
        set(r, MEMORY_PEAK, strtoull(text->data, NULL, 10));
    if (read_file("memory", path, version == 2 ? "memory.events" : "memory.oom_control", text))
        read_line(r, OOM_KILLS, text, "oom_kill", 1);
    if (version == 2)
        read_line(r, MEMORY_LIMIT_HITS, text, "max", 1);
    else if (read_file("memory", path, "memory.failcnt", text))
        set(r, MEMORY_LIMIT_HITS, strtoull(text->data, NULL, 10));
}

static void read_tasks(struct row *r, const char *path, struct buf *text)
{
    uint64_t count;
    if (read_file("pids", path, "pids.current", text))
        set(r, THREADS, strtoull(text->data, NULL, 10));
    if (read_file("pids", path, "pids.max", text))
        set(r, THREADS_MAX, strtoull(text->data, NULL, 10)); /* "max" gives 0 */
    if (stats_count_processes(path, text, &count))
        set(r, PROCESSES, count);
}

/* Takes `labels`. Earlier rows may move. */
static struct row *add_row(struct rows *all, char *labels)
{
    ARRAY_GROW(all->list, all->count, all->capacity, 16);
    all->list[all->count] = (struct row){.labels = labels};
    return &all->list[all->count++];
}

static struct row *add(struct rows *all, const struct pod *p, const char *path, const char *container, const char *id,
                       const char *image)
{
    struct buf labels = {0};
    buf_printf(&labels, "container=\"%s\",id=\"/%s\",image=\"", container, path);
    for (const char *c = image; *c != '\0'; c++) { /* the API takes any text as an image */
        if (*c == '"' || *c == '\\' || *c == '\n')
            buf_append_char(&labels, '\\');
        buf_append_char(&labels, *c == '\n' ? (char)'n' : *c);
    }
    buf_printf(&labels, "\",name=\"%s\",namespace=\"%s\",pod=\"%s\"", id, p->namespace, p->name);
    return add_row(all, labels.data);
}

/* "/dev/sda", or the device numbers if the kernel has no name. */
static const char *device_name(struct rows *all, const struct usage_io *io)
{
    char file[64];
    (void)snprintf(file, sizeof file, "/sys/dev/block/%u:%u/uevent", io->major, io->minor); /* fits */
    char *name = map_get(&all->devices, slice_str(file));
    if (name != NULL)
        return name;
    struct buf text = {0};
    const char *at =
        host_read_file(file, 0, 4096, &text, NULL) == 0 && text.size > 0 ? strstr(text.data, "DEVNAME=") : NULL;
    if (at != NULL)
        at += strlen("DEVNAME=");
    name = at == NULL ? mem_printf("%u:%u", io->major, io->minor)
                      : mem_printf("/dev/%.*s", (int)strcspn(at, "\n\"\\"), at);
    (void)map_put(&all->devices, slice_str(file), name);
    buf_release(&text);
    return name;
}

/* Adds a row for each device that the cgroup has used. */
static void add_devices(struct rows *all, const char *labels, const char *path, struct buf *text)
{
    const int version = host_cgroup_version();
    struct usage_io io[DEVICES_MAX];
    struct buf operations = {0};
    if (!read_file("blkio", path, version == 2 ? "io.stat" : "blkio.throttle.io_service_bytes_recursive", text))
        return;
    if (version != 2 && strchr(text->data, ':') != NULL) /* otherwise it names no device */
        (void)read_file("blkio", path, "blkio.throttle.io_serviced_recursive",
                        &operations); /* fails if the cgroup is gone */
    const size_t count = usage_read_io(version, buf_slice(text), buf_slice(&operations), io, DEVICES_MAX);
    for (size_t i = 0; i < count; i++) {
        struct row *r = add_row(all, mem_printf("%s,device=\"%s\"", labels, device_name(all, &io[i])));
        set(r, FS_READ_BYTES, io[i].read_bytes);
        set(r, FS_WRITTEN_BYTES, io[i].written_bytes);
        set(r, FS_READS, io[i].reads);
        set(r, FS_WRITES, io[i].writes);
    }
    buf_release(&operations);
}

/* A pod can give an interface a name that would end the label. */
static void add_interfaces(struct rows *all, const char *labels, struct slice text)
{
    struct usage_interface one;
    for (size_t count = 0; count < DEVICES_MAX && usage_next_interface(&text, &one);) {
        if (slice_is(one.name, "lo") || slice_has_prefix(one.name, SLICE("veth")) || !json_utf8(one.name) ||
            strcspn(one.name.data, "\"\\:") < one.name.size)
            continue;

        struct row *r = add_row(all, mem_printf("%s,interface=\"%.*s\"", labels, SLICE_ARGS(one.name)));
        for (int i = 0; i < 4; i++) {
            set(r, (enum figure)(RECEIVED_BYTES + i), one.received[i]);
            set(r, (enum figure)(SENT_BYTES + i), one.sent[i]);
        }
        count++;
    }
}

/* Dashboards and prometheus-adapter find the whole node at id="/". */
static void add_node(struct rows *all, const struct nodeagent *a, struct buf *text)
{
    struct usage_report report = {0};
    struct row *r = add(all, &(struct pod){.namespace = "", .name = ""}, "", "", "", "");
    stats_measure_node(a->stats, &report);
    if (report.count > 0) {
        const struct usage_reading *node = &report.entries[0].reading;
        set(r, CPU_NS, node->cpu_ns);
        set(r, MEMORY_USAGE, node->charged_bytes);
        set(r, MEMORY_WORKING_SET, node->memory_bytes);
        set(r, MEMORY_RSS, node->rss_bytes);
    }
    usage_report_release(&report);

    if (host_read_file("/proc/self/net/dev", 0, STATS_NETWORK_BYTES_MAX, text, NULL) == 0)
        add_interfaces(all, r->labels, buf_slice(text));
}

static void set_filesystem(struct row *r, struct usage_filesystem u)
{
    if (u.at_ms == 0)
        return;
    set(r, FS_USED, u.bytes.used);
    set(r, FS_LIMIT, u.bytes.total);
    set(r, FS_INODES_FREE, u.inodes.free);
    set(r, FS_INODES, u.inodes.total);
}

static void measure(struct rows *all, const struct nodeagent *a, const struct pod_worker *w, struct buf *text)
{
    const struct pod *p = pod_worker_pod(w);
    bool runs = false;
    for (size_t i = 0; p != NULL && i < p->container_count; i++) {
        const struct pod_container *c = &p->containers[i];
        if (!pod_worker_runs(w, c->name))
            continue;
        char *path = agent_runtime_cgroup(a, w, c->name);
        struct row *r = add(all, p, path, c->name, agent_runtime_container_id(w, c->name), c->image);
        read_cpu(r, path, text);
        read_memory(r, path, text);
        read_peaks(r, path, text);
        read_tasks(r, path, text);
        set(r, LAST_SEEN_MS, (uint64_t)clock_wall_ms(&a->env->clock));
        const struct pod_resources limits = pod_container_limits(c);
        set(r, MEMORY_LIMIT, (uint64_t)MAX(limits.memory_limit_bytes, (int64_t)0));
        const int64_t request_milli = limits.cpu_request_milli < 0 ? limits.cpu_limit_milli : limits.cpu_request_milli;
        set(r, CPU_SHARES, (uint64_t)oci_cpu_shares(request_milli));
        set(r, CPU_PERIOD, PERIOD_US);
        if (limits.cpu_limit_milli > 0)
            set(r, CPU_QUOTA, (uint64_t)limits.cpu_limit_milli * PERIOD_US / 1000);
        set(r, START_MS, (uint64_t)pod_worker_started_ms(w, c->name));
        set_filesystem(r, disk_stats_get(stats_disks(a->stats), p->uid, DISK_ROOTFS, c->name));
        add_devices(all, r->labels, path, text);
        mem_free(path);
        runs = true;
    }
    if (!runs)
        return;
    char *path = cgroup_path_of(agent_runtime_cgroup_root(a), p, NULL);
    struct row *r = add(all, p, path, "", "", "");
    read_cpu(r, path, text);
    read_memory(r, path, text);
    if (stats_read_network(a, p, text)) /* cAdvisor has these on the sandbox, so queries ask for an image or name */
        add_interfaces(all, add(all, p, path, "", p->uid, "pause")->labels, buf_slice(text));
    mem_free(path);
}

static void print_family(const struct rows *all, size_t f, struct buf *out)
{
    const char *name = families[f].name;
    const bool is_counter =
        f == MEMORY_LIMIT_HITS || (slice_has_suffix(slice_str(name), SLICE("_total")) && f != FS_INODES);
    const char *label = f == CPU_NS ? ",cpu=\"total\"" : "";
    bool begun = false;
    for (size_t i = 0; i < all->count; i++) {
        const struct row *r = &all->list[i];
        if (!r->known[f])
            continue;
        if (!begun)
            buf_printf(out, "# HELP container_%s %s\n# TYPE container_%s %s\n", name, families[f].help, name,
                       is_counter ? "counter" : "gauge");
        begun = true;
        buf_printf(out, "container_%s{%s%s} ", name, r->labels, label);
        if (families[f].divisor == 0)
            buf_printf(out, "%" PRIu64 "\n", r->figures[f]);
        else
            buf_printf(out, "%.6f\n", (double)r->figures[f] / families[f].divisor);
    }
}

/* --- one scrape --- */

struct scrape {
    struct pod_walk walk;
    struct http_exchange *x;
    size_t printed; /* families */
    struct rows all;
    struct buf text, out;
};

static void scrape_free(struct scrape *s)
{
    pod_walk_stop(&s->walk);
    for (size_t i = 0; i < s->all.count; i++)
        mem_free(s->all.list[i].labels);
    mem_free(s->all.list);
    MAP_RELEASE_WITH(&s->all.devices, mem_free);
    buf_release(&s->text);
    buf_release(&s->out);
    mem_free(s);
}

static void scrape_respond(struct scrape *s)
{
    const struct host_facts *node = &s->walk.agent->report_options.facts.host;
    const struct http_header type = {SLICE("Content-Type"), SLICE("text/plain; version=0.0.4; charset=utf-8")};
    buf_printf(
        &s->out,
        "# HELP machine_cpu_cores Number of logical CPU cores\n# TYPE machine_cpu_cores gauge\nmachine_cpu_cores %u\n"
        "# HELP machine_memory_bytes Amount of memory installed on the machine\n# TYPE machine_memory_bytes gauge\n"
        "machine_memory_bytes %" PRIu64 "\n",
        node->cpu_count, node->memory_bytes);
    http_respond(s->x, 200, &type, 1, buf_slice(&s->out), NULL);
    scrape_free(s);
}

static void scrape_visit(struct pod_walk *walk, const struct pod_worker *w)
{
    struct scrape *s = container_of(walk, struct scrape, walk);
    measure(&s->all, walk->agent, w, &s->text);
}

static void scrape_finish(struct pod_walk *walk)
{
    struct scrape *s = container_of(walk, struct scrape, walk);
    if (s->printed == FIGURES) {
        scrape_respond(s);
        return;
    }
    const struct share share = share_begin(walk->agent->env);
    do
        print_family(&s->all, s->printed++, &s->out);
    while (s->printed < FIGURES && !share_is_over(&share));
}

static void on_gone(struct http_exchange *x) { scrape_free(x->data); }

void cadvisor_serve(struct nodeagent *a, struct http_exchange *x)
{
    struct scrape *s = NEW(struct scrape);
    s->walk = (struct pod_walk){.agent = a, .visit = scrape_visit, .finish = scrape_finish};
    s->x = x;
    x->data = s;
    x->gone = on_gone;
    disk_stats_refresh(stats_disks(a->stats));
    add_node(&s->all, a, &s->text);
    pod_walk_start(&s->walk);
}

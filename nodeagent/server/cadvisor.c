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
#include "nodeagent/host/host_volumes.h"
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
    CREATED_MS,
    CPU_BURSTS,
    CPU_BURST_NS,
    MEMORY_KERNEL,
    MEMORY_ACTIVE_FILE,
    MEMORY_INACTIVE_FILE,
    MEMORY_DIRTY,
    MEMORY_WRITEBACK,
    PAGES_SCANNED,
    PAGES_RECLAIMED,
    FILE_REFAULTS,
    ANON_REFAULTS,
    MEMORY_HIGH_EVENTS,
    MEMORY_MAX_EVENTS,
    FAULTS,
    ALL_FAULTS,
    MAJOR_FAULTS,
    ALL_MAJOR_FAULTS,
    SWAP_LIMIT,
    MEMORY_RESERVATION,
    DESCRIPTORS,
    SOCKETS,
    DESCRIPTORS_MAX,
    DEVICE_READ_BYTES,
    DEVICE_WRITTEN_BYTES,
    FS_READS_MERGED,
    FS_SECTORS_READ,
    FS_READ_MS,
    FS_WRITES_MERGED,
    FS_SECTORS_WRITTEN,
    FS_WRITE_MS,
    FS_IN_PROGRESS,
    FS_BUSY_MS,
    FS_WEIGHTED_MS,
    CPU_WAITING_US,
    CPU_STALLED_US,
    MEMORY_WAITING_US,
    MEMORY_STALLED_US,
    IO_WAITING_US,
    IO_STALLED_US,
    FIGURES
};

#define TABLE_BYTES_MAX (4 * 1024 * 1024)
#define COUNT_TIMEOUT_MS 5000
#define UNLIMITED (1ULL << 62) /* cgroup v1 has no "max" */
#define DEVICES_MAX 16         /* devices per container */
#define TICK_US 10000          /* the unit of cpuacct.stat */
#define PERIOD_US 100000       /* as in the runtime's configuration (oci_spec.c) */

static const struct {
    const char *name, *help; /* the name after "container_" */
    unsigned divisor;        /* converts a value to seconds; 0: no conversion */
    const char *labels;      /* further ones; figures with the same name are adjacent */
} families[FIGURES] = {
    [CPU_NS] = {"cpu_usage_seconds_total", .help = "Cumulative cpu time consumed", .divisor = 1000000000,
                .labels = ",cpu=\"total\""},
    [CPU_PERIODS] = {"cpu_cfs_periods_total", .help = "Number of elapsed enforcement period intervals"},
    [CPU_THROTTLED_PERIODS] = {"cpu_cfs_throttled_periods_total", .help = "Number of throttled period intervals"},
    [CPU_THROTTLED_NS] = {"cpu_cfs_throttled_seconds_total", .help = "Time that the container was throttled",
                          .divisor = 1000000000},
    [MEMORY_USAGE] = {"memory_usage_bytes", .help = "Memory in use, regardless of when it was accessed"},
    [MEMORY_WORKING_SET] = {"memory_working_set_bytes", .help = "Current working set"},
    [MEMORY_RSS] = {"memory_rss", .help = "Size of RSS"},
    [MEMORY_CACHE] = {"memory_cache", .help = "Number of bytes of page cache memory"},
    [MEMORY_LIMIT] = {"spec_memory_limit_bytes", .help = "Memory limit for the container, 0 where there is none"},
    [CPU_QUOTA] = {"spec_cpu_quota", .help = "CPU quota of the container"},
    [CPU_PERIOD] = {"spec_cpu_period", .help = "CPU period of the container"},
    [START_MS] = {"start_time_seconds", .help = "Start time of the container since unix epoch", .divisor = 1000},
    [RECEIVED_BYTES] = {"network_receive_bytes_total", .help = "Bytes received"},
    [RECEIVED_PACKETS] = {"network_receive_packets_total", .help = "Packets received"},
    [RECEIVE_ERRORS] = {"network_receive_errors_total", .help = "Errors while receiving"},
    [RECEIVE_DROPPED] = {"network_receive_packets_dropped_total", .help = "Packets dropped while receiving"},
    [SENT_BYTES] = {"network_transmit_bytes_total", .help = "Bytes transmitted"},
    [SENT_PACKETS] = {"network_transmit_packets_total", .help = "Packets transmitted"},
    [SEND_ERRORS] = {"network_transmit_errors_total", .help = "Errors while transmitting"},
    [SEND_DROPPED] = {"network_transmit_packets_dropped_total", .help = "Packets dropped while transmitting"},
    [MEMORY_SWAP] = {"memory_swap", .help = "Bytes of swap in use"},
    [FS_USED] = {"fs_usage_bytes", .help = "Bytes in the container's writable layer"},
    [FS_LIMIT] = {"fs_limit_bytes", .help = "Size of the filesystem of the agent's directory"},
    [FS_INODES_FREE] = {"fs_inodes_free", .help = "Free inodes of that filesystem"},
    [FS_INODES] = {"fs_inodes_total", .help = "Inodes of that filesystem"},
    [FS_READ_BYTES] = {"fs_reads_bytes_total", .help = "Bytes read from the device"},
    [FS_WRITTEN_BYTES] = {"fs_writes_bytes_total", .help = "Bytes written to the device"},
    [FS_READS] = {"fs_reads_total", .help = "Completed reads of the device"},
    [FS_WRITES] = {"fs_writes_total", .help = "Completed writes to the device"},
    [LAST_SEEN_MS] = {"last_seen", .help = "Time at which the container was last seen", .divisor = 1000},
    [MEMORY_PEAK] = {"memory_max_usage_bytes", .help = "Highest memory usage so far"},
    [OOM_KILLS] = {"oom_events_total", .help = "Processes that were killed for lack of memory"},
    [THREADS] = {"threads", .help = "Threads in the container"},
    [THREADS_MAX] = {"threads_max", .help = "Thread limit of the container, 0 where there is none"},
    [PROCESSES] = {"processes", .help = "Processes in the container"},
    [CPU_USER_US] = {"cpu_user_seconds_total", .help = "Cumulative cpu time consumed in user mode", .divisor = 1000000},
    [CPU_SYSTEM_US] = {"cpu_system_seconds_total", .help = "Cumulative cpu time consumed in the kernel",
                       .divisor = 1000000},
    [CPU_SHARES] = {"spec_cpu_shares", .help = "CPU shares of the container"},
    [MEMORY_MAPPED] = {"memory_mapped_file", .help = "Bytes of mapped files"},
    [MEMORY_LIMIT_HITS] = {"memory_failcnt", .help = "Number of times that the memory usage reached the limit"},
    [CREATED_MS] = {"creation_time_seconds", .help = "Creation time of the container since unix epoch",
                    .divisor = 1000},
    [CPU_BURSTS] = {"cpu_cfs_burst_periods_total", .help = "Number of periods with a burst"},
    [CPU_BURST_NS] = {"cpu_cfs_burst_seconds_total", .help = "Time that the container ran above its quota",
                      .divisor = 1000000000},
    [MEMORY_KERNEL] = {"memory_kernel_usage", .help = "Bytes that the kernel has allocated for the container"},
    [MEMORY_ACTIVE_FILE] = {"memory_total_active_file_bytes", .help = "Page cache on the active list"},
    [MEMORY_INACTIVE_FILE] = {"memory_total_inactive_file_bytes", .help = "Page cache on the inactive list"},
    [MEMORY_DIRTY] = {"memory_file_dirty_bytes", .help = "Page cache that is not written yet"},
    [MEMORY_WRITEBACK] = {"memory_file_writeback_bytes", .help = "Page cache that is being written"},
    [PAGES_SCANNED] = {"memory_pgscan_total", .help = "Pages that reclaim has scanned"},
    [PAGES_RECLAIMED] = {"memory_pgsteal_total", .help = "Pages that were reclaimed"},
    [FILE_REFAULTS] = {"memory_workingset_refault_file_total", .help = "Faults of file pages that had been evicted"},
    [ANON_REFAULTS] = {"memory_workingset_refault_anon_total",
                       .help = "Faults of anonymous pages that had been evicted"},
    [MEMORY_HIGH_EVENTS] = {"memory_events_high_total",
                            .help = "Number of times that memory.high throttled the container"},
    [MEMORY_MAX_EVENTS] = {"memory_events_max_total", .help = "Number of times that the usage reached memory.max"},
    [FAULTS] = {"memory_failures_total", .help = "Page faults",
                .labels = ",failure_type=\"pgfault\",scope=\"container\""},
    [ALL_FAULTS] = {"memory_failures_total", .help = "Page faults",
                    .labels = ",failure_type=\"pgfault\",scope=\"hierarchy\""},
    [MAJOR_FAULTS] = {"memory_failures_total", .help = "Page faults",
                      .labels = ",failure_type=\"pgmajfault\",scope=\"container\""},
    [ALL_MAJOR_FAULTS] = {"memory_failures_total", .help = "Page faults",
                          .labels = ",failure_type=\"pgmajfault\",scope=\"hierarchy\""},
    [SWAP_LIMIT] = {"spec_memory_swap_limit_bytes", .help = "Swap limit for the container, 0 where there is none"},
    [MEMORY_RESERVATION] = {"spec_memory_reservation_limit_bytes", .help = "Memory reservation of the container"},
    [DESCRIPTORS] = {"file_descriptors", .help = "Open file descriptors of the container"},
    [SOCKETS] = {"sockets", .help = "Open sockets of the container"},
    [DESCRIPTORS_MAX] = {"ulimits_soft", .help = "Soft limit of the first process",
                         .labels = ",ulimit=\"max_open_files\""},
    [DEVICE_READ_BYTES] = {"blkio_device_usage_total", .help = "Bytes transferred", .labels = ",operation=\"Read\""},
    [DEVICE_WRITTEN_BYTES] = {"blkio_device_usage_total", .help = "Bytes transferred",
                              .labels = ",operation=\"Write\""},
    [FS_READS_MERGED] = {"fs_reads_merged_total", .help = "Reads that were merged"},
    [FS_SECTORS_READ] = {"fs_sector_reads_total", .help = "Sectors read"},
    [FS_READ_MS] = {"fs_read_seconds_total", .help = "Time spent reading", .divisor = 1000},
    [FS_WRITES_MERGED] = {"fs_writes_merged_total", .help = "Writes that were merged"},
    [FS_SECTORS_WRITTEN] = {"fs_sector_writes_total", .help = "Sectors written"},
    [FS_WRITE_MS] = {"fs_write_seconds_total", .help = "Time spent writing", .divisor = 1000},
    [FS_IN_PROGRESS] = {"fs_io_current", .help = "Operations in progress"},
    [FS_BUSY_MS] = {"fs_io_time_seconds_total", .help = "Time with operations in progress", .divisor = 1000},
    [FS_WEIGHTED_MS] = {"fs_io_time_weighted_seconds_total", .help = "That time, weighted by their number",
                        .divisor = 1000},
    [CPU_WAITING_US] = {"pressure_cpu_waiting_seconds_total", .help = "Time that some tasks waited for the CPU",
                        .divisor = 1000000},
    [CPU_STALLED_US] = {"pressure_cpu_stalled_seconds_total", .help = "Time that all tasks waited for the CPU",
                        .divisor = 1000000},
    [MEMORY_WAITING_US] = {"pressure_memory_waiting_seconds_total", .help = "Time that some tasks waited for memory",
                           .divisor = 1000000},
    [MEMORY_STALLED_US] = {"pressure_memory_stalled_seconds_total", .help = "Time that all tasks waited for memory",
                           .divisor = 1000000},
    [IO_WAITING_US] = {"pressure_io_waiting_seconds_total", .help = "Time that some tasks waited for input or output",
                       .divisor = 1000000},
    [IO_STALLED_US] = {"pressure_io_stalled_seconds_total", .help = "Time that all tasks waited for input or output",
                       .divisor = 1000000},
};

struct row {
    char *labels;
    char *cgroup; /* a container's; otherwise NULL */
    uint64_t figures[FIGURES];
    bool known[FIGURES];
};

struct rows {
    struct row *list;
    size_t count, capacity;
    struct map devices;    /* file in /sys → path in /dev */
    const char *described; /* the last name that got its HELP and TYPE */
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

/* "max" gives 0, and so does cgroup v1's number for it. */
static void read_number(struct row *r, enum figure f, const char *controller, const char *path, const char *file,
                        struct buf *text)
{
    if (read_file(controller, path, file, text)) {
        const uint64_t n = strtoull(text->data, NULL, 10);
        set(r, f, n < UNLIMITED ? n : 0);
    }
}

static void read_pressure(struct row *r, const char *path)
{
    struct usage_entry e = {};
    stats_read_pressure(path, &e);
    for (int i = 0; i < USAGE_RESOURCES; i++)
        if (e.pressure[i].known) {
            set(r, (enum figure)(CPU_WAITING_US + 2 * i), e.pressure[i].some.total_us);
            set(r, (enum figure)(CPU_STALLED_US + 2 * i), e.pressure[i].full.total_us);
        }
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
    read_line(r, CPU_BURSTS, text, "nr_bursts", 1);
    read_line(r, CPU_BURST_NS, text, version == 2 ? "burst_usec" : "burst_time", version == 2 ? 1000 : 1);
}

/* The lines of memory.stat, in cgroup v1 and v2. */
static const struct {
    enum figure figure;
    const char *names[2];
} memory_lines[] = {
    {MEMORY_RSS, {"total_rss", "anon"}},
    {MEMORY_CACHE, {"total_cache", "file"}},
    {MEMORY_MAPPED, {"total_mapped_file", "file_mapped"}},
    {MEMORY_SWAP, {"total_swap", NULL}},
    {MEMORY_KERNEL, {NULL, "kernel"}},
    {MEMORY_ACTIVE_FILE, {"total_active_file", "active_file"}},
    {MEMORY_INACTIVE_FILE, {"total_inactive_file", "inactive_file"}},
    {MEMORY_DIRTY, {"total_dirty", "file_dirty"}},
    {MEMORY_WRITEBACK, {"total_writeback", "file_writeback"}},
    {PAGES_SCANNED, {NULL, "pgscan"}},
    {PAGES_RECLAIMED, {NULL, "pgsteal"}},
    {FILE_REFAULTS, {"total_workingset_refault_file", "workingset_refault_file"}},
    {ANON_REFAULTS, {"total_workingset_refault_anon", "workingset_refault_anon"}},
    {FAULTS, {"pgfault", "pgfault"}},
    {ALL_FAULTS, {"total_pgfault", "pgfault"}},
    {MAJOR_FAULTS, {"pgmajfault", "pgmajfault"}},
    {ALL_MAJOR_FAULTS, {"total_pgmajfault", "pgmajfault"}},
};

static void read_memory(struct row *r, const char *path, struct buf *text)
{
    const int version = host_cgroup_version();
    SCOPED(buf_release) struct buf charged = {0};
    uint64_t n;
    if (read_file("memory", path, version == 2 ? "memory.current" : "memory.usage_in_bytes", &charged))
        set(r, MEMORY_USAGE, strtoull(charged.data, NULL, 10));
    if (charged.size > 0 && read_file("memory", path, "memory.stat", text)) {
        if (usage_read_memory(version, buf_slice(&charged), buf_slice(text), &n))
            set(r, MEMORY_WORKING_SET, n);
        for (size_t i = 0; i < ARRAY_LEN(memory_lines); i++)
            if (memory_lines[i].names[version == 2] != NULL)
                read_line(r, memory_lines[i].figure, text, memory_lines[i].names[version == 2], 1);
    }
    if (version == 2)
        read_number(r, MEMORY_SWAP, "memory", path, "memory.swap.current", text);
    else
        read_number(r, MEMORY_KERNEL, "memory", path, "memory.kmem.usage_in_bytes", text);
}

static void read_peaks(struct row *r, const char *path, struct buf *text)
{
    const int version = host_cgroup_version();
    read_number(r, MEMORY_PEAK, "memory", path, version == 2 ? "memory.peak" : "memory.max_usage_in_bytes", text);
    read_number(r, SWAP_LIMIT, "memory", path, version == 2 ? "memory.swap.max" : "memory.memsw.limit_in_bytes", text);
    read_number(r, MEMORY_RESERVATION, "memory", path, version == 2 ? "memory.min" : "memory.soft_limit_in_bytes",
                text);

    if (read_file("memory", path, version == 2 ? "memory.events" : "memory.oom_control", text))
        read_line(r, OOM_KILLS, text, "oom_kill", 1);
    if (version != 2) {
        read_number(r, MEMORY_LIMIT_HITS, "memory", path, "memory.failcnt", text);
        return;
    }
    read_line(r, MEMORY_LIMIT_HITS, text, "max", 1);
    read_line(r, MEMORY_MAX_EVENTS, text, "max", 1);
    read_line(r, MEMORY_HIGH_EVENTS, text, "high", 1);
}

static void read_tasks(struct row *r, const char *path, struct buf *text)
{
    uint64_t count;
    read_number(r, THREADS, "pids", path, "pids.current", text);
    read_number(r, THREADS_MAX, "pids", path, "pids.max", text);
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
    SCOPED(buf_release) struct buf text = {0};
    const char *at =
        host_read_file(file, 0, 4096, &text, NULL) == 0 && text.size > 0 ? strstr(text.data, "DEVNAME=") : NULL;
    if (at != NULL)
        at += strlen("DEVNAME=");
    name = at == NULL ? mem_printf("%u:%u", io->major, io->minor)
                      : mem_printf("/dev/%.*s", (int)strcspn(at, "\n\"\\"), at);
    (void)map_put(&all->devices, slice_str(file), name);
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

        r = add_row(all, mem_printf("%s,major=\"%u\",minor=\"%u\"", r->labels, io[i].major, io[i].minor));
        set(r, DEVICE_READ_BYTES, io[i].read_bytes);
        set(r, DEVICE_WRITTEN_BYTES, io[i].written_bytes);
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

/* Only those with a mounted file system, so that no partition is counted again in its disk. */
static void add_disks(struct rows *all, const char *labels)
{
    static const enum figure columns[] = {FS_READS,       FS_READS_MERGED,  FS_SECTORS_READ,    FS_READ_MS,
                                          FS_WRITES,      FS_WRITES_MERGED, FS_SECTORS_WRITTEN, FS_WRITE_MS,
                                          FS_IN_PROGRESS, FS_BUSY_MS,       FS_WEIGHTED_MS};
    SCOPED(buf_release) struct buf disks = {}, mounts = {};
    if (host_read_file("/proc/diskstats", 0, TABLE_BYTES_MAX, &disks, NULL) < 0 ||
        host_read_file("/proc/self/mountinfo", 0, TABLE_BYTES_MAX, &mounts, NULL) < 0 || mounts.size == 0)
        return;

    for (struct slice rest = buf_slice(&disks); rest.size > 0;) {
        char *at;
        struct usage_io disk = {.major = (unsigned)strtoul(slice_cut(&rest, '\n').data, &at, 10)};
        disk.minor = (unsigned)strtoul(at, &at, 10);
        SCOPED_TEXT char *field = mem_printf(" %u:%u /", disk.major, disk.minor);
        if (strstr(mounts.data, field) == NULL || *at != ' ')
            continue;

        struct row *r = add_row(all, mem_printf("%s,device=\"%s\"", labels, device_name(all, &disk)));
        at += 1 + strcspn(at + 1, " "); /* its name */
        for (size_t i = 0; i < ARRAY_LEN(columns); i++)
            set(r, columns[i], strtoull(at, &at, 10));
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
    read_pressure(r, "");

    const char *labels = r->labels; /* the row may move */
    add_disks(all, labels);
    if (host_read_file("/proc/self/net/dev", 0, STATS_NETWORK_BYTES_MAX, text, NULL) == 0)
        add_interfaces(all, labels, buf_slice(text));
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
        read_pressure(r, path);
        set(r, LAST_SEEN_MS, (uint64_t)clock_wall_ms(&a->env->clock));
        const struct pod_resources limits = pod_container_limits(c);
        set(r, MEMORY_LIMIT, (uint64_t)MAX(limits.memory_limit_bytes, (int64_t)0));
        const int64_t request_milli = limits.cpu_request_milli < 0 ? limits.cpu_limit_milli : limits.cpu_request_milli;
        set(r, CPU_SHARES, (uint64_t)oci_cpu_shares(request_milli));
        set(r, CPU_PERIOD, PERIOD_US);
        if (limits.cpu_limit_milli > 0)
            set(r, CPU_QUOTA, (uint64_t)limits.cpu_limit_milli * PERIOD_US / 1000);
        set(r, START_MS, (uint64_t)pod_worker_started_ms(w, c->name));
        set(r, CREATED_MS, r->figures[START_MS]);
        set_filesystem(r, disk_stats_get(stats_disks(a->stats), p->uid, DISK_ROOTFS, c->name));
        r->cgroup = path;
        add_devices(all, r->labels, path, text);
        runs = true;
    }
    if (!runs)
        return;
    SCOPED_TEXT char *path = cgroup_path_of(agent_runtime_cgroup_root(a), p, NULL);
    struct row *r = add(all, p, path, "", "", "");
    read_cpu(r, path, text);
    read_memory(r, path, text);
    read_pressure(r, path);
    if (stats_read_network(a, p, text)) /* cAdvisor has these on the sandbox, so queries ask for an image or name */
        add_interfaces(all, add(all, p, path, "", p->uid, "pause")->labels, buf_slice(text));
}

static void print_family(struct rows *all, size_t f, struct buf *out)
{
    const char *name = families[f].name;
    const bool is_counter =
        f == MEMORY_LIMIT_HITS || (slice_has_suffix(slice_str(name), SLICE("_total")) && f != FS_INODES);
    const char *label = families[f].labels == NULL ? "" : families[f].labels;
    for (size_t i = 0; i < all->count; i++) {
        const struct row *r = &all->list[i];
        if (!r->known[f])
            continue;
        if (!slice_is(slice_str(all->described), name))
            buf_printf(out, "# HELP container_%s %s\n# TYPE container_%s %s\n", name, families[f].help, name,
                       is_counter ? "counter" : "gauge");
        all->described = name;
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
    struct http_exchange *x; /* NULL: the client has left while the helper ran */
    enum { SCRAPE_MEASURING, SCRAPE_COUNTING, SCRAPE_PRINTING } state;
    struct proc_run count;
    const char **argv;
    size_t printed; /* families */
    struct rows all;
    struct buf text, out;
};

static void scrape_free(struct scrape *s)
{
    if (s->state != SCRAPE_COUNTING) /* then the agent may be gone */
        pod_walk_stop(&s->walk);
    for (size_t i = 0; i < s->all.count; i++) {
        mem_free(s->all.list[i].labels);
        mem_free(s->all.list[i].cgroup);
    }
    mem_free(s->argv);
    buf_release(&s->count.output);
    buf_release(&s->count.errors);
    mem_free(s->all.list);
    MAP_RELEASE_WITH(&s->all.devices, mem_free);
    buf_release(&s->text);
    buf_release(&s->out);
    mem_free(s);
}

/* Counts the CPUs that are the first of their core or package. */
static unsigned count_first_cpus(unsigned cpu_count, const char *list, struct buf *text)
{
    unsigned count = 0;
    for (unsigned cpu = 0; cpu < cpu_count; cpu++) {
        SCOPED_TEXT char *path = mem_printf("/sys/devices/system/cpu/cpu%u/topology/%s", cpu, list);
        buf_reset(text);
        count +=
            host_read_file(path, 0, 4096, text, NULL) == 0 && text->size > 0 && strtoul(text->data, NULL, 10) == cpu;
    }
    return count;
}

static void print_machine(struct buf *out, const char *name, const char *help, uint64_t value)
{
    buf_printf(out, "# HELP machine_%s %s\n# TYPE machine_%s gauge\nmachine_%s %" PRIu64 "\n", name, help, name, name,
               value);
}

static void scrape_respond(struct scrape *s)
{
    const struct host_facts *node = &s->walk.agent->report_options.facts.host;
    const struct http_header type = {SLICE("Content-Type"), SLICE("text/plain; version=0.0.4; charset=utf-8")};
    print_machine(&s->out, "cpu_cores", "Number of logical CPU cores", node->cpu_count);
    print_machine(&s->out, "cpu_physical_cores", "Number of physical CPU cores",
                  count_first_cpus(node->cpu_count, "thread_siblings_list", &s->text));
    print_machine(&s->out, "cpu_sockets", "Number of CPU sockets",
                  count_first_cpus(node->cpu_count, "core_siblings_list", &s->text));
    print_machine(&s->out, "memory_bytes", "Amount of memory installed on the machine", node->memory_bytes);
    print_machine(&s->out, "swap_bytes", "Amount of swap space of the machine", node->swap_bytes);

    http_respond(s->x, 200, &type, 1, buf_slice(&s->out), NULL);
    scrape_free(s);
}

static void scrape_visit(struct pod_walk *walk, const struct pod_worker *w)
{
    struct scrape *s = container_of(walk, struct scrape, walk);
    if (s->state == SCRAPE_MEASURING) /* the second walk only prints */
        measure(&s->all, walk->agent, w, &s->text);
}

/* A container for which the helper has no line lacks these series. */
static void on_counted(struct proc_run *run, int, const struct proc_exit *)
{
    struct scrape *s = container_of(run, struct scrape, count);
    if (s->x == NULL) {
        scrape_free(s);
        return;
    }

    struct slice rest = buf_slice(&run->output);
    for (struct row *r = s->all.list; r < s->all.list + s->all.count; r++) {
        struct slice line = r->cgroup == NULL ? SLICE("") : slice_cut(&rest, '\n');
        for (int f = DESCRIPTORS; f <= DESCRIPTORS_MAX && line.size > 0 && rest.data != NULL; f++)
            set(r, (enum figure)f, strtoull(slice_cut(&line, ' ').data, NULL, 10));
    }
    s->state = SCRAPE_PRINTING;
    pod_walk_start(&s->walk);
}

static void descriptors_count(struct scrape *s)
{
    size_t count = 0;
    s->argv = mem_zalloc((s->all.count + 3) * sizeof *s->argv);
    s->argv[count++] = HOST_RUNNING_PROGRAM;
    s->argv[count++] = "descriptors";
    for (size_t i = 0; i < s->all.count; i++)
        if (s->all.list[i].cgroup != NULL)
            s->argv[count++] = s->all.list[i].cgroup;

    pod_walk_stop(&s->walk);
    s->state = SCRAPE_COUNTING;
    s->count = (struct proc_run){
        .argv = s->argv, .stdout_fd = -1, .stderr_fd = -1, .timeout_ms = COUNT_TIMEOUT_MS, .done = on_counted};
    proc_run(&s->walk.agent->env->proc, &s->count);
}

static void scrape_finish(struct pod_walk *walk)
{
    struct scrape *s = container_of(walk, struct scrape, walk);
    if (s->state == SCRAPE_MEASURING) {
        descriptors_count(s);
        return;
    }
    if (s->printed == FIGURES) {
        scrape_respond(s);
        return;
    }
    const struct share share = share_begin(walk->agent->env);
    do
        print_family(&s->all, s->printed++, &s->out);
    while (s->printed < FIGURES && !share_is_over(&share));
}

static void on_gone(struct http_exchange *x)
{
    struct scrape *s = x->data;
    if (s->state != SCRAPE_COUNTING) {
        scrape_free(s);
        return;
    }

    s->x = NULL;
    proc_run_kill(&s->walk.agent->env->proc, &s->count);
}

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

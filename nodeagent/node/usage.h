/* The CPU and memory usage of containers, pods and the node, in a kubelet's two formats: Prometheus text, and the
 * summary, which also has the current CPU rate. Pure. stats.c and the server call it. */
#ifndef NODEAGENT_NODE_USAGE_H
#define NODEAGENT_NODE_USAGE_H

#include "common/base.h"
#include "common/buf.h"
#include "common/mem.h"

#define USAGE_WINDOW_MS 15000 /* between samples of a cgroup; a rate spans one to two windows */

/* One sample of a cgroup. */
struct usage_reading {
    uint64_t at_ms;                /* monotonic */
    uint64_t cpu_ns, memory_bytes; /* the latter is the working set */
    uint64_t charged_bytes, rss_bytes, page_faults, major_page_faults;
    uint64_t limit_bytes; /* 0: none */
};

struct usage_swap {
    bool known, is_limited;
    uint64_t used_bytes, limit_bytes;
};
/* `used` is memory.swap.current, or memory.stat in version 1. `limit` is memory.swap.max or
 * memory.memsw.limit_in_bytes. */
struct usage_swap usage_read_swap(int cgroup_version, struct slice used, struct slice limit);
struct usage_swap usage_read_node_swap(struct slice meminfo);

/* These parse a cgroup's files, and return false if the value is missing. The working set is the charged memory
 * minus the inactive page cache. */
bool usage_read_cpu(int cgroup_version, struct slice text, uint64_t *ret_ns);
bool usage_line(struct slice text, const char *name, uint64_t *ret); /* "name 123" on a line of its own */
bool usage_read_memory(int cgroup_version, struct slice charged, struct slice stat, uint64_t *ret_bytes);
/* All memory figures of a cgroup. `limit` is the text of memory.max or memory.limit_in_bytes. */
bool usage_read_cgroup_memory(int cgroup_version, struct slice charged, struct slice stat, struct slice limit,
                              struct usage_reading *ret);
/* The same for the node, from /proc/meminfo and /proc/vmstat. Its working set is all memory that is not available. */
bool usage_read_node_memory(struct slice meminfo, struct slice vmstat, struct usage_reading *ret);
/* The CPU time and memory of one process without its children, from /proc/PID/stat and /proc/PID/status. */
bool usage_read_process(struct slice stat, struct slice status, struct usage_reading *ret);

struct usage_amounts {
    uint64_t total, free, used;
};

struct usage_filesystem {
    int64_t at_ms; /* wall */
    struct usage_amounts bytes, inodes;
};
bool usage_read_filesystem(struct slice line,
                           struct usage_filesystem *ret); /* parses `nodeagent measure --tree`; leaves `at_ms` */
void usage_print_filesystem(const struct usage_filesystem *u, struct buf *out); /* the members of a summary's FsStats */

struct usage_interface {
    struct slice name;
    uint64_t received[4], sent[4]; /* bytes, packets, errors, dropped */
};
bool usage_next_interface(struct slice *rest, struct usage_interface *ret);  /* parses /proc/PID/net/dev */
void usage_print_network(struct slice text, int64_t at_ms, struct buf *out); /* ,"network":{…} from that text */

struct usage_io {
    unsigned major, minor;
    uint64_t read_bytes, written_bytes, reads, writes;
};
/* The devices of io.stat; in version 1 of blkio.throttle.io_service_bytes (`text`) and io_serviced (`operations`). */
size_t usage_read_io(int cgroup_version, struct slice text, struct slice operations, struct usage_io *ret, size_t max);

/* The last two samples of one cgroup. Zeroed: no samples. */
struct usage_meter {
    struct usage_reading older, newer;
    bool seen;
};
/* Adds a sample. For a cgroup that is younger than two windows (`age_ms`), the first rate counts from its creation. */
void usage_meter_sample(struct usage_meter *m, const struct usage_reading *now, uint64_t age_ms);
/* The CPU usage since the older sample, in nanocores. *ret_window_ms is that interval, or 0 if there is no rate yet. */
uint64_t usage_meter_rate(const struct usage_meter *m, const struct usage_reading *now, uint64_t *ret_window_ms);

/* Pressure stall information of one resource: how long some or all tasks have waited for it. */
enum usage_resource { USAGE_CPU, USAGE_MEMORY, USAGE_IO, USAGE_RESOURCES };
struct usage_pressure {
    bool known;
    struct {
        uint64_t total_us;
        unsigned averages[3]; /* over 10, 60 and 300 seconds, in hundredths of a percent */
    } some, full;
};
struct usage_pressure usage_read_pressure(struct slice text); /* parses a file such as cpu.pressure */

struct usage_entry {
    const char *namespace, *pod, *uid; /* a report has copies; `pod` NULL: the node */
    const char *container;             /* NULL: the whole pod; without `pod`: a system container */
    int64_t at_ms, started_ms;         /* wall time; started_ms 0: not known */
    struct usage_reading reading;
    uint64_t nanocores, window_ms;
    struct usage_swap swap;
    struct usage_pressure pressure[USAGE_RESOURCES];
    char *more; /* further members of its summary, each after a comma; owned by the report; NULL: none */
};

/* The node first, then its system containers, then each pod before its containers. */
struct usage_report {
    const char *node;
    struct usage_entry *entries; /* owned */
    size_t count, capacity;
    struct arena names;  /* a pod may be removed while the report is built */
    bool wants_pressure; /* set by the caller: it costs three more files for each entry */
    bool failed;         /* the cgroup of a running container could not be read */
};
void usage_report_add(struct usage_report *r, const struct usage_entry *e);
void usage_report_release(struct usage_report *r);
void usage_print_metrics(const struct usage_report *r, struct buf *out); /* /metrics/resource */
void usage_print_summary(const struct usage_report *r, struct buf *out); /* /stats/summary */

#endif

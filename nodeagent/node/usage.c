/* Parses and prints resource usage; see usage.h. */
#include "common/base.h"
#include "nodeagent/node/usage.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/env/clock.h"
#include "common/encoding/json.h"
#include "common/mem.h"

#define NO_LIMIT_BYTES ((uint64_t)1 << 62) /* version 1 writes a number near 2^63 */
#define TICK_NS 10000000                   /* USER_HZ is 100 on all supported architectures */

/* --- files of cgroups --- */

static bool number_of(struct slice text, uint64_t *ret)
{
    char digits[24];
    char *end;
    size_t n = MIN(text.size, sizeof digits - 1);
    if (n == 0)
        return false;
    memcpy(digits, text.data, n);
    digits[n] = '\0';
    *ret = strtoull(digits, &end, 10);
    return end != digits;
}

/* "name 123" on a line of its own. */
bool usage_line(struct slice text, const char *name, uint64_t *ret)
{
    while (text.size > 0) {
        struct slice line = slice_cut(&text, '\n'), word = slice_cut(&line, ' ');
        if (slice_is(word, name))
            return number_of(line, ret);
    }
    return false;
}

bool usage_read_cpu(int cgroup_version, struct slice text, uint64_t *ret_ns)
{
    uint64_t n;
    bool found = cgroup_version == 2 ? usage_line(text, "usage_usec", &n) : number_of(text, &n);
    if (found)
        *ret_ns = cgroup_version == 2 ? n * 1000 : n;
    return found;
}

bool usage_read_memory(int cgroup_version, struct slice charged, struct slice stat, uint64_t *ret_bytes)
{
    uint64_t all, idle;
    if (!number_of(charged, &all) ||
        !usage_line(stat, cgroup_version == 2 ? "inactive_file" : "total_inactive_file", &idle))
        return false;
    *ret_bytes = all - MIN(all, idle);
    return true;
}

bool usage_read_cgroup_memory(int cgroup_version, struct slice charged, struct slice stat, struct slice limit,
                              struct usage_reading *ret)
{
    const bool is_v2 = cgroup_version == 2;
    if (!number_of(limit, &ret->limit_bytes) || ret->limit_bytes >= NO_LIMIT_BYTES)
        ret->limit_bytes = 0;
    (void)usage_line(stat, is_v2 ? "anon" : "total_rss", &ret->rss_bytes); /* what is missing stays 0 */
    (void)usage_line(stat, is_v2 ? "pgfault" : "total_pgfault", &ret->page_faults);
    (void)usage_line(stat, is_v2 ? "pgmajfault" : "total_pgmajfault", &ret->major_page_faults);
    return number_of(charged, &ret->charged_bytes) &&
           usage_read_memory(cgroup_version, charged, stat, &ret->memory_bytes);
}

struct usage_swap usage_read_swap(int cgroup_version, struct slice used, struct slice limit)
{
    struct usage_swap s = {0};
    s.known = cgroup_version == 2 ? number_of(used, &s.used_bytes) : usage_line(used, "total_swap", &s.used_bytes);
    s.is_limited = s.known && number_of(limit, &s.limit_bytes) && s.limit_bytes < NO_LIMIT_BYTES;
    return s;
}

/* --- files of /proc --- */

static struct slice next_word(struct slice *rest)
{
    *rest = slice_trim(*rest);
    return slice_cut(rest, ' ');
}

/* "Name:   123 kB" on a line of its own. */
static bool bytes_line(struct slice text, const char *name, uint64_t *ret_bytes)
{
    while (text.size > 0) {
        struct slice line = slice_cut(&text, '\n');
        if (slice_is(slice_cut(&line, ':'), name) && number_of(slice_trim(line), ret_bytes)) {
            *ret_bytes *= 1024;
            return true;
        }
    }
    return false;
}

bool usage_read_node_memory(struct slice meminfo, struct slice vmstat, struct usage_reading *ret)
{
    uint64_t unused, available;
    if (!bytes_line(meminfo, "MemTotal", &ret->limit_bytes) || !bytes_line(meminfo, "MemFree", &unused) ||
        !bytes_line(meminfo, "MemAvailable", &available))
        return false;
    ret->memory_bytes = ret->limit_bytes - MIN(ret->limit_bytes, available);
    ret->charged_bytes = MAX(ret->limit_bytes - MIN(ret->limit_bytes, unused), ret->memory_bytes);
    (void)bytes_line(meminfo, "AnonPages", &ret->rss_bytes); /* what is missing stays 0 */
    (void)usage_line(vmstat, "pgfault", &ret->page_faults);
    (void)usage_line(vmstat, "pgmajfault", &ret->major_page_faults);
    return true;
}

struct usage_swap usage_read_node_swap(struct slice meminfo)
{
    uint64_t total, unused;
    if (!bytes_line(meminfo, "SwapTotal", &total) || !bytes_line(meminfo, "SwapFree", &unused))
        return (struct usage_swap){0};
    return (struct usage_swap){
        .known = true, .is_limited = true, .used_bytes = total - MIN(total, unused), .limit_bytes = total};
}

/* The fields have the numbers of proc(5). The second one is the program's name, which may contain any character. */
bool usage_read_process(struct slice stat, struct slice status, struct usage_reading *ret)
{
    enum { FIRST = 3, MINOR_FAULTS = 10, MAJOR_FAULTS = 12, USER_TICKS = 14, SYSTEM_TICKS = 15 };
    uint64_t fields[SYSTEM_TICKS + 1] = {0};
    const char *name_end = stat.size == 0 ? NULL : memrchr(stat.data, ')', stat.size);
    if (name_end == NULL || !bytes_line(status, "VmRSS", &ret->memory_bytes) ||
        !bytes_line(status, "RssAnon", &ret->rss_bytes))
        return false;
    stat = slice_from(stat, (size_t)(name_end + 1 - stat.data));
    for (size_t i = FIRST; i < ARRAY_LEN(fields); i++)
        (void)number_of(next_word(&stat), &fields[i]); /* the state is a letter */
    ret->cpu_ns = (fields[USER_TICKS] + fields[SYSTEM_TICKS]) * TICK_NS;
    ret->charged_bytes = ret->memory_bytes;
    ret->page_faults = fields[MINOR_FAULTS] + fields[MAJOR_FAULTS];
    ret->major_page_faults = fields[MAJOR_FAULTS];
    return true;
}

/* "some avg10=0.12 avg60=0.00 avg300=0.00 total=345", and a line for "full" where the kernel has it. */
struct usage_pressure usage_read_pressure(struct slice text)
{
    struct usage_pressure p = {0};
    while (text.size > 0) {
        struct slice line = slice_cut(&text, '\n');
        __typeof__(p.some) *stall = slice_is(next_word(&line), "some") ? &p.some : &p.full;
        for (size_t i = 0; line.size > 0; i++) {
            struct slice value = next_word(&line);
            uint64_t whole = 0, hundredths = 0;
            const bool is_total = slice_is(slice_cut(&value, '='), "total");
            if (is_total)
                p.known = number_of(value, &stall->total_us);
            else if (i < ARRAY_LEN(stall->averages) && number_of(slice_cut(&value, '.'), &whole) &&
                     number_of(value, &hundredths))
                stall->averages[i] = (unsigned)(whole * 100 + hundredths);
        }
    }
    return p;
}

/* --- disks and networks --- */

bool usage_read_filesystem(struct slice line, struct usage_filesystem *ret)
{
    uint64_t *const places[] = {&ret->bytes.total,  &ret->bytes.free,  &ret->bytes.used,
                                &ret->inodes.total, &ret->inodes.free, &ret->inodes.used};
    for (size_t i = 0; i < ARRAY_LEN(places); i++)
        if (!number_of(next_word(&line), places[i]))
            return false;
    return true;
}

void usage_print_filesystem(const struct usage_filesystem *u, struct buf *out)
{
    char time[TIME_TEXT_MAX];
    time_format(u->at_ms * 1000, 0, time);
    buf_printf(out,
               "\"time\":\"%s\",\"availableBytes\":%" PRIu64 ",\"capacityBytes\":%" PRIu64 ",\"usedBytes\":%" PRIu64
               ",\"inodesFree\":%" PRIu64 ",\"inodes\":%" PRIu64 ",\"inodesUsed\":%" PRIu64,
               time, u->bytes.free, u->bytes.total, u->bytes.used, u->inodes.free, u->inodes.total, u->inodes.used);
}

/* "  eth0: BYTES PACKETS ERRORS DROPPED fifo frame compressed multicast BYTES PACKETS ERRORS DROPPED …" */
bool usage_next_interface(struct slice *rest, struct usage_interface *ret)
{
    while (rest->size > 0) {
        struct slice line = slice_cut(rest, '\n');
        uint64_t n[12];
        size_t count = 0;
        ret->name = slice_trim(slice_cut(&line, ':'));
        while (count < ARRAY_LEN(n) && number_of(next_word(&line), &n[count]))
            count++;
        if (count < ARRAY_LEN(n))
            continue;
        memcpy(ret->received, n, sizeof ret->received);
        memcpy(ret->sent, n + 8, sizeof ret->sent);
        return true;
    }
    return false;
}

static void print_interface(const struct usage_interface *i, struct buf *out)
{
    buf_append_str(out, "\"name\":");
    json_print_string(i->name, out);
    buf_printf(out, ",\"rxBytes\":%" PRIu64 ",\"rxErrors\":%" PRIu64 ",\"txBytes\":%" PRIu64 ",\"txErrors\":%" PRIu64,
               i->received[0], i->received[2], i->sent[0], i->sent[2]);
}

void usage_print_network(struct slice text, int64_t at_ms, struct buf *out)
{
    struct usage_interface i, usual = {.name = {0}};
    char time[TIME_TEXT_MAX];
    const char *comma = "";
    time_format(at_ms * 1000, 0, time);
    buf_printf(out, ",\"network\":{\"time\":\"%s\",\"interfaces\":[", time);
    while (usage_next_interface(&text, &i)) {
        if (slice_is(i.name, "lo") || slice_has_prefix(i.name, SLICE("veth")) || !json_utf8(i.name))
            continue;
        if (slice_is(i.name, "eth0"))
            usual = i;
        buf_printf(out, "%s{", comma);
        print_interface(&i, out);
        buf_append_char(out, '}');
        comma = ",";
    }
    buf_append_str(out, usual.name.size > 0 ? "]," : "]");
    if (usual.name.size > 0)
        print_interface(&usual, out);
    buf_append_char(out, '}');
}

/* Returns the entry of the device "MAJOR:MINOR", and adds it if necessary. NULL: the array is full, or the word is
 * not a device. */
static struct usage_io *device_of(struct slice word, struct usage_io *all, size_t *count, size_t max)
{
    uint64_t major, minor;
    if (!number_of(slice_cut(&word, ':'), &major) || !number_of(word, &minor))
        return NULL;
    for (size_t i = 0; i < *count; i++)
        if (all[i].major == major && all[i].minor == minor)
            return &all[i];
    if (*count == max)
        return NULL;
    all[*count] = (struct usage_io){.major = (unsigned)major, .minor = (unsigned)minor};
    return &all[(*count)++];
}

/* Version 2: "8:0 rbytes=1 wbytes=2 rios=3 wios=4 …". Version 1: "8:0 Read 1", and a line for Write. */
size_t usage_read_io(int cgroup_version, struct slice text, struct slice operations, struct usage_io *ret, size_t max)
{
    size_t count = 0;
    while (text.size > 0 || operations.size > 0) {
        const bool bytes = text.size > 0;
        struct slice line = slice_cut(bytes ? &text : &operations, '\n');
        struct usage_io *io = device_of(next_word(&line), ret, &count, max);
        while (io != NULL && line.size > 0) {
            struct slice value = next_word(&line);
            const struct slice key = slice_cut(&value, '=');
            uint64_t *place = slice_is(key, "rbytes") || (bytes && slice_is(key, "Read"))    ? &io->read_bytes
                              : slice_is(key, "wbytes") || (bytes && slice_is(key, "Write")) ? &io->written_bytes
                              : slice_is(key, "rios") || slice_is(key, "Read")               ? &io->reads
                              : slice_is(key, "wios") || slice_is(key, "Write")              ? &io->writes
                                                                                             : NULL;
            if (place != NULL)
                (void)number_of(cgroup_version == 2 ? value : next_word(&line), place); /* otherwise it stays 0 */
        }
    }
    return count;
}

/* --- rates --- */

void usage_meter_sample(struct usage_meter *m, const struct usage_reading *now, uint64_t age_ms)
{
    m->older = m->seen ? m->newer : *now;
    if (!m->seen && age_ms < 2 * (uint64_t)USAGE_WINDOW_MS)
        m->older = (struct usage_reading){.at_ms = now->at_ms - MIN(age_ms, now->at_ms)};
    m->newer = *now;
    m->seen = true;
}

uint64_t usage_meter_rate(const struct usage_meter *m, const struct usage_reading *now, uint64_t *ret_window_ms)
{
    *ret_window_ms = m->seen && now->at_ms > m->older.at_ms ? now->at_ms - m->older.at_ms : 0;
    if (*ret_window_ms == 0 || now->cpu_ns < m->older.cpu_ns)
        return 0;
    return (now->cpu_ns - m->older.cpu_ns) * 1000 / *ret_window_ms;
}

/* --- reports --- */

void usage_report_add(struct usage_report *r, const struct usage_entry *e)
{
    ARRAY_GROW(r->entries, r->count, r->capacity, 32);
    struct usage_entry *added = &r->entries[r->count++];
    *added = *e;
    const char **names[] = {&added->namespace, &added->pod, &added->uid, &added->container};
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (*names[i] != NULL)
            *names[i] = arena_strdup(&r->names, slice_str(*names[i]));
}

void usage_report_release(struct usage_report *r)
{
    for (size_t i = 0; i < r->count; i++)
        mem_free(r->entries[i].more);
    mem_free(r->entries);
    arena_clear(&r->names);
    *r = (struct usage_report){0};
}

enum subject { OF_NODE, OF_SYSTEM, OF_POD, OF_CONTAINER };
enum value { CPU, MEMORY, STARTED, SWAP, SWAP_LIMIT };

static const struct metric_row {
    const char *name, *type, *help;
    enum subject of;
    enum value value;
} rows[] = {
    {"container_cpu_usage_seconds_total", "counter", "CPU time that the container has used", OF_CONTAINER, CPU},
    {"container_memory_working_set_bytes", "gauge", "Working set of the container", OF_CONTAINER, MEMORY},
    {"container_start_time_seconds", "gauge", "Start time of the container since the Unix epoch", OF_CONTAINER,
     STARTED},
    {"container_swap_limit_bytes", "gauge", "Swap that the container may use", OF_CONTAINER, SWAP_LIMIT},
    {"container_swap_usage_bytes", "gauge", "Swap that the container uses", OF_CONTAINER, SWAP},
    {"node_cpu_usage_seconds_total", "counter", "CPU time that the node has used", OF_NODE, CPU},
    {"node_memory_working_set_bytes", "gauge", "Working set of the node", OF_NODE, MEMORY},
    {"node_swap_usage_bytes", "gauge", "Swap that the node uses", OF_NODE, SWAP},
    {"pod_cpu_usage_seconds_total", "counter", "CPU time that the pod has used", OF_POD, CPU},
    {"pod_memory_working_set_bytes", "gauge", "Working set of the pod", OF_POD, MEMORY},
    {"pod_swap_usage_bytes", "gauge", "Swap that the pod uses", OF_POD, SWAP},
};

static enum subject subject_of(const struct usage_entry *e)
{
    if (e->pod == NULL)
        return e->container == NULL ? OF_NODE : OF_SYSTEM;
    return e->container == NULL ? OF_POD : OF_CONTAINER;
}

/* Kubernetes names need no escaping. */
static void print_sample(const struct metric_row *row, const struct usage_entry *e, struct buf *out)
{
    if ((row->value == SWAP && !e->swap.known) || (row->value == SWAP_LIMIT && !e->swap.is_limited))
        return;

    buf_append_str(out, row->name);
    if (row->of == OF_CONTAINER)
        buf_printf(out, "{container=\"%s\",namespace=\"%s\",pod=\"%s\"}", e->container, e->namespace, e->pod);
    else if (row->of == OF_POD)
        buf_printf(out, "{namespace=\"%s\",pod=\"%s\"}", e->namespace, e->pod);
    if (row->value == CPU)
        buf_printf(out, " %" PRIu64 ".%06" PRIu64, e->reading.cpu_ns / 1000000000,
                   e->reading.cpu_ns % 1000000000 / 1000);
    else if (row->value == MEMORY)
        buf_printf(out, " %" PRIu64, e->reading.memory_bytes);
    else if (row->value == SWAP || row->value == SWAP_LIMIT)
        buf_printf(out, " %" PRIu64, row->value == SWAP ? e->swap.used_bytes : e->swap.limit_bytes);
    else
        buf_printf(out, " %" PRId64 ".%03" PRId64, e->started_ms / 1000, e->started_ms % 1000);
    buf_printf(out, " %" PRId64 "\n", e->at_ms);
}

void usage_print_metrics(const struct usage_report *r, struct buf *out)
{
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        buf_printf(out, "# HELP %s %s\n# TYPE %s %s\n", rows[i].name, rows[i].help, rows[i].name, rows[i].type);
        for (size_t n = 0; n < r->count; n++)
            if (subject_of(&r->entries[n]) == rows[i].of)
                print_sample(&rows[i], &r->entries[n], out);
    }

    static const char *const errors[] = {"resource_scrape_error", "scrape_error"};
    for (size_t i = 0; i < ARRAY_LEN(errors); i++)
        buf_printf(out, "# HELP %s 1 if a cgroup could not be read\n# TYPE %s gauge\n%s %d\n", errors[i], errors[i],
                   errors[i], r->failed);
}

static void print_pressure(const struct usage_pressure *p, struct buf *out)
{
    static const unsigned seconds[] = {10, 60, 300};
    for (int is_some = 0; p->known && is_some <= 1; is_some++) {
        const __typeof__(p->some) *stall = is_some ? &p->some : &p->full;
        buf_printf(out, "%s:{\"total\":%" PRIu64, is_some ? ",\"some\"" : ",\"psi\":{\"full\"", stall->total_us);
        for (size_t i = 0; i < ARRAY_LEN(seconds); i++)
            buf_printf(out, ",\"avg%u\":%u.%02u", seconds[i], stall->averages[i] / 100, stall->averages[i] % 100);
        buf_append_str(out, is_some ? "}}" : "}");
    }
}

static void print_swap(const struct usage_swap *s, const char *time, struct buf *out)
{
    if (!s->known)
        return;

    buf_printf(out, ",\"swap\":{\"time\":\"%s\",", time);
    if (s->is_limited)
        buf_printf(out, "\"swapAvailableBytes\":%" PRIu64 ",", s->limit_bytes - MIN(s->limit_bytes, s->used_bytes));
    buf_printf(out, "\"swapUsageBytes\":%" PRIu64 "}", s->used_bytes);
}

/* `windowMilliseconds`, the interval of usageNanoCores, is an extension: a kubelet does not report it. */
static void print_usage(const struct usage_entry *e, struct buf *out)
{
    char time[TIME_TEXT_MAX];
    time_format(e->started_ms * 1000, 0, time);
    if (e->started_ms > 0)
        buf_printf(out, "\"startTime\":\"%s\",", time);

    time_format(e->at_ms * 1000, 3, time);
    buf_printf(out, "\"cpu\":{\"time\":\"%s\",", time);
    if (e->window_ms > 0)
        buf_printf(out, "\"usageNanoCores\":%" PRIu64 ",\"windowMilliseconds\":%" PRIu64 ",", e->nanocores,
                   e->window_ms);
    const struct usage_reading *r = &e->reading;
    buf_printf(out, "\"usageCoreNanoSeconds\":%" PRIu64, r->cpu_ns);
    print_pressure(&e->pressure[USAGE_CPU], out);
    buf_printf(out, "},\"memory\":{\"time\":\"%s\",", time);
    if (r->limit_bytes > 0)
        buf_printf(out, "\"availableBytes\":%" PRIu64 ",", r->limit_bytes - MIN(r->limit_bytes, r->memory_bytes));
    buf_printf(out,
               "\"usageBytes\":%" PRIu64 ",\"workingSetBytes\":%" PRIu64 ",\"rssBytes\":%" PRIu64
               ",\"pageFaults\":%" PRIu64 ",\"majorPageFaults\":%" PRIu64,
               r->charged_bytes, r->memory_bytes, r->rss_bytes, r->page_faults, r->major_page_faults);
    print_pressure(&e->pressure[USAGE_MEMORY], out);
    if (e->pressure[USAGE_IO].known)
        buf_printf(out, "},\"io\":{\"time\":\"%s\"", time);
    print_pressure(&e->pressure[USAGE_IO], out);
    buf_append_char(out, '}');
    print_swap(&e->swap, time, out);
    buf_append_slice(out, slice_str(e->more));
}

static void print_entry(const struct usage_entry *e, struct buf *out)
{
    if (e->container == NULL) {
        buf_printf(out, "{\"podRef\":{\"name\":\"%s\",\"namespace\":\"%s\",\"uid\":\"%s\"},", e->pod, e->namespace,
                   e->uid);
        print_usage(e, out);
        buf_append_str(out, ",\"containers\":[");
        return;
    }
    buf_printf(out, "{\"name\":\"%s\",", e->container);
    print_usage(e, out);
    buf_append_char(out, '}');
}

static void print_system_containers(const struct usage_report *r, struct buf *out)
{
    size_t count = 0;
    for (size_t i = 0; i < r->count; i++)
        if (subject_of(&r->entries[i]) == OF_SYSTEM) {
            buf_append_str(out, count++ == 0 ? ",\"systemContainers\":[" : ",");
            print_entry(&r->entries[i], out);
        }
    buf_append_str(out, count > 0 ? "]" : "");
}

void usage_print_summary(const struct usage_report *r, struct buf *out)
{
    bool in_pod = false;
    buf_printf(out, "{\"node\":{\"nodeName\":\"%s\"", r->node);
    for (size_t i = 0; i < r->count; i++)
        if (subject_of(&r->entries[i]) == OF_NODE) {
            buf_append_char(out, ',');
            print_usage(&r->entries[i], out);
        }
    print_system_containers(r, out);
    buf_append_str(out, "},\"pods\":[");
    for (size_t i = 0; i < r->count; i++) {
        enum subject of = subject_of(&r->entries[i]);
        if (of == OF_NODE || of == OF_SYSTEM)
            continue;
        if (of == OF_POD && in_pod)
            buf_append_str(out, "]},");
        else if (of == OF_CONTAINER && subject_of(&r->entries[i - 1]) == OF_CONTAINER)
            buf_append_char(out, ',');
        in_pod = true;
        print_entry(&r->entries[i], out);
    }
    buf_append_str(out, in_pod ? "]}]}\n" : "]}\n");
}

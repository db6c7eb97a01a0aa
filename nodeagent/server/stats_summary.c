/* Prints the resource usage of the node and its pods; see stats_summary.h. */
#include "common/base.h"
#include "nodeagent/server/stats_summary.h"

#include <inttypes.h>

#include "common/mem.h"
#include "nodeagent/node/agent.h"
#include "nodeagent/node/agent_runtime.h"
#include "nodeagent/node/disk_stats.h"
#include "nodeagent/host/host.h"
#include "nodeagent/node/pod_walk.h"

struct request {
    struct pod_walk walk;
    struct http_exchange *x;
    enum stats_summary_form form;
    struct usage_report report;
    struct buf text; /* contents of the file that was read last */
};

/* --- disks and networks --- */

static void print_filesystem(const char *name, struct usage_filesystem u, struct buf *out)
{
    if (u.at_ms == 0)
        return;
    buf_printf(out, ",\"%s\":{", name);
    usage_print_filesystem(&u, out);
    buf_append_char(out, '}');
}

static struct usage_filesystem filesystem_of(const struct host_usage *u, int64_t at_ms)
{
    return (struct usage_filesystem){
        at_ms,
        {u->disk_total_bytes, u->disk_free_bytes, u->disk_total_bytes - u->disk_free_bytes},
        {u->inodes_total, u->inodes_free, u->inodes_total - u->inodes_free}};
}

/* As under a kubelet, the used bytes are the sum of the images' sizes. */
static void print_runtime(struct nodeagent *a, int64_t at_ms, struct buf *out)
{
    struct host_usage u;
    const char *directory = agent_runtime_image_directory(a);
    if (directory == NULL || host_usage(directory, &u, NULL) != 0)
        return;
    struct usage_filesystem fs = filesystem_of(&u, at_ms);
    struct json_doc *d = json_doc_new();
    fs.bytes.used = 0;
    for (struct json_iterator at = json_iterate(agent_runtime_images(a, d, SIZE_MAX)); json_next(&at);)
        fs.bytes.used += (uint64_t)MAX(json_int_at(at.value, "sizeBytes", 0), (int64_t)0);
    json_doc_free(d);
    buf_append_str(out, ",\"runtime\":{\"imageFs\":{");
    usage_print_filesystem(&fs, out);
    buf_append_str(out, "},\"containerFs\":{");
    usage_print_filesystem(&fs, out);
    buf_append_str(out, "}}");
}

static void print_node(struct nodeagent *a, const struct usage_entry *e, struct buf *text, struct buf *out)
{
    struct host_usage u;
    char time[TIME_TEXT_MAX];
    buf_reset(text);
    if (host_read_file("/proc/self/net/dev", 0, STATS_NETWORK_BYTES_MAX, text, NULL) == 0)
        usage_print_network(buf_slice(text), e->at_ms, out);
    print_runtime(a, e->at_ms, out);
    if (host_usage(a->root, &u, NULL) != 0)
        return;
    print_filesystem("fs", filesystem_of(&u, e->at_ms), out);
    time_format(e->at_ms * 1000, 0, time);
    if (u.pids_total > 0)
        buf_printf(out, ",\"rlimit\":{\"time\":\"%s\",\"maxpid\":%" PRIu64 ",\"curproc\":%" PRIu64 "}", time,
                   u.pids_total, u.pids_total - u.pids_free);
}

/* The parts of a pod's ephemeral storage are all on the filesystem of the agent's directory. */
static void add_ephemeral(struct usage_filesystem *sum, struct usage_filesystem part)
{
    const struct usage_filesystem before = *sum;
    if (part.at_ms == 0)
        return;
    *sum = part;
    sum->bytes.used += before.bytes.used;
    sum->inodes.used += before.inodes.used;
}

static void print_pod(const struct nodeagent *a, const struct pod *p, int64_t at_ms, struct buf *text, struct buf *out)
{
    const struct disk_stats *disks = stats_disks(a->stats);
    struct usage_filesystem ephemeral = {0};
    size_t count = 0;
    if (stats_read_network(a, p, text))
        usage_print_network(buf_slice(text), at_ms, out);
    for (size_t i = 0; i < p->volume_count; i++) {
        const struct pod_volume *v = &p->volumes[i];
        const struct usage_filesystem u = disk_stats_get(disks, p->uid, DISK_VOLUME, v->name);
        if (u.at_ms == 0)
            continue;
        buf_printf(out, "%s{\"name\":\"%s\",", count++ == 0 ? ",\"volume\":[" : ",", v->name);
        if (v->kind == POD_VOLUME_CLAIM)
            buf_printf(out, "\"pvcRef\":{\"name\":\"%s\",\"namespace\":\"%s\"},", v->claim, p->namespace);
        else
            add_ephemeral(&ephemeral, u);
        usage_print_filesystem(&u, out);
        buf_append_char(out, '}');
    }
    buf_append_str(out, count > 0 ? "]" : "");
    for (size_t i = 0; i < p->container_count; i++) {
        add_ephemeral(&ephemeral, disk_stats_get(disks, p->uid, DISK_ROOTFS, p->containers[i].name));
        add_ephemeral(&ephemeral, disk_stats_get(disks, p->uid, DISK_LOGS, p->containers[i].name));
    }
    print_filesystem("ephemeral-storage", ephemeral, out);
}

static void print_processes(const struct nodeagent *a, const struct pod_worker *w, struct buf *text, struct buf *out)
{
    const struct pod *p = pod_worker_pod(w);
    uint64_t sum = 0;
    for (size_t i = 0; i < p->container_count; i++) {
        if (!pod_worker_runs(w, p->containers[i].name))
            continue;
        SCOPED_TEXT char *cgroup = agent_runtime_cgroup(a, w, p->containers[i].name);
        uint64_t count;
        if (stats_count_processes(cgroup, text, &count))
            sum += count;
    }
    buf_printf(out, ",\"process_stats\":{\"process_count\":%" PRIu64 "}", sum);
}

/* Adds details to the report's entries from `first` on, which belong to `w`, or to the node if `w` is NULL. */
static void details_add(struct request *r, const struct pod_worker *w, size_t first)
{
    struct nodeagent *a = r->walk.agent;
    const struct disk_stats *disks = stats_disks(a->stats);
    for (size_t i = first; r->form == STATS_WHOLE_SUMMARY && i < r->report.count; i++) {
        struct usage_entry *e = &r->report.entries[i];
        struct buf more = {0};
        if (w == NULL) {
            print_node(a, e, &r->text, &more);
        } else if (e->container == NULL) {
            print_pod(a, pod_worker_pod(w), e->at_ms, &r->text, &more);
            print_processes(a, w, &r->text, &more);
        } else {
            print_filesystem("rootfs", disk_stats_get(disks, e->uid, DISK_ROOTFS, e->container), &more);
            print_filesystem("logs", disk_stats_get(disks, e->uid, DISK_LOGS, e->container), &more);
        }
        e->more = more.data;
    }
}

/* --- one request --- */

static void request_free(struct request *r)
{
    pod_walk_stop(&r->walk);
    usage_report_release(&r->report);
    buf_release(&r->text);
    mem_free(r);
}

static void visit(struct pod_walk *walk, const struct pod_worker *w)
{
    struct request *r = container_of(walk, struct request, walk);
    const size_t first = r->report.count;
    stats_measure_pod(walk->agent->stats, w, &r->report);
    details_add(r, w, first);
}

static void respond(struct pod_walk *walk)
{
    struct request *r = container_of(walk, struct request, walk);
    const bool is_text = r->form == STATS_RESOURCE_METRICS;
    const struct http_header type = {
        SLICE("Content-Type"), slice_str(is_text ? "text/plain; version=0.0.4; charset=utf-8" : "application/json")};
    SCOPED(buf_release) struct buf out = {0};
    (is_text ? usage_print_metrics : usage_print_summary)(&r->report, &out);
    http_respond(r->x, 200, &type, 1, buf_slice(&out), NULL);
    request_free(r);
}

static void on_gone(struct http_exchange *x) { request_free(x->data); }

void stats_summary_serve(struct nodeagent *a, struct http_exchange *x, enum stats_summary_form form)
{
    struct request *r = NEW(struct request);
    *r = (struct request){.walk = {.agent = a, .visit = visit, .finish = respond},
                          .x = x,
                          .form = form,
                          .report = {.node = a->name, .wants_pressure = form == STATS_WHOLE_SUMMARY}};
    x->data = r;
    x->gone = on_gone;
    if (form == STATS_WHOLE_SUMMARY)
        disk_stats_refresh(stats_disks(a->stats));
    stats_measure_node(a->stats, &r->report);
    details_add(r, NULL, 0);
    if (form != STATS_RESOURCE_METRICS)
        stats_measure_system(a->stats, &r->report);
    pod_walk_start(&r->walk);
}

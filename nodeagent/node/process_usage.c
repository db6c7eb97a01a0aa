/* Reads and sums the usage of processes; see process_usage.h. */
#include "common/base.h"
#include "nodeagent/node/process_usage.h"

#include "nodeagent/host/host.h"
#include "nodeagent/node/agent_runtime.h"

#define PROC_BYTES_MAX 16384

struct sum {
    struct process_counters *counters;
    struct map now;
    uint64_t private_bytes, shared_bytes;
};

static bool process_read(const char *name, struct usage_reading *ret)
{
    SCOPED(buf_release) struct buf stat = {0}, status = {0};
    SCOPED_TEXT char *stat_path = mem_printf("/proc/%s/stat", name), *status_path = mem_printf("/proc/%s/status", name);
    return host_read_file(stat_path, 0, PROC_BYTES_MAX, &stat, NULL) == 0 &&
           host_read_file(status_path, 0, PROC_BYTES_MAX, &status, NULL) == 0 &&
           usage_read_process(buf_slice(&stat), buf_slice(&status), ret);
}

bool process_usage_of_agent(struct usage_reading *ret) { return process_read("self", ret); }

/* A smaller value is that of a new process with the same ID. */
static uint64_t growth(uint64_t before, uint64_t now) { return now < before ? now : now - before; }

/* All shims map the same program and libraries, so those pages count once. */
static void process_add(void *arg, int pid)
{
    struct sum *s = arg;
    char room[DECIMAL_TEXT_SIZE];
    const struct slice key = decimal_text(pid, room);
    const struct usage_reading *known = map_get(&s->counters->last, key);
    const struct usage_reading before = known == NULL ? (struct usage_reading){0} : *known;
    struct usage_reading now = {0}, *total = &s->counters->total;
    if (!process_read(key.data, &now))
        return;
    total->cpu_ns += growth(before.cpu_ns, now.cpu_ns);
    total->page_faults += growth(before.page_faults, now.page_faults);
    total->major_page_faults += growth(before.major_page_faults, now.major_page_faults);
    s->private_bytes += now.rss_bytes;
    s->shared_bytes = MAX(s->shared_bytes, now.memory_bytes - MIN(now.memory_bytes, now.rss_bytes));
    mem_free(map_put(&s->now, key, mem_dup(&now, sizeof now)));
}

bool process_usage_of_runtime(struct process_counters *c, const struct nodeagent *a, struct usage_reading *ret)
{
    struct sum s = {.counters = c};
    agent_runtime_processes(a, process_add, &s);
    if (s.now.size == 0 && a->cri != NULL) /* the built-in runtime has no process while there is no pod */
        return false;
    process_counters_release(c);
    c->last = s.now;
    *ret = c->total;
    ret->rss_bytes = s.private_bytes;
    ret->charged_bytes = ret->memory_bytes = s.private_bytes + s.shared_bytes;
    return true;
}

void process_counters_release(struct process_counters *c) { MAP_RELEASE_WITH(&c->last, mem_free); }

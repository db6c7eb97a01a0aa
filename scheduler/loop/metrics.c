/* The scheduler's metrics; see metrics.h. */
#include "common/base.h"

#include "common/mem.h"
#include "scheduler/cycle/plugins/plugins.h"
#include "scheduler/loop/metrics.h"

#include <inttypes.h>
#include <stdio.h>

struct pending_pod {
    uint64_t since_ns, begun_ns; /* when it was first queued; when the last attempt began */
    unsigned attempts;
    uint32_t refused_by; /* a set of plugins, by their places; 0: not refused */
    bool gated;
};

/* Bucket limits that double, from `first` on. */
struct buckets {
    double first;
    size_t count;
};
static const struct buckets of_attempt = {0.001, 15}, of_pod = {0.01, 20}, of_attempts = {1, 5}, of_victims = {1, 7};

static void observe(struct histogram *h, const struct buckets *b, double value)
{
    double limit = b->first;
    for (size_t i = 0; i < b->count; i++, limit *= 2)
        h->up_to[i] += value <= limit;
    h->count++;
    h->sum += value;
}

static double seconds(uint64_t from_ns, uint64_t to_ns)
{
    return to_ns > from_ns ? (double)(to_ns - from_ns) / 1e9 : 0;
}

void scheduler_metrics_release(struct scheduler_metrics *m) { MAP_RELEASE_WITH(&m->pods, mem_free); }

static struct pending_pod *pending(struct scheduler_metrics *m, struct slice pod)
{
    struct pending_pod *p = map_get(&m->pods, pod);
    if (p == NULL) {
        p = NEW(struct pending_pod);
        (void)map_put(&m->pods, pod, p); /* it was not there */
    }
    return p;
}

void scheduler_metrics_queued(struct scheduler_metrics *m, struct slice pod, uint64_t now_ns)
{
    struct pending_pod *p = pending(m, pod);
    m->incoming[p->since_ns == 0 ? INCOMING_ADD : INCOMING_UPDATE]++;
    p->since_ns = p->since_ns == 0 || p->gated ? now_ns : p->since_ns; /* the time behind a gate does not count */
    p->gated = false;
}

void scheduler_metrics_gated(struct scheduler_metrics *m, struct slice pod, uint32_t plugins)
{
    struct pending_pod *p = pending(m, pod);
    p->gated = true;
    p->refused_by = plugins;
}

void scheduler_metrics_forget(struct scheduler_metrics *m, struct slice pod) { mem_free(map_remove(&m->pods, pod)); }

void scheduler_metrics_decided(struct scheduler_metrics *m, struct slice pod, const struct decision *d,
                               uint64_t begun_ns, uint64_t now_ns)
{
    struct pending_pod *p = pending(m, pod);
    p->attempts++;
    p->since_ns = p->gated ? begun_ns : p->since_ns;
    p->gated = false;
    p->begun_ns = begun_ns;
    p->refused_by = d->refused_by;
    observe(&m->algorithm_ns, &of_attempt, seconds(begun_ns, now_ns));
    m->preemptions += d->node == NULL && d->nodes > 0;
    if (d->nominated != NULL && !d->awaits)
        observe(&m->victims, &of_victims, (double)d->victim_count);
}

void scheduler_metrics_ended(struct scheduler_metrics *m, struct slice pod, enum attempt_result result, uint64_t now_ns)
{
    const struct pending_pod *p = map_get(&m->pods, pod);
    if (p == NULL || p->attempts == 0)
        return; /* it was deleted meanwhile, and a new pod may have its name */
    observe(&m->attempts_ns[result], &of_attempt, seconds(p->begun_ns, now_ns));
    if (result != ATTEMPT_SCHEDULED) {
        m->incoming[result == ATTEMPT_ERROR ? INCOMING_BACKOFF : INCOMING_UNSCHEDULABLE]++;
        return;
    }
    observe(&m->pod_attempts, &of_attempts, p->attempts);
    observe(&m->pod_ns[MIN(p->attempts, (unsigned)ATTEMPTS_LABEL_MAX) - 1], &of_pod, seconds(p->since_ns, now_ns));
    scheduler_metrics_forget(m, pod);
}

/* --- as text --- */

static void print_type(const char *name, const char *type, struct buf *out)
{
    buf_printf(out, "# TYPE scheduler_%s %s\n", name, type);
}

/* `labels`: "profile=\"x\"," or "". */
static void print_histogram(const char *name, const char *labels, const struct histogram *h, const struct buckets *b,
                            struct buf *out)
{
    SCOPED_TEXT char *alone =
        labels[0] == '\0' ? mem_strdup("") : mem_printf("{%.*s}", (int)strlen(labels) - 1, labels);
    double limit = b->first;
    for (size_t i = 0; i < b->count; i++, limit *= 2)
        buf_printf(out, "scheduler_%s_bucket{%sle=\"%.7g\"} %" PRIu64 "\n", name, labels, limit, h->up_to[i]);
    buf_printf(out, "scheduler_%s_bucket{%sle=\"+Inf\"} %" PRIu64 "\n", name, labels, h->count);
    buf_printf(out, "scheduler_%s_sum%s %g\n", name, alone, h->sum);
    buf_printf(out, "scheduler_%s_count%s %" PRIu64 "\n", name, alone, h->count);
}

static void print_attempts(const struct scheduler_metrics *m, const char *profile, struct buf *out)
{
    static const char *const results[ATTEMPT_RESULTS] = {"scheduled", "unschedulable", "error"};
    print_type("schedule_attempts_total", "counter", out);
    for (size_t i = 0; i < ATTEMPT_RESULTS; i++)
        buf_printf(out, "scheduler_schedule_attempts_total{profile=\"%s\",result=\"%s\"} %" PRIu64 "\n", profile,
                   results[i], m->attempts_ns[i].count);
    print_type("scheduling_attempt_duration_seconds", "histogram", out);
    for (size_t i = 0; i < ATTEMPT_RESULTS; i++) {
        SCOPED_TEXT char *labels = mem_printf("profile=\"%s\",result=\"%s\",", profile, results[i]);
        print_histogram("scheduling_attempt_duration_seconds", labels, &m->attempts_ns[i], &of_attempt, out);
    }
    print_type("scheduling_algorithm_duration_seconds", "histogram", out);
    print_histogram("scheduling_algorithm_duration_seconds", "", &m->algorithm_ns, &of_attempt, out);
}

static void print_pods(const struct scheduler_metrics *m, struct buf *out)
{
    print_type("pod_scheduling_attempts", "histogram", out);
    print_histogram("pod_scheduling_attempts", "", &m->pod_attempts, &of_attempts, out);
    print_type("pod_scheduling_sli_duration_seconds", "histogram", out);
    for (size_t i = 0; i < ATTEMPTS_LABEL_MAX; i++) {
        char labels[32];
        (void)snprintf(labels, sizeof labels, "attempts=\"%zu%s\",", i + 1, i + 1 == ATTEMPTS_LABEL_MAX ? "+" : "");
        if (m->pod_ns[i].count > 0)
            print_histogram("pod_scheduling_sli_duration_seconds", labels, &m->pod_ns[i], &of_pod, out);
    }
}

static void print_waiting(const struct scheduler_metrics *m, const char *profile, const struct waiting_pods *waiting,
                          struct buf *out)
{
    size_t refused[PLUGINS_MAX] = {0}, gated = 0, by_gates = 0;
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&m->pods, &at)) != NULL;) {
        const struct pending_pod *p = e->value;
        gated += p->gated;
        by_gates += p->gated && p->refused_by == 0;
        for (size_t i = 0; i < PLUGINS_MAX; i++)
            refused[i] += p->refused_by >> i & 1;
    }
    print_type("pending_pods", "gauge", out);
    buf_printf(out,
               "scheduler_pending_pods{queue=\"active\"} %zu\n"
               "scheduler_pending_pods{queue=\"backoff\"} %zu\n"
               "scheduler_pending_pods{queue=\"gated\"} %zu\n"
               "scheduler_pending_pods{queue=\"unschedulable\"} %zu\n",
               waiting->active, waiting->backoff, gated, waiting->unschedulable);
    print_type("unschedulable_pods", "gauge", out);
    for (size_t i = 0; scheduler_plugins()[i] != NULL; i++) {
        const struct plugin *p = scheduler_plugins()[i];
        if (p->fits != NULL || p->filter != NULL)
            buf_printf(out, "scheduler_unschedulable_pods{plugin=\"%s\",profile=\"%s\"} %zu\n", p->name, profile,
                       refused[i]);
    }
    buf_printf(out, "scheduler_unschedulable_pods{plugin=\"SchedulingGates\",profile=\"%s\"} %zu\n", profile, by_gates);
}

void scheduler_metrics_print(const struct scheduler_metrics *m, const char *profile, const struct waiting_pods *waiting,
                             struct buf *out)
{
    static const struct {
        const char *event, *queue;
    } incoming[INCOMINGS] = {
        [INCOMING_ADD] = {"UnschedulablePodAdd", "active"},
        [INCOMING_UPDATE] = {"UnschedulablePodUpdate", "active"},
        [INCOMING_UNSCHEDULABLE] = {"ScheduleAttemptFailure", "unschedulable"},
        [INCOMING_BACKOFF] = {"ScheduleAttemptFailure", "backoff"},
        [INCOMING_CHANGE] = {"ClusterChange", "active"},
        [INCOMING_TIMEOUT] = {"UnschedulableTimeout", "active"},
    };
    print_waiting(m, profile, waiting, out);
    print_attempts(m, profile, out);
    print_pods(m, out);
    print_type("preemption_attempts_total", "counter", out);
    buf_printf(out, "scheduler_preemption_attempts_total %" PRIu64 "\n", m->preemptions);
    print_type("preemption_victims", "histogram", out);
    print_histogram("preemption_victims", "", &m->victims, &of_victims, out);
    print_type("queue_incoming_pods_total", "counter", out);
    for (size_t i = 0; i < INCOMINGS; i++)
        buf_printf(out, "scheduler_queue_incoming_pods_total{event=\"%s\",queue=\"%s\"} %" PRIu64 "\n",
                   incoming[i].event, incoming[i].queue, m->incoming[i]);
}

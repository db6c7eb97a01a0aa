/* Metrics of work queues; see workqueue_metrics.h. */
#include "common/base.h"

#include "common/kube/client/workqueue_metrics.h"

#include <inttypes.h>

void durations_add(struct durations *d, uint64_t ns)
{
    uint64_t limit = 10;
    for (size_t i = 0; i < DURATION_BUCKETS; i++, limit *= 10)
        d->up_to[i] += ns <= limit;
    d->count++;
    d->sum_ns += ns;
}

static void print_durations(const char *metric, const char *queue, const struct durations *d, struct buf *out)
{
    static const char *const limits[DURATION_BUCKETS] = {"1e-08", "1e-07", "1e-06", "1e-05", "0.0001",
                                                         "0.001", "0.01",  "0.1",   "1",     "10"};
    for (size_t i = 0; i < DURATION_BUCKETS; i++)
        buf_printf(out, "%s_bucket{name=\"%s\",le=\"%s\"} %" PRIu64 "\n", metric, queue, limits[i], d->up_to[i]);
    buf_printf(out, "%s_bucket{name=\"%s\",le=\"+Inf\"} %" PRIu64 "\n", metric, queue, d->count);
    buf_printf(out, "%s_sum{name=\"%s\"} %g\n", metric, queue, (double)d->sum_ns / 1e9);
    buf_printf(out, "%s_count{name=\"%s\"} %" PRIu64 "\n", metric, queue, d->count);
}

void workqueue_metrics(const struct named_queue *queues, size_t count, uint64_t now_ns, struct buf *out)
{
    buf_append_str(out, "# TYPE workqueue_depth gauge\n");
    for (size_t i = 0; i < count; i++)
        buf_printf(out, "workqueue_depth{name=\"%s\"} %zu\n", queues[i].name, queues[i].stats->depth);
    buf_append_str(out, "# TYPE workqueue_adds_total counter\n");
    for (size_t i = 0; i < count; i++)
        buf_printf(out, "workqueue_adds_total{name=\"%s\"} %" PRIu64 "\n", queues[i].name, queues[i].stats->adds);
    buf_append_str(out, "# TYPE workqueue_retries_total counter\n");
    for (size_t i = 0; i < count; i++)
        buf_printf(out, "workqueue_retries_total{name=\"%s\"} %" PRIu64 "\n", queues[i].name, queues[i].stats->retries);
    buf_append_str(out, "# TYPE workqueue_unfinished_work_seconds gauge\n");
    for (size_t i = 0; i < count; i++) {
        const struct workqueue_stats *s = queues[i].stats;
        buf_printf(out, "workqueue_unfinished_work_seconds{name=\"%s\"} %g\n", queues[i].name,
                   (double)(s->active * now_ns - s->active_since_ns) / 1e9);
    }
    buf_append_str(out, "# TYPE workqueue_queue_duration_seconds histogram\n");
    for (size_t i = 0; i < count; i++)
        print_durations("workqueue_queue_duration_seconds", queues[i].name, &queues[i].stats->queued, out);
    buf_append_str(out, "# TYPE workqueue_work_duration_seconds histogram\n");
    for (size_t i = 0; i < count; i++)
        print_durations("workqueue_work_duration_seconds", queues[i].name, &queues[i].stats->worked, out);
}

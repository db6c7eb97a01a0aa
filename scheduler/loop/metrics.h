/* What the scheduler counts and measures, under the names, labels and buckets of kube-scheduler 1.32. */
#ifndef SCHEDULER_LOOP_METRICS_H
#define SCHEDULER_LOOP_METRICS_H

#include "common/base.h"
#include "common/buf.h"
#include "common/map.h"
#include "scheduler/cycle/framework.h"

#define HISTOGRAM_BUCKETS_MAX 20
#define ATTEMPTS_TOLD 15 /* pods that took so many or more are measured together */

struct histogram {
    uint64_t up_to[HISTOGRAM_BUCKETS_MAX], count;
    double sum;
};

enum attempt_result { ATTEMPT_SCHEDULED, ATTEMPT_UNSCHEDULABLE, ATTEMPT_ERROR, ATTEMPT_RESULTS };
/* Why pods come into a queue, and into which. */
enum incoming {
    INCOMING_ADD,
    INCOMING_UPDATE,
    INCOMING_UNSCHEDULABLE,
    INCOMING_BACKOFF,
    INCOMING_CHANGE,
    INCOMING_TIMEOUT,
    INCOMINGS
};

/* Zero-initialised is empty. */
struct scheduler_metrics {
    struct map pods; /* key → struct pending_pod *, of those without a node */
    struct histogram attempts_ns[ATTEMPT_RESULTS], algorithm_ns, pod_ns[ATTEMPTS_TOLD], pod_attempts, victims;
    uint64_t preemptions, incoming[INCOMINGS];
};

void scheduler_metrics_release(struct scheduler_metrics *m);
void scheduler_metrics_queued(struct scheduler_metrics *m, struct slice pod, uint64_t now_ns);
void scheduler_metrics_gated(struct scheduler_metrics *m, struct slice pod);
/* The pod is gone, or not ours. One that has just got a node is told of by scheduler_metrics_ended. */
void scheduler_metrics_forget(struct scheduler_metrics *m, struct slice pod);
/* A cycle for the pod came to `d`. */
void scheduler_metrics_decided(struct scheduler_metrics *m, struct slice pod, const struct decision *d,
                               uint64_t begun_ns, uint64_t now_ns);
/* The attempt that the last cycle began is over. */
void scheduler_metrics_ended(struct scheduler_metrics *m, struct slice pod, enum attempt_result result,
                             uint64_t now_ns);

struct waiting_pods {
    size_t active, backoff, unschedulable;
};
void scheduler_metrics_print(const struct scheduler_metrics *m, const char *profile, const struct waiting_pods *waiting,
                             struct buf *out);

#endif

/* The scheduler's metrics, with the names, labels and buckets of kube-scheduler 1.32. session.c records them. */
#ifndef SCHEDULER_LOOP_METRICS_H
#define SCHEDULER_LOOP_METRICS_H

#include "common/base.h"
#include "common/buf.h"
#include "common/map.h"
#include "scheduler/cycle/framework.h"

#define HISTOGRAM_BUCKETS_MAX 20
#define ATTEMPTS_LABEL_MAX 15 /* pods with this many attempts or more share a label */

struct histogram {
    uint64_t up_to[HISTOGRAM_BUCKETS_MAX], count;
    double sum;
};

enum attempt_result { ATTEMPT_SCHEDULED, ATTEMPT_UNSCHEDULABLE, ATTEMPT_ERROR, ATTEMPT_RESULTS };
/* The event that adds a pod to a queue, and that queue. */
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
    struct map pods; /* key → struct pending_pod * */
    struct histogram attempts_ns[ATTEMPT_RESULTS], algorithm_ns, pod_ns[ATTEMPTS_LABEL_MAX], pod_attempts, victims;
    uint64_t preemptions, incoming[INCOMINGS];
};

void scheduler_metrics_release(struct scheduler_metrics *m);
void scheduler_metrics_queued(struct scheduler_metrics *m, struct slice pod, uint64_t now_ns);
void scheduler_metrics_gated(struct scheduler_metrics *m, struct slice pod,
                             uint32_t plugins); /* 0: by scheduling gates */
/* The pod is deleted or belongs to another scheduler. For a pod that was just bound, call scheduler_metrics_ended. */
void scheduler_metrics_forget(struct scheduler_metrics *m, struct slice pod);
/* Records the decision of a cycle. */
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

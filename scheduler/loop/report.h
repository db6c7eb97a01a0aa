/* Reports on pods through events and the condition PodScheduled, for session.c. A lost event is only logged. */
#ifndef SCHEDULER_LOOP_REPORT_H
#define SCHEDULER_LOOP_REPORT_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/kube/client/client.h"
#include "common/kube/object.h"
#include "common/list.h"
#include "common/map.h"
#include "common/rate_limit.h"
#include "scheduler/loop/backlog.h"

struct placed_pod;
struct pod_info;
struct workqueue_stats;

/* If a pod stays pending with the same message, its event is updated when the decision changes, or before the event
 * expires. Each pod is checked at most once a minute. All pods together get five updates a second, with a burst of
 * one minute's worth. */
#define REPORT_AGAIN_MS 60000
#define REPORT_KEEP_MS 1800000
#define REPORT_SHARE_MS 200

/* The number of concurrent writes of low-priority events. It is small, so that bindings go first. It grows with the
 * queue when more than REPORT_PATIENT_KEPT events wait. While no pod is being scheduled it is REPORT_PATIENT_IDLE, so
 * that many events share one sync of the store. */
#define REPORT_PATIENT_MAX 4
#define REPORT_PATIENT_IDLE 28
#define REPORT_PATIENT_KEPT 2000

struct reporter {
    struct env *env;
    struct kube_client *client;
    struct list open;                     /* in flight or in `patient` */
    struct list patient;                  /* queued low-priority events, the oldest first */
    struct map victims;                   /* UID → its open report */
    struct map conditions;                /* UID → the number of open writes of PodScheduled */
    size_t patient_count, patient_active; /* queued; in flight */
    const struct workqueue_stats *pods;   /* the queue that has priority; set by the owner */
    struct rate_limit updates;
    /* A condition was not written, or a victim not deleted. The owner sets it. */
    void (*failed)(void *arg, struct slice pod_key, int status);
    void (*idle)(void *arg); /* after the last response */
    void *arg;
};

void reporter_init(struct reporter *r, struct env *env, struct kube_client *client, void (*idle)(void *arg), void *arg);
void reporter_cancel(struct reporter *r); /* `idle` follows if anything was open */
/* `decision`: JSON for the annotation SCHEDULER_DECISION; NULL: none. */
void report_event(struct reporter *r, const struct object *pod, const char *type, const char *reason,
                  const char *message, const char *decision);
/* Reports that the pod is scheduled. The event has low priority and may be some seconds late. */
void report_scheduled(struct reporter *r, const struct pod_info *pod, const char *message, const char *decision);
/* Reports that the pod is pending, with a new message. */
void report_waiting(struct reporter *r, const struct object *pod, const char *message, const char *decision,
                    struct told *told);
/* True if it is time to check the report again. report_waiting_still then writes what has changed. */
bool report_may_be_old(const struct reporter *r, const struct told *told);
void report_waiting_still(struct reporter *r, const struct object *pod, const char *message, const char *decision,
                          struct told *told);
/* Sets the condition with a reason such as "Unschedulable", and the nominated node, which NULL removes. The write is
 * conditional on the pod's version, so that it cannot follow the binding. */
void report_unschedulable(struct reporter *r, const struct object *pod, const char *reason, const char *message,
                          const char *nominated);
bool report_is_shown(const struct json *pod, const char *message, const char *nominated); /* by the pod's status */
bool report_is_open(const struct reporter *r, const struct object *pod);                  /* that write */
/* Sends the writes of PostFilter. */
void report_writes(struct reporter *r, const struct api_writes *writes);
/* Preempts a pod: sets its condition DisruptionTarget, and then deletes it. Does nothing while that is in progress. */
void report_preempted(struct reporter *r, const struct placed_pod *victim, const struct object *by, const char *node);

#endif

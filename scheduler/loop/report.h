/* What the scheduler tells about pods: events and the condition PodScheduled. Answers only matter to the log. */
#ifndef SCHEDULER_LOOP_REPORT_H
#define SCHEDULER_LOOP_REPORT_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/kube/client/client.h"
#include "common/kube/object.h"
#include "common/list.h"
#include "scheduler/loop/backlog.h"

struct placed_pod;

/* A decision that is made again for the same text is written to the event that is there, when it is another one than
 * before, or to keep the event from expiring. Of a pod this is looked at once a minute at most; of all pods together
 * five are written a second, or as many as a minute has at once. */
#define REPORT_AGAIN_MS 60000
#define REPORT_KEEP_MS 1800000
#define REPORT_SHARE_MS 200

/* Of events that nobody waits for so many are written at once, so that many pods get their nodes before what is said
 * about it is written. When more than REPORT_PATIENT_KEPT wait, the more are written the more there are. */
#define REPORT_PATIENT_MAX 4
#define REPORT_PATIENT_KEPT 2000

struct reporter {
    struct env *env;
    struct kube_client *client;
    struct list open;                     /* under way, and `patient` */
    struct list patient;                  /* events that wait for their turn, the first first */
    size_t patient_count, patient_active; /* waiting; under way */
    uint64_t paid_ms;                     /* up to when the time is used that events written again may take */
    void (*idle)(void *arg);              /* after the last answer */
    void *arg;
};

void reporter_init(struct reporter *r, struct env *env, struct kube_client *client, void (*idle)(void *arg), void *arg);
void reporter_cancel(struct reporter *r); /* `idle` follows when anything is open */
/* `decision`: JSON for the annotation SCHEDULER_DECISION; NULL: none. */
void report_event(struct reporter *r, const struct object *pod, const char *type, const char *reason,
                  const char *message, const char *decision);
/* That the pod has its node. It may be told some seconds later, after more urgent things. */
void report_scheduled(struct reporter *r, const struct object *pod, const char *message, const char *decision);
/* That the pod waits, the first time for this message. */
void report_waiting(struct reporter *r, const struct object *pod, const char *message, const char *decision,
                    struct told *told);
/* Is it time to look whether what was told still holds? Then report_waiting_still writes what has changed. */
bool report_may_be_old(const struct reporter *r, const struct told *told);
void report_waiting_still(struct reporter *r, const struct object *pod, const char *message, const char *decision,
                          struct told *told);
/* The condition, with a reason ("Unschedulable"), and the node on which room is made for it, or NULL. */
void report_unschedulable(struct reporter *r, const struct object *pod, const char *reason, const char *message,
                          const char *nominated);
/* Makes a pod go for a more important one: its condition DisruptionTarget says so, then it is deleted. */
void report_preempted(struct reporter *r, const struct placed_pod *victim, const struct object *by, const char *node);

#endif

/* Names on which the scheduler, the apiserver and `keelson why` agree for scheduling decisions (docs/reference/api.md).
 */
#ifndef COMMON_KUBE_DECISION_H
#define COMMON_KUBE_DECISION_H

/* The annotation in which the scheduler sends a decision with the events FailedScheduling and Scheduled, as JSON. Only
 * older apiservers store it in the event. */
#define SCHEDULER_DECISION "keelson.io/decision"

/* Followed by an event's path, this returns the event's decision. */
#define SCHEDULER_DECISION_PATH "/keelson.io/v1/decision"

#endif

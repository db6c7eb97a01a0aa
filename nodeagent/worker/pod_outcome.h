/* Records how a pod has ended, so that a later agent neither starts it again nor loses its status, even if the API has
 * never received that status. The pod worker calls this.
 *
 *   ROOT/run/UID/outcome.json   {"reason", "message", "graceMs", "overOwnLimit"}, once the node stops the pod
 *                               and "status", once it has finished
 *
 * A pod with this file never runs again, whatever a full disk or a power cut has left of its content. */
#ifndef NODEAGENT_WORKER_POD_OUTCOME_H
#define NODEAGENT_WORKER_POD_OUTCOME_H

#include "common/base.h"
#include "nodeagent/worker/pod_sync.h"

/* `status` is NULL while the pod is stopping. A pod that never got a directory needs no record, which is no error. */
int pod_outcome_record(const struct pod *p, const struct pod_observed *o, const struct json *status, const char *root,
                       struct err *reterr);

/* pod_recall, with that record if the pod has one. */
void pod_outcome_recall(const struct pod *p, struct pod_observed *o, const char *root, int64_t wall_ms);

#endif

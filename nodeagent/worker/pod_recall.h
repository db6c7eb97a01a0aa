/* Joins what an agent has found of a pod with the pod's status in the API. Pure. The pod worker calls it.
 *
 * The node's records are not synced, so a power cut can lose any of them. A shutdown can make a container exit with 0
 * before its work is done. Therefore:
 * - A container that was reported as started has started, even if the node has no record of it.
 * - A success of an earlier boot counts only if it was reported, or if an agent has recorded the pod as finished. */
#ifndef NODEAGENT_WORKER_POD_RECALL_H
#define NODEAGENT_WORKER_POD_RECALL_H

#include "common/base.h"
#include "nodeagent/worker/pod_sync.h"

/* `o` has the node's records. `wall_ms` becomes the end of a container that is lost. */
void pod_recall(const struct pod *p, struct pod_observed *o, int64_t wall_ms);
/* The same with the recorded `status` of a finished pod, which counts more than any other record. */
void pod_recall_finished(const struct pod *p, const struct json *status, struct pod_observed *o, int64_t wall_ms);

/* A running container keeps the results of its probes in `status`. pod_recall includes this, except for a static pod,
 * whose status arrives later with its mirror pod. */
void pod_recall_probes(const struct pod *p, const struct json *status, struct pod_observed *o);

/* For a container that may have ended because the host went down: its exit code 0 no longer completes it. */
void pod_doubt_success(const struct pod_container *spec, struct pod_observed_container *c);

#endif

/* Decides whether this node can start pods. It cannot if the sandboxes of several pods have failed and none has
 * started since; a single failure may be the pod's fault. Failures expire, because a NotReady node gets no new pods
 * to try. Pure. nodeagent.c reports failures to it only while no pod runs. */
#ifndef NODEAGENT_NODE_HEALTH_H
#define NODEAGENT_NODE_HEALTH_H

#include "common/base.h"
#include "common/err.h"

struct pod;

#define HEALTH_PODS 3                    /* this many pods must have failed */
#define HEALTH_KEEPS_MS (10 * 60 * 1000) /* after the last failure; a failing pod is retried within 5 minutes */

struct health {                   /* zeroed: no failures */
    uint64_t failed[HEALTH_PODS]; /* hashes of the pods' UIDs */
    size_t failed_count;
    uint64_t failed_at_ms;
    char why[ERR_MESSAGE_MAX]; /* cause of the last failure */
};

/* The pod has no setting that can make its sandbox fail. Only the failures of such pods count, or a mistake in one
 * Deployment would take down each node that gets three of its pods. */
bool health_is_plain(const struct pod *p);
void health_started(struct health *h);
void health_failed(struct health *h, const char *uid, const char *why, uint64_t now_ms);
const char *health_problem(const struct health *h, uint64_t now_ms); /* why pods cannot start, or NULL */

#endif

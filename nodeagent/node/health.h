/* Can this node start pods? It cannot when the sandboxes of several pods have failed and none has started since: one
 * pod alone may have itself to blame. Pure; what is known wears out, as a node that is not ready gets no pods to try
 * again with. */
#ifndef NODEAGENT_NODE_HEALTH_H
#define NODEAGENT_NODE_HEALTH_H

#include "common/base.h"
#include "common/err.h"

#define HEALTH_PODS 3                    /* so many must have failed */
#define HEALTH_KEEPS_MS (10 * 60 * 1000) /* from the last failure; a failing pod is tried again within 5 minutes */

struct health {                   /* zeroed: nothing known */
    uint64_t failed[HEALTH_PODS]; /* hashes of their uids */
    size_t failed_count;
    uint64_t failed_at_ms;
    char why[ERR_MESSAGE_MAX]; /* of the last one */
};

void health_started(struct health *h);
void health_failed(struct health *h, const char *uid, const char *why, uint64_t now_ms);
const char *health_trouble(const struct health *h, uint64_t now_ms); /* why no pod starts here; NULL: they do */

#endif

/* In-place resize of pods. A container's `wanted` is what its spec requests, and `has` is what the node has granted.
 * They differ from an update of the pod until the node has enough capacity. Pure. The pod workers call this. */
#ifndef NODEAGENT_WORKER_POD_RESIZE_H
#define NODEAGENT_WORKER_POD_RESIZE_H

#include "common/base.h"
#include "common/err.h"
#include "nodeagent/pod/pod_spec.h"

enum pod_resize {
    POD_RESIZE_GRANTED,    /* or no resize is requested */
    POD_RESIZE_DEFERRED,   /* until other pods free resources */
    POD_RESIZE_INFEASIBLE, /* it exceeds the node's capacity */
};

/* The resource requests of pods. */
struct pod_requests {
    int64_t cpu_milli, memory_bytes;
};

bool pod_resources_equal(const struct pod_resources *a, const struct pod_resources *b);

/* `p` replaces `old`: its containers keep the resources that those of `old` were granted. */
void pod_resize_keep(struct pod *p, const struct pod *old);
/* Restores the granted resources from the status that an earlier agent has written. */
void pod_resize_recall(struct pod *p);
/* Whether the pod's status has the granted resources of container `index`. Agents without resize do not report them. */
bool pod_resize_is_reported(const struct pod *p, size_t index);

bool pod_resize_is_requested(const struct pod *p);
void pod_resize_grant(struct pod *p);
/* `others` is the sum over the node's other pods. `why` has ERR_MESSAGE_MAX bytes and gets the reason, or "" if the
 * resize is granted. */
enum pod_resize pod_resize_decide(const struct pod *p, const struct pod_requests *capacity,
                                  const struct pod_requests *others, char *why);
struct pod_requests pod_requests_of(const struct pod *p); /* the sum of what was granted */

#endif

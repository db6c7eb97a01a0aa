/* In-place resize of pods. The `wanted` of a container or pod is what its spec requests, and `has` is what the node
 * has granted. They differ from an update of the pod until the node has enough capacity. Pure. The pod workers call
 * this. */
#ifndef NODEAGENT_WORKER_POD_RESIZE_H
#define NODEAGENT_WORKER_POD_RESIZE_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"
#include "nodeagent/pod/resources.h"

enum pod_resize {
    POD_RESIZE_GRANTED,    /* or no resize is requested */
    POD_RESIZE_DEFERRED,   /* until other pods free resources */
    POD_RESIZE_INFEASIBLE, /* it exceeds the node's capacity, or would change a container's swap */
};

/* worker_resize.c changes this. The decision and the status read it. */
struct pod_resize_state {
    enum pod_resize verdict;
    char why[ERR_MESSAGE_MAX]; /* why it is not granted, or "" */
    int64_t deferred_ms;       /* wall time since which it is deferred; 0: it is not */
    bool in_progress;          /* a granted resize is not in force yet */
    int64_t generation;        /* the pod's, when that resize was granted */
    char *error;               /* why it could not be applied, or NULL. The worker frees it */
    uint64_t retry_at_ms;      /* after that error */
};

bool pod_resources_equal(const struct pod_resources *a, const struct pod_resources *b);

/* `p` replaces `old`: it keeps the resources that `old` was granted. */
void pod_resize_keep(struct pod *p, const struct pod *old);
/* Restores the granted resources from the status that an earlier agent has written. */
void pod_resize_recall(struct pod *p);
/* Whether the pod's status has the granted resources of container `index`. Agents without resize do not report them. */
bool pod_resize_is_reported(const struct pod *p, size_t index);

bool pod_resize_is_requested(const struct pod *p);
void pod_resize_grant(struct pod *p);

/* A pod that takes resources of the node. */
struct pod_resize_rival {
    const struct pod *pod;
    int64_t deferred_ms; /* wall time since which its resize is deferred; 0: it is not */
};

struct pod_resize_node {
    struct pod_requests capacity;
    const struct host_facts *host;
    struct pod_resize_rival *others; /* pod_resize_decide sorts them */
    size_t other_count;
};

/* Deferred resizes that come before this one are served first: by priority, then Guaranteed pods, then by their
 * age. `why` has ERR_MESSAGE_MAX bytes and gets the reason, or "" if the resize is granted. */
enum pod_resize pod_resize_decide(const struct pod_resize_rival *own, const struct pod_resize_node *node, char *why);

/* Appends the JSON that a kubelet's events have: the containers' resources, as wanted or as granted. `error` may be "". */
void pod_resize_describe(const struct pod *p, bool wanted, int64_t generation, const char *error, struct buf *out);

#endif

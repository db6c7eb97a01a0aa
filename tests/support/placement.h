/* Where a pod may go, slow and obvious: every question is answered by looking at each node and each pod anew, by the
 * documented rules of Kubernetes 1.32. What the scheduler keeps in mind is held against it. */
#ifndef TESTS_SUPPORT_PLACEMENT_H
#define TESTS_SUPPORT_PLACEMENT_H

#include "common/base.h"
#include "common/encoding/json.h"

struct placement_pod {
    const struct json *pod, *node; /* node NULL: the pod names one that is not there */
    bool nominated;
};

struct placement {
    const struct json **nodes;
    struct placement_pod *pods; /* that take room */
    const struct json **namespaces;
    size_t node_count, pod_count, namespace_count;
};

#define PLACEMENT_REASONS_MAX 8
#define PLACEMENT_REASON_SIZE 128
struct placement_reasons {
    size_t count;
    char texts[PLACEMENT_REASONS_MAX][PLACEMENT_REASON_SIZE];
    bool final; /* the node would not take the pod if it were empty */
};

/* Why that node cannot take the pod, as kube-scheduler says it; true: it can. */
bool placement_fits(const struct placement *p, const struct json *pod, const struct json *node,
                    struct placement_reasons *ret);

/* Per cent of the node's CPU and memory that are free with the pod on it. */
double placement_free_share(const struct placement *p, const struct json *pod, const struct json *node);
/* The weights of the pod's preferred node affinity that the node has. */
int64_t placement_node_preference(const struct json *pod, const struct json *node);
/* The score of ImageLocality. */
int64_t placement_image_score(const struct placement *p, const struct json *pod, const struct json *node);

#endif

/* Other resources for a pod that is there already: `wanted` of a container is what the API asks for, `has` is what the
 * node has granted it. They differ from the change of the object until the node has room. Pure. */
#ifndef NODEAGENT_WORKER_POD_RESIZE_H
#define NODEAGENT_WORKER_POD_RESIZE_H

#include "common/base.h"
#include "common/err.h"
#include "nodeagent/pod/pod_spec.h"

enum pod_resize {
    POD_RESIZE_GRANTED,    /* or nobody asks */
    POD_RESIZE_DEFERRED,   /* until others have left */
    POD_RESIZE_INFEASIBLE, /* not on this node */
};

/* What pods request of the node. */
struct pod_room {
    int64_t cpu_milli, memory_bytes;
};

bool pod_resources_equal(const struct pod_resources *a, const struct pod_resources *b);

/* `p` takes the place of `old`: its containers go on with what those of `old` have. */
void pod_resize_keep(struct pod *p, const struct pod *old);
/* The same from what an earlier agent has told the API of them. */
void pod_resize_recall(struct pod *p);
/* Does the API know what container `index` has? Agents that resize nothing do not tell. */
bool pod_resize_is_told(const struct pod *p, size_t index);

bool pod_resize_is_asked(const struct pod *p);
void pod_resize_grant(struct pod *p);
/* `others`: what all other pods of the node have. `why` of ERR_MESSAGE_MAX bytes is for people, "" when it is granted.
 */
enum pod_resize pod_resize_judge(const struct pod *p, const struct pod_room *capacity, const struct pod_room *others,
                                 char *why);
struct pod_room pod_room_of(const struct pod *p); /* of what it has */

#endif

/* What is told of a decision beside its event, as JSON of at most WHY_BYTES_MAX (docs/reference/api.md has its members):
 * for a pod that waits what each node lacks and the least that would help, for one that got a node the scores. Pure. */
#ifndef SCHEDULER_CYCLE_WHY_H
#define SCHEDULER_CYCLE_WHY_H

#include "common/base.h"
#include "common/buf.h"
#include "scheduler/cycle/framework.h"

#define WHY_BYTES_MAX 6144

/* How a node was chosen: noted in the cycle, and put into words once the pod is bound. */
struct choice {
    size_t nodes; /* that there are */
    size_t count; /* the chosen one, then the best of the others; fewer than LEADERS_MAX: no other could take the pod */
    int32_t by[LEADERS_MAX][PLUGINS_MAX]; /* scores, by the places of plugins */
    char names[];                         /* one after the other, each terminated */
};

/* Of a cycle that has chosen `best`. The caller frees it. */
struct choice *choice_of(struct cycle *c, const struct node_info *best);
void why_there(const struct choice *c, struct buf *out);

/* Of a pod that the cycle just turned down for `d`. It looks at all nodes again, with every plugin: a node that lacks
 * two things is not helped by one. */
void why_nowhere(struct snapshot *s, const struct object *pod, const struct json *tree, const struct decision *d,
                 struct buf *out);

/* The same for many pods that come together: those of one template get the same words for WHY_SAME_MS, as each look
 * touches every node. Zero-initialised but for the snapshot. */
#define WHY_SAME_MS 1000
struct why_teller {
    struct snapshot *snapshot;
    uint64_t like, at_ms; /* hash of what the last pod asked for, and when it was told of */
    struct buf last;
};
void why_teller_release(struct why_teller *t);
/* `info` is what the cycle read of the pod. The text is good until the next call. */
const char *why_tell(struct why_teller *t, const struct object *pod, const struct pod_info *info,
                     const struct decision *d, uint64_t now_ms);

#endif

/* Explains a decision as JSON of at most WHY_BYTES_MAX, which is sent with its event (docs/reference/api.md). For a
 * pending pod it says what each node lacks and the smallest change that would help. For a scheduled pod it gives the
 * scores. Pure. */
#ifndef SCHEDULER_CYCLE_WHY_H
#define SCHEDULER_CYCLE_WHY_H

#include "common/base.h"
#include "common/buf.h"
#include "scheduler/cycle/framework.h"

#define WHY_BYTES_MAX 6144

/* How a node was chosen. It is recorded in the cycle, and printed once the pod is bound. */
struct choice {
    size_t nodes; /* in the cluster */
    size_t count; /* the chosen node, then the runners-up; below LEADERS_MAX: no other was feasible */
    int32_t by[LEADERS_MAX][PLUGINS_MAX]; /* scores, by the places of plugins */
    char names[];                         /* one after the other, each terminated */
};

/* For a cycle that has chosen `best`. The caller frees the result. */
struct choice *choice_of(struct cycle *c, const struct node_info *best);
void why_there(const struct choice *c, struct buf *out);

/* Explains the refusal `d` of the last cycle. It runs every plugin on all nodes again, because fixing one of a
 * node's two problems would not help. */
void why_nowhere(struct snapshot *s, const struct object *pod, const struct json *tree, const struct decision *d,
                 struct buf *out);

/* The same with a cache, because each explanation visits every node: pods of one template share a text for
 * WHY_SAME_MS. Zero-initialised but for the snapshot. */
#define WHY_SAME_MS 1000
struct why_teller {
    struct snapshot *snapshot;
    uint64_t like, at_ms; /* a hash of the last pod's requirements, and the time of its text */
    struct buf last;
};
void why_teller_release(struct why_teller *t);
/* `info` is the cycle's view of the pod. The text is valid until the next call. */
const char *why_tell(struct why_teller *t, const struct object *pod, const struct pod_info *info,
                     const struct decision *d, uint64_t now_ms);

#endif

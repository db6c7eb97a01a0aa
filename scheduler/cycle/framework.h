/* What a cycle over the table of plugins comes to, and the points after the cycle. Pure. */
#ifndef SCHEDULER_FRAMEWORK_H
#define SCHEDULER_FRAMEWORK_H

#include "common/base.h"
#include "common/buf.h"
#include "scheduler/cycle/plugin.h"
#include "scheduler/cycle/snapshot.h"

#define REASONS_MAX 250 /* different ones; nodes with others are counted with the last */

/* Where a pod goes, or why it fits nowhere. */
struct decision {
    const char *node;     /* borrowed from the snapshot, as all texts are; NULL: no node fits */
    size_t nodes;         /* that there are */
    const char *obstacle; /* it fits nowhere, whatever the nodes are like; NULL: it depends on them */
    bool failed;          /* the obstacle is an error, such as that of a selector */
    bool unfinished;      /* the cycle ran out of time before it had examined all nodes; another one continues */
    struct {
        const char *text; /* "Insufficient cpu" */
        size_t nodes;
    } reasons[REASONS_MAX];
    size_t reason_count;
    size_t eviction_helps; /* nodes with such reasons */
    uint32_t refused_by; /* plugins that turned it down, a set of their places */
    bool storage_helps, newcomers_help; /* some plugin said so that turned it down */
    bool may_preempt;   /* its policy lets others go for it */
    bool without_preemption; /* by its profile */
    /* Where it could be, if some pods of a lower priority went; NULL: nowhere. Keys and namespaces are borrowed. */
    const char *nominated;
    struct placed_pod **victims; /* decision_release */
    size_t victim_count;
    bool awaits; /* the victims of an earlier cycle still terminate there, so no further pod is evicted */
};
void decision_release(struct decision *d);

/* The plugin that keeps the pod from its cycle, as in `refused_by`; 0: none. */
uint32_t framework_pre_enqueue(const struct snapshot *s, struct pod_info *pod);

/* `random` decides among equals. Ends with decision_release. */
void schedule_cycle(struct snapshot *s, struct pod_info *pod, uint64_t random, struct decision *ret);

/* "0/3 nodes are available: 1 Insufficient cpu, 2 node(s) were unschedulable. preemption: …" */
void decision_text(const struct decision *d, struct buf *out);

/* Changes of API objects that PreBind and PostFilter ask for. An update is conditional on a cached version, so a conflict
 * only means that the cache is about to change. */
enum write_verb { WRITE_MERGE, WRITE_STRATEGIC, WRITE_UPDATE, WRITE_CREATE, WRITE_DELETE };

struct write {
    enum write_verb verb;
    char *path;  /* "/api/v1/persistentvolumes/pv-1" */
    char *patch; /* the body */
};

struct api_writes {
    struct write *all;
    size_t count;
    uint64_t conditions_ms; /* PreBind waits for the binding conditions of devices, which time out then; 0: it does not */
};

void api_writes_add(struct api_writes *w, char *path, const struct json *patch); /* a merge patch; takes `path` */
void api_writes_add_as(struct api_writes *w, enum write_verb verb, char *path, const struct json *body);
void api_writes_release(struct api_writes *w);

void framework_post_filter(struct snapshot *s, struct pod_info *pod, struct api_writes *writes);

/* All plugins' part of each point after the cycle. Whoever reserved ends with unreserve or post_bind. */
const char *framework_reserve(struct snapshot *s, struct pod_info *pod,
                              const char *node); /* a reason: nothing is kept */
void framework_unreserve(struct snapshot *s, struct pod_info *pod);
/* `reterr` names the plugin, as kube-scheduler does. */
enum pre_bind framework_pre_bind(struct snapshot *s, struct pod_info *pod, const char *node, struct api_writes *writes,
                                 struct err *reterr);
void framework_post_bind(struct snapshot *s, struct pod_info *pod);

#endif

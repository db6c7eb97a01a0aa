/* A scheduler plugin is a table row of functions over what scheduling knows. Extension points and their meaning are
 * those of the Kubernetes scheduling framework (KEP-624), in this order:
 *
 *   PreFilter → Filter → Score → Reserve ─▶ PreBind → the binding → PostBind
 *                  │               └─ Unreserve, when anything after it fails
 *                  └─ PostFilter, when no node is left
 *
 * Filter and Score are asked about all nodes in one call, or about one at a time. */
#ifndef SCHEDULER_PLUGIN_H
#define SCHEDULER_PLUGIN_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"
#include "scheduler/cycle/cycle.h"

/* What the pod's profile makes of the plugin at that place of the table. */
bool plugin_filters(const struct pod_info *pod, size_t place);
int32_t plugin_weight(const struct pod_info *pod, size_t place); /* 0: its score does not count */

struct api_writes; /* framework.h: what is to be written to the API */

enum pre_filter {
    PRE_FILTER_LOOK,
    PRE_FILTER_SKIP, /* the pod asks for nothing that this plugin knows: Filter is not called */
    PRE_FILTER_NEVER /* no node will do */
};

/* Of several answers the last one here counts. */
enum pre_bind {
    PRE_BIND_DONE,  /* from here the pod may be bound */
    PRE_BIND_WRITES, /* like the next, but it waits only until the caches show its own writes */
    PRE_BIND_WAITS, /* asked again after changes of claims and volumes, and when its writes have ended */
    PRE_BIND_FAILED /* the pod has to go somewhere else, or there another time */
};

/* What scores mean: 0..100 as they are, or brought there by the largest one of the nodes that stand. */
enum rating {
    RATING_PERCENT,
    RATING_MORE_IS_BETTER,
    RATING_LESS_IS_BETTER,
    RATING_FROM_LEAST /* the least one is 0, the largest 100; rates may be negative */
};

/* Why a node was refused, for people. */
struct refusal {
    struct buf says;   /* "needs 4 CPU, 3.2 free" */
    struct buf change; /* what would make this plugin take the node: "800m more CPU"; empty: nothing that can be named */
    bool of_pod;       /* the change is one of the pod, not of the node */
};
#define MISS_ONE 1000000     /* one label, one toleration, a whole request */
#define MISS_UNKNOWN 5000000 /* where nothing measures it */

struct plugin {
    const char *name; /* "NodeResourcesFit" */
    /* `fits` and `rate` look at nothing but the node, what is taken of it, and what pod_info.shape is made of: their
     * answers are kept for all pods of a template (shapes.h). */
    bool of_node;
    bool of_pods; /* what pre_filter leaves depends on the pods that are there */
    /* False: the pod waits without a cycle, a condition or an event. NULL: it never does. */
    bool (*pre_enqueue)(const struct snapshot *s, struct pod_info *pod);
    /* Looks once at what is the same for all nodes; what it leaves in *ret_state is in the cycle's memory. *ret_why
     * lives as long. NULL: it always looks. */
    enum pre_filter (*pre_filter)(struct cycle *c, void **ret_state, const char **ret_why);
    /* Can the node take the pod? One at a time: */
    bool (*fits)(struct cycle *c, void *state, const struct node_info *node);
    /* and, or instead, all that stand in a span: those that cannot get the mark. */
    void (*filter)(struct cycle *c, void *state, struct span span, uint8_t mark);
    /* Why a refused node cannot, and how many reasons there are. Both live as long as the cycle. */
    const char *reason; /* always this one; NULL: */
    size_t (*why)(struct cycle *c, void *state, const struct node_info *node, const char *ret[WHY_MAX]);
    /* Both are asked about nodes that the plugin refuses, and only when the decision is to be told (why.h). How far is
     * the node from being taken, by MISS_ONE? Nodes of which `explain` says the same leave the same in *same. NULL:
     * MISS_UNKNOWN, and the reasons are what is said. Who says nothing knows that another plugin does. */
    int64_t (*miss)(struct cycle *c, void *state, const struct node_info *node, uint64_t *same);
    void (*explain)(struct cycle *c, void *state, const struct node_info *node, struct refusal *ret);
    /* The pod fits nowhere. It may ask for writes that free what the pod holds or what is in its way. */
    void (*post_filter)(struct snapshot *s, struct pod_info *pod, struct api_writes *writes);
    bool (*has_rates)(const void *state); /* false: all nodes are equally good for this pod. NULL: always true */
    /* How good is the node? Again one at a time, or all that stand, into ret[slot]. */
    int32_t (*rate)(struct cycle *c, void *state, const struct node_info *node);
    void (*rate_all)(struct cycle *c, void *state, int32_t *ret);
    enum rating rating;
    int32_t weight;
    /* Keeps for `pod` what it takes besides room, in the turn of the cycle that chose the node. NULL, or why it cannot.
     */
    const char *(*reserve)(struct snapshot *s, struct pod_info *pod, const struct node_info *node);
    /* Gives it back. Called of all plugins, also of those that kept nothing: harmless then. */
    void (*unreserve)(struct snapshot *s, struct pod_info *pod);
    /* What is still to be done before the binding, judged by what the caches show now. It may ask for writes, each
     * once; when one fails, so does this. */
    enum pre_bind (*pre_bind)(struct snapshot *s, struct pod_info *pod, const char *node, struct api_writes *writes,
                              struct err *reterr);
    void (*post_bind)(struct snapshot *s, struct pod_info *pod); /* the pod is bound */
    bool eviction_helps; /* its reasons would go away with pods of the node: what preemption asks */
    bool (*is_final)(struct cycle *c, void *state, const struct node_info *node); /* except on this refused node */
    bool newcomers_help; /* its reasons may go away with pods that come to some node, or leave it */
    bool storage_helps;  /* its reasons may go away with changes of the pod's claims and their classes and volumes */
};

#endif

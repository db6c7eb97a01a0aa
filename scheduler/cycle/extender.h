/* Other servers that have a say in where pods go: kube-scheduler's extenders. Of the nodes that stand after all filters
 * each extender that minds the pod says over HTTP which may stay and how good they are; then the pod is placed among
 * them. Where others would have to go for it, extenders may choose among nodes and victims; and one of them may write
 * the binding itself (binding.h). */
#ifndef SCHEDULER_CYCLE_EXTENDER_H
#define SCHEDULER_CYCLE_EXTENDER_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/encoding/json.h"
#include "common/list.h"
#include "common/map.h"

#define EXTENDERS_MAX 8

struct extender {
    char *url;                                  /* urlPrefix */
    char *filter, *prioritize, *bind, *preempt; /* verbs; NULL: it is not asked */
    struct json_doc *doc;
    const struct json *resources; /* in doc: it minds pods that ask for one of these (managedResources); none: all */
    int32_t weight;
    unsigned timeout_ms;
    bool by_name;   /* nodeCacheCapable: it knows nodes by name */
    bool ignorable; /* pods are placed without it when it does not answer */
};

/* What the extenders said of one pod. */
struct advice {
    struct map scores;  /* node → score + 1, of those that may stay */
    struct map reasons; /* node → char *, of the others */
    /* Who may go for the pod: node → {"Pods": [{"UID"}], "NumPDBViolations"}, in doc. NULL: they have not been asked.
     */
    const struct json *victims;
    struct json_doc *doc;
};
void advice_free(struct advice *a);

struct snapshot;
struct pod_info;
struct table;
struct consultations {
    struct env *env;
    const struct extender *extenders;
    size_t count;
    const struct map *pods; /* key → struct object *, with all that the pods have; only when extenders_want_pods */
    struct list open;
    /* Once for each, never inside consult. Takes `advice`, which is NULL when an extender that is needed has failed. */
    void (*done)(void *arg, const char *pod, struct advice *advice, const struct err *why);
    void (*idle)(void *arg); /* after the last one's memory is free */
    void *arg;
};

/* An element of `extenders`; what is not honoured is refused: ERR_INVALID. */
int extender_read(const struct json *json, struct extender *ret, struct err *reterr);
void extender_release(struct extender *e);
/* Does it manage what the pod asks for? */
bool extender_minds(const struct extender *e, const struct table *t, const struct pod_info *pod);
/* Some extender is told of victims, and knows no pods by itself. */
bool extenders_want_pods(const struct extender *all, size_t count);
/* Nodes have as much of it as pods want: an extender counts it alone. */
bool extenders_count_alone(const struct extender *all, size_t count, const char *resource);

/* False: no extender minds the pod, or no node stands, and nobody is asked. */
bool consult(struct consultations *c, struct snapshot *s, struct pod_info *pod);
/* The same about who would have to go for a pod that fits nowhere. Takes `advice` when it is true. */
bool consult_victims(struct consultations *c, struct snapshot *s, struct pod_info *pod, struct advice *advice);
void consultations_cancel(struct consultations *c); /* `idle` follows when any is open */

struct plugin;
extern const struct plugin plugin_extender;

#endif

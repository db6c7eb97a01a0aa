/* kube-scheduler's extenders: HTTP servers that take part in scheduling. After the built-in filters, each extender
 * that is interested in the pod filters and scores the feasible nodes. In preemption, extenders may choose among the
 * nodes and victims. One extender may write the binding itself (binding.h). */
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
    char *filter, *prioritize, *bind, *preempt; /* verbs; NULL: not called */
    struct json_doc *doc;
    const struct json *resources; /* in doc: managedResources; it gets only pods that request one; none: all pods */
    int32_t weight;
    unsigned timeout_ms;
    bool by_name;   /* nodeCacheCapable: it gets only the nodes' names */
    bool ignorable; /* pods are scheduled without it if it fails */
};

/* The extenders' results for one pod. */
struct advice {
    struct map scores;  /* node → score + 1, for the accepted nodes */
    struct map reasons; /* node → char *, of the others */
    /* The accepted victims, in doc: node → {"Pods": [{"UID"}], "NumPDBViolations"}. NULL if the extenders were not
     * asked. */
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
    const struct map *pods; /* key → struct object *, the whole pods; only if extenders_want_pods */
    struct list open;
    /* Called once for each consultation, never inside consult. It takes `advice`, which is NULL if a required
     * extender failed. */
    void (*done)(void *arg, const char *pod, struct advice *advice, const struct err *why);
    void (*idle)(void *arg); /* after the last consultation is freed */
    void *arg;
};

/* Reads one element of `extenders`. An unsupported field gives ERR_INVALID. */
int extender_read(const struct json *json, struct extender *ret, struct err *reterr);
void extender_release(struct extender *e);
/* True if the extender manages a resource that the pod requests. */
bool extender_minds(const struct extender *e, const struct table *t, const struct pod_info *pod);
/* True if an extender gets victims and has no cache of its own. */
bool extenders_want_pods(const struct extender *all, size_t count);
/* True if only an extender accounts for this resource, so the scheduler treats it as unlimited. */
bool extenders_count_alone(const struct extender *all, size_t count, const char *resource);

/* False, without any call, if no extender is interested in the pod or no node is feasible. */
bool consult(struct consultations *c, struct snapshot *s, struct pod_info *pod);
/* The same for the victims of a pod that fits nowhere. Takes `advice` if it returns true. */
bool consult_victims(struct consultations *c, struct snapshot *s, struct pod_info *pod, struct advice *advice);
void consultations_cancel(struct consultations *c); /* `idle` follows if any was open */

struct plugin;
extern const struct plugin plugin_extender;

#endif

/* How the pods of one schedulerName are placed: which plugins are asked, and what their scores weigh. Read from the
 * file that kube-scheduler takes as --config. */
#ifndef SCHEDULER_CYCLE_PROFILE_H
#define SCHEDULER_CYCLE_PROFILE_H

#include "common/base.h"
#include "common/err.h"
#include "scheduler/cycle/extender.h"

#define PROFILES_MAX 16
#define PLUGINS_MAX 24

struct plugin;

struct profile {
    char *name;                       /* schedulerName */
    bool without_filter[PLUGINS_MAX]; /* by the plugin's place in the table */
    int32_t weights[PLUGINS_MAX];
    bool without_preemption;
    bool packs;                   /* the fuller node is better (MostAllocated), not the emptier one */
    int32_t hard_affinity_weight; /* what company that another pod requires weighs as a preference of its own */
};

struct scheduler_config {
    struct extender extenders[EXTENDERS_MAX]; /* extender.h */
    size_t extender_count;
    struct profile profiles[PROFILES_MAX];
    size_t count;
    unsigned backoff_min_ms, backoff_max_ms; /* of pods that fit nowhere */
};

/* One profile with Kubernetes' defaults. */
void scheduler_config_default(struct scheduler_config *ret, const char *name);
/* A KubeSchedulerConfiguration in YAML or JSON. What is not honoured is refused by its path: ERR_INVALID. */
int scheduler_config_read(struct slice text, struct scheduler_config *ret, struct err *reterr);
void scheduler_config_release(struct scheduler_config *c);
const struct profile *scheduler_config_find(const struct scheduler_config *c, struct slice name); /* NULL: not ours */

#endif

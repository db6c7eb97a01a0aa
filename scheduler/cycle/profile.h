/* A profile says how the pods of one schedulerName are scheduled: which plugins run, and the weights of their
 * scores. It is read from the file that kube-scheduler takes as --config. */
#ifndef SCHEDULER_CYCLE_PROFILE_H
#define SCHEDULER_CYCLE_PROFILE_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"
#include "scheduler/cycle/extender.h"

#define PROFILES_MAX 16
#define PLUGINS_MAX 24
#define DEVICE_TIMEOUT_MS 600000 /* the default bindingTimeout of DynamicResources */

struct plugin;

struct profile {
    char *name;                       /* schedulerName */
    bool without_filter[PLUGINS_MAX]; /* by the plugin's place in the table */
    int32_t weights[PLUGINS_MAX];
    bool without_preemption;
    bool packs;                   /* prefers fuller nodes (MostAllocated) */
    bool ignores[2];              /* CPU or memory does not count in the score of NodeResourcesFit */
    bool own_preferences_only;    /* a pod without preferred pod affinity gets no InterPodAffinity score */
    int32_t hard_affinity_weight; /* the score weight of an existing pod's required affinity */
    int64_t device_timeout_ms;    /* for the binding conditions of devices, from the allocation on */
    uint8_t storage_scores[101];  /* VolumeBinding's score by the percentage of the storage that a pod would use */
};

struct scheduler_config {
    struct extender extenders[EXTENDERS_MAX]; /* extender.h */
    size_t extender_count;
    struct profile profiles[PROFILES_MAX];
    size_t count;
    unsigned backoff_min_ms, backoff_max_ms; /* for unschedulable pods */
    struct buf unknown_keys;                 /* in the profiles; only a warning, because released files may have some */
};

/* One profile with Kubernetes' defaults. */
void scheduler_config_default(struct scheduler_config *ret, const char *name);
/* Reads a KubeSchedulerConfiguration in YAML or JSON. An unsupported field gives ERR_INVALID with its path. */
int scheduler_config_read(struct slice text, struct scheduler_config *ret, struct err *reterr);
void scheduler_config_release(struct scheduler_config *c);
const struct profile *scheduler_config_find(const struct scheduler_config *c, struct slice name); /* NULL: not ours */

#endif

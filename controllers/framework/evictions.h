/* Counts the pods that were evicted for a cause, because they leave no trace in the API. Noting a pod twice counts it
 * once, so a reconcile stays idempotent. A new leader counts from zero. */
#ifndef CONTROLLERS_FRAMEWORK_EVICTIONS_H
#define CONTROLLERS_FRAMEWORK_EVICTIONS_H

#include "common/base.h"
#include "controllers/framework/view.h"

/* A noted pod counts once it is terminating or gone. */
void evictions_note(const struct view *v, const struct object *cause, const struct object *pod);
int64_t evictions_count(const struct view *v, const struct object *cause);

struct postponed_eviction {
    uint64_t pod;         /* hash of its UID */
    int64_t cancelled_us; /* by the monotonic clock; INT64_MAX: the pod still waits */
};

/* Notes that a pod waits for the end of its toleration. The caller forgets the key when that pod ends. */
void evictions_postpone(const struct view *v, const struct object *pod);
/* For a pod that need not go. True if it was waiting until this moment. */
bool evictions_cancel(const struct view *v, const struct object *pod);
void evictions_forget(const struct view *v, struct slice key);

void evictions_sweep(struct map *all); /* forgets the causes that were not counted for several sweeps */
void evictions_release(struct map *all);

#endif

/* Counts the pods that were evicted for a cause, because they leave no trace in the API. Noting a pod twice counts it
 * once, so a reconcile stays idempotent. A new leader counts from zero. */
#ifndef CONTROLLERS_FRAMEWORK_EVICTIONS_H
#define CONTROLLERS_FRAMEWORK_EVICTIONS_H

#include "common/base.h"
#include "controllers/framework/view.h"

/* A noted pod counts once it is terminating or gone. */
void evictions_note(const struct view *v, const struct object *cause, const struct object *pod);
int64_t evictions_count(const struct view *v, const struct object *cause);

void evictions_sweep(struct map *all); /* forgets the causes that were not counted for several sweeps */
void evictions_release(struct map *all);

#endif

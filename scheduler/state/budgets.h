/* PodDisruptionBudgets as preemption sees them. */
#ifndef SCHEDULER_STATE_BUDGETS_H
#define SCHEDULER_STATE_BUDGETS_H

#include "common/base.h"
#include "common/kube/object.h"
#include "common/kube/selector.h"
#include "common/map.h"

struct budget {
    struct selector pods;
    bool nobody;          /* it has no selector */
    struct map disrupted; /* names of the pods that an eviction has already charged to it */
    int64_t allowed;      /* disruptions that are still allowed */
    int64_t left;         /* what remains of them while victims are chosen */
};

/* `all`: key → struct budget *; zero-initialised is empty. */
void budgets_set(struct map *all, const struct object *budget);
void budgets_remove(struct map *all, const struct object *budget);
void budgets_release(struct map *all);
void budgets_begin(const struct map *all); /* resets `left` to `allowed` */
/* Decrements every budget that matches the pod. True if one of them was exhausted. */
bool budgets_take(const struct map *all, struct slice pod_key, const struct json *labels);

#endif

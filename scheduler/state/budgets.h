/* PodDisruptionBudgets as preemption sees them. */
#ifndef SCHEDULER_STATE_BUDGETS_H
#define SCHEDULER_STATE_BUDGETS_H

#include "common/base.h"
#include "common/kube/object.h"
#include "common/kube/selector.h"
#include "common/map.h"

struct budget {
    struct selector pods;
    bool nobody;     /* it has no selector */
    int64_t allowed; /* pods that may still be disturbed */
    int64_t left;    /* of these, while victims are chosen */
};

/* `all`: key → struct budget *; zero-initialised is empty. */
void budgets_set(struct map *all, const struct object *budget);
void budgets_remove(struct map *all, const struct object *budget);
void budgets_release(struct map *all);
void budgets_begin(const struct map *all); /* `left` is what is allowed */
/* Takes one off every budget of such a pod. True: one of them had nothing left. */
bool budgets_take(const struct map *all, struct slice namespace, const struct json *labels);

#endif

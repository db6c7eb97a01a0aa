/* Searches the devices of one node for all requests of a pod, by backtracking. It tries devices in kube-scheduler's
 * order, and so finds the same allocation. Pure: the devices are unchanged on return, but for cached selector results.
 *
 * Work is counted in steps of about 10 ns. A node gets at most SEARCH_STEPS_MAX of them. Evaluations of selectors
 * count only against the caller's budget, because their results are kept: a later search continues behind them. */
#ifndef SCHEDULER_CYCLE_ALLOCATOR_H
#define SCHEDULER_CYCLE_ALLOCATOR_H

#include "common/base.h"
#include "common/buf.h"
#include "scheduler/cycle/device_demand.h"
#include "scheduler/cycle/snapshot.h"

#define SEARCH_STEPS_MAX 200000
#define SEARCH_WORK (5 * WORK_PER_MS) /* share of a cycle's budget; then no further node or selector is begun */

enum search_outcome {
    SEARCH_FOUND,
    SEARCH_NOTHING,
    SEARCH_INVALID_POOL, /* nothing, and one of the node's pools is invalid */
    SEARCH_TOO_HARD,     /* SEARCH_STEPS_MAX was reached */
    SEARCH_UNFINISHED,   /* the budget is spent */
    SEARCH_ERROR         /* a selector failed, which the API defines as the end of the allocation */
};

struct device_pick {
    struct device *device;
    const struct device_option *option;
};

/* Zero-initialised but for the first four members. It serves any number of searches. */
struct allocator {
    struct devices *devices;
    struct arena *memory;
    struct work_budget *budget;
    struct slice namespace;    /* the pod's namespace */
    size_t pause_at;           /* it pauses when the budget has no more work than this */
    struct err error;          /* after SEARCH_ERROR */
    struct device_pick *picks; /* after SEARCH_FOUND, in the order of the requests */
    size_t pick_count, pick_capacity;
    int32_t score;

    /* The state of the search in progress. */
    const struct device_demand *demand;
    const struct node_info *node;
    struct device_slice **slices; /* that the node may reach, in order */
    size_t slice_count, slice_capacity;
    const struct device_pool *flawed; /* a pool of the node that is not usable; NULL: none */
    size_t steps, retreats;
    enum search_outcome stop; /* SEARCH_NOTHING while it goes on */
};

static inline void allocator_resume(struct allocator *a)
{
    a->pause_at = a->budget->work - MIN(a->budget->work, SEARCH_WORK);
}
static inline bool allocator_is_paused(const struct allocator *a) { return a->budget->work <= a->pause_at; }

enum search_outcome allocator_search(struct allocator *a, const struct device_demand *demand,
                                     const struct node_info *node);

/* Why the devices of a node do not satisfy one option, even without the other requests. Each device is counted for the
 * first test that it fails. */
struct device_census {
    size_t devices, of_class, matching;
    size_t in_use, tainted, small, without_counters, without_attribute, free;
    size_t selector; /* the one of the option that refuses the most devices; SIZE_MAX: none */
    const struct device_pool *flawed;
};
/* False: the budget is spent or a selector failed, as `stop` says. */
bool allocator_census(struct allocator *a, const struct device_option *option, const struct node_info *node,
                      struct device_census *ret);

#endif

/* Limits the work and the memory of one job: a request, a scheduling cycle, a reconcile, a pod on a node, a route.
 * Limits on single lists do not limit their products; this does. It counts, and reads no clock.
 *
 * A job either passes its budget on, or makes it the thread's current one. CEL and regular expressions draw from the
 * current one, so that no caller can forget them. They fail once it is exceeded. Such a failure says nothing about the
 * expression, so it must not be cached. Both C and C++ read this header. */
#ifndef COMMON_WORK_BUDGET_H
#define COMMON_WORK_BUDGET_H

#include <stdbool.h>
#include <stddef.h>

#ifdef __cplusplus
extern "C" {
#endif

#define WORK_PER_MS ((size_t)512 * 1024) /* a unit is the work of scanning one byte */

/* What is left. Memory is not given back. */
struct work_budget {
    size_t work, bytes;
    bool exceeded;
};

/* False: the budget is exceeded, now or earlier. NULL has no limit. */
static inline bool work_budget_spend(struct work_budget *b, size_t work, size_t bytes)
{
    if (b == NULL)
        return true;
    b->exceeded |= work > b->work || bytes > b->bytes;
    b->work -= work > b->work ? b->work : work;
    b->bytes -= bytes > b->bytes ? b->bytes : bytes;
    return !b->exceeded;
}

static inline bool work_budget_exceeded(const struct work_budget *b) { return b != NULL && b->exceeded; }

/* Makes `b` the current one, which may be NULL. Returns the previous one, which the caller restores. */
struct work_budget *work_budget_use(struct work_budget *b);
struct work_budget *work_budget_current(void);

#ifdef __cplusplus
}
#endif

#endif

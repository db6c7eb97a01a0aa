/* Counts a job's work and memory against its budget; see work_budget.h. */
#include "common/base.h"

#include "common/work_budget.h"

static _Thread_local struct work_budget *current;

struct work_budget *work_budget_use(struct work_budget *b)
{
    struct work_budget *previous = current;
    current = b;
    return previous;
}

struct work_budget *work_budget_current(void) { return current; }

/* Delta debugging: drops half of the steps at a time, then quarters, and at last single ones. */
#include "common/base.h"

#include "tests/sim/cluster/run.h"

static bool try_without(struct script *s, struct outcome *outcome, size_t first, size_t count)
{
    struct script shorter = *s;
    bool differs = false;
    for (size_t i = first; i < MIN(first + count, s->step_count); i++) {
        differs |= !shorter.steps[i].is_dropped;
        shorter.steps[i].is_dropped = true;
    }
    if (!differs)
        return false;

    const struct outcome o = run_script((struct run){.script = &shorter});
    if (strcmp(o.invariant, outcome->invariant) != 0)
        return false;

    *s = shorter;
    *outcome = o;
    return true;
}

/* From the end, where the steps after the violation are. */
static bool sweep(struct script *s, struct outcome *outcome, size_t count, double until_s)
{
    bool has_dropped = false;
    for (size_t part = (s->step_count + count - 1) / count; part > 0 && run_cpu_seconds() < until_s; part--)
        has_dropped |= try_without(s, outcome, (part - 1) * count, count);
    return has_dropped;
}

void reduce_script(struct script *s, struct outcome *outcome, double seconds)
{
    const double until_s = run_cpu_seconds() + seconds;
    for (size_t count = s->step_count / 2; count > 1; count /= 2)
        sweep(s, outcome, count, until_s);

    while (sweep(s, outcome, 1, until_s)) {
    }
}

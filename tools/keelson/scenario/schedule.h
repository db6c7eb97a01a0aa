/* Chooses the faults of each run. Pure. */
#ifndef TOOLS_KEELSON_SCENARIO_SCHEDULE_H
#define TOOLS_KEELSON_SCENARIO_SCHEDULE_H

#include "common/base.h"
#include "tools/keelson/scenario/scenario.h"

struct schedule_places {
    struct scenario_fault *of; /* freed with mem_free */
    size_t count;
};

/* Lists every place for the scenario's faults of the program, from what it did without faults. Faults at a sort of
 * write that has not had them yet come first. `survey` is borrowed by the result, and has these members:
 *
 *   writes    for each step from 0 on, a list of texts such as "create configmaps"
 *   changed   for each step, an object whose keys are the plurals of the objects that anybody has changed
 *   watched   by plural: true if the program has listed it with resourceVersion=0, and otherwise false */
struct schedule_places schedule_explore(const struct scenario *s, const struct json *survey);

/* Gives each of the scenario's faults a place that the seed chooses. It omits one that has no place. */
struct scenario_faults schedule_random(const struct scenario *s, struct schedule_places places, uint64_t seed);
struct scenario_faults schedule_without(const struct scenario_faults *faults, size_t index);

#endif

/* The objects that each step leaves behind without faults, and how another run's differ from them. Pure.
 *
 * Two runs never have equal objects, so each object is reduced to fields that a fault must not change:
 *   - times, versions and the order of lists do not count
 *   - a UID stands for the object that has it, and an observedGeneration is current or outdated
 *   - a name that only one of two runs without faults has is generated, and stands for any other such name
 *   - a field that differs between those two runs is ignored in all objects of its resource */
#ifndef TOOLS_KEELSON_SCENARIO_EXPECTED_H
#define TOOLS_KEELSON_SCENARIO_EXPECTED_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/map.h"

struct expected {
    struct map fixed_names; /* "RESOURCE NAME" */
    struct map generating;  /* the resources that have other names too */
    struct map varying;     /* "RESOURCE.PATH" */
    const struct json *ignored;
    struct map *steps;
    size_t step_count;
};

/* `first` and `second` have a world_snapshot for each step. `ignored` has paths such as "pods.status", and is borrowed.
 * ERR_CONFLICT: the two runs have different objects after a step. Release `ret` in any case. */
int expected_learn(const struct json *first, const struct json *second, const struct json *ignored,
                   struct expected *ret, struct err *reterr);
/* Returns the number of differences, and appends a line for each of the first ones. */
size_t expected_compare(const struct expected *e, size_t step, const struct json *snapshot, struct buf *out);
void expected_release(struct expected *e);

#endif

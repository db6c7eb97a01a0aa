/* Regular expressions that are compiled at run time. The most recent ones are cached until the run ends. */
#ifndef COMMON_CEL_PATTERN_H
#define COMMON_CEL_PATTERN_H

#include "common/cel/value.h"

/* Returns the call's constant pattern, or else compiles `text`. NULL, with an error in `*reterr`, if it is invalid. */
const struct regex *cel_pattern(struct cel_run *r, struct slice text, struct cel_value *reterr);
void cel_patterns_release(struct cel_run *r);

#endif

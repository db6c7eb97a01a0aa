/* Estimates the worst-case cost of an expression, for cel.c. Kubernetes refuses a rule whose estimate is above its
 * limit, so the numbers must equal Kubernetes'. */
#ifndef COMMON_CEL_ESTIMATE_H
#define COMMON_CEL_ESTIMATE_H

#include "common/cel/ast.h"

/* `n` is a checked tree, and `exact_paths` the option. `root` is the type of the first variable, and `locals` the most loop variables that are
 * live at once. UINT64_MAX: the estimate overflows. */
uint64_t cel_estimate_tree(const struct node *n, const struct cel_type *root, bool exact_paths, size_t locals);

#endif

/* Evaluates a checked expression. cel.c calls it. */
#ifndef COMMON_CEL_EVAL_H
#define COMMON_CEL_EVAL_H

#include "common/cel/ast.h"

struct cel_value cel_evaluate(struct cel_run *r, const struct node *n);

#endif

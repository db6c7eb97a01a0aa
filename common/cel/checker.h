/* Resolves names, types and overloads in a parsed expression. cel.c calls it. */
#ifndef COMMON_CEL_CHECKER_H
#define COMMON_CEL_CHECKER_H

#include "common/cel/ast.h"
#include "common/cel/cel.h"

struct checked {
    const struct cel_type *type;
    uint32_t locals; /* the most loop variables that are live at once */
    unsigned since;  /* see cel_expression_since */
    struct node
        *regexes; /* calls with a compiled pattern, linked by next_regex; the caller frees them, also on error */
};

/* Resolves in place, and adds errors to `complaints`. */
void cel_check(struct arena *arena, struct node *root, const struct cel_options *options, struct complaints *complaints,
               struct checked *ret);

#endif

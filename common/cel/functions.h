/* A CEL function is one row: name, signature, cost and implementation. A library is a table of rows, and functions.c
 * lists the libraries. The checker and the evaluator read them. */
#ifndef COMMON_CEL_FUNCTIONS_H
#define COMMON_CEL_FUNCTIONS_H

#include "common/cel/value.h"

/* What a call is charged before it runs, by the sizes of its arguments, as Kubernetes does. */
enum cel_cost {
    COST_ONE,
    COST_NONE,        /* the function charges by itself */
    COST_TEXT,        /* a tenth of the first argument's size */
    COST_TEXT_TWICE,  /* read, and written again */
    COST_SECOND_TEXT, /* one, and a tenth of the second argument's size */
    COST_TEXTS,       /* a tenth of both arguments together */
    COST_SHORTER,     /* a tenth of the smaller of both */
    COST_SEARCH,      /* a tenth of one times a tenth of the other */
    COST_REGEX,       /* a tenth of the text times a quarter of the pattern */
    COST_LIST,        /* the size of the first argument */
    COST_IN_LIST,     /* the size of the second */
    COST_PRODUCT,     /* both sizes multiplied */
    COST_CHECK,       /* an authorization check: two exhaust a rule's budget */
};

#define CEL_ARGUMENTS_MAX 6

struct cel_function {
    const char *name;
    /* Such as "(string, int) bool". A leading dot marks a member function, whose first argument is the receiver.
     * Capital letters are type parameters. */
    const char *signature;
    /* No argument is an error value, and each has the kind that the signature declares. */
    struct cel_value (*call)(struct cel_run *r, const struct cel_value *arguments);
    enum cel_cost cost;
};

/* Each table ends with a row without a name. */
extern const struct cel_function cel_operators[], cel_conversions[], cel_times[], cel_strings[], cel_formatting[],
    cel_lists[], cel_sets[], cel_regexes[], cel_urls[], cel_quantities[], cel_addresses[], cel_formats[],
    cel_optionals[], cel_authorization[], cel_semvers[], cel_sequences[], cel_patches[];

/* As quantity() and semver() do. The value may point into `text`. */
struct cel_value cel_quantity_parse(struct cel_run *r, struct slice text);
struct cel_value cel_semver_parse(struct cel_run *r, struct slice text);
/* The type of a literal with that name in a mutation; NULL: there is none. */
const struct cel_type *cel_patch_type(struct arena *arena, struct slice name);

/* Calls `each` for every row with that name, the built-in rows first. False if there is none. */
bool cel_functions_named(struct slice name, const struct cel_function *more,
                         void (*each)(void *arg, const struct cel_function *f), void *arg);

unsigned cel_function_since(const struct cel_function *f); /* see cel_expression_since */

uint64_t cel_call_cost(enum cel_cost cost, const struct cel_value *arguments);

#endif

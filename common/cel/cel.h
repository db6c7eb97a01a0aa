/* The Common Expression Language of Kubernetes, for the API server and the scheduler. An expression is compiled once against its
 * declared variables. It is then evaluated over their values, such as JSON, within a cost limit.
 *
 *   struct cel_variable self = {"self", type};
 *   int code = cel_compile(text, &(struct cel_options){.variables = &self, .variables_count = 1}, &program, &errors);
 *   …
 *   struct cel_run run = {0};
 *   cel_run_begin(&run, &arena, CEL_COST_MAX);
 *   struct cel_value value = cel_from_json(&run, object, type);
 *   struct cel_value result = cel_eval(&run, program, &value);
 *   cel_run_end(&run);
 */
#ifndef COMMON_CEL_CEL_H
#define COMMON_CEL_CEL_H

#include "common/base.h"
#include "common/buf.h"
#include "common/cel/functions.h"
#include "common/cel/value.h"

#define CEL_COST_MAX 1000000 /* cost of one evaluation, in Kubernetes' units */

struct cel_program; /* immutable: many runs may use it */

struct cel_variable {
    const char *name;            /* may have dots */
    const struct cel_type *type; /* must outlive the program; NULL: dyn */
};

struct cel_options {
    const struct cel_variable *variables;
    size_t variables_count;
    const struct cel_function *functions; /* extra ones, up to a nameless row; may be NULL; not with `patches` */
    const char *container;                /* names are looked up in it first ("a.b"); NULL: none, as in Kubernetes */
    bool mixed_literals;                  /* allows [1, 'a'], which Kubernetes refuses */
    bool unchecked;                       /* type and name errors appear only at run time */
    bool estimated;                       /* enables cel_estimate; not with `unchecked` */
    bool exact_paths;                     /* the estimate takes sizes only from paths that begin at the variable */
    bool bindings;                        /* enables cel.bind */
    bool patches;                         /* enables Object{…}, JSONPatch{…} and jsonpatch.escapeKey */
    bool escapes;                         /* x.a__dot__b selects the key "a.b", also where the type is dyn */
};

/* ERR_INVALID: `errors` has the errors and their positions, as cel-go prints them. */
int cel_compile(struct slice text, const struct cel_options *options, struct cel_program **ret, struct buf *errors);
void cel_program_free(struct cel_program *p);                         /* NULL is fine */
const struct cel_type *cel_program_type(const struct cel_program *p); /* the type that it evaluates to */

/* True if the expression has variable.field, variable.?field or has(variable.field). */
bool cel_selects(const struct cel_program *p, const char *variable, const char *field);

/* The Kubernetes minor version from which all functions of the expression exist. 0: they are all in 1.32, or the
 * expression does not parse. */
unsigned cel_expression_since(struct slice text);

/* The worst-case cost of an evaluation, as Kubernetes estimates it from the sizes that the first variable's type
 * declares. UINT64_MAX: the estimate overflows. */
uint64_t cel_estimate(const struct cel_program *p);

/* A run may evaluate many programs over the same values, and converts their JSON only once. Values live in the
 * caller's `arena` and are valid until cel_run_end. `cost_max` applies to each evaluation. */
void cel_run_begin(struct cel_run *r, struct arena *arena, uint64_t cost_max);
void cel_run_end(struct cel_run *r);

/* `variables` are in the order of the options. An error is a value of kind CEL_ERROR. `r->cost` is set to the cost. */
struct cel_value cel_eval(struct cel_run *r, const struct cel_program *p, const struct cel_value *variables);

#endif

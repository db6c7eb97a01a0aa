/* Infers types that are not known yet, such as the element type of []. The checker calls it. */
#ifndef COMMON_CEL_UNIFY_H
#define COMMON_CEL_UNIFY_H

#include "common/cel/type.h"

struct unify_undo {
    unsigned number;
    const struct cel_type *was;
};

struct unify {
    struct arena *arena;
    const struct cel_type **known; /* by number; NULL: not yet */
    size_t count, capacity;
    struct unify_undo *trail;
    size_t trail_count, trail_capacity;
    size_t steps; /* taken so far: see unify_exhausted */
};

const struct cel_type *unify_fresh(void *unify); /* a type that is not known yet */

/* True if a value of type `from` is assignable to `to`. It binds unknown types as needed, even if it returns false;
 * unify_undo_to reverts that. */
bool unify_assign(struct unify *u, const struct cel_type *to, const struct cel_type *from);
static inline size_t unify_mark(const struct unify *u) { return u->trail_count; }
void unify_undo_to(struct unify *u, size_t mark);

/* The wider of two compatible types: dyn rather than int. */
const struct cel_type *unify_wider(const struct cel_type *a, const struct cel_type *b);
/* Substitutes the types that are known so far. With `final` the rest become dyn. */
const struct cel_type *unify_resolve(struct unify *u, const struct cel_type *t, bool final);

/* A type that repeats other types can be exponentially large. After this many steps every function returns its
 * simplest result, and the expression is refused as too complex. */
#define UNIFY_STEPS_MAX 2000000
static inline bool unify_exhausted(const struct unify *u) { return u->steps > UNIFY_STEPS_MAX; }

#endif

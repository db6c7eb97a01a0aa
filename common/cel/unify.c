/* Type inference; see unify.h. */
#include "common/base.h"

#include "common/cel/unify.h"

const struct cel_type *unify_fresh(void *unify)
{
    struct unify *u = unify;
    ARENA_GROW(u->arena, u->known, u->count, u->capacity, 32);
    struct cel_type *t = arena_alloc(u->arena, sizeof *t);
    *t = (struct cel_type){.kind = CEL_UNKNOWN, .number = (unsigned)u->count++};
    return t;
}

static void learn(struct unify *u, unsigned number, const struct cel_type *t)
{
    ARENA_GROW(u->arena, u->trail, u->trail_count, u->trail_capacity, 32);
    u->trail[u->trail_count++] = (struct unify_undo){number, u->known[number]};
    u->known[number] = t;
}

void unify_undo_to(struct unify *u, size_t mark)
{
    while (u->trail_count > mark) {
        u->trail_count--;
        u->known[u->trail[u->trail_count].number] = u->trail[u->trail_count].was;
    }
}

/* The occurs check: true if the unknown type appears in `t`, so that it would contain itself. */
static bool within(struct unify *u, unsigned number, const struct cel_type *t)
{
    u->steps++;
    if (t == NULL || unify_exhausted(u))
        return false;
    if (t->kind == CEL_UNKNOWN)
        return t->number == number || within(u, number, u->known[t->number]);
    for (size_t i = 0; i < CEL_PARAMETERS_MAX; i++)
        if (within(u, number, t->parameters[i]))
            return true;
    return false;
}

/* Is `a` as wide as `b` or wider? */
static bool as_wide(const struct cel_type *a, const struct cel_type *b)
{
    if (a == b || a->kind == CEL_DYN || a->kind == CEL_UNKNOWN)
        return true;
    if (b->kind == CEL_DYN || b->kind == CEL_UNKNOWN)
        return false;
    if (a->kind == CEL_NULL || b->kind == CEL_NULL)
        return b->kind == CEL_NULL;
    for (size_t i = 0; i < CEL_PARAMETERS_MAX && a->parameters[i] != NULL && b->parameters[i] != NULL; i++)
        if (!as_wide(a->parameters[i], b->parameters[i]))
            return false;
    return a->kind == b->kind;
}

const struct cel_type *unify_wider(const struct cel_type *a, const struct cel_type *b) { return as_wide(a, b) ? a : b; }

static bool unknown_takes(struct unify *u, const struct cel_type *unknown, const struct cel_type *other)
{
    const struct cel_type *known = u->known[unknown->number];
    if (known == NULL) {
        bool possible = !within(u, unknown->number, other);
        if (possible)
            learn(u, unknown->number, other);
        return possible;
    }
    if (!unify_assign(u, other, known))
        return false;
    const struct cel_type *wider = unify_wider(other, known);
    if (wider != known && !within(u, unknown->number, wider))
        learn(u, unknown->number, wider);
    return true;
}

static bool takes_null(const struct cel_type *t)
{
    return t->kind == CEL_NULL || t->kind == CEL_DURATION || t->kind == CEL_TIMESTAMP || t->kind == CEL_OPTIONAL ||
           t->kind == CEL_OPAQUE || t->kind == CEL_OBJECT;
}

bool unify_assign(struct unify *u, const struct cel_type *to, const struct cel_type *from)
{
    u->steps++;
    if (unify_exhausted(u) || to == from ||
        (to->kind == CEL_UNKNOWN && from->kind == CEL_UNKNOWN && to->number == from->number))
        return true;
    if (from->kind == CEL_UNKNOWN)
        return unknown_takes(u, from, to);
    if (to->kind == CEL_UNKNOWN)
        return unknown_takes(u, to, from);
    if (to->kind == CEL_DYN || from->kind == CEL_DYN || to->kind == CEL_ERROR || from->kind == CEL_ERROR)
        return true;
    if (from->kind == CEL_NULL || to->kind == CEL_NULL)
        return takes_null(from->kind == CEL_NULL ? to : from);
    if (to->kind != from->kind || (to->name != NULL && from->name != NULL && strcmp(to->name, from->name) != 0))
        return false;
    if (to->kind == CEL_TYPE) /* all type values are comparable */
        return true;
    for (size_t i = 0; i < CEL_PARAMETERS_MAX && to->parameters[i] != NULL && from->parameters[i] != NULL; i++)
        if (!unify_assign(u, to->parameters[i], from->parameters[i]))
            return false;
    return true;
}

#define COPY_STEPS 32 /* the charge for allocating a type */

const struct cel_type *unify_resolve(struct unify *u, const struct cel_type *t, bool final)
{
    struct cel_type *copy = NULL;
    u->steps++;
    while (t->kind == CEL_UNKNOWN && u->known[t->number] != NULL)
        t = u->known[t->number];
    if (unify_exhausted(u) || (t->kind == CEL_UNKNOWN && final))
        return cel_type_plain(CEL_DYN);
    for (size_t i = 0; i < CEL_PARAMETERS_MAX && t->parameters[i] != NULL; i++) {
        const struct cel_type *known = unify_resolve(u, t->parameters[i], final);
        if (known == t->parameters[i])
            continue;
        if (copy == NULL) {
            copy = arena_dup(u->arena, t, sizeof *t);
            u->steps += COPY_STEPS;
        }
        copy->parameters[i] = known;
    }
    return copy != NULL ? copy : t;
}

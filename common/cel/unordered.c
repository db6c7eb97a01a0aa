/* Compares and joins the lists of x-kubernetes-list-type set and map, for value.c and lib_operators.c. */
#include "common/base.h"

#include "common/cel/json_value.h"
#include "common/cel/unordered.h"

#define COMPARISON_WORK 64 /* the search is quadratic, but its cost is not */

bool cel_list_is_unordered(const struct cel_list *l) { return l->unordered != NULL; }

static bool same_key(struct cel_run *r, const struct cel_value *a, const struct cel_value *b, const char *name)
{
    struct cel_value x = cel_null(), y = cel_null();
    if (a->kind != CEL_MAP || b->kind != CEL_MAP)
        return false;
    (void)cel_map_find(r, a->map, cel_string(slice_str(name)), &x); /* an absent key stays null */
    (void)cel_map_find(r, b->map, cel_string(slice_str(name)), &y);
    return cel_equal(r, &x, &y);
}

static bool same_identity(struct cel_run *r, const struct cel_type *t, const struct cel_value *a,
                          const struct cel_value *b)
{
    if (t->list_keys == NULL)
        return cel_equal(r, a, b);
    for (const char *const *key = t->list_keys; *key != NULL; key++)
        if (!same_key(r, a, b, *key))
            return false;
    return true;
}

struct search {
    const struct cel_type *type;
    const struct cel_value *items;
    size_t count;
    size_t next; /* after the last match, so that lists in the same order take linear time */
};

/* The position of the element with that identity; `count` if there is none. */
static size_t find(struct cel_run *r, struct search *s, const struct cel_value *element)
{
    for (size_t i = 0; i < s->count && cel_work(r, COMPARISON_WORK); i++) {
        const size_t at = (s->next + i) % s->count;
        if (same_identity(r, s->type, &s->items[at], element)) {
            s->next = at + 1;
            return at;
        }
    }
    return s->count;
}

bool cel_unordered_equal(struct cel_run *r, struct cel_list *a, struct cel_list *b)
{
    struct search s = {.type = a->unordered, .items = cel_list_items(r, a), .count = a->size};
    const struct cel_value *others = cel_list_items(r, b);
    if (!cel_reserve(r, a->size))
        return false;
    bool *matched = arena_alloc(r->arena, a->size + 1); /* [a, a] does not equal the set [a, b] */
    for (size_t i = 0; i < b->size; i++) {
        const size_t at = find(r, &s, &others[i]);
        if (at == s.count || matched[at] || (s.type->list_keys != NULL && !cel_equal(r, &s.items[at], &others[i])))
            return false;
        matched[at] = true;
    }
    return true;
}

struct cel_value cel_unordered_join(struct cel_run *r, struct cel_list *a, struct cel_list *b)
{
    if (!cel_reserve(r, (a->size + b->size) * sizeof(struct cel_value)))
        return cel_ended();
    struct cel_value *items = arena_alloc(r->arena, (a->size + b->size + 1) * sizeof *items);
    const struct cel_value *own = cel_list_items(r, a), *others = cel_list_items(r, b);
    struct search s = {.type = a->unordered, .items = items, .count = a->size};
    for (size_t i = 0; i < a->size; i++)
        items[i] = own[i];

    for (size_t i = 0; i < b->size; i++) {
        const size_t at = find(r, &s, &others[i]);
        items[at] = others[i];
        s.count += at == s.count ? 1 : 0;
    }
    struct cel_value joined = cel_list_of(r, items, s.count);
    joined.list->unordered = a->unordered;
    return r->ended ? cel_ended() : joined;
}

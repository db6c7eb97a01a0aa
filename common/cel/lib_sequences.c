/* Functions that make lists or pick from them: CEL's lists library in version 3, and first, last and unwrap of the
 * optional types. A new list costs 11, plus the work of filling it. */
#include "common/base.h"

#include "common/cel/functions.h"

#include <inttypes.h>

#define COST_NEW_LIST 11

/* Charges for a list, and allocates its `count` elements. NULL if that ends the run. */
static struct cel_value *items_new(struct cel_run *r, uint64_t count, uint64_t cost)
{
    if (!cel_charge(r, COST_NEW_LIST) || !cel_charge(r, cost) || !cel_reserve(r, count * sizeof(struct cel_value)))
        return NULL;
    return arena_alloc(r->arena, count * sizeof(struct cel_value));
}

static struct cel_value slice(struct cel_run *r, const struct cel_value *a)
{
    const int64_t start = a[1].integer, end = a[2].integer;
    const size_t size = cel_list_size(a[0].list);
    if (start < 0 || end < 0 || start > end)
        return cel_error_of(r, "cannot slice(%" PRId64 ", %" PRId64 "), %s", start, end,
                            start < 0 || end < 0 ? "negative indexes not supported"
                                                 : "start index must be less than or equal to end index");
    if ((uint64_t)end > size)
        return cel_error_of(r, "cannot slice(%" PRId64 ", %" PRId64 "), list is length %zu", start, end, size);
    if (!cel_charge(r, COST_NEW_LIST + (uint64_t)(end - start)))
        return cel_ended();
    return cel_list_of(r, size == 0 ? NULL : cel_list_items(r, a[0].list) + start, (size_t)(end - start));
}

static struct cel_value range(struct cel_run *r, const struct cel_value *a)
{
    const size_t count = (size_t)MAX(a[0].integer, (int64_t)0);
    struct cel_value *items = items_new(r, count, count);
    if (items == NULL)
        return cel_ended();
    for (size_t i = 0; i < count; i++)
        items[i] = cel_int((int64_t)i);
    return cel_list_of(r, items, count);
}

static struct cel_value reverse(struct cel_run *r, const struct cel_value *a)
{
    const size_t count = cel_list_size(a[0].list);
    const struct cel_value *from = cel_list_items(r, a[0].list);
    struct cel_value *items = items_new(r, count, count);
    if (items == NULL)
        return cel_ended();
    for (size_t i = 0; i < count; i++)
        items[i] = from[count - 1 - i];
    return cel_list_of(r, items, count);
}

/* Counts the elements, and copies them unless `out` is NULL. Only the outer list is charged for, so the limit of work
 * ends a list that repeats another many times. */
static size_t gather(struct cel_run *r, struct cel_list *l, uint64_t depth, struct cel_value *out)
{
    const struct cel_value *items = cel_list_items(r, l);
    size_t count = 0;
    for (size_t i = 0; i < cel_list_size(l) && cel_work(r, sizeof *items); i++) {
        if (items[i].kind == CEL_LIST && depth > 0)
            count += gather(r, items[i].list, depth - 1, out == NULL ? NULL : out + count);
        else if (out != NULL)
            out[count++] = items[i];
        else
            count++;
    }
    return count;
}

static struct cel_value flatten_to(struct cel_run *r, const struct cel_value *a)
{
    uint64_t cost;
    if (a[1].integer < 0)
        return cel_error("level must be non-negative");
    if (__builtin_mul_overflow(cel_list_size(a[0].list), a[1].natural, &cost))
        cost = UINT64_MAX;
    struct cel_value *items = items_new(r, gather(r, a[0].list, a[1].natural, NULL), cost);
    return items == NULL ? cel_ended() : cel_list_of(r, items, gather(r, a[0].list, a[1].natural, items));
}

static struct cel_value flatten(struct cel_run *r, const struct cel_value *a)
{
    return flatten_to(r, (const struct cel_value[]){a[0], cel_int(1)});
}

static bool is_text(const struct cel_value *v) { return v->kind == CEL_STRING || v->kind == CEL_BYTES; }

/* The charge for comparing each element with each other. It keeps the quadratic loops below short. */
static uint64_t pairs_cost(const struct cel_value *items, size_t count)
{
    return (uint64_t)((double)count * (double)count * (count > 0 && is_text(items) ? 2.1 : 2));
}

static bool may_compare(struct cel_run *r, const struct cel_value *v)
{
    return cel_work(r, is_text(v) ? v->text.size : 0);
}

static struct cel_value distinct(struct cel_run *r, const struct cel_value *a)
{
    const size_t count = cel_list_size(a[0].list);
    const struct cel_value *from = cel_list_items(r, a[0].list);
    struct cel_value *items = items_new(r, count, pairs_cost(from, count));
    size_t kept = 0;
    if (items == NULL)
        return cel_ended();
    for (size_t i = 0; i < count && !r->ended; i++) {
        size_t at = 0;
        while (at < kept && may_compare(r, &from[i]) && !cel_equal(r, &from[i], &items[at]))
            at++;
        if (at == kept)
            items[kept++] = from[i];
    }
    return cel_list_of(r, items, kept);
}

/* Sorts the first list by the second, which has a key for each element. Equal keys keep their order. */
static struct cel_value sort_by_keys(struct cel_run *r, const struct cel_value *a)
{
    const size_t count = cel_list_size(a[1].list);
    const struct cel_value *from = cel_list_items(r, a[0].list), *keys = cel_list_items(r, a[1].list);
    struct cel_value *items = items_new(r, 2 * count, pairs_cost(keys, count));
    int order = 0;
    if (items == NULL)
        return cel_ended();
    if (count > 0 && keys[0].kind != CEL_DOUBLE && !cel_compare(keys, keys, &order))
        return cel_error("list elements must be comparable");
    struct cel_value *sorted_keys = items + count;
    for (size_t i = 0; i < count; i++) {
        size_t at = i;
        if (keys[i].kind != keys[0].kind)
            return cel_error("list elements must have the same type");
        for (; at > 0 && may_compare(r, &keys[i]) && cel_compare(&keys[i], &sorted_keys[at - 1], &order) && order < 0;
             at--) {
            items[at] = items[at - 1];
            sorted_keys[at] = sorted_keys[at - 1];
        }
        items[at] = from[i];
        sorted_keys[at] = keys[i];
    }
    return cel_list_of(r, items, count);
}

static struct cel_value sort(struct cel_run *r, const struct cel_value *a)
{
    return sort_by_keys(r, (const struct cel_value[]){a[0], a[0]});
}

static struct cel_value first(struct cel_run *r, const struct cel_value *a)
{
    return cel_list_size(a[0].list) == 0 ? cel_optional_none() : cel_optional_of(r, cel_list_items(r, a[0].list)[0]);
}

static struct cel_value last(struct cel_run *r, const struct cel_value *a)
{
    const size_t count = cel_list_size(a[0].list);
    return count == 0 ? cel_optional_none() : cel_optional_of(r, cel_list_items(r, a[0].list)[count - 1]);
}

static struct cel_value unwrap(struct cel_run *r, const struct cel_value *a)
{
    const size_t count = cel_list_size(a[0].list), bytes = count * sizeof(struct cel_value);
    const struct cel_value *from = cel_list_items(r, a[0].list);
    size_t kept = 0;
    if (!cel_reserve(r, bytes))
        return cel_ended();
    struct cel_value *items = arena_alloc(r->arena, bytes);
    for (size_t i = 0; i < count; i++) {
        if (from[i].kind != CEL_OPTIONAL)
            return cel_error_of(r, "value of type %s is not optional", cel_type_name(cel_type_of(&from[i])));
        if (from[i].inside != NULL)
            items[kept++] = *from[i].inside;
    }
    return cel_list_of(r, items, kept);
}

/* The macro sortBy calls the second. */
#define SORT_ROWS(key)                                                                                                 \
    {"sort", ".(list(" key ")) list(" key ")", sort, COST_NONE},                                                       \
    {                                                                                                                  \
        "@sortByAssociatedKeys", ".(list(A), list(" key ")) list(A)", sort_by_keys, COST_NONE                          \
    }

const struct cel_function cel_sequences[] = {
    {"slice", ".(list(A), int, int) list(A)", slice, COST_NONE},
    {"flatten", ".(list(list(A))) list(A)", flatten, COST_NONE},
    {"flatten", ".(list(dyn), int) list(dyn)", flatten_to, COST_NONE},
    {"lists.range", "(int) list(int)", range, COST_NONE},
    {"reverse", ".(list(A)) list(A)", reverse, COST_NONE},
    {"distinct", ".(list(A)) list(A)", distinct, COST_NONE},
    SORT_ROWS("int"),
    SORT_ROWS("uint"),
    SORT_ROWS("double"),
    SORT_ROWS("bool"),
    SORT_ROWS("duration"),
    SORT_ROWS("timestamp"),
    SORT_ROWS("string"),
    SORT_ROWS("bytes"),
    {"first", ".(list(A)) optional_type(A)", first, COST_ONE},
    {"last", ".(list(A)) optional_type(A)", last, COST_ONE},
    {"optional.unwrap", "(list(optional_type(A))) list(A)", unwrap, COST_ONE},
    {"unwrapOpt", ".(list(optional_type(A))) list(A)", unwrap, COST_ONE},
    {0},
};

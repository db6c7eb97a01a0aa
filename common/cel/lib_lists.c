/* Kubernetes' functions of lists: isSorted, sum, min, max, indexOf, lastIndexOf. */
#include "common/base.h"

#include "common/cel/functions.h"

static struct cel_value is_sorted(struct cel_run *r, const struct cel_value *a)
{
    size_t n = cel_list_size(a[0].list);
    const struct cel_value *items = cel_list_items(r, a[0].list);
    for (size_t i = 1; i < n; i++) {
        int order;
        if (!cel_compare(&items[i - 1], &items[i], &order))
            return cel_no_overload();
        if (order > 0)
            return cel_bool(false);
    }
    return cel_bool(true);
}

/* The minimum if `sign` is 1, the maximum if it is -1. */
static struct cel_value best(struct cel_run *r, struct cel_list *l, int sign)
{
    size_t n = cel_list_size(l);
    const struct cel_value *items = cel_list_items(r, l), *found = items;
    if (n == 0)
        return cel_error(sign > 0 ? "min called on empty list" : "max called on empty list");
    for (size_t i = 1; i < n; i++) {
        int order;
        if (!cel_compare(&items[i], found, &order))
            return cel_no_overload();
        if (order * sign < 0)
            found = &items[i];
    }
    return *found;
}

static struct cel_value min(struct cel_run *r, const struct cel_value *a) { return best(r, a[0].list, 1); }
static struct cel_value max(struct cel_run *r, const struct cel_value *a) { return best(r, a[0].list, -1); }

static bool add(struct cel_value *sum, const struct cel_value *v)
{
    if (v->kind != sum->kind)
        return false;
    if (v->kind == CEL_DOUBLE) {
        sum->real += v->real;
        return true;
    }
    return v->kind == CEL_UINT ? !__builtin_add_overflow(sum->natural, v->natural, &sum->natural)
                               : !__builtin_add_overflow(sum->integer, v->integer, &sum->integer);
}

/* `sum` is the zero of the elements' kind. */
static struct cel_value sum_from(struct cel_run *r, struct cel_list *l, struct cel_value sum)
{
    size_t n = cel_list_size(l);
    const struct cel_value *items = cel_list_items(r, l);
    if (n > 0 && items[0].kind != sum.kind)
        return cel_no_overload();
    for (size_t i = 0; i < n; i++)
        if (!add(&sum, &items[i]))
            return items[i].kind == sum.kind ? cel_error("integer overflow") : cel_no_overload();
    return sum;
}

/* For a list of dyn, the first element decides the kind of the sum. */
static struct cel_value sum(struct cel_run *r, const struct cel_value *a)
{
    enum cel_kind kind = cel_list_size(a[0].list) == 0 ? CEL_INT : cel_list_items(r, a[0].list)[0].kind;
    if (kind != CEL_INT && kind != CEL_UINT && kind != CEL_DOUBLE && kind != CEL_DURATION)
        return cel_no_overload();
    return sum_from(r, a[0].list, (struct cel_value){.kind = kind});
}

static struct cel_value sum_uint(struct cel_run *r, const struct cel_value *a)
{
    return cel_list_size(a[0].list) == 0 ? cel_uint(0) : sum(r, a);
}
static struct cel_value sum_double(struct cel_run *r, const struct cel_value *a)
{
    return cel_list_size(a[0].list) == 0 ? cel_double(0) : sum(r, a);
}
static struct cel_value sum_duration(struct cel_run *r, const struct cel_value *a)
{
    return cel_list_size(a[0].list) == 0 ? CEL_VALUE_OF(CEL_DURATION, integer, 0) : sum(r, a);
}

static struct cel_value index_of(struct cel_run *r, const struct cel_value *a)
{
    size_t n = cel_list_size(a[0].list);
    const struct cel_value *items = cel_list_items(r, a[0].list);
    for (size_t i = 0; i < n && !r->ended; i++)
        if (cel_equal(r, &items[i], &a[1]))
            return cel_int((int64_t)i);
    return cel_int(-1);
}

static struct cel_value last_index_of(struct cel_run *r, const struct cel_value *a)
{
    const struct cel_value *items = cel_list_items(r, a[0].list);
    for (size_t i = cel_list_size(a[0].list); i > 0 && !r->ended; i--)
        if (cel_equal(r, &items[i - 1], &a[1]))
            return cel_int((int64_t)i - 1);
    return cel_int(-1);
}

#define ORDERED_ROWS(element)                                                                                          \
    {"isSorted", ".(list(" element ")) bool", is_sorted, COST_LIST},                                                   \
        {"min", ".(list(" element ")) " element, min, COST_LIST},                                                      \
    {                                                                                                                  \
        "max", ".(list(" element ")) " element, max, COST_LIST                                                         \
    }

const struct cel_function cel_lists[] = {
    ORDERED_ROWS("int"),
    ORDERED_ROWS("uint"),
    ORDERED_ROWS("double"),
    ORDERED_ROWS("bool"),
    ORDERED_ROWS("duration"),
    ORDERED_ROWS("timestamp"),
    ORDERED_ROWS("string"),
    ORDERED_ROWS("bytes"),
    {"sum", ".(list(int)) int", sum, COST_LIST},
    {"sum", ".(list(uint)) uint", sum_uint, COST_LIST},
    {"sum", ".(list(double)) double", sum_double, COST_LIST},
    {"sum", ".(list(duration)) duration", sum_duration, COST_LIST},
    {"indexOf", ".(list(A), A) int", index_of, COST_LIST},
    {"lastIndexOf", ".(list(A), A) int", last_index_of, COST_LIST},
    {0},
};

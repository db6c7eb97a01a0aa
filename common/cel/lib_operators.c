/* Arithmetic, comparison and membership. Overflow is an error. */
#include "common/base.h"

#include "common/cel/functions.h"
#include "common/cel/unordered.h"
#include "common/cel/text.h"

#define OVERFLOW_INT "integer overflow"
#define OVERFLOW_UINT "unsigned integer overflow"
#define OVERFLOW_DURATION "duration overflow"

/* One function for each operator on ints and uints, by the compiler's checked arithmetic. */
#define CHECKED(name, builtin)                                                                                         \
    static struct cel_value name##_int(struct cel_run *r UNUSED, const struct cel_value *a)                            \
    {                                                                                                                  \
        int64_t v;                                                                                                     \
        return builtin(a[0].integer, a[1].integer, &v) ? cel_error(OVERFLOW_INT) : cel_int(v);                         \
    }                                                                                                                  \
    static struct cel_value name##_uint(struct cel_run *r UNUSED, const struct cel_value *a)                           \
    {                                                                                                                  \
        uint64_t v;                                                                                                    \
        return builtin(a[0].natural, a[1].natural, &v) ? cel_error(OVERFLOW_UINT) : cel_uint(v);                       \
    }
CHECKED(add, __builtin_add_overflow)
CHECKED(subtract, __builtin_sub_overflow)
CHECKED(multiply, __builtin_mul_overflow)

#define REAL(name, operator)                                                                                           \
    static struct cel_value name##_double(struct cel_run *r UNUSED, const struct cel_value *a)                         \
    {                                                                                                                  \
        return cel_double(a[0].real operator a[1].real);                                                               \
    }
REAL(add, +)
REAL(subtract, -)
REAL(multiply, *)
REAL(divide, /)

static struct cel_value divide_int(struct cel_run *r UNUSED, const struct cel_value *a)
{
    if (a[1].integer == 0)
        return cel_error("divide by zero");
    if (a[0].integer == INT64_MIN && a[1].integer == -1)
        return cel_error(OVERFLOW_INT);
    return cel_int(a[0].integer / a[1].integer);
}

static struct cel_value divide_uint(struct cel_run *r UNUSED, const struct cel_value *a)
{
    return a[1].natural == 0 ? cel_error("divide by zero") : cel_uint(a[0].natural / a[1].natural);
}

static struct cel_value modulo_int(struct cel_run *r UNUSED, const struct cel_value *a)
{
    if (a[1].integer == 0)
        return cel_error("modulus by zero");
    if (a[0].integer == INT64_MIN && a[1].integer == -1)
        return cel_error(OVERFLOW_INT);
    return cel_int(a[0].integer % a[1].integer);
}

static struct cel_value modulo_uint(struct cel_run *r UNUSED, const struct cel_value *a)
{
    return a[1].natural == 0 ? cel_error("modulus by zero") : cel_uint(a[0].natural % a[1].natural);
}

static struct cel_value negate_int(struct cel_run *r UNUSED, const struct cel_value *a)
{
    return a[0].integer == INT64_MIN ? cel_error(OVERFLOW_INT) : cel_int(-a[0].integer);
}

static struct cel_value negate_double(struct cel_run *r UNUSED, const struct cel_value *a)
{
    return cel_double(-a[0].real);
}
static struct cel_value not_bool(struct cel_run *r UNUSED, const struct cel_value *a)
{
    return cel_bool(!a[0].boolean);
}

static struct cel_value join_texts(struct cel_run *r, const struct cel_value *a)
{
    size_t size = a[0].text.size + a[1].text.size;
    if (!cel_reserve(r, size))
        return cel_ended();
    char *text = arena_alloc(r->arena, size + 1);
    if (a[0].text.size > 0)
        memcpy(text, a[0].text.data, a[0].text.size);
    if (a[1].text.size > 0)
        memcpy(text + a[0].text.size, a[1].text.data, a[1].text.size);
    return CEL_VALUE_OF(a[0].kind, text, slice_of(text, size));
}

static struct cel_value join_lists(struct cel_run *r, const struct cel_value *a)
{
    size_t n = cel_list_size(a[0].list), m = cel_list_size(a[1].list);
    if (cel_list_is_unordered(a[0].list))
        return cel_unordered_join(r, a[0].list, a[1].list);
    if (n == 0 || m == 0)
        return a[n == 0];
    if (!cel_reserve(r, (n + m) * sizeof(struct cel_value)))
        return cel_ended();
    struct cel_value *items = arena_alloc(r->arena, (n + m) * sizeof *items);
    memcpy(items, cel_list_items(r, a[0].list), n * sizeof *items);
    memcpy(items + n, cel_list_items(r, a[1].list), m * sizeof *items);
    return cel_list_of(r, items, n + m);
}

/* Times. */

static struct cel_value duration(__int128 nanos)
{
    if (nanos > INT64_MAX || nanos < INT64_MIN)
        return cel_error(OVERFLOW_DURATION);
    return CEL_VALUE_OF(CEL_DURATION, integer, (int64_t)nanos);
}

static struct cel_value moved(const struct cel_value *time, __int128 nanos)
{
    __int128 all = (__int128)time->integer * 1000000000 + time->nanos + nanos;
    __int128 rest = all % 1000000000;
    return cel_timestamp_of((int64_t)((all - rest) / 1000000000), (int64_t)rest);
}

static struct cel_value add_durations(struct cel_run *r UNUSED, const struct cel_value *a)
{
    return duration((__int128)a[0].integer + a[1].integer);
}

static struct cel_value subtract_durations(struct cel_run *r UNUSED, const struct cel_value *a)
{
    return duration((__int128)a[0].integer - a[1].integer);
}

static struct cel_value later(struct cel_run *r UNUSED, const struct cel_value *a)
{
    return moved(&a[0], a[1].integer);
}
static struct cel_value later_than(struct cel_run *r UNUSED, const struct cel_value *a)
{
    return moved(&a[1], a[0].integer);
}
static struct cel_value earlier(struct cel_run *r UNUSED, const struct cel_value *a)
{
    return moved(&a[0], -(__int128)a[1].integer);
}

static struct cel_value between(struct cel_run *r UNUSED, const struct cel_value *a)
{
    return duration(((__int128)a[0].integer - a[1].integer) * 1000000000 + a[0].nanos - a[1].nanos);
}

/* Comparison. */

static struct cel_value equal(struct cel_run *r, const struct cel_value *a)
{
    return cel_bool(cel_equal(r, &a[0], &a[1]));
}
static struct cel_value unequal(struct cel_run *r, const struct cel_value *a)
{
    return cel_bool(!cel_equal(r, &a[0], &a[1]));
}

#define ORDERED(name, test)                                                                                            \
    static struct cel_value name(struct cel_run *r UNUSED, const struct cel_value *a)                                  \
    {                                                                                                                  \
        int order;                                                                                                     \
        return cel_bool(cel_compare(&a[0], &a[1], &order) && order test);                                              \
    }
ORDERED(less, < 0)
ORDERED(less_equal, <= 0)
ORDERED(greater, > 0)
ORDERED(greater_equal, >= 0)

static struct cel_value in_list(struct cel_run *r, const struct cel_value *a)
{
    size_t n = cel_list_size(a[1].list);
    const struct cel_value *items = cel_list_items(r, a[1].list);
    for (size_t i = 0; i < n && !r->ended; i++)
        if (cel_equal(r, &a[0], &items[i]))
            return cel_bool(true);
    return cel_bool(false);
}

static struct cel_value in_map(struct cel_run *r, const struct cel_value *a)
{
    struct cel_value ignored;
    return cel_bool(cel_map_find(r, a[1].map, a[0], &ignored));
}

#define ORDER_ROWS(name, call)                                                                                         \
    {name, "(bool, bool) bool", call, COST_ONE}, {name, "(int, int) bool", call, COST_ONE},                            \
        {name, "(uint, uint) bool", call, COST_ONE}, {name, "(double, double) bool", call, COST_ONE},                  \
        {name, "(string, string) bool", call, COST_SHORTER}, {name, "(bytes, bytes) bool", call, COST_SHORTER},        \
        {name, "(duration, duration) bool", call, COST_ONE}, {name, "(timestamp, timestamp) bool", call, COST_ONE},    \
        {name, "(int, uint) bool", call, COST_ONE}, {name, "(int, double) bool", call, COST_ONE},                      \
        {name, "(uint, int) bool", call, COST_ONE}, {name, "(uint, double) bool", call, COST_ONE},                     \
        {name, "(double, int) bool", call, COST_ONE},                                                                  \
    {                                                                                                                  \
        name, "(double, uint) bool", call, COST_ONE                                                                    \
    }

const struct cel_function cel_operators[] = {
    {"_+_", "(int, int) int", add_int, COST_ONE},
    {"_+_", "(uint, uint) uint", add_uint, COST_ONE},
    {"_+_", "(double, double) double", add_double, COST_ONE},
    {"_+_", "(string, string) string", join_texts, COST_TEXTS},
    {"_+_", "(bytes, bytes) bytes", join_texts, COST_TEXTS},
    {"_+_", "(list(A), list(A)) list(A)", join_lists, COST_ONE},
    {"_+_", "(duration, duration) duration", add_durations, COST_ONE},
    {"_+_", "(timestamp, duration) timestamp", later, COST_ONE},
    {"_+_", "(duration, timestamp) timestamp", later_than, COST_ONE},
    {"_-_", "(int, int) int", subtract_int, COST_ONE},
    {"_-_", "(uint, uint) uint", subtract_uint, COST_ONE},
    {"_-_", "(double, double) double", subtract_double, COST_ONE},
    {"_-_", "(duration, duration) duration", subtract_durations, COST_ONE},
    {"_-_", "(timestamp, duration) timestamp", earlier, COST_ONE},
    {"_-_", "(timestamp, timestamp) duration", between, COST_ONE},
    {"_*_", "(int, int) int", multiply_int, COST_ONE},
    {"_*_", "(uint, uint) uint", multiply_uint, COST_ONE},
    {"_*_", "(double, double) double", multiply_double, COST_ONE},
    {"_/_", "(int, int) int", divide_int, COST_ONE},
    {"_/_", "(uint, uint) uint", divide_uint, COST_ONE},
    {"_/_", "(double, double) double", divide_double, COST_ONE},
    {"_%_", "(int, int) int", modulo_int, COST_ONE},
    {"_%_", "(uint, uint) uint", modulo_uint, COST_ONE},
    {"-_", "(int) int", negate_int, COST_ONE},
    {"-_", "(double) double", negate_double, COST_ONE},
    {"!_", "(bool) bool", not_bool, COST_ONE},
    {"_==_", "(A, A) bool", equal, COST_SHORTER},
    {"_!=_", "(A, A) bool", unequal, COST_SHORTER},
    ORDER_ROWS("_<_", less),
    ORDER_ROWS("_<=_", less_equal),
    ORDER_ROWS("_>_", greater),
    ORDER_ROWS("_>=_", greater_equal),
    {"@in", "(A, list(A)) bool", in_list, COST_IN_LIST},
    {"@in", "(A, map(A, B)) bool", in_map, COST_ONE},
    {0},
};

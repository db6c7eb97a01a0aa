/* Kubernetes' resource quantities: "500m", "1Gi". */
#include "common/base.h"

#include "common/cel/functions.h"
#include "common/kube/quantity_wide.h"

#define NANO 1000000000

static bool equal(const void *a, const void *b)
{
    return quantity_compare(*(const struct quantity *)a, *(const struct quantity *)b) == 0;
}

static const struct cel_opaque class = {.type = {.kind = CEL_OPAQUE, .name = "kubernetes.Quantity"}, .equal = equal};

static struct quantity get(const struct cel_value *v) { return *(const struct quantity *)v->opaque.data; }

static struct cel_value made(struct cel_run *r, struct quantity q)
{
    return (struct cel_value){.kind = CEL_OPAQUE, .opaque = {&class, arena_dup(r->arena, &q, sizeof q)}};
}

struct cel_value cel_quantity_parse(struct cel_run *r, struct slice text)
{
    struct quantity q;
    struct err why;
    return quantity_parse_wide(text, &q, &why) == 0 ? made(r, q) : cel_error_of(r, "%s", why.message);
}

static struct cel_value quantity(struct cel_run *r, const struct cel_value *a)
{
    return cel_quantity_parse(r, a[0].text);
}

static struct cel_value is_quantity(struct cel_run *r UNUSED, const struct cel_value *a)
{
    struct quantity q;
    return cel_bool(quantity_parse(a[0].text, &q, NULL) == 0);
}

static struct cel_value sign(struct cel_run *r UNUSED, const struct cel_value *a)
{
    __int128 v = get(&a[0]).nano;
    return cel_int((v > 0) - (v < 0));
}

static bool whole(struct quantity q)
{
    return q.nano % NANO == 0 && q.nano / NANO <= INT64_MAX && q.nano / NANO >= INT64_MIN;
}

static struct cel_value is_integer(struct cel_run *r UNUSED, const struct cel_value *a)
{
    return cel_bool(whole(get(&a[0])));
}
static struct cel_value as_integer(struct cel_run *r UNUSED, const struct cel_value *a)
{
    struct quantity q = get(&a[0]);
    return whole(q) ? cel_int((int64_t)(q.nano / NANO)) : cel_error("cannot convert value to integer");
}

static struct cel_value as_float(struct cel_run *r UNUSED, const struct cel_value *a)
{
    return cel_double((double)((long double)get(&a[0]).nano / NANO));
}

/* Its true value is unknown. */
static bool is_capped(__int128 nano) { return nano >= QUANTITY_WIDE_NANO_MAX || nano <= -QUANTITY_WIDE_NANO_MAX; }

static struct cel_value changed(struct cel_run *r, const struct cel_value *a, int factor)
{
    struct quantity q = get(&a[0]);
    __int128 more = a[1].kind == CEL_INT ? (__int128)a[1].integer * NANO : get(&a[1]).nano;
    const bool is_known = !is_capped(q.nano) && !is_capped(more);
    q.nano += more * factor; /* each is below 2¹²³ */
    return is_known && !is_capped(q.nano) ? made(r, q) : cel_error("quantity overflow");
}

static struct cel_value add(struct cel_run *r, const struct cel_value *a) { return changed(r, a, 1); }
static struct cel_value subtract(struct cel_run *r, const struct cel_value *a) { return changed(r, a, -1); }

static struct cel_value compare(struct cel_run *r UNUSED, const struct cel_value *a)
{
    return cel_int(quantity_compare(get(&a[0]), get(&a[1])));
}

static struct cel_value greater(struct cel_run *r, const struct cel_value *a)
{
    return cel_bool(compare(r, a).integer > 0);
}
static struct cel_value less(struct cel_run *r, const struct cel_value *a)
{
    return cel_bool(compare(r, a).integer < 0);
}

#define Q "kubernetes.Quantity"

const struct cel_function cel_quantities[] = {
    {"quantity", "(string) " Q, quantity, COST_TEXT},
    {"isQuantity", "(string) bool", is_quantity, COST_TEXT},
    {"sign", "(" Q ") int", sign, COST_ONE}, /* Kubernetes declares this form, and documents the next */
    {"sign", ".(" Q ") int", sign, COST_ONE},
    {"isInteger", ".(" Q ") bool", is_integer, COST_ONE},
    {"asInteger", ".(" Q ") int", as_integer, COST_ONE},
    {"asApproximateFloat", ".(" Q ") double", as_float, COST_ONE},
    {"add", ".(" Q ", " Q ") " Q, add, COST_ONE},
    {"add", ".(" Q ", int) " Q, add, COST_ONE},
    {"sub", ".(" Q ", " Q ") " Q, subtract, COST_ONE},
    {"sub", ".(" Q ", int) " Q, subtract, COST_ONE},
    {"compareTo", ".(" Q ", " Q ") int", compare, COST_ONE},
    {"isGreaterThan", ".(" Q ", " Q ") bool", greater, COST_ONE},
    {"isLessThan", ".(" Q ", " Q ") bool", less, COST_ONE},
    {0},
};

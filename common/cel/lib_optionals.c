/* Functions of optional values. */
#include "common/base.h"

#include "common/cel/functions.h"

static struct cel_value of(struct cel_run *r, const struct cel_value *a) { return cel_optional_of(r, a[0]); }
static struct cel_value none(struct cel_run *r UNUSED, const struct cel_value *a UNUSED) { return cel_optional_none(); }
static struct cel_value of_non_zero(struct cel_run *r, const struct cel_value *a)
{
    return cel_is_zero(&a[0]) ? cel_optional_none() : cel_optional_of(r, a[0]);
}

static struct cel_value has_value(struct cel_run *r UNUSED, const struct cel_value *a)
{
    return cel_bool(a[0].inside != NULL);
}

static struct cel_value value(struct cel_run *r UNUSED, const struct cel_value *a)
{
    return a[0].inside != NULL ? *a[0].inside : cel_error("optional.none() dereference");
}

static struct cel_value or_optional(struct cel_run *r UNUSED, const struct cel_value *a)
{
    return a[a[0].inside == NULL];
}
static struct cel_value or_value(struct cel_run *r UNUSED, const struct cel_value *a)
{
    return a[0].inside != NULL ? *a[0].inside : a[1];
}

const struct cel_function cel_optionals[] = {
    {"optional.of", "(A) optional_type(A)", of, COST_ONE},
    {"optional.none", "() optional_type(A)", none, COST_ONE},
    {"optional.ofNonZeroValue", "(A) optional_type(A)", of_non_zero, COST_ONE},
    {"hasValue", ".(optional_type(A)) bool", has_value, COST_ONE},
    {"value", ".(optional_type(A)) A", value, COST_ONE},
    {"or", ".(optional_type(A), optional_type(A)) optional_type(A)", or_optional, COST_ONE},
    {"orValue", ".(optional_type(A), A) A", or_value, COST_ONE},
    {0},
};

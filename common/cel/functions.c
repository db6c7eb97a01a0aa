/* The list of function libraries; see functions.h. */
#include "common/base.h"

#include "common/cel/functions.h"

static const struct cel_function *const libraries[] = {
    cel_operators, cel_conversions, cel_times,      cel_strings,   cel_formatting, cel_lists,     cel_sets,
    cel_regexes,   cel_urls,        cel_quantities, cel_addresses, cel_formats,    cel_optionals, cel_authorization,
};

bool cel_functions_named(struct slice name, const struct cel_function *more,
                         void (*each)(void *arg, const struct cel_function *f), void *arg)
{
    bool found = false;
    for (size_t i = 0; i <= ARRAY_LEN(libraries); i++) {
        for (const struct cel_function *f = i < ARRAY_LEN(libraries) ? libraries[i] : more;
             f != NULL && f->name != NULL; f++) {
            if (slice_is(name, f->name)) {
                each(arg, f);
                found = true;
            }
        }
    }
    return found;
}

static uint64_t parts(uint64_t size, uint64_t part) { return (size + part - 1) / part; } /* rounded up */

uint64_t cel_call_cost(enum cel_cost cost, const struct cel_value *a)
{
    switch (cost) {
    case COST_ONE: return 1;
    case COST_NONE: return 0;
    case COST_TEXT: return parts(cel_size(&a[0]), 10);
    case COST_TEXT_TWICE: return parts(cel_size(&a[0]) * 2, 10);
    case COST_SECOND_TEXT: return 1 + parts(cel_size(&a[1]), 10);
    case COST_TEXTS: return parts(cel_size(&a[0]) + cel_size(&a[1]), 10);
    case COST_SHORTER: return parts(MIN(cel_size(&a[0]), cel_size(&a[1])), 10);
    case COST_SEARCH: return parts(cel_size(&a[0]), 10) * parts(cel_size(&a[1]), 10);
    case COST_REGEX: return parts(cel_size(&a[0]) + 1, 10) * parts(cel_size(&a[1]), 4);
    case COST_LIST: return cel_size(&a[0]);
    case COST_IN_LIST: return cel_size(&a[1]);
    case COST_PRODUCT: return cel_size(&a[0]) * cel_size(&a[1]);
    case COST_CHECK: return 350000;
    }
    return 1;
}

/* The list of function libraries; see functions.h. */
#include "common/base.h"

#include "common/cel/functions.h"

static const struct {
    const struct cel_function *rows;
    unsigned since; /* the first version that accepts all of them in a new expression; 0: 1.32 or earlier */
} libraries[] = {
    {cel_operators, 0},  {cel_conversions, 0},   {cel_times, 0},     {cel_strings, 0},
    {cel_formatting, 0}, {cel_lists, 0},         {cel_sets, 0},      {cel_regexes, 0},
    {cel_urls, 0},       {cel_quantities, 0},    {cel_addresses, 0}, {cel_formats, 0},
    {cel_optionals, 0},  {cel_authorization, 0}, {cel_semvers, 34},  {cel_sequences, 35},
};

unsigned cel_function_since(const struct cel_function *f)
{
    for (size_t i = 0; i < ARRAY_LEN(libraries); i++)
        for (const struct cel_function *row = libraries[i].rows; libraries[i].since > 0 && row->name != NULL; row++)
            if (row == f)
                return libraries[i].since;
    return 0;
}

bool cel_functions_named(struct slice name, const struct cel_function *more,
                         void (*each)(void *arg, const struct cel_function *f), void *arg)
{
    bool found = false;
    for (size_t i = 0; i <= ARRAY_LEN(libraries); i++) {
        for (const struct cel_function *f = i < ARRAY_LEN(libraries) ? libraries[i].rows : more;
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

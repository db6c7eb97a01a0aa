/* Estimates the worst-case cost of a schema's CEL rules, and limits it for each rule and in total. The limits and
 * messages are Kubernetes'. */
#include "common/base.h"

#include "apiserver/custom/parts.h"

#include <stdio.h>

#define RULE_COST_MAX 10000000
#define ALL_COST_MAX 100000000
#define MANY UINT64_MAX

uint64_t custom_costs_below(const struct json *schema, uint64_t repeats)
{
    struct slice type = json_string_at(schema, "type");
    const char *bound = slice_is(type, "array")                                                        ? "maxItems"
                        : slice_is(type, "object") && json_get(schema, "additionalProperties") != NULL ? "maxProperties"
                                                                                                       : NULL;
    if (bound == NULL || repeats == CUSTOM_UNBOUNDED)
        return repeats;
    if (json_get(schema, bound) == NULL)
        return CUSTOM_UNBOUNDED;
    uint64_t more = (uint64_t)MAX(json_int_at(schema, bound, 0), 0);
    return more != 0 && repeats > (MANY - 1) / more ? MANY - 1 : repeats * more;
}

static void refuse(struct check *c, const char *what, uint64_t cost, uint64_t cost_max)
{
    double factor = (double)cost / (double)cost_max;
    char shown[64];
    if (factor > 100)
        (void)snprintf(shown, sizeof shown, "more than 100x");
    else
        (void)snprintf(shown, sizeof shown, factor < 1.5 ? "%fx" : "%.1fx", factor); /* fits */
    check_fail(c, CHECK_FORBIDDEN, NULL,
               "%s exceeds budget by factor of %s (try simplifying the rule, or adding maxItems, maxProperties, and "
               "maxLength where arrays, maps, and "
               "strings are declared)",
               what, shown);
}

/* The most expensive first. */
static void remember(struct custom_costs *costs, const struct check *c, uint64_t cost)
{
    size_t at = costs->count;
    while (at > 0 && costs->most[at - 1].cost < cost)
        at--;
    if (at == ARRAY_LEN(costs->most))
        return;
    if (costs->count == ARRAY_LEN(costs->most))
        mem_free(costs->most[--costs->count].path);
    memmove(&costs->most[at + 1], &costs->most[at], (costs->count - at) * sizeof costs->most[0]);
    costs->most[at].path = mem_strdup(c->path.data + costs->root + 1);
    costs->most[at].cost = cost;
    costs->count++;
}

void custom_costs_add(struct custom_costs *costs, struct check *c, const char *what, uint64_t cost, uint64_t repeats)
{
    cost = cost != 0 && repeats > MANY / cost ? MANY : cost * repeats;
    if (cost > RULE_COST_MAX)
        refuse(c, what, cost, RULE_COST_MAX);
    costs->total = cost > MANY - costs->total ? MANY : costs->total + cost;
    if (cost >= ALL_COST_MAX / 100)
        remember(costs, c, cost);
}

void custom_costs_end(struct custom_costs *costs, struct check *c)
{
    for (size_t i = 0; i < costs->count; i++) {
        if (costs->total > ALL_COST_MAX)
            check_fail_at(c, costs->most[i].path, CHECK_FORBIDDEN, NULL,
                          "contributed to estimated rule cost total exceeding cost limit for entire OpenAPIv3 schema");
        mem_free(costs->most[i].path);
    }
    if (costs->total > ALL_COST_MAX)
        refuse(c, "x-kubernetes-validations estimated rule cost total for entire OpenAPIv3 schema", costs->total,
               ALL_COST_MAX);
}

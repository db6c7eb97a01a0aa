/* The groups of a graceful node shutdown; see shutdown_plan.h. */
#include "common/base.h"
#include "nodeagent/node/shutdown_plan.h"

#include <stdlib.h>

#include "common/process/flags.h"
#include "common/mem.h"

#define BY_PRIORITY "--shutdown-grace-period-by-pod-priority"

static int by_priority(const void *a, const void *b)
{
    const struct shutdown_group *x = a, *y = b;
    return (x->priority > y->priority) - (x->priority < y->priority);
}

static int parse_group(struct slice text, struct shutdown_group *ret, struct err *reterr)
{
    char *copy = mem_slice_dup(text), *equals = strchr(copy, '='), *end = NULL;
    const struct flag duration[] = {{.name = "for", .type = FLAG_MS, .target = &ret->grace_ms}, {0}};
    struct flags_result result = {0};
    int rv = ERR_BAD_REQUEST;
    if (equals != NULL && equals != copy) {
        char *argv[] = {copy, "--for", equals + 1, NULL};
        ret->priority = strtoll(copy, &end, 10);
        rv = end == equals ? flags_parse(duration, 3, argv, NULL, &result, NULL) : ERR_BAD_REQUEST;
        flags_release(&result);
    }
    mem_free(copy);
    return rv == 0 ? 0
                   : err_set(reterr, ERR_BAD_REQUEST, BY_PRIORITY " %.*s: use PRIORITY=DURATION, such as 100000=10s",
                             SLICE_ARGS(text));
}

static int parse_groups(const char *text, struct shutdown_plan *ret, struct err *reterr)
{
    for (struct slice rest = slice_str(text); rest.size > 0;) {
        if (ret->count == SHUTDOWN_GROUPS_MAX)
            return err_set(reterr, ERR_BAD_REQUEST, BY_PRIORITY ": at most %d", SHUTDOWN_GROUPS_MAX);
        int rv = parse_group(slice_cut(&rest, ','), &ret->groups[ret->count++], reterr);
        if (rv < 0)
            return rv;
    }
    qsort(ret->groups, ret->count, sizeof ret->groups[0], by_priority);
    return 0;
}

int shutdown_plan_parse(unsigned grace_ms, unsigned critical_ms, const char *by_priority, struct shutdown_plan *ret,
                        struct err *reterr)
{
    *ret = (struct shutdown_plan){0};
    if (critical_ms > grace_ms)
        return err_set(reterr, ERR_BAD_REQUEST,
                       "--shutdown-grace-period-critical-pods must not be longer than --shutdown-grace-period");
    if (*by_priority != '\0' && grace_ms > 0)
        return err_set(reterr, ERR_BAD_REQUEST, BY_PRIORITY " cannot be combined with --shutdown-grace-period");
    if (*by_priority != '\0')
        return parse_groups(by_priority, ret, reterr);
    if (grace_ms > 0)
        *ret = (struct shutdown_plan){{{0, grace_ms - critical_ms}, {SHUTDOWN_CRITICAL, critical_ms}}, 2};
    return 0;
}

uint64_t shutdown_plan_ms(const struct shutdown_plan *plan)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < plan->count; i++)
        sum += plan->groups[i].grace_ms;
    return sum;
}

/* A pod with a priority below all groups joins the lowest. Static pods count as critical, because they often run the
 * control plane and set no priority. */
size_t shutdown_group_of(const struct shutdown_plan *plan, const struct pod *p)
{
    const int64_t priority = json_int_at(p->tree, "spec.priority", p->is_static ? SHUTDOWN_CRITICAL : 0);
    size_t group = 0;
    for (size_t i = 1; i < plan->count; i++)
        if (plan->groups[i].priority <= priority)
            group = i;
    return group;
}

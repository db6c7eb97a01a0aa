/* Validates a write to a Job's status, which a controller named in spec.managedBy has to get right. */
#include "common/base.h"

#include "apiserver/fields/lookup.h"
#include "apiserver/fields/check.h"
#include "apiserver/kinds/apps/apps.h"
#include "apiserver/kinds/shared/types.h"
#include "common/kube/condition.h"

#include <stdlib.h>

static bool is(const struct json *job, const char *type)
{
    return slice_is(json_string_at(condition_find(json_get(job, "status"), type), "status"), "True");
}

static void fail_conditions(struct check *c, const char *text)
{
    check_fail_shown(c, "conditions", CHECK_INVALID, NULL, "%s", text);
}

static void check_conditions(struct check *c, const struct json *job, const struct json *old)
{
    static const struct {
        const char *type, *other;
        bool needs; /* false: it excludes the other */
        const char *text;
    } pairs[] = {
        {"Complete", "Failed", false, "cannot set Complete=True and Failed=true conditions"},
        {"Complete", "FailureTarget", false, "cannot set Complete=True and FailureTarget=true conditions"},
        {"Failed", "FailureTarget", true, "cannot set Failed=True condition without the FailureTarget=true condition"},
        {"Complete", "SuccessCriteriaMet", true,
         "cannot set Complete=True condition without the SuccessCriteriaMet=true condition"},
        {"SuccessCriteriaMet", "Failed", false, "cannot set SuccessCriteriaMet=True and Failed=true conditions"},
        {"SuccessCriteriaMet", "FailureTarget", false,
         "cannot set SuccessCriteriaMet=True and FailureTarget=true conditions"},
    };
    static const char *const terminal[] = {"Failed", "Complete", "FailureTarget"};
    for (size_t i = 0; i < ARRAY_LEN(pairs); i++)
        if (is(job, pairs[i].type) && is(job, pairs[i].other) != pairs[i].needs)
            fail_conditions(c, pairs[i].text);
    for (size_t i = 0; i < ARRAY_LEN(terminal); i++)
        if (is(old, terminal[i]) && !is(job, terminal[i]))
            check_fail_shown(c, "conditions", CHECK_INVALID, NULL, "cannot disable the terminal %s=True condition",
                             terminal[i]);
    if (is(old, "SuccessCriteriaMet") && !is(job, "SuccessCriteriaMet"))
        fail_conditions(c, "cannot disable the SuccessCriteriaMet=True condition");
    if (is(old, "Complete") && !is(old, "SuccessCriteriaMet") && is(job, "SuccessCriteriaMet"))
        fail_conditions(c, "cannot set SuccessCriteriaMet=True for Job already has Complete=true conditions");
}

/* Times are canonical, so their texts have their order. A Job gets a new start time when it is resumed. */
static void check_times(struct check *c, const struct json *job, const struct json *old)
{
    const struct json *start = json_at(job, "status.startTime"), *end = json_at(job, "status.completionTime");
    const struct json *started = json_at(old, "status.startTime"), *ended = json_at(old, "status.completionTime");
    const bool suspended = json_bool_at(job, "spec.suspend", false),
               resumes = is(old, "Suspended") && !is(job, "Suspended");
    if (end != NULL && !is(job, "Complete"))
        check_fail_at(c, "completionTime", CHECK_INVALID, end,
                      "cannot set completionTime when there is no Complete=True condition");
    if (end == NULL && is(job, "Complete"))
        check_fail_at(c, "completionTime", CHECK_REQUIRED, NULL, "completionTime is required for Complete jobs");
    if (end != NULL && slice_compare(json_string(end), json_string(start)) < 0)
        check_fail_at(c, "completionTime", CHECK_INVALID, end, "must be equal to or after `startTime`");
    if (end != NULL && ended != NULL && !json_same(end, ended))
        check_fail_at(c, "completionTime", CHECK_INVALID, end, "field is immutable");
    if (start == NULL && (is(job, "Complete") || is(job, "Failed")) &&
        !(suspended && json_int_at(job, "spec.completions", 1) == 0))
        check_fail_at(c, "startTime", CHECK_REQUIRED, NULL, "startTime is required for finished job");
    if (started != NULL && !json_same(start, started) && !suspended && !resumes)
        check_fail_at(c, "startTime", CHECK_INVALID, start, "field is immutable for unsuspended job once set");
}

static void check_uncounted(struct check *c, const struct json *v)
{
    struct names seen = {.count = 0};
    for (struct json_iterator list = json_iterate(v); json_next(&list);) {
        for (struct json_iterator i = json_iterate(list.value); json_next(&i);) {
            const size_t mark = check_enter_item(c, list.key.data, i.position - 1);
            if (json_string(i.value).size == 0)
                check_fail(c, CHECK_INVALID, i.value, "must not be empty");
            else if (!names_add(&seen, json_string(i.value)))
                check_fail(c, CHECK_DUPLICATE, i.value, "%s", "");
            check_leave(c, mark);
        }
    }
    names_release(&seen);
}

/* An elastic Indexed Job loses its succeeded indexes when it shrinks. */
static void check_counts(struct check *c, const struct json *job, const struct json *old, bool indexed)
{
    static const char *const unfinished[] = {"active", "terminating"};
    const struct json *now = json_get(job, "status"), *was = json_get(old, "status"),
                      *uncounted = json_get(now, "uncountedTerminatedPods");
    const bool finished = is(job, "Complete") || is(job, "Failed");
    const bool elastic = indexed && json_same(json_at(job, "spec.completions"), json_at(job, "spec.parallelism"));
    check_member(c, now, "uncountedTerminatedPods", check_uncounted);
    for (size_t i = 0; i < ARRAY_LEN(unfinished); i++)
        if (finished && json_int_at(now, unfinished[i], 0) > 0)
            check_fail_at(c, unfinished[i], CHECK_INVALID, json_get(now, unfinished[i]),
                          "%s>0 is invalid for finished job", unfinished[i]);
    if (finished && json_size(uncounted) > 0)
        check_fail_at(c, "uncountedTerminatedPods", CHECK_INVALID, uncounted, "must be empty for finished job");
    if (json_int_at(now, "ready", 0) > json_int_at(now, "active", 0))
        check_fail_at(c, "ready", CHECK_INVALID, json_get(now, "ready"), "cannot set more ready pods than active");
    if (json_int_at(now, "failed", 0) < json_int_at(was, "failed", 0))
        check_fail_at(c, "failed", CHECK_INVALID, json_get(now, "failed"), "cannot decrease the failed counter");
    if (!elastic && json_int_at(now, "succeeded", 0) < json_int_at(was, "succeeded", 0))
        check_fail_at(c, "succeeded", CHECK_INVALID, json_get(now, "succeeded"),
                      "cannot decrease the succeeded counter");
}

struct interval {
    long first, last;
};

/* job_indexes_parse must have accepted the text. */
static bool next_interval(struct slice *text, struct interval *ret)
{
    char *end;
    if (text->size == 0)
        return false;
    ret->first = strtol(slice_cut(text, ',').data, &end, 10);
    ret->last = *end == '-' ? strtol(end + 1, NULL, 10) : ret->first;
    return true;
}

static bool overlap(struct slice a, struct slice b)
{
    struct interval x, y;
    bool more = next_interval(&a, &x) && next_interval(&b, &y);
    while (more && (x.last < y.first || y.last < x.first))
        more = x.last < y.first ? next_interval(&a, &x) : next_interval(&b, &y);
    return more;
}

static bool check_index_text(struct check *c, const struct json *job, const char *field)
{
    const struct json *text = json_get(json_get(job, "status"), field);
    struct err why;
    long count;
    if (job_indexes_parse(json_string(text), (long)json_int_at(job, "spec.completions", INT32_MAX), &count, &why) == 0)
        return true;
    check_fail_at(c, field, CHECK_INVALID, text, "error parsing %s: %s", field, why.message);
    return false;
}

static void check_indexes(struct check *c, const struct json *job, bool indexed)
{
    const struct json *completed = json_at(job, "status.completedIndexes"),
                      *failed = json_at(job, "status.failedIndexes");
    const bool completed_valid = check_index_text(c, job, "completedIndexes"),
               failed_valid = check_index_text(c, job, "failedIndexes");
    if (completed != NULL && !indexed)
        check_fail_at(c, "completedIndexes", CHECK_INVALID, completed,
                      "cannot set non-empty completedIndexes when non-indexed completion mode");
    if (failed != NULL && json_at(job, "spec.backoffLimitPerIndex") == NULL)
        check_fail_at(c, "failedIndexes", CHECK_INVALID, failed,
                      "cannot set non-null failedIndexes when backoffLimitPerIndex is null");
    if (completed_valid && failed_valid && overlap(json_string(completed), json_string(failed)))
        check_fail_at(c, "failedIndexes", CHECK_INVALID, failed, "failedIndexes and completedIndexes overlap");
}

void check_job_status(struct check *c, const struct json *job, const struct json *old)
{
    const bool indexed = slice_is(json_string_at(job, "spec.completionMode"), "Indexed");
    const size_t mark = check_enter(c, "status");
    check_conditions(c, job, old);
    check_times(c, job, old);
    check_counts(c, job, old, indexed);
    check_indexes(c, job, indexed);
    check_leave(c, mark);
}

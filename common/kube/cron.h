/* Schedules of cron: five fields (minute, hour, day, month, weekday) with lists, ranges, steps and names, or one of the
 * words @yearly, @annually, @monthly, @weekly, @daily, @midnight and @hourly, or "@every 1h30m". */
#ifndef COMMON_KUBE_CRON_H
#define COMMON_KUBE_CRON_H

#include "common/base.h"
#include "common/err.h"

struct cron {
    uint64_t minutes, hours, days, months, weekdays; /* a bit per value; Sunday is 0 */
    bool any_day, any_weekday;                       /* the field has a '*' without a step: it restricts nothing */
    int64_t every_seconds;                           /* of "@every"; else 0 */
};

/* ERR_INVALID with the text that users of Kubernetes know: "expected exactly 5 fields, found 1: [x]". */
int cron_parse(struct slice text, struct cron *ret, struct err *reterr);

/* The first time after `seconds` (since 1970) that the schedule names on the clock of `zone` (zone.h); 0: none within five
 * years, such as 30 February. */
int64_t cron_next(const struct cron *c, struct slice zone, int64_t seconds);

/* When a CronJob is first due after its creation, in seconds since 1970; 0: never, or its schedule or zone is invalid. */
struct json;
int64_t cron_job_first_due(const struct json *cron_job);

#endif

/* Accessors of durations and timestamps, in UTC or in a time zone given by name or offset. */
#include "common/base.h"

#include "common/cel/functions.h"
#include "common/zone.h"

#include <stdatomic.h>
#include <stdio.h>
#include <threads.h>
#include <time.h>

/* "+05:30", "-08:00", "02:00" */
static bool offset(struct slice zone, int64_t *ret_seconds)
{
    struct slice digits = zone;
    int hours = 0, minutes = 0;
    char text[6] = {0};
    if (digits.size > 0 && (digits.data[0] == '+' || digits.data[0] == '-'))
        digits = slice_from(digits, 1);
    if (digits.size != 5 || digits.data[2] != ':')
        return false;
    for (size_t i = 0; i < 5; i++)
        if (i != 2 && (digits.data[i] < '0' || digits.data[i] > '9'))
            return false;
    memcpy(text, digits.data, 5);
    (void)sscanf(text, "%2d:%2d", &hours, &minutes); /* NOLINT: all digits */
    if (hours > 23 || minutes > 59)
        return false;
    *ret_seconds = (zone.data[0] == '-' ? -1 : 1) * (hours * 3600 + minutes * 60);
    return true;
}

/* libc has one time zone for the whole process, and expressions run on several threads. */
static void zone_local_alone(struct slice name, int64_t seconds, struct tm *ret)
{
    static atomic_flag in_use = ATOMIC_FLAG_INIT;
    while (atomic_flag_test_and_set(&in_use))
        thrd_yield();
    zone_local(name, seconds, ret);
    atomic_flag_clear(&in_use);
}

static bool local_time(const struct cel_value *a, size_t n, struct tm *ret)
{
    int64_t shift = 0;
    time_t seconds = a[0].integer;
    if (n == 2 && !slice_is(a[1].text, "UTC") && a[1].text.size > 0 && !offset(a[1].text, &shift)) {
        if (a[1].text.size >= ZONE_NAME_MAX || !zone_exists(a[1].text))
            return false;
        zone_local_alone(a[1].text, a[0].integer, ret);
        return true;
    }
    seconds += shift;
    return gmtime_r(&seconds, ret) != NULL;
}

enum part { YEAR, MONTH, YEAR_DAY, MONTH_DAY, DATE, WEEK_DAY, HOURS, MINUTES, SECONDS, MILLISECONDS };

static struct cel_value part_of(struct cel_run *r, const struct cel_value *a, size_t n, enum part part)
{
    struct tm tm;
    if (!local_time(a, n, &tm))
        return cel_error_of(r, "unknown time zone %.*s", SLICE_ARGS(a[1].text));
    const int values[] = {
        [YEAR] = tm.tm_year + 1900, [MONTH] = tm.tm_mon,
        [YEAR_DAY] = tm.tm_yday,    [MONTH_DAY] = tm.tm_mday - 1,
        [DATE] = tm.tm_mday,        [WEEK_DAY] = tm.tm_wday,
        [HOURS] = tm.tm_hour,       [MINUTES] = tm.tm_min,
        [SECONDS] = tm.tm_sec,      [MILLISECONDS] = a[0].nanos / 1000000,
    };
    return cel_int(values[part]);
}

#define PART(name, part)                                                                                               \
    static struct cel_value name(struct cel_run *r, const struct cel_value *a) { return part_of(r, a, 1, part); }      \
    static struct cel_value name##_in(struct cel_run *r, const struct cel_value *a) { return part_of(r, a, 2, part); }
PART(year, YEAR)
PART(month, MONTH)
PART(year_day, YEAR_DAY)
PART(month_day, MONTH_DAY)
PART(date, DATE)
PART(week_day, WEEK_DAY)
PART(hours, HOURS)
PART(minutes, MINUTES)
PART(seconds, SECONDS)
PART(milliseconds, MILLISECONDS)

#define WHOLE(name, nanos)                                                                                             \
    static struct cel_value name(struct cel_run *r UNUSED, const struct cel_value *a)                                  \
    {                                                                                                                  \
        return cel_int(a[0].integer / (nanos));                                                                        \
    }
WHOLE(whole_hours, 3600000000000)
WHOLE(whole_minutes, 60000000000)
WHOLE(whole_seconds, 1000000000)

/* The milliseconds after the last whole second. */
static struct cel_value rest_milliseconds(struct cel_run *r UNUSED, const struct cel_value *a)
{
    return cel_int(a[0].integer / 1000000 % 1000);
}

#define PART_ROWS(name, call)                                                                                          \
    {name, ".(timestamp) int", call, COST_ONE}, { name, ".(timestamp, string) int", call##_in, COST_ONE }

const struct cel_function cel_times[] = {
    PART_ROWS("getFullYear", year),
    PART_ROWS("getMonth", month),
    PART_ROWS("getDayOfYear", year_day),
    PART_ROWS("getDayOfMonth", month_day),
    PART_ROWS("getDate", date),
    PART_ROWS("getDayOfWeek", week_day),
    PART_ROWS("getHours", hours),
    PART_ROWS("getMinutes", minutes),
    PART_ROWS("getSeconds", seconds),
    PART_ROWS("getMilliseconds", milliseconds),
    {"getHours", ".(duration) int", whole_hours, COST_ONE},
    {"getMinutes", ".(duration) int", whole_minutes, COST_ONE},
    {"getSeconds", ".(duration) int", whole_seconds, COST_ONE},
    {"getMilliseconds", ".(duration) int", rest_milliseconds, COST_ONE},
    {0},
};

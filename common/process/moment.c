/* Parses revisions, durations, times of day and dates; see moment.h. */
#include "common/base.h"
#include "common/process/moment.h"

#include <ctype.h>
#include <stdio.h>
#include <time.h>

#include "common/decimal.h"
#include "common/duration.h"
#include "common/env/clock.h"

#define TEXT_BYTES_MAX 64
#define SKEW_MS 5000 /* a time that was copied from another host may be ahead of this clock */

/* "2 hours 10min" becomes "2h10m". */
static void shorten_units(const char *text, char ret[TEXT_BYTES_MAX + 1])
{
    static const char *const units[] = {"seconds", "second", "secs", "sec", "minutes", "minute", "mins",
                                        "min",     "hours",  "hour", "hrs", "hr",      "days",   "day"};
    size_t size = 0;
    while (*text != '\0') {
        size_t length = 1;
        for (size_t i = 0; length == 1 && i < ARRAY_LEN(units); i++)
            if (slice_has_prefix(slice_str(text), slice_str(units[i])))
                length = strlen(units[i]);

        const bool is_beside_unit =
            isalpha((unsigned char)text[1]) || (size > 0 && isalpha((unsigned char)ret[size - 1]));
        if (*text != ' ' || !is_beside_unit)
            ret[size++] = *text;
        text += length;
    }
    ret[size] = '\0';
}

static bool parse_ago(struct slice text, int64_t now_ms, struct moment *ret)
{
    char duration[TEXT_BYTES_MAX + 1];
    if (slice_has_suffix(text, SLICE("ago")))
        text = slice_trim(slice_of(text.data, text.size - strlen("ago")));
    if (text.size == 0 || strchr("smhd", text.data[text.size - 1]) == NULL)
        return false;
    (void)snprintf(duration, sizeof duration, "%.*s", SLICE_ARGS(text));
    const int64_t ms = duration_parse_ms(duration + (duration[0] == '-'), now_ms);
    if (ms >= 0)
        *ret = (struct moment){.time_ms = now_ms - ms, .age_ms = ms};
    return ms >= 0;
}

/* mktime would turn 30 February into 2 March. */
static bool calendar_ms(struct tm parts, bool is_utc, int64_t *ret_ms)
{
    const struct tm asked = parts;
    parts.tm_isdst = -1;
    *ret_ms = (int64_t)(is_utc ? timegm(&parts) : mktime(&parts)) * 1000;
    return *ret_ms >= 0 && parts.tm_mday == asked.tm_mday && parts.tm_hour == asked.tm_hour;
}

static bool parse_calendar(const char *text, int64_t now_ms, int64_t *ret_ms)
{
    static const char *const forms[] = {"%H:%M",          "%H:%M:%S",          "%Y-%m-%d",         "%Y-%m-%d %H:%M",
                                        "%Y-%m-%dT%H:%M", "%Y-%m-%d %H:%M:%S", "%Y-%m-%dT%H:%M:%S"};
    const time_t now_s = now_ms / 1000;
    const char *zone = slice_has_suffix(slice_str(text), SLICE(" UTC")) ? " UTC" : "";
    const bool is_utc = zone[0] != '\0';
    for (size_t i = 0; i < ARRAY_LEN(forms); i++) {
        struct tm parts;
        (void)(is_utc ? gmtime_r : localtime_r)(&now_s, &parts);
        parts.tm_hour = parts.tm_min = parts.tm_sec = 0;
        const char *end = strptime(text, forms[i], &parts);
        if (end == NULL || strcmp(end, zone) != 0)
            continue;
        const bool exists = calendar_ms(parts, is_utc, ret_ms), has_date = forms[i][1] == 'Y';
        if (has_date || (exists && *ret_ms <= now_ms))
            return exists;
        parts.tm_mday--;
        (void)timegm(&parts); /* only to carry into the month */
        return calendar_ms(parts, is_utc, ret_ms);
    }
    return false;
}

static bool parse_time(struct slice text, int64_t now_ms, struct moment *ret)
{
    char own[TEXT_BYTES_MAX + 1], age[TEXT_BYTES_MAX + 1];
    int64_t us;
    if (text.size == 0 || text.size > TEXT_BYTES_MAX)
        return false;
    (void)snprintf(own, sizeof own, "%.*s", SLICE_ARGS(text));
    if (own[0] == '@') {
        ret->time_ms = decimal_parse(slice_from(text, 1), INT64_MAX / 1000000) * 1000;
        return ret->time_ms > 0;
    }

    shorten_units(own, age);
    if (parse_ago(slice_str(age), now_ms, ret) || parse_calendar(own, now_ms, &ret->time_ms))
        return true;
    if (text.size > strlen("2026-03-01") && own[strlen("2026-03-01")] == ' ') /* as `date --rfc-3339` prints it */
        own[strlen("2026-03-01")] = 'T';
    if (time_parse(slice_str(own), &us) != 0 || us < 0)
        return false;
    ret->time_ms = us / 1000;
    return true;
}

int moment_parse(const char *text, int64_t now_ms, struct moment *ret, struct err *reterr)
{
    const struct slice trimmed = slice_trim(slice_str(text));
    struct moment m = {.revision = MAX(decimal_parse(trimmed, INT64_MAX / 2), (int64_t)0)};
    char understood[MOMENT_TEXT_MAX];
    if (m.revision == 0 && !parse_time(trimmed, now_ms, &m))
        return err_set(reterr, ERR_BAD_REQUEST, "\"%.*s\" is not " MOMENT_FORMS, TEXT_BYTES_MAX, text);
    if (m.time_ms > now_ms + SKEW_MS)
        return err_set(reterr, ERR_BAD_REQUEST, "\"%s\" is %s, which is in the future", text,
                       moment_time_text(m.time_ms, understood));
    *ret = m;
    return 0;
}

const char *moment_time_text(int64_t time_ms, char ret[MOMENT_TEXT_MAX])
{
    const time_t seconds = time_ms / 1000;
    char local[48] = "", utc[TIME_TEXT_MAX];
    struct tm parts;
    time_format(time_ms * 1000, 0, utc);
    if (localtime_r(&seconds, &parts) != NULL && parts.tm_gmtoff != 0)
        (void)strftime(local, sizeof local, "%Y-%m-%d %H:%M:%S %Z", &parts);
    (void)snprintf(ret, MOMENT_TEXT_MAX, local[0] == '\0' ? "%s%s" : "%s (%s)", local, utc);
    return ret;
}

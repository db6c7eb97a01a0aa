/* Parses a point in the past as people type it, for rsctl and keelson. It reads only the local time zone. */
#ifndef COMMON_PROCESS_MOMENT_H
#define COMMON_PROCESS_MOMENT_H

#include "common/base.h"
#include "common/err.h"

#define MOMENT_FORMS "a revision, or a time such as 10m, 14:05, 2026-03-01, '2026-03-01 14:05' or 2026-03-01T14:05:00Z"
#define MOMENT_TEXT_MAX 96

struct moment {
    int64_t revision; /* 0: it is a time */
    int64_t time_ms;
    int64_t age_ms; /* 0: it was not given as a duration */
};

/* A number is a revision, and after "@" a Unix time.
 * A duration, optionally followed by "ago", counts back from `now_ms`. A time of day is its last
 * occurrence. Times without a zone are local. ERR_BAD_REQUEST: the text is none of these, or it is in the future. */
int moment_parse(const char *text, int64_t now_ms, struct moment *ret, struct err *reterr);
/* "2026-03-01 14:05:00 CET (2026-03-01T13:05:00Z)". Returns `ret`. */
const char *moment_time_text(int64_t time_ms, char ret[MOMENT_TEXT_MAX]);

#endif

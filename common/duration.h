/* Parses durations, for flags, annotations, configuration files, cron schedules and CEL. Pure. */
#ifndef COMMON_DURATION_H
#define COMMON_DURATION_H

#include "common/base.h"

/* Exactly the syntax of Go's time.ParseDuration: "1h30m", "-1.5s", "300ms", "0". */
bool duration_parse_ns(struct slice text, int64_t *ret);

/* For settings: the same syntax, which may begin with whole days ("1d12h"), or a whole number of seconds without a
 * unit. The result is rounded up, because 0 often turns a feature off. -1: the text is invalid or negative, or the
 * result is above `max`. */
int64_t duration_parse_ms(const char *text, int64_t max);
int64_t duration_parse_s(const char *text, int64_t max); /* also accepts "" as 0 */

#endif

/* How long something lasts, as people write it. */
#ifndef COMMON_DURATION_H
#define COMMON_DURATION_H

#include "common/base.h"

/* "8760h", "1h30m", "600s" in seconds; -1: it is none, or more than `max`. */
int64_t duration_parse_s(const char *text, int64_t max);
/* The whole syntax of Go's time.ParseDuration: "1h30m", "-1.5s", "300ms", "0". */
bool duration_parse_ns(struct slice text, int64_t *ret);

#endif

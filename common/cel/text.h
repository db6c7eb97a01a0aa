/* Prints values as string() does, and parses durations and timestamps. */
#ifndef COMMON_CEL_TEXT_H
#define COMMON_CEL_TEXT_H

#include "common/cel/value.h"

#define CEL_SECONDS_MIN (-62135596800) /* 0001-01-01 */
#define CEL_SECONDS_MAX 253402300799   /* 9999-12-31 */

bool cel_print(const struct cel_value *v, struct buf *out); /* false: string() does not accept this kind */
/* Prints the shortest digits that parse as the same double. */
void cel_print_double(double v, struct buf *out);

struct cel_value cel_timestamp_parse(struct cel_run *r, struct slice text); /* RFC 3339 */
struct cel_value cel_duration_parse(struct cel_run *r, struct slice text);  /* "1h30m", "-1.5s" */
struct cel_value cel_timestamp_of(int64_t seconds, int64_t nanos); /* normalizes `nanos`; an error if out of range */

#endif

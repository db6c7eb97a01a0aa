/* Arithmetic on numbers that users write into objects. The result stops at a limit instead of overflowing. */
#ifndef COMMON_SATURATE_H
#define COMMON_SATURATE_H

#include "common/base.h"

/* 292 years, the longest time.Duration of Go. */
#define SATURATE_SECONDS_MAX (INT64_MAX / 1000000000)

static inline int64_t saturate_seconds(int64_t seconds)
{
    return MIN(MAX(seconds, -SATURATE_SECONDS_MAX), SATURATE_SECONDS_MAX);
}

/* Seconds as microseconds. The result can be added to or subtracted from any time that time_parse returns. */
static inline int64_t saturate_us(int64_t seconds) { return saturate_seconds(seconds) * 1000000; }

static inline int64_t saturate_add(int64_t a, int64_t b)
{
    int64_t sum;
    return !__builtin_add_overflow(a, b, &sum) ? sum : b > 0 ? INT64_MAX : INT64_MIN;
}

/* For the result of a calculation in 128 bits. */
static inline int64_t saturate_int64(__int128 v)
{
    return (int64_t)MIN(MAX(v, (__int128)INT64_MIN), (__int128)INT64_MAX);
}

/* For a field of type int32, which the API server refuses beyond this range. */
static inline int64_t saturate_int32(int64_t v) { return MIN(MAX(v, (int64_t)INT32_MIN), (int64_t)INT32_MAX); }

#endif

/* Converts values to and from text; see text.h. */
#include "common/base.h"

#include "common/cel/text.h"
#include "common/encoding/go_float.h"
#include "common/env/clock.h"
#include "common/duration.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define SECOND INT64_C(1000000000)

void cel_print_double(double v, struct buf *out)
{
    if (isfinite(v))
        go_float_general(v, 64, out);
    else
        buf_append_str(out, isnan(v) ? "NaN" : v > 0 ? "+Inf" : "-Inf");
}

/* "2024-05-01T10:00:00.25Z" */
static void print_timestamp(const struct cel_value *v, struct buf *out)
{
    struct tm tm;
    time_t seconds = v->integer;
    (void)gmtime_r(&seconds, &tm); /* the year is in range */
    buf_printf(out, "%04d-%02d-%02dT%02d:%02d:%02d", tm.tm_year + 1900, tm.tm_mon + 1, tm.tm_mday, tm.tm_hour,
               tm.tm_min, tm.tm_sec);
    if (v->nanos != 0) {
        buf_printf(out, ".%09d", (int)v->nanos);
        while (out->data[out->size - 1] == '0')
            out->size--;
    }
    buf_append_char(out, 'Z');
}

static void print_duration(int64_t nanos, struct buf *out)
{
    uint64_t left = nanos < 0 ? -(uint64_t)nanos : (uint64_t)nanos;
    buf_printf(out, "%s%" PRIu64, nanos < 0 ? "-" : "", left / (uint64_t)SECOND);
    if (left % (uint64_t)SECOND != 0) {
        buf_printf(out, ".%09" PRIu64, left % (uint64_t)SECOND);
        while (out->data[out->size - 1] == '0')
            out->size--;
    }
    buf_append_char(out, 's');
}

bool cel_print(const struct cel_value *v, struct buf *out)
{
    switch (v->kind) {
    case CEL_BOOL: buf_append_str(out, v->boolean ? "true" : "false"); return true;
    case CEL_INT: buf_printf(out, "%" PRId64, v->integer); return true;
    case CEL_UINT: buf_printf(out, "%" PRIu64, v->natural); return true;
    case CEL_DOUBLE: cel_print_double(v->real, out); return true;
    case CEL_STRING:
    case CEL_BYTES: buf_append_slice(out, v->text); return true;
    case CEL_TIMESTAMP: print_timestamp(v, out); return true;
    case CEL_DURATION: print_duration(v->integer, out); return true;
    case CEL_TYPE: buf_append_str(out, cel_type_name(v->type)); return true;
    case CEL_OPAQUE:
        if (v->opaque.class->print == NULL)
            return false;
        v->opaque.class->print(v->opaque.data, out);
        return true;
    default: return false;
    }
}

struct cel_value cel_timestamp_of(int64_t seconds, int64_t nanos)
{
    seconds += nanos / SECOND;
    nanos %= SECOND;
    if (nanos < 0) {
        nanos += SECOND;
        seconds--;
    }
    if (seconds < CEL_SECONDS_MIN || seconds > CEL_SECONDS_MAX)
        return cel_error("timestamp overflow");
    return (struct cel_value){.kind = CEL_TIMESTAMP, .nanos = (int32_t)nanos, .integer = seconds};
}

static bool date_exists(struct slice text)
{
    static const char days[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    int y = 0, m = 0, d = 0;
    char date[11] = {0};
    memcpy(date, text.data, 10);
    if (sscanf(date, "%4d-%2d-%2d", &y, &m, &d) != 3 || m < 1 || m > 12) /* NOLINT: digits were checked */
        return false;
    bool leap = (y % 4 == 0 && y % 100 != 0) || y % 400 == 0;
    return d >= 1 && d <= days[m - 1] + (m == 2 && leap);
}

/* time_parse handles offsets and microseconds. It also accepts lower case, second 60 and the 31st of any month,
 * which CEL refuses. */
struct cel_value cel_timestamp_parse(struct cel_run *r, struct slice text)
{
    int64_t micros = 0;
    if (time_parse(text, &micros) != 0 || text.data[10] != 'T' || text.data[text.size - 1] == 'z' ||
        memcmp(text.data + 17, "60", 2) == 0 || !date_exists(text))
        return cel_error_of(r, "invalid timestamp \"%.*s\"", SLICE_ARGS(text));
    int64_t nanos = 0, scale = SECOND / 10;
    for (size_t i = 20; text.data[19] == '.' && text.data[i] >= '0' && text.data[i] <= '9'; i++, scale /= 10)
        nanos += (text.data[i] - '0') * scale;
    int64_t rest = micros % 1000000;
    return cel_timestamp_of((micros - rest) / 1000000 - (rest < 0), nanos);
}

struct cel_value cel_duration_parse(struct cel_run *r, struct slice text)
{
    int64_t ns;
    if (!duration_parse_ns(text, &ns))
        return cel_error_of(r, "invalid duration \"%.*s\"", SLICE_ARGS(text));
    return CEL_VALUE_OF(CEL_DURATION, integer, ns);
}

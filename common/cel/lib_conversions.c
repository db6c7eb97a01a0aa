/* Type conversions, which fail if the value is out of range. Also size() and type(). */
#include "common/base.h"

#include "common/cel/functions.h"
#include "common/cel/text.h"

#include <errno.h>
#include <math.h>
#include <stdlib.h>

static struct cel_value same(struct cel_run *r UNUSED, const struct cel_value *a) { return a[0]; }

static struct cel_value size(struct cel_run *r UNUSED, const struct cel_value *a)
{
    return cel_int((int64_t)cel_size(&a[0]));
}

static struct cel_value type(struct cel_run *r UNUSED, const struct cel_value *a)
{
    return cel_type_value(cel_type_of(&a[0]));
}

static struct cel_value string(struct cel_run *r, const struct cel_value *a)
{
    struct buf out = {0};
    if (a[0].kind == CEL_BYTES && !json_utf8(a[0].text))
        return cel_error("invalid UTF-8 in bytes, cannot convert to string");
    if (a[0].kind == CEL_BYTES)
        return cel_string(a[0].text);
    if (cel_print(&a[0], &out))
        return cel_string_take(r, &out);
    buf_release(&out);
    return cel_no_overload();
}

static struct cel_value bytes(struct cel_run *r UNUSED, const struct cel_value *a) { return cel_bytes(a[0].text); }

static struct cel_value bool_of_text(struct cel_run *r, const struct cel_value *a)
{
    static const char *const words[] = {"false", "FALSE", "False", "f", "F", "0",
                                        "true",  "TRUE",  "True",  "t", "T", "1"};
    for (size_t i = 0; i < ARRAY_LEN(words); i++)
        if (slice_is(a[0].text, words[i]))
            return cel_bool(i >= 6);
    return cel_error_of(r, "type conversion error from '%.*s' to 'bool'", SLICE_ARGS(a[0].text));
}

/* Checks the characters first, because strto…() also accepts spaces and words. */
static bool plain_digits(struct slice s, const char *more)
{
    size_t digits = 0;
    for (size_t i = 0; i < s.size; i++) {
        bool digit = s.data[i] >= '0' && s.data[i] <= '9';
        digits += digit;
        if (!digit && !(i == 0 && (s.data[0] == '-' || s.data[0] == '+')) &&
            (s.data[i] == '\0' || !strchr(more, s.data[i])))
            return false;
    }
    return digits > 0;
}

static struct cel_value number_error(struct cel_run *r, struct slice text, const char *kind)
{
    return cel_error_of(r, "type conversion error from '%.*s' to '%s'", SLICE_ARGS(text), kind);
}

static struct cel_value int_of_text(struct cel_run *r, const struct cel_value *a)
{
    errno = 0;
    int64_t v = plain_digits(a[0].text, "") ? strtoll(arena_strdup(r->arena, a[0].text), NULL, 10) : (errno = EINVAL);
    return errno != 0 ? number_error(r, a[0].text, "int") : cel_int(v);
}

static struct cel_value uint_of_text(struct cel_run *r, const struct cel_value *a)
{
    errno = 0;
    bool sign = a[0].text.size > 0 && (a[0].text.data[0] == '-' || a[0].text.data[0] == '+');
    bool good = !sign && plain_digits(a[0].text, "");
    uint64_t v = good ? strtoull(arena_strdup(r->arena, a[0].text), NULL, 10) : 0;
    return !good || errno != 0 ? number_error(r, a[0].text, "uint") : cel_uint(v);
}

static struct cel_value double_of_text(struct cel_run *r, const struct cel_value *a)
{
    static const struct {
        const char *word;
        double value;
    } words[] = {{"NaN", NAN},
                 {"Infinity", INFINITY},
                 {"+Infinity", INFINITY},
                 {"-Infinity", -INFINITY},
                 {"Inf", INFINITY},
                 {"+Inf", INFINITY},
                 {"-Inf", -INFINITY},
                 {"inf", INFINITY},
                 {"-inf", -INFINITY},
                 {"nan", NAN}};
    for (size_t i = 0; i < ARRAY_LEN(words); i++)
        if (slice_is(a[0].text, words[i].word))
            return cel_double(words[i].value);
    if (!plain_digits(a[0].text, ".eE+-"))
        return number_error(r, a[0].text, "double");
    char *end, *text = arena_strdup(r->arena, a[0].text);
    double v = strtod(text, &end);
    return *end != '\0' || isinf(v) ? number_error(r, a[0].text, "double") : cel_double(v);
}

static struct cel_value int_of_uint(struct cel_run *r UNUSED, const struct cel_value *a)
{
    return a[0].natural > INT64_MAX ? cel_error("integer overflow") : cel_int((int64_t)a[0].natural);
}

/* The limits themselves are excluded, because doubles near them are more than 1 apart. */
static struct cel_value int_of_double(struct cel_run *r UNUSED, const struct cel_value *a)
{
    return a[0].real > -0x1p63 && a[0].real < 0x1p63 ? cel_int((int64_t)a[0].real) : cel_error("integer overflow");
}

static struct cel_value int_of_time(struct cel_run *r UNUSED, const struct cel_value *a)
{
    return cel_int(a[0].integer);
}

static struct cel_value uint_of_int(struct cel_run *r UNUSED, const struct cel_value *a)
{
    return a[0].integer < 0 ? cel_error("unsigned integer overflow") : cel_uint((uint64_t)a[0].integer);
}

static struct cel_value uint_of_double(struct cel_run *r UNUSED, const struct cel_value *a)
{
    return a[0].real >= 0 && a[0].real < 0x1p64 ? cel_uint((uint64_t)a[0].real)
                                                : cel_error("unsigned integer overflow");
}

static struct cel_value double_of_int(struct cel_run *r UNUSED, const struct cel_value *a)
{
    return cel_double((double)a[0].integer);
}

static struct cel_value double_of_uint(struct cel_run *r UNUSED, const struct cel_value *a)
{
    return cel_double((double)a[0].natural);
}

static struct cel_value time_of_text(struct cel_run *r, const struct cel_value *a)
{
    return cel_timestamp_parse(r, a[0].text);
}

static struct cel_value time_of_int(struct cel_run *r UNUSED, const struct cel_value *a)
{
    return cel_timestamp_of(a[0].integer, 0);
}

static struct cel_value duration_of_text(struct cel_run *r, const struct cel_value *a)
{
    return cel_duration_parse(r, a[0].text);
}

static struct cel_value duration_of_int(struct cel_run *r UNUSED, const struct cel_value *a)
{
    return CEL_VALUE_OF(CEL_DURATION, integer, a[0].integer);
}

const struct cel_function cel_conversions[] = {
    {"dyn", "(A) dyn", same, COST_ONE},
    {"type", "(A) type(A)", type, COST_ONE},
    {"size", "(string) int", size, COST_ONE},
    {"size", "(bytes) int", size, COST_ONE},
    {"size", "(list(A)) int", size, COST_ONE},
    {"size", "(map(A, B)) int", size, COST_ONE},
    {"size", ".(string) int", size, COST_ONE},
    {"size", ".(bytes) int", size, COST_ONE},
    {"size", ".(list(A)) int", size, COST_ONE},
    {"size", ".(map(A, B)) int", size, COST_ONE},
    {"bool", "(bool) bool", same, COST_ONE},
    {"bool", "(string) bool", bool_of_text, COST_ONE},
    {"int", "(int) int", same, COST_ONE},
    {"int", "(uint) int", int_of_uint, COST_ONE},
    {"int", "(double) int", int_of_double, COST_ONE},
    {"int", "(string) int", int_of_text, COST_ONE},
    {"int", "(timestamp) int", int_of_time, COST_ONE},
    {"int", "(duration) int", int_of_time, COST_ONE},
    {"uint", "(uint) uint", same, COST_ONE},
    {"uint", "(int) uint", uint_of_int, COST_ONE},
    {"uint", "(double) uint", uint_of_double, COST_ONE},
    {"uint", "(string) uint", uint_of_text, COST_ONE},
    {"double", "(double) double", same, COST_ONE},
    {"double", "(int) double", double_of_int, COST_ONE},
    {"double", "(uint) double", double_of_uint, COST_ONE},
    {"double", "(string) double", double_of_text, COST_ONE},
    {"string", "(string) string", same, COST_ONE},
    {"string", "(bool) string", string, COST_ONE},
    {"string", "(int) string", string, COST_ONE},
    {"string", "(uint) string", string, COST_ONE},
    {"string", "(double) string", string, COST_ONE},
    {"string", "(bytes) string", string, COST_TEXT},
    {"string", "(timestamp) string", string, COST_ONE},
    {"string", "(duration) string", string, COST_ONE},
    {"string", "(net.IP) string", string, COST_ONE},
    {"string", "(net.CIDR) string", string, COST_ONE},
    {"bytes", "(bytes) bytes", same, COST_ONE},
    {"bytes", "(string) bytes", bytes, COST_TEXT},
    {"timestamp", "(timestamp) timestamp", same, COST_ONE},
    {"timestamp", "(string) timestamp", time_of_text, COST_ONE},
    {"timestamp", "(int) timestamp", time_of_int, COST_ONE},
    {"duration", "(duration) duration", same, COST_ONE},
    {"duration", "(string) duration", duration_of_text, COST_ONE},
    {"duration", "(int) duration", duration_of_int, COST_ONE},
    {0},
};

/* Resolves plain YAML scalars; see yaml_scalar.h. */
#include "common/base.h"

#include "common/encoding/go_float.h"
#include "common/encoding/yaml_scalar.h"

#include <errno.h>
#include <float.h>
#include <inttypes.h>
#include <math.h>
#include <stdlib.h>

#define WORD_SIZE_MAX 5

static const struct {
    const char *spellings[12];
    struct scalar value;
} words[] = {
    {{"", "~", "null", "Null", "NULL"}, {.type = SCALAR_NULL}},
    {{"y", "Y", "yes", "Yes", "YES", "true", "True", "TRUE", "on", "On", "ON"}, {.type = SCALAR_BOOL, .magnitude = 1}},
    {{"n", "N", "no", "No", "NO", "false", "False", "FALSE", "off", "Off", "OFF"}, {.type = SCALAR_BOOL}},
    {{".inf", ".Inf", ".INF", "+.inf", "+.Inf", "+.INF"}, {.type = SCALAR_FLOAT, .real = INFINITY}},
    {{"-.inf", "-.Inf", "-.INF"}, {.type = SCALAR_FLOAT, .real = -INFINITY}},
    {{".nan", ".NaN", ".NAN"}, {.type = SCALAR_FLOAT, .real = NAN}},
};

/* As Go reads it with base 0: 0x, 0o, 0b, and a leading zero is octal. Only one without a sign may exceed an int64. */
static bool read_int(const char *text, struct scalar *ret)
{
    const bool is_negative = *text == '-', has_sign = is_negative || *text == '+';
    const char *digits = text + has_sign;
    const int prefix = digits[0] == '0' ? digits[1] | 0x20 : 0;
    const int base = prefix == 'x' ? 16 : prefix == 'b' ? 2 : prefix != 0 ? 8 : 10;
    digits += prefix == 'x' || prefix == 'b' || prefix == 'o' ? 2 : 0;
    const char *alphabet = base == 16 ? "0123456789abcdefABCDEF" : &"9876543210"[10 - base];
    if (*digits == '\0' || strspn(digits, alphabet) != strlen(digits))
        return false;
    errno = 0;
    const uint64_t v = strtoull(digits, NULL, base);
    *ret = (struct scalar){SCALAR_INT, is_negative && v > 0, v, is_negative ? 0 - (double)v : (double)v};
    return errno == 0 && (!has_sign || v <= (uint64_t)INT64_MAX + is_negative);
}

static bool read_float(const char *text, struct scalar *ret)
{
    char *end;
    if (strspn(text, "+-.0123456789eE") != strlen(text))
        return false;
    *ret = (struct scalar){.type = SCALAR_FLOAT, .real = strtod(text, &end)};
    return *end == '\0' && isfinite(ret->real);
}

struct scalar scalar_resolve(struct slice text)
{
    struct buf digits = {0};
    struct scalar s = {.type = SCALAR_STRING};
    for (size_t i = 0; text.size <= WORD_SIZE_MAX && i < ARRAY_LEN(words); i++)
        for (const char *const *word = words[i].spellings; *word != NULL; word++)
            if (**word == *text.data && slice_is(text, *word))
                return words[i].value;
    if (strchr("+-.0123456789", text.data[0]) == NULL || strlen(text.data) != text.size)
        return s;
    while (text.data != NULL) /* YAML 1.1 allows underscores in numbers */
        buf_append_slice(&digits, slice_cut(&text, '_'));
    if (!read_int(digits.data, &s) && !read_float(digits.data, &s))
        s.type = SCALAR_STRING;
    buf_release(&digits);
    return s;
}

/* Kubernetes gives a key only 32 bits. */
static void print_float_key(double v, struct buf *out)
{
    if (fabs(v) <= FLT_MAX)
        go_float_general((float)v, 32, out);
    else
        buf_append_str(out, isnan(v) ? ".nan" : v > 0 ? ".inf" : "-.inf");
}

bool scalar_print(const struct scalar *s, bool is_key, struct buf *out)
{
    if (is_key ? s->type == SCALAR_NULL || (s->type == SCALAR_INT && !s->is_negative && s->magnitude > INT64_MAX)
               : !isfinite(s->real))
        return false;
    buf_append_str(out, is_key ? "\"" : "");
    if (s->type == SCALAR_INT)
        buf_printf(out, "%s%" PRIu64, s->is_negative ? "-" : "", s->magnitude);
    else if (s->type == SCALAR_FLOAT)
        (is_key ? print_float_key : go_float)(s->real, out);
    else
        buf_append_str(out, s->type == SCALAR_NULL ? "null" : s->magnitude == 1 ? "true" : "false");
    buf_append_str(out, is_key ? "\"" : "");
    return true;
}

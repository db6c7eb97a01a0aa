/* 'text %s %.2f'.format([...]) */
#include "common/base.h"

#include "common/cel/functions.h"
#include "common/cel/text.h"

#include <inttypes.h>
#include <math.h>
#include <stdlib.h>

#define PRECISION_MAX 100 /* digits after the point; far more than a double's precision */

/* "NaN", "Infinity", "-Infinity"; NULL for a number. */
static const char *no_number(const struct cel_value *v)
{
    if (v->kind != CEL_DOUBLE || isfinite(v->real))
        return NULL;
    return isnan(v->real) ? "NaN" : v->real > 0 ? "Infinity" : "-Infinity";
}

static bool print_string(struct cel_run *r, const struct cel_value *v, struct buf *out);

static bool print_list(struct cel_run *r, struct cel_list *l, struct buf *out)
{
    size_t n = cel_list_size(l);
    const struct cel_value *items = cel_list_items(r, l);
    for (size_t i = 0; i < n; i++) {
        cel_append(r, out, i == 0 ? SLICE("[") : SLICE(", "));
        if (r->ended || !print_string(r, &items[i], out))
            return false;
    }
    cel_append(r, out, n == 0 ? SLICE("[]") : SLICE("]"));
    return true;
}

struct member {
    struct slice key;
    const struct cel_value *value;
};

static int by_key(const void *a, const void *b)
{
    return slice_compare(((const struct member *)a)->key, ((const struct member *)b)->key);
}

/* In the order of their keys as text. */
static bool print_map(struct cel_run *r, struct cel_map *m, struct buf *out)
{
    size_t n = cel_map_size(m);
    const struct cel_entry *entries = cel_map_entries(r, m);
    struct member *members = arena_alloc(r->arena, n * sizeof *members);
    for (size_t i = 0; i < n; i++) {
        SCOPED(buf_release) struct buf key = {0};
        (void)cel_print(&entries[i].key, &key); /* every kind of key has a text */
        members[i] = (struct member){arena_slice(r->arena, buf_slice(&key)), &entries[i].value};
    }
    if (n > 1)
        qsort(members, n, sizeof *members, by_key);
    for (size_t i = 0; i < n; i++) {
        cel_append(r, out, i == 0 ? SLICE("{") : SLICE(", "));
        cel_append(r, out, members[i].key);
        cel_append(r, out, SLICE(": "));
        if (r->ended || !print_string(r, members[i].value, out))
            return false;
    }
    cel_append(r, out, n == 0 ? SLICE("{}") : SLICE("}"));
    return true;
}

static bool print_string(struct cel_run *r, const struct cel_value *v, struct buf *out)
{
    const char *word = v->kind == CEL_NULL ? "null" : no_number(v);
    if (word != NULL || v->kind == CEL_STRING || v->kind == CEL_BYTES) {
        cel_append(r, out, word != NULL ? slice_str(word) : v->text);
        return true;
    }
    if (v->kind == CEL_LIST)
        return print_list(r, v->list, out);
    if (v->kind == CEL_MAP)
        return print_map(r, v->map, out);
    return v->kind != CEL_OPAQUE && cel_print(v, out);
}

static bool print_decimal(struct cel_run *r UNUSED, const struct cel_value *v, struct buf *out)
{
    const char *word = no_number(v);
    if (word != NULL)
        buf_append_str(out, word);
    return word != NULL || ((v->kind == CEL_INT || v->kind == CEL_UINT) && cel_print(v, out));
}

/* Digits in base 2, 8 or 16, with a sign before those of negative ints. */
static bool print_base(const struct cel_value *v, unsigned bits, const char *digits, struct buf *out)
{
    char text[65];
    size_t at = sizeof text;
    bool negative = v->kind == CEL_INT && v->integer < 0;
    uint64_t left = v->kind == CEL_BOOL ? v->boolean : negative ? -(uint64_t)v->integer : v->natural;
    if (v->kind != CEL_INT && v->kind != CEL_UINT && v->kind != CEL_BOOL)
        return false;
    do {
        text[--at] = digits[left & ((1u << bits) - 1)];
        left >>= bits;
    } while (left != 0);
    if (negative)
        buf_append_char(out, '-');
    buf_append(out, text + at, sizeof text - at);
    return true;
}

static bool print_hex(struct cel_run *r, const struct cel_value *v, const char *digits, struct buf *out)
{
    if (v->kind != CEL_STRING && v->kind != CEL_BYTES)
        return v->kind != CEL_BOOL && print_base(v, 4, digits, out);
    if (!cel_reserve(r, out->size + v->text.size * 2))
        return true;
    for (size_t i = 0; i < v->text.size; i++) {
        unsigned char c = (unsigned char)v->text.data[i];
        buf_append_char(out, digits[c >> 4]);
        buf_append_char(out, digits[c & 15]);
    }
    return true;
}

static bool print_real(const struct cel_value *v, char clause, int precision, struct buf *out)
{
    double real = v->kind == CEL_INT ? (double)v->integer : v->kind == CEL_UINT ? (double)v->natural : v->real;
    const char *word = no_number(v);
    if (v->kind != CEL_DOUBLE && v->kind != CEL_INT && v->kind != CEL_UINT)
        return false;
    if (word != NULL)
        buf_append_str(out, word);
    else if (clause == 'f')
        buf_printf(out, "%.*f", precision, real);
    else
        buf_printf(out, "%.*e", precision, real);
    return true;
}

static bool print_clause(struct cel_run *r, const struct cel_value *v, char clause, int precision, struct buf *out)
{
    switch (clause) {
    case 's': return print_string(r, v, out);
    case 'd': return print_decimal(r, v, out);
    case 'b': return print_base(v, 1, "01", out);
    case 'o': return v->kind != CEL_BOOL && print_base(v, 3, "01234567", out);
    case 'x': return print_hex(r, v, "0123456789abcdef", out);
    case 'X': return print_hex(r, v, "0123456789ABCDEF", out);
    default: return print_real(v, clause, precision, out);
    }
}

static struct cel_value wrong_kind(struct cel_run *r, const struct cel_value *v, char clause)
{
    const char *rule = clause == 'd' || clause == 'o' ? "can only be used on integers"
                       : clause == 'b'                ? "can only be used on integers and bools"
                       : clause == 's' ? "can only be used on strings, bools, bytes, ints, doubles, maps, lists, "
                                         "types, durations, and timestamps"
                       : clause == 'x' || clause == 'X' ? "can only be used on integers, byte buffers, and strings"
                                                        : "can only be used on numbers";
    return cel_error_of(r, "error during formatting: the clause %%%c %s, was given %s", clause, rule,
                        cel_type_name(cel_type_of(v)));
}

/* Reads the precision of a clause, such as ".3". False if it is too large. */
static bool precision_take(struct slice *rest, int *ret)
{
    *ret = 6;
    if (rest->size == 0 || rest->data[0] != '.')
        return true;
    *rest = slice_from(*rest, 1);
    for (*ret = 0; rest->size > 0 && rest->data[0] >= '0' && rest->data[0] <= '9'; *rest = slice_from(*rest, 1))
        *ret = MIN(*ret * 10 + (rest->data[0] - '0'), PRECISION_MAX + 1);
    return *ret <= PRECISION_MAX;
}

/* Formats one clause, starting after its percent sign. Returns null on success. */
static struct cel_value clause(struct cel_run *r, struct slice *rest, struct cel_list *arguments, size_t *next,
                               struct buf *out)
{
    int precision;
    if (!precision_take(rest, &precision))
        return cel_error_of(r, "could not parse formatting clause: at most %d digits can follow the point",
                            PRECISION_MAX);
    if (rest->size == 0)
        return cel_error("could not parse formatting clause: unexpected end of format string");
    char c = rest->data[0];
    *rest = slice_from(*rest, 1);
    if (c == '\0' || strchr("sdfebxXo", c) == NULL)
        return cel_error_of(r, "could not parse formatting clause: unrecognized formatting clause \"%c\"", c);
    if (*next >= cel_list_size(arguments))
        return cel_error_of(r, "index %zu out of range", *next);
    const struct cel_value *v = &cel_list_items(r, arguments)[(*next)++];
    bool printed = print_clause(r, v, c, precision, out);
    return printed || r->ended ? cel_null() : wrong_kind(r, v, c);
}

static struct cel_value format(struct cel_run *r, const struct cel_value *a)
{
    struct buf out = {0};
    struct slice rest = a[0].text;
    size_t next = 0;
    while (rest.size > 0 && !r->ended) {
        size_t plain = slice_find(rest, '%');
        cel_append(r, &out, (struct slice){rest.data, plain});
        rest = slice_from(rest, plain);
        if (rest.size == 0)
            break;
        rest = slice_from(rest, 1);
        if (rest.size > 0 && rest.data[0] == '%') {
            cel_append(r, &out, SLICE("%"));
            rest = slice_from(rest, 1);
            continue;
        }
        struct cel_value wrong = clause(r, &rest, a[1].list, &next, &out);
        if (wrong.kind == CEL_ERROR) {
            buf_release(&out);
            return wrong;
        }
    }
    (void)cel_charge(r, out.size / 10); /* charges for the output's size */
    return cel_string_take(r, &out);
}

const struct cel_function cel_formatting[] = {
    {"format", ".(string, list(dyn)) string", format, COST_TEXT},
    {0},
};

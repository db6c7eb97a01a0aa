/* Quantities are a sign, decimal digits and a suffix of one of three families: decimal SI (n u m k M G T P E), binary
 * SI (Ki … Ei) and exponents (e3). The family survives; the canonical form has the largest suffix with a whole number.
 */
#include "common/base.h"

#include "common/kube/quantity.h"
#include "common/kube/quantity_wide.h"
#include "common/saturate.h"

#define NANO ((__int128)1000000000)
#define DIGITS_MAX 64
#define BINARY_DIGITS 19 /* of 1024⁶ */

static const char suffix_error[] =
    "quantities must match the regular expression '^([+-]?[0-9.]+)([eEinumkKMGTP]*[-+]?[0-9]*)$'";

struct suffix {
    const char *text;
    enum quantity_format format;
    int power; /* of ten, or of 1024 */
};

static const struct suffix suffixes[] = {
    {"n", QUANTITY_DECIMAL, -9}, {"u", QUANTITY_DECIMAL, -6}, {"m", QUANTITY_DECIMAL, -3}, {"", QUANTITY_DECIMAL, 0},
    {"k", QUANTITY_DECIMAL, 3},  {"M", QUANTITY_DECIMAL, 6},  {"G", QUANTITY_DECIMAL, 9},  {"T", QUANTITY_DECIMAL, 12},
    {"P", QUANTITY_DECIMAL, 15}, {"E", QUANTITY_DECIMAL, 18}, {"Ki", QUANTITY_BINARY, 1},  {"Mi", QUANTITY_BINARY, 2},
    {"Gi", QUANTITY_BINARY, 3},  {"Ti", QUANTITY_BINARY, 4},  {"Pi", QUANTITY_BINARY, 5},  {"Ei", QUANTITY_BINARY, 6},
};

static __int128 cap(void) { return (__int128)INT64_MAX * NANO; }

static bool exponent_parse(struct slice s, int *ret)
{
    bool negative = s.size > 0 && s.data[0] == '-';
    if (s.size > 0 && (s.data[0] == '-' || s.data[0] == '+'))
        s = slice_from(s, 1);
    if (s.size == 0 || s.size > 3)
        return false;
    int v = 0;
    for (size_t i = 0; i < s.size; i++) {
        if (s.data[i] < '0' || s.data[i] > '9')
            return false;
        v = v * 10 + (s.data[i] - '0');
    }
    *ret = negative ? -v : v;
    return true;
}

static bool suffix_parse(struct slice s, struct suffix *ret)
{
    const char first = s.size > 0 ? s.data[0] : '\0';
    for (size_t i = 0; i < ARRAY_LEN(suffixes); i++) {
        if (suffixes[i].text[0] == first && slice_is(s, suffixes[i].text)) {
            *ret = suffixes[i];
            return true;
        }
    }
    if (s.size < 2 || (s.data[0] != 'e' && s.data[0] != 'E'))
        return false;
    ret->text = "e";
    ret->format = QUANTITY_EXPONENT;
    return exponent_parse(slice_from(s, 1), &ret->power);
}

/* Multiplies the digits exactly. There is room for BINARY_DIGITS more before them. */
static char *times_1024(char *digits, size_t *n, int power)
{
    uint64_t carry = 0;
    for (size_t i = *n; i > 0; i--, carry /= 10) {
        carry += (uint64_t)(digits[i - 1] - '0') << (10 * power);
        digits[i - 1] = (char)('0' + carry % 10);
    }
    for (; carry > 0; carry /= 10, ++*n)
        *--digits = (char)('0' + carry % 10);
    return digits;
}

/* digits × 10^scale as nano units, rounded up, capped. */
static __int128 scaled(const char *digits, size_t n, int scale, __int128 most)
{
    __int128 v = 0;
    bool rest = false;
    int power = scale + 9;
    for (size_t i = 0; i < n && v <= most; i++) {
        if ((int)(n - 1 - i) + power < 0)
            rest |= digits[i] != '0';
        else
            v = v * 10 + (digits[i] - '0');
    }
    for (; power > 0 && v != 0 && v <= most; power--)
        v *= 10;
    return MIN(v + rest, most);
}

/* [eEinumkKMGTP]*[-+]?[0-9]*, the second half of the documented expression. */
static bool looks_like_suffix(struct slice s)
{
    size_t at = 0;
    while (at < s.size && memchr("eEinumkKMGTP", s.data[at], 12) != NULL)
        at++;
    at += at < s.size && (s.data[at] == '-' || s.data[at] == '+') ? 1 : 0;
    while (at < s.size && s.data[at] >= '0' && s.data[at] <= '9')
        at++;
    return at == s.size;
}

static int parse(struct slice text, __int128 decimal_max, struct quantity *ret, struct err *reterr)
{
    char room[BINARY_DIGITS + DIGITS_MAX], *digits = room + BINARY_DIGITS;
    size_t n = 0, at = 0;
    int scale = 0;
    bool dot = false, negative = text.size > 0 && text.data[0] == '-';
    if (text.size > 0 && (text.data[0] == '-' || text.data[0] == '+'))
        at = 1;
    for (; at < text.size; at++) {
        char c = text.data[at];
        if (c == '.' && !dot) {
            dot = true;
        } else if (c >= '0' && c <= '9') {
            if (n == DIGITS_MAX)
                return err_set(reterr, ERR_INVALID, "%s", suffix_error);
            if (n > 0 || c != '0')
                digits[n++] = c;
            scale -= dot ? 1 : 0;
        } else {
            break;
        }
    }
    struct suffix suffix;
    size_t number = at - (text.size > 0 && (text.data[0] == '-' || text.data[0] == '+') ? 1 : 0) - (dot ? 1 : 0);
    const bool known = suffix_parse(slice_from(text, at), &suffix);
    if (number == 0 || (!known && !looks_like_suffix(slice_from(text, at))))
        return err_set(reterr, ERR_INVALID, "%s", suffix_error);
    if (!known)
        return err_set(reterr, ERR_INVALID, "unable to parse quantity's suffix");
    bool binary = suffix.format == QUANTITY_BINARY;
    if (binary)
        digits = times_1024(digits, &n, suffix.power);
    __int128 v = scaled(digits, n, scale + (binary ? 0 : suffix.power), binary ? cap() : decimal_max);
    *ret = (struct quantity){negative ? -v : v, suffix.format};
    return 0;
}

int quantity_parse(struct slice text, struct quantity *ret, struct err *reterr)
{
    return parse(text, cap(), ret, reterr);
}

int quantity_parse_wide(struct slice text, struct quantity *ret, struct err *reterr)
{
    return parse(text, QUANTITY_WIDE_NANO_MAX, ret, reterr);
}

static void print_int128(__int128 v, struct buf *out)
{
    char text[48];
    size_t at = sizeof text;
    bool negative = v < 0;
    unsigned __int128 u = negative ? (unsigned __int128)-v : (unsigned __int128)v;
    do {
        text[--at] = (char)('0' + (int)(u % 10));
        u /= 10;
    } while (u != 0);
    if (negative)
        text[--at] = '-';
    buf_append(out, text + at, sizeof text - at);
}

static void print_binary(__int128 whole, struct buf *out)
{
    static const char *const names[] = {"", "Ki", "Mi", "Gi", "Ti", "Pi", "Ei"};
    size_t power = 0;
    while (power + 1 < ARRAY_LEN(names) && whole % 1024 == 0) {
        whole /= 1024;
        power++;
    }
    print_int128(whole, out);
    buf_append_str(out, names[power]);
}

static void print_decimal(__int128 nano, bool exponent, struct buf *out)
{
    static const char *const names[] = {"n", "u", "m", "", "k", "M", "G", "T", "P", "E"};
    size_t power = 0;
    while (power + 1 < ARRAY_LEN(names) && nano % 1000 == 0) {
        nano /= 1000;
        power++;
    }
    print_int128(nano, out);
    if (!exponent)
        buf_append_str(out, names[power]);
    else if (power != 3)
        buf_printf(out, "e%d", ((int)power - 3) * 3);
}

static __int128 whole_up(__int128 nano, __int128 unit)
{
    __int128 whole = nano / unit;
    return nano % unit == 0 ? whole : whole + (nano > 0 ? 1 : -1);
}

void quantity_print(struct quantity q, struct buf *out)
{
    if (q.nano == 0) {
        buf_append_char(out, '0');
        return;
    }
    bool small = q.nano > -1024 * NANO && q.nano < 1024 * NANO;
    if (q.format == QUANTITY_BINARY && !small && q.nano % NANO == 0) /* a part of a unit is not lost */
        print_binary(q.nano / NANO, out);
    else
        print_decimal(q.nano, q.format == QUANTITY_EXPONENT, out);
}

void quantity_round_milli(struct quantity *q) { q->nano = whole_up(q->nano, NANO / 1000) * (NANO / 1000); }

int quantity_compare(struct quantity a, struct quantity b) { return (a.nano > b.nano) - (a.nano < b.nano); }

int64_t quantity_value(struct quantity q) { return saturate_int64(whole_up(q.nano, NANO)); }

int64_t quantity_milli(struct quantity q)
{
    __int128 v = whole_up(q.nano, NANO / 1000);
    return saturate_int64(v);
}

/* The one parser of durations; see duration.h. */
#include "common/base.h"

#include "common/duration.h"
#include "common/mem.h"

#include <stdlib.h>

#define SECOND INT64_C(1000000000)
#define DAY_DIGITS_MAX 6

static const struct {
    const char *name;
    int64_t nanos;
} units[] = {{"ns", 1},       {"us", 1000},  {"\xc2\xb5s", 1000}, {"\xce\xbcs", 1000},
             {"ms", 1000000}, {"s", SECOND}, {"m", 60 * SECOND},  {"h", 3600 * SECOND}};

/* Takes one number and its unit from the front of `text`, and adds them to `sum`. */
static bool duration_part(struct slice *text, __int128 *sum)
{
    size_t at = 0, digits = 0, unit_size = 0;
    __int128 v = 0, scale = 1;
    for (bool dot = false; at < text->size; at++) {
        char c = text->data[at];
        if (c == '.' && !dot) {
            dot = true;
            continue;
        }
        if (c < '0' || c > '9')
            break;
        digits++;
        if (v > INT64_MAX || (dot && scale > SECOND * 3600)) {
            if (!dot)
                return false;
            continue; /* finer than a nanosecond of any unit */
        }
        v = v * 10 + (c - '0');
        scale *= dot ? 10 : 1;
    }
    *text = slice_from(*text, at);
    while (unit_size < text->size && text->data[unit_size] != '.' &&
           (text->data[unit_size] < '0' || text->data[unit_size] > '9'))
        unit_size++;
    for (size_t i = 0; digits > 0 && i < ARRAY_LEN(units); i++) {
        if (slice_is((struct slice){text->data, unit_size}, units[i].name)) {
            *text = slice_from(*text, unit_size);
            *sum += v * units[i].nanos / scale;
            return true;
        }
    }
    return false;
}

bool duration_parse_ns(struct slice text, int64_t *ret)
{
    __int128 sum = 0;
    const bool negative = text.size > 0 && text.data[0] == '-';
    if (text.size > 0 && (text.data[0] == '-' || text.data[0] == '+'))
        text = slice_from(text, 1);
    bool good = text.size > 0;
    if (slice_is(text, "0"))
        text.size = 0;
    while (good && text.size > 0)
        good = duration_part(&text, &sum) && sum <= INT64_MAX;
    *ret = !good ? 0 : negative ? -(int64_t)sum : (int64_t)sum;
    return good;
}

static int64_t parse_setting(const char *text, int64_t unit_ns, int64_t max)
{
    const bool has_unit = text[strspn(text, "+-0123456789")] != '\0';
    const size_t digits = strspn(text, "0123456789");
    const bool has_days = digits > 0 && digits <= DAY_DIGITS_MAX && text[digits] == 'd';
    SCOPED_TEXT char *with_unit = has_days ? mem_printf("%ldh%s", strtol(text, NULL, 10) * 24, text + digits + 1)
                                           : mem_printf("%s%s", text, has_unit ? "" : "s");
    int64_t ns;
    const bool valid = duration_parse_ns(slice_str(with_unit), &ns);
    const int64_t count = ns / unit_ns + (ns % unit_ns != 0);
    return valid && ns >= 0 && count <= max ? count : -1;
}

int64_t duration_parse_ms(const char *text, int64_t max) { return parse_setting(text, SECOND / 1000, max); }
int64_t duration_parse_s(const char *text, int64_t max) { return *text == '\0' ? 0 : parse_setting(text, SECOND, max); }

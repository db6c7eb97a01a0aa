#include "common/base.h"

#include "common/duration.h"

int64_t duration_parse_s(const char *text, int64_t max)
{
    int64_t sum = 0, number = -1;
    for (; *text != '\0'; text++) {
        int64_t unit = *text == 'h' ? 3600 : *text == 'm' ? 60 : *text == 's' ? 1 : 0;
        if (*text >= '0' && *text <= '9') {
            number = MAX(number, (int64_t)0) * 10 + (*text - '0');
        } else if (unit > 0 && number >= 0) {
            sum += number * unit;
            number = -1;
        } else {
            return -1;
        }
        if (number > max || sum > max)
            return -1;
    }
    return number >= 0 ? -1 : sum;
}

#define SECOND INT64_C(1000000000)

static const struct {
    const char *name;
    int64_t nanos;
} units[] = {{"ns", 1},       {"us", 1000},  {"\xc2\xb5s", 1000}, {"\xce\xbcs", 1000},
             {"ms", 1000000}, {"s", SECOND}, {"m", 60 * SECOND},  {"h", 3600 * SECOND}};

/* One number and its unit off the front. */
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

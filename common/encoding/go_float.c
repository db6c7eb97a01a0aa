/* Formats floating-point numbers as Go does; see go_float.h. */
#include "common/base.h"

#include "common/encoding/go_float.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#define TEXT_SIZE 32

/* Writes "d.ddde+XX", and returns the number of digits after the point. */
static int shortest(double value, int bits, char text[TEXT_SIZE])
{
    int precision = 0;
    do
        (void)snprintf(text, TEXT_SIZE, "%.*e", precision, value); /* fits */
    while ((bits == 32 ? strtof(text, NULL) : strtod(text, NULL)) != value && ++precision < 17);
    return precision;
}

static int exponent_of(const char *text) { return (int)strtol(strchr(text, 'e') + 1, NULL, 10); }

void go_float_general(double value, int bits, struct buf *out)
{
    char text[TEXT_SIZE];
    const int precision = shortest(value, bits, text), exponent = exponent_of(text);
    if (exponent < -4 || exponent >= 6)
        buf_append_str(out, text);
    else
        buf_printf(out, "%.*f", MAX(precision - exponent, 0), value);
}

void go_float(double value, struct buf *out)
{
    char text[TEXT_SIZE];
    (void)shortest(fabs(value), 64, text); /* the digits are counted below */
    const int exponent = exponent_of(text);
    *strchr(text, 'e') = '\0';
    buf_append_str(out, value < 0 ? "-" : "");
    if (exponent < -6 || exponent >= 21) {
        buf_printf(out, "%se%+d", text, exponent);
        return;
    }
    if (text[1] == '.')
        memmove(text + 1, text + 2, strlen(text + 2) + 1);
    const int count = (int)strlen(text);
    for (int i = MIN(exponent, 0); i < MAX(count, exponent + 1); i++) {
        buf_append_char(out, i >= 0 && i < count ? text[i] : '0');
        if (i == exponent && i + 1 < count)
            buf_append_char(out, '.');
    }
}

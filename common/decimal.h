/* Reads unsigned decimal numbers from text that is not terminated. */
#ifndef COMMON_DECIMAL_H
#define COMMON_DECIMAL_H

#include "common/base.h"

/* -1 if the text is empty, has anything but digits, or is greater than `max`. */
static inline int64_t decimal_parse(struct slice text, int64_t max)
{
    int64_t v = 0;
    for (size_t i = 0; i < text.size; i++) {
        const int digit = text.data[i] - '0';
        if (digit < 0 || digit > 9 || digit > max || v > (max - digit) / 10)
            return -1;
        v = v * 10 + digit;
    }
    return text.size > 0 ? v : -1;
}

/* For the parts of an IP address or CIDR, which have no leading zeros. */
static inline bool decimal_parse_strict(struct slice text, unsigned max, unsigned *ret)
{
    const int64_t v = decimal_parse(text, max);
    if (v < 0 || (text.size > 1 && text.data[0] == '0'))
        return false;
    *ret = (unsigned)v;
    return true;
}

#endif

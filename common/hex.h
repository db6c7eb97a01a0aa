/* Reads and writes hexadecimal digits: in URLs, HTTP, gRPC and CEL, and for keys, hashes and IDs. */
#ifndef COMMON_HEX_H
#define COMMON_HEX_H

#include "common/base.h"

/* 0 to 15, for a digit in either case; -1 for any other character. */
static inline int hex_digit(int c)
{
    if (c >= '0' && c <= '9')
        return c - '0';
    const int lower = c | 0x20;
    return lower >= 'a' && lower <= 'f' ? lower - 'a' + 10 : -1;
}

static inline bool hex_is_lower(struct slice text)
{
    for (size_t i = 0; i < text.size; i++)
        if (memchr("0123456789abcdef", text.data[i], 16) == NULL)
            return false;
    return true;
}

/* False unless `text` is exactly `size` bytes, in digits of either case. `ret` may be written even then. */
static inline bool hex_parse(struct slice text, uint8_t *ret, size_t size)
{
    if (text.size != 2 * size)
        return false;
    for (size_t i = 0; i < size; i++) {
        const int high = hex_digit(text.data[2 * i]), low = hex_digit(text.data[2 * i + 1]);
        if (high < 0 || low < 0)
            return false;
        ret[i] = (uint8_t)(high << 4 | low);
    }
    return true;
}

/* Writes 2 * `size` lower-case digits and a terminator. */
static inline void hex_print(const uint8_t *bytes, size_t size, char *ret)
{
    for (size_t i = 0; i < size; i++) {
        ret[2 * i] = "0123456789abcdef"[bytes[i] >> 4];
        ret[2 * i + 1] = "0123456789abcdef"[bytes[i] & 15];
    }
    ret[2 * size] = '\0';
}

#endif

/* Reads hexadecimal digits, for the parsers of URLs, HTTP, gRPC and CEL. */
#ifndef COMMON_HEX_H
#define COMMON_HEX_H

/* 0 to 15, for a digit in either case; -1 for any other character. */
static inline int hex_digit(int c)
{
    if (c >= '0' && c <= '9')
        return c - '0';
    const int lower = c | 0x20;
    return lower >= 'a' && lower <= 'f' ? lower - 'a' + 10 : -1;
}

#endif

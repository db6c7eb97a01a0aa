/* Loads a shared library on demand, for a library that most processes of a program never need. tools/dist.sh lists
 * these libraries, because ldd does not. */
#ifndef COMMON_UV_LIBRARY_H
#define COMMON_UV_LIBRARY_H

#include "common/base.h"
#include "common/err.h"

struct library_symbol {
    const char *name;
    void *to; /* the address of a function pointer */
};

/* The library is never unloaded. ERR_UNAVAILABLE names Debian's `package`. */
int library_load(const char *file, const char *package, const struct library_symbol *symbols, size_t count,
                 struct err *reterr);

#endif

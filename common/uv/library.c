/* Loads shared libraries on demand. Only this file calls dlopen; see library.h. */
#include "common/base.h"
#include "common/uv/library.h"

#include <dlfcn.h>

int library_load(const char *file, const char *package, const struct library_symbol *symbols, size_t count,
                 struct err *reterr)
{
    void *library = dlopen(file, RTLD_NOW | RTLD_LOCAL);
    for (size_t i = 0; i < count; i++) {
        void *symbol = library == NULL ? NULL : dlsym(library, symbols[i].name);
        if (symbol == NULL)
            return err_set(reterr, ERR_UNAVAILABLE, "install the package %s: %s", package, dlerror());
        memcpy(symbols[i].to, (void *)&symbol, sizeof symbol);
    }
    return 0;
}

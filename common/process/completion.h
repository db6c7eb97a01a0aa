/* Generates the bash and zsh completion scripts of `keelson` and `rsctl`. They complete verbs, their arguments,
 * flags and flag values, and otherwise file names. Pure. */
#ifndef COMMON_PROCESS_COMPLETION_H
#define COMMON_PROCESS_COMPLETION_H

#include "common/base.h"
#include "common/buf.h"
#include "common/process/flags.h"

struct completion_verb {
    const char *name;
    const char *arguments;    /* as in its usage: "save FILE | status FILE"; lower-case words are literal */
    const struct flag *flags; /* ends with a nameless row; --help is implied */
};

struct completion {
    const char *program;
    const struct completion_verb *verbs; /* ends with a row without a name */
    const struct flag *flags;            /* flags that may precede the verb */
    /* Appends the possible values of a flag of `verb` ("": before any verb), separated by spaces. Appends nothing if
     * they are unknown. */
    void (*values)(const char *verb, const char *flag, struct buf *out);
};

void completion_print(const struct completion *c, bool zsh, struct buf *out);

#endif

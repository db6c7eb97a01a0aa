/* A script by which bash or zsh complete a program's command line: verbs, then what a verb is about, after a dash its
 * flags, and after a flag its values; where nothing is known the shell offers files. Pure. */
#ifndef COMMON_PROCESS_COMPLETION_H
#define COMMON_PROCESS_COMPLETION_H

#include "common/base.h"
#include "common/buf.h"
#include "common/process/flags.h"

struct completion_verb {
    const char *name;
    const char *arguments;    /* as in its usage: "save FILE | status FILE"; small words are typed as they stand */
    const struct flag *flags; /* ends with a row without a name; --help goes without saying */
};

struct completion {
    const char *program;
    const struct completion_verb *verbs; /* ends with a row without a name */
    const struct flag *flags;            /* those that may stand before a verb */
    /* Appends what a flag of `verb` ("": before one) may be, with blanks between; nothing: something else. */
    void (*values)(const char *verb, const char *flag, struct buf *out);
};

void completion_print(const struct completion *c, bool zsh, struct buf *out);

#endif

/* Rehearses the move of a foreign source on an ephemeral copy, and prints the report. cmd/ephemeral.c calls this. */
#ifndef TOOLS_KEELSON_REHEARSAL_REHEARSAL_H
#define TOOLS_KEELSON_REHEARSAL_REHEARSAL_H

#include "common/base.h"
#include "tools/keelson/backup/source.h"

#define REHEARSAL_UNSAFE 3 /* also the command's exit code */

/* Describes the source. If it cannot be imported, this prints the report and returns REHEARSAL_UNSAFE. */
int rehearsal_begin(const struct source *s);
/* The copy's controllers run, but not its scheduler or nodes. Returns 0, REHEARSAL_UNSAFE or an error. */
int rehearsal_run(const struct source *s, const struct cluster *c, struct err *reterr);

#endif

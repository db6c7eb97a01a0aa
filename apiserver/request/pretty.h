/* Indents JSON piece by piece with two spaces per level, as Go does, for response.c. */
#ifndef APISERVER_PRETTY_H
#define APISERVER_PRETTY_H

#include "common/base.h"
#include "common/buf.h"

/* Zero-initialised at the start of a text. */
struct pretty {
    size_t depth;
    bool in_string, escaped, opened; /* opened: the innermost container is still empty */
};

void pretty_write(struct pretty *p, struct slice piece, struct buf *out); /* takes well-formed, compact JSON */

#endif

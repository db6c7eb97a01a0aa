/* Explains errors in YAML that was copied from a web page or a word processor. Pure. */
#ifndef COMMON_ENCODING_YAML_HINT_H
#define COMMON_ENCODING_YAML_HINT_H

#include "common/base.h"
#include "common/err.h"

/* Extends the error, which may be NULL, if the text has a no-break space in an indentation or beside a colon. */
void yaml_hint(struct slice text, struct err *error);

#endif

/* Finds one member of a checked JSON object, and reads nothing that follows it. json_scan.c implements it. */
#ifndef COMMON_ENCODING_JSON_MEMBER_H
#define COMMON_ENCODING_JSON_MEMBER_H

#include "common/base.h"

/* The value's text, as json_pick gives it; empty if there is none. Any text may follow `object`. */
struct slice json_member(struct slice object, const char *name);
/* The same, but up to the end of `object`, so that the value is not read either. */
struct slice json_from_member(struct slice object, const char *name);

#endif

/* Gives up this process's privileges for good, once it has opened what it needs. */
#ifndef COMMON_UV_CONFINE_H
#define COMMON_UV_CONFINE_H

#include "common/base.h"
#include "common/err.h"

/* Drops all capabilities; an error if it cannot. Where the system permits, the process also becomes the user nobody and
 * loses all access to files (Landlock). It is killed when its parent exits. Call it before any thread starts. */
int uv_confine(const char *process_name, struct err *reterr);

#endif

/* Parses the files that fileKeyRef names: lines of KEY='value', and comments. Pure. environment.c calls it. A
 * container has written the file, so no error message contains any part of it. */
#ifndef NODEAGENT_POD_ENV_FILE_H
#define NODEAGENT_POD_ENV_FILE_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"

#define ENV_FILE_BYTES_MAX (1024 * 1024)

/* Appends the first value of `key`, or nothing if there is none. Lines after it are not read. ERR_INVALID names the
 * line. */
int env_file_value(struct slice text, struct slice key, struct buf *out, struct err *reterr);

#endif

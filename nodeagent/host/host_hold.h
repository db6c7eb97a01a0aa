/* Keeps a file readable after it was deleted. server/log_reader.c calls this. */
#ifndef NODEAGENT_HOST_HOST_HOLD_H
#define NODEAGENT_HOST_HOST_HOLD_H

#include "common/base.h"

/* All zero: it holds no file. */
struct host_hold {
    char path[32]; /* names the held file for this process */
    int fd;
};

/* Releases the file that it has held. It then holds none if `path` is NULL or cannot be opened. */
void host_hold_file(struct host_hold *h, const char *path);

#endif

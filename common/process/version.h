/* The version of keelson, which is in the file VERSION, and the commit of this build. */
#ifndef COMMON_PROCESS_VERSION_H
#define COMMON_PROCESS_VERSION_H

#include "common/base.h"
#include "common/env/log.h"

extern const char keelson_version[];
extern const char keelson_commit[];

/* True: the only argument is --version, and the version has been printed. */
bool version_is_asked(const char *program, int argc, char **argv);
void version_log(struct log *log); /* a process's first line */

#endif

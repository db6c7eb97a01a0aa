/* The console socket of OCI runtimes: one connection carries the master of a terminal. */
#ifndef NODEAGENT_HOST_HOST_LINUX_CONSOLE_H
#define NODEAGENT_HOST_HOST_LINUX_CONSOLE_H

#include "common/base.h"

/* `name` is a short path. These return a non-blocking descriptor. */
int console_listen(const char *name);       /* or -errno */
int console_take(int listener, bool waits); /* or -1. `waits`: for the message of a runtime that has connected */

bool console_give(const char *name, int terminal); /* the caller keeps its descriptor */

#endif

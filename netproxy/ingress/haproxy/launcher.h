/* Finds the directory "haproxy" beside this program. It has the script "haproxy", which runs the host's HAProxy or a
 * carried one, and the files of the latter. main.c and confined.c call this. */
#ifndef NETPROXY_INGRESS_HAPROXY_LAUNCHER_H
#define NETPROXY_INGRESS_HAPROXY_LAUNCHER_H

#include "common/base.h"
#include "common/err.h"

#include <limits.h>

/* The path of a name in that directory, which need not exist. */
int launcher_path(const char *name, char ret[PATH_MAX], struct err *reterr);

#endif

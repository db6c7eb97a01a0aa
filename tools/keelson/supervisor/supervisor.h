/* The supervisor, which is the process of `keelson keep`. */
#ifndef TOOLS_KEELSON_SUPERVISOR_SUPERVISOR_H
#define TOOLS_KEELSON_SUPERVISOR_SUPERVISOR_H

#include "common/base.h"
#include "tools/keelson/settings/plan.h"

/* Returns after a signal, or when the cluster has been deleted. The process must then exit. */
void supervisor_run(const struct cluster *c);

#endif

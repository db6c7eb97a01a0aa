/* Query parameters as Kubernetes reads them. The apiserver and the node agent call it. Pure. */
#ifndef COMMON_KUBE_QUERY_H
#define COMMON_KUBE_QUERY_H

#include "common/base.h"

/* False if the parameter is absent, "0", or "false" in any case. Every other value is true, the empty one included:
 * Python's clients send "True". `query` is raw, without '?'. */
bool query_bool(struct slice query, const char *name);

#endif

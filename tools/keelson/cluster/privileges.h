/* What this process may do to the machine. `keelson up` and the commands that change its clusters ask here. The answers
 * come from trying, because the user ID says little in a container or a user namespace. */
#ifndef TOOLS_KEELSON_CLUSTER_PRIVILEGES_H
#define TOOLS_KEELSON_CLUSTER_PRIVILEGES_H

#include "tools/keelson/settings/plan.h"

#define PRIVILEGES_REMEDY "as root or in a privileged container"

/* Returns 0 if members can have network namespaces and cgroups, and nodes can mount images. ERR_PERMISSION names the
 * first step that failed, as in "cannot create namespaces: Operation not permitted". Other errors are no answer. */
int privileges_probe(struct err *reterr);
/* ERR_PERMISSION: the existing cluster has network namespaces, and this process may not manage them. */
int privileges_require(const struct cluster *c, struct err *reterr);

#endif

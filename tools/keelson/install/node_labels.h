/* Gives this host's Node the labels and taints of its settings. Others on the Node stay. The installation and
 * `keelson config apply` call it. */
#ifndef TOOLS_KEELSON_INSTALL_NODE_LABELS_H
#define TOOLS_KEELSON_INSTALL_NODE_LABELS_H

#include "common/base.h"
#include "tools/keelson/api/api.h"
#include "tools/keelson/settings/settings.h"

/* Creates the Node `body`, which is JSON, with them, so that no pod is scheduled before its taints are there. If it
 * exists, adds them as node_labels_update does. */
int node_labels_create_node(struct api *a, const struct cluster *c, const char *body, struct err *reterr);
/* Replaces those of `before` by those of `c`. ERR_FORBIDDEN: `a` is a node, which may not change its taints. */
int node_labels_update(struct api *a, const struct cluster *before, const struct cluster *c, struct err *reterr);

#endif

/* Lists containerd's images and containers through its API, for a command. The call blocks. */
#ifndef NODEAGENT_COMMAND_CONTAINERD_LIST_H
#define NODEAGENT_COMMAND_CONTAINERD_LIST_H

#include "nodeagent/runtime/image_node.h"

int containerd_list(struct image_node *n, enum image_listing listing, struct json **ret, struct err *reterr);

#endif

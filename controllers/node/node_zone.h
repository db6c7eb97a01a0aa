/* Limits the rate at which node_lifecycle.c evicts the pods of unresponsive nodes. If many nodes fail at once, the
 * cause is more likely the network or the control plane. */
#ifndef CONTROLLERS_NODE_NODE_ZONE_H
#define CONTROLLERS_NODE_NODE_ZONE_H

#include "common/base.h"
#include "controllers/framework/view.h"

/* True if the pods of this unready node may be evicted now. Otherwise *ret_again_ms is the time until the next
 * check. */
bool node_zone_evicts(const struct view *v, const struct object *node, uint64_t *ret_again_ms);

#endif

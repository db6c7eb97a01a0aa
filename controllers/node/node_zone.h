/* How fast the pods of silent nodes may go: a failure that takes many nodes at once is rather one of the network, or of
 * those who look, than of the nodes. */
#ifndef CONTROLLERS_NODE_NODE_ZONE_H
#define CONTROLLERS_NODE_NODE_ZONE_H

#include "common/base.h"
#include "controllers/framework/view.h"

/* May the pods of this node, which is not ready, be evicted by now? When not yet, *ret_again_ms says when to ask again.
 */
bool node_zone_evicts(const struct view *v, const struct object *node, uint64_t *ret_again_ms);

#endif

/* NodeName: a pod that names its node goes there or nowhere. */
#include "common/base.h"

#include "scheduler/cycle/framework.h"

static bool fits(struct cycle *c, void *state, const struct node_info *node)
{
    (void)state;
    return c->pod->node_name.size == 0 || slice_is(c->pod->node_name, node->name);
}

const struct plugin plugin_node_name = {.name = "NodeName", .of_node = true, .fits = fits, .reason = "node(s) didn't match the requested node name"};

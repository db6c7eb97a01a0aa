/* NodeDeclaredFeatures keeps a pod from the nodes whose status.declaredFeatures lacks a feature that the pod needs. A
 * node of an older release declares none. */
#include "common/base.h"

#include "scheduler/cycle/framework.h"

static bool fits(struct cycle *c, void *state, const struct node_info *node)
{
    (void)state;
    return !c->pod->restarts_all || node->restarts_all;
}

static void explain(struct cycle *c, void *state, const struct node_info *node, struct refusal *ret)
{
    (void)c, (void)state, (void)node;
    buf_append_str(&ret->says, "does not declare the feature " FEATURE_RESTART_ALL);
    buf_append_str(&ret->change, "an upgrade of the node agent");
}

const struct plugin plugin_declared_features = {
    .name = "NodeDeclaredFeatures",
    .of_node = true,
    .fits = fits,
    .reason = "node(s) didn't match Pod's required features",
    .explain = explain,
};

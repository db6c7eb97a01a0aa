/* NodeUnschedulable: cordoned nodes take nothing new. */
#include "common/base.h"

#include "common/kube/taint.h"
#include "scheduler/cycle/framework.h"

static bool fits(struct cycle *c, void *state, const struct node_info *node)
{
    (void)state;
    return !node->unschedulable || taint_tolerated_by(node->cordon, c->pod->tolerations) != NULL;
}

static int64_t miss(struct cycle *c, void *state, const struct node_info *node, uint64_t *same)
{
    (void)c, (void)state, (void)node, (void)same;
    return MISS_ONE;
}

static void explain(struct cycle *c, void *state, const struct node_info *node, struct refusal *ret)
{
    (void)c, (void)state, (void)node;
    buf_append_str(&ret->says, "is cordoned");
    buf_append_str(&ret->change, "removing the cordon");
}

const struct plugin plugin_node_unschedulable = {
    .name = "NodeUnschedulable",
    .of_node = true,
    .fits = fits,
    .reason = "node(s) were unschedulable",
    .miss = miss,
    .explain = explain,
};

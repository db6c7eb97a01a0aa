/* NodeResourcesBalancedAllocation: a node whose CPU and memory fill at the same pace is better. */
#include "common/base.h"

#include "scheduler/cycle/framework.h"

static double share(const struct cycle *c, uint32_t kind, uint32_t slot)
{
    const int64_t room = c->table->room[kind] == NULL ? 0 : c->table->room[kind][slot];
    const int64_t taken = room - table_free(c->table, slot, kind) + needs_of(&c->pod->requests, kind);
    return room <= 0 ? 1 : MIN((double)taken / (double)room, 1.0);
}

static int32_t rate(struct cycle *c, void *state, const struct node_info *node)
{
    (void)state;
    const struct needs *requests = &c->pod->requests;
    if (needs_of(requests, RESOURCE_CPU) == 0 && needs_of(requests, RESOURCE_MEMORY) == 0)
        return 0; /* it changes nothing on any node */
    const double cpu = share(c, RESOURCE_CPU, node->slot), memory = share(c, RESOURCE_MEMORY, node->slot);
    /* The standard deviation of two values is half their distance. */
    return (int32_t)((1 - (cpu > memory ? cpu - memory : memory - cpu) / 2) * 100);
}

const struct plugin plugin_resources_balance = {
    .name = "NodeResourcesBalancedAllocation",
    .of_node = true,
    .rate = rate,
    .weight = 1,
};

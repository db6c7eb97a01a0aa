/* NodeResourcesBalancedAllocation: a node is better if the pod brings its shares of CPU and memory closer together. */
#include "common/base.h"

#include "scheduler/cycle/framework.h"

static double share(const struct cycle *c, uint32_t kind, uint32_t slot, int64_t more)
{
    const int64_t room = c->table->room[kind] == NULL ? 0 : c->table->room[kind][slot];
    const int64_t taken = room - table_free(c->table, slot, kind) + more;
    return MIN((double)taken / (double)room, 1.0);
}

/* From 50 to 100. The standard deviation of two values is half their distance. */
static int32_t balance(const struct cycle *c, uint32_t slot, int64_t more_cpu, int64_t more_memory)
{
    if (table_room(c->table, slot, RESOURCE_CPU) <= 0 || table_room(c->table, slot, RESOURCE_MEMORY) <= 0)
        return 100;
    const double cpu = share(c, RESOURCE_CPU, slot, more_cpu), memory = share(c, RESOURCE_MEMORY, slot, more_memory);
    return (int32_t)((1 - (cpu > memory ? cpu - memory : memory - cpu) / 2) * 100);
}

/* 75 if the pod leaves the balance as it is. */
static int32_t rate(struct cycle *c, void *state, const struct node_info *node)
{
    (void)state;
    const int64_t cpu = needs_of(&c->pod->requests, RESOURCE_CPU), memory = needs_of(&c->pod->requests, RESOURCE_MEMORY);
    if (cpu == 0 && memory == 0)
        return 0; /* it changes nothing on any node */
    return 50 + (50 + balance(c, node->slot, cpu, memory) - balance(c, node->slot, 0, 0)) / 2;
}

const struct plugin plugin_resources_balance = {
    .name = "NodeResourcesBalancedAllocation",
    .of_node = true,
    .rate = rate,
    .weight = 1,
};

/* Topology domains, for the spread and affinity plugins. Nodes with the same value of a label form one domain, which
 * has a small number. */
#ifndef SCHEDULER_CYCLE_DOMAINS_H
#define SCHEDULER_CYCLE_DOMAINS_H

#include "common/base.h"
#include "common/map.h"

#define DOMAIN_KEYS_MAX 64 /* cached topology keys; unused ones are recomputed on demand */

struct node_info;
struct snapshot;

struct domains {
    uint32_t *of;   /* by slot; 0: the node has no such label */
    uint32_t count; /* numbers given out; domains are 1 to count */
    uint32_t live;  /* how many of these have a node */
    uint32_t slots, capacity;
    uint32_t *sizes;    /* by number: how many nodes it has */
    struct map numbers; /* value → its number */
};

/* Valid until a node changes or the next cycle begins. */
const struct domains *domains_by(struct snapshot *s, struct slice key);
void domains_begin(struct snapshot *s); /* starts a cycle, with capacity for its keys */
void domains_set_node(struct snapshot *s,
                      const struct node_info *node); /* the node is new, or its labels may have changed */
void domains_release(struct map *all);

#endif

/* Where nodes are by one of their labels: nodes with the same value are one domain, a small number. */
#ifndef SCHEDULER_CYCLE_DOMAINS_H
#define SCHEDULER_CYCLE_DOMAINS_H

#include "common/base.h"
#include "common/map.h"

#define DOMAIN_KEYS_MAX 64 /* labels that pods spread or gather by; what nobody asked for lately is found out anew */

struct node_info;
struct snapshot;

struct domains {
    uint32_t *of;   /* by slot; 0: the node has no such label */
    uint32_t count; /* numbers given out; domains are 1 to count */
    uint32_t live;  /* of these, how many have a node */
    uint32_t slots, capacity;
    uint32_t *sizes;    /* by number: how many nodes it has */
    struct map numbers; /* value → its number */
};

/* Good until a node changes or the next cycle begins. */
const struct domains *domains_by(struct snapshot *s, struct slice key);
void domains_begin(struct snapshot *s); /* a cycle: there is room for the keys that it asks for */
void domains_set_node(struct snapshot *s, const struct node_info *node); /* it has come or its labels may be others */
void domains_release(struct map *all);

#endif

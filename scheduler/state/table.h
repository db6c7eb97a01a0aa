/* The capacity and usage of nodes, in columns. A node is a slot, and each resource is an array over the slots, so
 * that a filter or a score is one loop over numbers. */
#ifndef SCHEDULER_STATE_TABLE_H
#define SCHEDULER_STATE_TABLE_H

#include "common/base.h"
#include "common/kube/amounts.h"

/* Kinds of resources. After the first four come extended resources and huge pages, in the order in which they were
 * first seen. */
enum { RESOURCE_CPU /* in thousandths */, RESOURCE_MEMORY, RESOURCE_EPHEMERAL, RESOURCE_PODS, RESOURCE_OTHERS };
#define RESOURCES_MAX 1024            /* in a cluster; the last one represents all further ones, which no node has */
#define NEEDS_MAX 24                  /* resources of one pod; the last one likewise represents the rest */
#define AMOUNT_MAX (INT64_C(1) << 60) /* a larger request or capacity counts as this, so a few can be added */

struct need {
    uint32_t kind;
    int64_t value;
};

struct needs {
    size_t count;
    struct need all[NEEDS_MAX]; /* each kind at most once */
};

struct table {
    uint32_t used, capacity;        /* slots that have or had a node; slots in all */
    uint32_t *vacant, vacant_count; /* slots whose node was deleted */
    uint8_t *there;                 /* 1: the node's object exists */
    int64_t *room[RESOURCES_MAX];   /* allocatable; NULL: the kind is unused */
    /* Sums have 128 bits: they must come back to zero, so they cannot saturate, and pods that name their node are in
     * them whatever they request. */
    __int128 *taken[RESOURCES_MAX];
    /* The usage of CPU and memory for scoring, in which a container without requests counts as a small default. */
    __int128 *felt[2];
    char *names[RESOURCES_MAX], *lacks[RESOURCES_MAX]; /* "example.com/gpu"; "Insufficient example.com/gpu" */
    uint32_t kinds;
};

void table_release(struct table *t);
uint32_t table_add(struct table *t);             /* a free slot */
void table_drop(struct table *t, uint32_t slot); /* its usage must be zero */

/* A pod's amounts by kind, each rounded up. Only nodes introduce kinds into the second half of the table, so that names
 * which pods invent cannot displace a resource that nodes have. */
void needs_read(struct table *t, const struct amounts *all, struct needs *ret);
int64_t needs_of(const struct needs *n, uint32_t kind); /* 0: none */

/* True if any resource has grown. */
bool table_set_room(struct table *t, uint32_t slot, const struct amounts *allocatable);
void table_take(struct table *t, uint32_t slot, const struct need *all, size_t count, int sign);
static inline int64_t table_room(const struct table *t, uint32_t slot, uint32_t kind)
{
    return t->room[kind] == NULL ? 0 : t->room[kind][slot];
}
static inline int64_t table_free(const struct table *t, uint32_t slot, uint32_t kind)
{
    const __int128 taken = t->taken[kind] == NULL ? 0 : t->taken[kind][slot];
    return table_room(t, slot, kind) - (int64_t)MIN(taken, (__int128)2 * AMOUNT_MAX);
}
const char *table_name(const struct table *t, uint32_t kind);
const char *table_lacks(const struct table *t, uint32_t kind); /* the reason for a node that lacks this resource */

#endif

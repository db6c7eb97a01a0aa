/* The rules of node-pressure eviction: which threshold is crossed, and which pod is evicted first. Signals and order
 * are a kubelet's. Pure. evictor.c applies them. */
#ifndef NODEAGENT_NODE_EVICTION_H
#define NODEAGENT_NODE_EVICTION_H

#include "common/base.h"
#include "common/err.h"
#include "nodeagent/pod/resources.h"

#define EVICTION_THRESHOLDS_MAX 16
/* With a threshold for imagefs, an upgrade would evict the pods of a node whose image disk is nearly full. */
#define EVICTION_HARD_DEFAULT "memory.available<100Mi,nodefs.available<10%,nodefs.inodesFree<5%"
/* A workstation's disk is often fuller than a server's. The store refuses writes below 1 %, so this stays above that. */
#define EVICTION_HARD_SHARED_DISK "memory.available<100Mi,nodefs.available<3%,nodefs.inodesFree<5%"

enum eviction_resource {
    EVICTION_MEMORY,
    EVICTION_DISK,
    EVICTION_INODES,
    EVICTION_PIDS,
    EVICTION_POD_MEMORY, /* in the cgroup of all pods; its pressure is that of EVICTION_MEMORY */
    EVICTION_IMAGE_DISK, /* it holds images and writable layers; the pressure is that of EVICTION_DISK */
    EVICTION_IMAGE_INODES,
    EVICTION_RESOURCES
};

/* What is measured, wherever that is: one of the first four. */
enum eviction_resource eviction_kind(enum eviction_resource r);

struct eviction_reading {
    uint64_t available, capacity; /* capacity 0: not known */
};

struct eviction_threshold {
    const char *signal; /* "memory.available" */
    enum eviction_resource resource;
    struct node_margin margin;
    bool soft;
    uint64_t grace_ms;   /* a soft threshold applies after it has been crossed this long */
    uint64_t crossed_ms; /* when it was crossed; 0: it is not crossed */
};

struct eviction {
    struct eviction_threshold list[EVICTION_THRESHOLDS_MAX];
    size_t count;
    uint64_t transition_ms;               /* a pressure condition outlasts its cause by this long */
    uint64_t seen_ms[EVICTION_RESOURCES]; /* when a threshold was last crossed; 0: never */
};

/* `hard` and `soft` look like "memory.available<100Mi,nodefs.available<10%", and `soft_grace` like
 * "memory.available=1m30s". */
int eviction_parse(const char *hard, const char *soft, const char *soft_grace, struct eviction *ret,
                   struct err *reterr);

/* Applies the hard threshold of memory to the cgroup of all pods too. */
void eviction_add_allocatable(struct eviction *e);

/* Sets the margins of `r`. */
void eviction_reserve(const struct eviction *e, struct node_reservation *r);

/* Returns the most urgent threshold to act on now, or NULL. `now_ms` must not be 0. */
const struct eviction_threshold *
eviction_check(struct eviction *e, const struct eviction_reading readings[EVICTION_RESOURCES], uint64_t now_ms);
bool eviction_pressure(const struct eviction *e, enum eviction_resource r, uint64_t now_ms);
uint64_t eviction_amount(const struct eviction_threshold *t,
                         uint64_t capacity); /* the minimum that must stay available */
/* Whether images take space or inodes from the file system of this due threshold. */
bool eviction_images_may_help(const struct eviction_threshold *due,
                              const struct eviction_reading readings[EVICTION_RESOURCES]);

struct eviction_pod {
    int64_t priority;
    uint64_t used, requested;
};
/* Pods that use more than they request come first, then those with lower priority, then those that exceed their
 * request the most. */
bool eviction_goes_first(const struct eviction_pod *a, const struct eviction_pod *b);
/* Static pods and pods of the two system priority classes are never evicted. */
bool eviction_spares(const struct pod *p);

#endif

/* When a node has too little left of something, and which pod goes first. Signals and rules are a kubelet's. Pure. */
#ifndef NODEAGENT_NODE_EVICTION_H
#define NODEAGENT_NODE_EVICTION_H

#include "common/base.h"
#include "common/err.h"
#include "nodeagent/pod/pod_spec.h"

#define EVICTION_THRESHOLDS_MAX 16
#define EVICTION_HARD_DEFAULT "memory.available<100Mi,nodefs.available<10%,nodefs.inodesFree<5%"

enum eviction_resource { EVICTION_MEMORY, EVICTION_DISK, EVICTION_INODES, EVICTION_PIDS, EVICTION_RESOURCES };

struct eviction_reading {
    uint64_t available, capacity; /* capacity 0: not known */
};

struct eviction_threshold {
    const char *signal; /* "memory.available" */
    enum eviction_resource resource;
    unsigned percent; /* of the capacity; 0: `amount` */
    uint64_t amount;
    bool soft;
    uint64_t grace_ms;   /* a soft one counts when it has been crossed for so long */
    uint64_t crossed_ms; /* since when; 0: it is not */
};

struct eviction {
    struct eviction_threshold list[EVICTION_THRESHOLDS_MAX];
    size_t count;
    uint64_t transition_ms;               /* a condition holds for so long after it was last true */
    uint64_t seen_ms[EVICTION_RESOURCES]; /* when too little was left last; 0: never */
};

/* "memory.available<100Mi,nodefs.available<10%" both, and for the soft ones "memory.available=1m30s". */
int eviction_parse(const char *hard, const char *soft, const char *soft_grace, struct eviction *ret,
                   struct err *reterr);

/* `now_ms` is not 0. The threshold to act on now; NULL: none. */
const struct eviction_threshold *
eviction_look(struct eviction *e, const struct eviction_reading readings[EVICTION_RESOURCES], uint64_t now_ms);
bool eviction_pressure(const struct eviction *e, enum eviction_resource r, uint64_t now_ms);
uint64_t eviction_amount(const struct eviction_threshold *t, uint64_t capacity); /* what must be left */

struct eviction_pod {
    int64_t priority;
    uint64_t used, requested;
};
/* Who uses more than it asked for goes first, then who matters less, then who uses most beyond what it asked for. */
bool eviction_goes_first(const struct eviction_pod *a, const struct eviction_pod *b);
/* Static pods, and those of the two classes of the system, stay whatever happens. */
bool eviction_spares(const struct pod *p);

#endif

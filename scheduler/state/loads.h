/* A load is the resources that a pod occupies on its node. Pods with equal requests, such as those of one template,
 * share one load. */
#ifndef SCHEDULER_STATE_LOADS_H
#define SCHEDULER_STATE_LOADS_H

#include "common/base.h"
#include "common/map.h"
#include "scheduler/state/table.h"

struct host_port {
    int64_t port;
    char protocol[8], ip[46];
};

struct load {
    size_t users;
    int64_t felt[2]; /* of CPU and memory, as scores count them */
    struct host_port *ports;
    size_t port_count, request_count;
    struct need requests[];
};

/* Zero-initialised is empty. */
struct loads {
    struct map all; /* its contents → struct load * */
};

/* Returns a reference to the load with these contents. */
const struct load *loads_take(struct loads *l, const struct needs *requests, const int64_t felt[2],
                              const struct host_port *ports, size_t port_count);
void loads_give(struct loads *l, const struct load *load); /* drops a reference; the last one frees the load */
void loads_release(struct loads *l);

#endif

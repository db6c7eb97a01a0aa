/* Starts the sandboxes of a burst in their order. Pods that all share the cores at once finish together, and late.
 * runtime_oci.c owns this. */
#ifndef NODEAGENT_OCI_START_QUEUE_H
#define NODEAGENT_OCI_START_QUEUE_H

#include "common/base.h"
#include "nodeagent/runtime/runtime_work.h"

#define STARTS_PER_CORE 3
#define START_COUNTS_MS 500 /* a longer start waits for something else, and must not hold up other pods */

struct start_queue {
    const struct runtime_place *place;
    struct list *calls; /* each struct runtime_work in progress */
    void (*start)(struct runtime_work *w);

    struct list waiting;
    struct timer look;
};

void start_queue_init(struct start_queue *q); /* the caller has set the first three fields */
/* Links the work into `calls` and starts it, now or later. */
void start_queue_add(struct start_queue *q, struct runtime_work *w);

#endif

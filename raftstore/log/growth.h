/* Memory for a state that is built from files: gigabytes, of which the first touch takes as long as all the rest. It is
 * taken in large steps, and touched by another thread while the state is built in it. */
#ifndef RAFTSTORE_GROWTH_H
#define RAFTSTORE_GROWTH_H

#include "common/env/disk.h"

#define GROWTH_FROM_BYTES (16u * 1024 * 1024) /* what is smaller is built in less time than a thread is worth */

struct growth {
    struct disk_aside aside;
    struct slice fresh;
};

/* Zero-initialised is ready. Call it after each piece of work, of which none takes more than a few MiB, and growth_end
 * at last. */
void growth_go_on(struct growth *g, struct disk *disk);
void growth_end(struct growth *g, struct disk *disk);

#endif

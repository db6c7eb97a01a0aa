/* Memory for a state that is loaded from files, used while snapshots and imports are read. It can be gigabytes, and
 * its page faults take as long as the rest of the work. So it is reserved in large steps, and another thread touches
 * it while the state is built. */
#ifndef RAFTSTORE_LOG_PREFAULT_H
#define RAFTSTORE_LOG_PREFAULT_H

#include "common/env/disk.h"

#define PREFAULT_FROM_BYTES (16u * 1024 * 1024) /* a smaller state loads too quickly to be worth a thread */

struct prefault {
    struct disk_aside aside;
    struct slice fresh;
};

/* A zeroed struct is ready. Call this after each piece of work, which must use at most a few MiB, and prefault_end at
 * the end. */
void prefault_continue(struct prefault *g, struct disk *disk);
void prefault_end(struct prefault *g, struct disk *disk);

#endif

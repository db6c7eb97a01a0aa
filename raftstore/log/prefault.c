/* Pre-faults memory for a growing state; see prefault.h. */
#include "common/base.h"

#include "raftstore/log/prefault.h"

#include "common/mem.h"

static void touch(struct disk_aside *a) { mem_touch(container_of(a, struct prefault, aside)->fresh); }

void prefault_continue(struct prefault *g, struct disk *disk)
{
    const struct slice fresh = mem_grow();
    if (fresh.size == 0)
        return;
    if (g->aside.begun)
        disk_join(disk, &g->aside);
    g->fresh = fresh;
    g->aside.work = touch;
    disk_aside(disk, &g->aside);
}

void prefault_end(struct prefault *g, struct disk *disk)
{
    if (g->aside.begun)
        disk_join(disk, &g->aside);
    mem_grow_end();
}

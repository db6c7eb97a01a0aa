/* A read-only view of the files that a member set aside, under their original names. For folder.c. */
#ifndef RAFTSTORE_SET_ASIDE_H
#define RAFTSTORE_SET_ASIDE_H

#include "common/base.h"
#include "common/env/env.h"

struct set_aside {
    struct disk *disk;
    char prefix[24];
    bool unfinished; /* the renaming was interrupted, so the files without a prefix belong to them */
};

/* The files damaged-<number>-*. The result borrows `view`, and supports only disk_read, disk_size and disk_list. It
 * lists in no particular order. */
struct disk set_aside_view(struct set_aside *view, struct disk *disk, unsigned number, bool unfinished);

#endif

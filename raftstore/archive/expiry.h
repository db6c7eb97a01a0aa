/* Decides which files of an archive go, and why. Pure; the supervisor removes them. */
#ifndef RAFTSTORE_ARCHIVE_EXPIRY_H
#define RAFTSTORE_ARCHIVE_EXPIRY_H

#include "common/base.h"
#include "raftstore/archive/index.h"

struct archive_demand {
    struct archive_limits limits;
    int64_t copied;         /* the files above this revision may still wait for the backup command */
    uint64_t missing_bytes; /* on the disk; if it is not 0, the limits are ignored */
};

struct archive_expiry {
    const struct archive_entry *base; /* the files before it go; NULL: none does */
    enum { ARCHIVE_BY_AGE, ARCHIVE_BY_SIZE, ARCHIVE_BY_SPACE, ARCHIVE_BY_BACKLOG } cause;
};

/* Needs measured entries. For missing space it chooses the fewest files that free all of it, or none.
 * Files that were not copied go only BY_BACKLOG, beyond twice the size limit, because they would fill the disk. */
struct archive_expiry archive_expiry_decide(const struct archive_index *x, const struct archive_demand *demand);
bool archive_expiry_takes(const struct archive_expiry *expiry, const struct archive_index *x, size_t position);

#endif

/* Remembers where the chain of an archive's file names breaks. A file normally begins with the revision and the time at
 * which the previous one ends, so a name leads back to files that have expired. A gap or a jump of the clock breaks that
 * chain. Each base therefore has the names of the files before such breaks, and a replacement's record lists them. */
#ifndef RAFTSTORE_ARCHIVE_BREAKS_H
#define RAFTSTORE_ARCHIVE_BREAKS_H

#include "common/base.h"
#include "raftstore/archive/scan.h"

/* Adds the files that the newest base names to `ret`. */
void archive_breaks_read(const struct archive *a, struct archive_index *ret);
/* Appends the JSON object `head` with the latest ARCHIVE_BREAKS_MAX names in it. `base` is the next file. */
void archive_breaks_print(const struct archive *a, const struct archive_entry *base, struct slice head,
                          struct buf *out);

#endif

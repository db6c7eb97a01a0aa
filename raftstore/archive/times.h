/* Turns a time into a revision. A clock that was set back has shown some times twice, and so have the clocks of two
 * timelines that ran side by side. Such a time is refused with ERR_CONFLICT and its candidates. The calls block. */
#ifndef RAFTSTORE_ARCHIVE_TIMES_H
#define RAFTSTORE_ARCHIVE_TIMES_H

#include "common/base.h"
#include "raftstore/archive/scan.h"

/* Finds the last revision that was committed at or before that time, also on an abandoned timeline.
 * ERR_COMPACTED: the time is before the archive or in a gap. ERR_FUTURE_REVISION: it is after the archive's end. */
int archive_revision_at(const struct archive *a, int64_t time_ms, int64_t *ret, struct err *reterr);
/* Finds a revision after which a scan meets all changes and gaps from that time on. The only error is ERR_CONFLICT,
 * also if a user's later change has an earlier time. */
int archive_revision_since(const struct archive *a, int64_t time_ms, int64_t *ret, struct err *reterr);
/* Finds the newest state of a backup's cluster, after archive_index_follow. Sets NULL if that is the backup's own.
 * ERR_CONFLICT: the records do not say which state is the newest. */
int archive_latest(const struct archive *a, const char *backup_cluster, int64_t backup_revision,
                   const struct archive_entry **ret, struct err *reterr);
/* The last file of an earlier timeline that has outlived the history, as the original does after a drill or after a
 * recovery that was given up. NULL: there is none. */
const struct archive_entry *archive_survivor(const struct archive_index *x);

/* Appends a line for each of the last steps of the clock. */
void archive_steps_print(const struct archive *a, const char *indent, struct buf *out);

#endif

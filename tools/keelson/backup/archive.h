/* Keeps the archive of the store's changes (raftstore/archive.h) in backups/archive. Every master has its own. Two tasks
 * of the supervisor do the work, so neither a full disk nor a command that hangs can delay the cluster:
 *
 *   archive        the store's history ──▶ a file of changes ──▶ a base, if one is due ──▶ fill gaps ──▶ expire files
 *   archive-copy   each finished file ──▶ the backup command
 *
 * The files' names are the only state. */
#ifndef TOOLS_KEELSON_BACKUP_ARCHIVE_H
#define TOOLS_KEELSON_BACKUP_ARCHIVE_H

#include "common/base.h"
#include "tools/keelson/settings/plan.h"

struct archive;
struct archive_entry;

/* archive.c */
int64_t archive_due_s(const struct cluster *c);
int archive_run(const struct cluster *c, struct err *reterr);
/* For `keelson down`: removes the archive, unless it is wanted or the host keeps backups. */
void archive_leave(const struct cluster *c, bool is_wanted);

/* archive_copy.c. A file waits for the backup command while it has a marker in the subdirectory `unsent`. */
int64_t archive_copy_due_s(const struct cluster *c);
int archive_copy_run(const struct cluster *c, struct err *reterr);
bool archive_is_copied(const struct cluster *c);
/* Returns 1 if the command is new, so that its target needs a base. */
int archive_copy_prepare(const struct cluster *c, struct err *reterr);
int archive_copy_mark(const struct cluster *c, const struct archive_entry *e, struct err *reterr);
void archive_copy_forget(const struct cluster *c, const struct archive_entry *e);

/* archive_peers.c: adds the files of other masters that have what `a` lacks, up to so many bytes. */
void archive_fetch_missing(const struct cluster *c, struct archive *a, uint64_t bytes_max);

/* archive_status.c */
size_t archive_describe(const struct cluster *c, const char *indent,
                        struct buf *out); /* appends lines; returns the number of gaps */
void archive_write_metrics(const struct cluster *c, const struct archive *a);
void archive_print_metrics(const struct cluster *c, struct buf *out); /* as last written */

#endif

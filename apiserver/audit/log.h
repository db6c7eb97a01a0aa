/* Appends lines to a file on a disk thread, so the caller (audit.c) never waits. Lines are dropped and counted if
 * the disk is too slow. A full file is rotated: it is renamed with a timestamp. */
#ifndef APISERVER_AUDIT_LOG_H
#define APISERVER_AUDIT_LOG_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/metrics.h"

struct audit_log;

#define AUDIT_PENDING_BYTES_MAX (16 * 1024 * 1024)

struct audit_log_options {
    const char *name;    /* in the directory of env's disk; copied */
    uint64_t bytes_max;  /* size of one file, unless one line is longer */
    unsigned files_max;  /* rotated files to keep; 0: all */
    uint64_t age_max_ms; /* age of rotated files; 0: no limit */
};

int audit_log_new(struct env *env, const struct audit_log_options *o, struct audit_log **ret, struct err *reterr);
/* `line` has no newline. False: it was dropped. */
bool audit_log_write(struct audit_log *l, struct slice line);
/* Writes the pending lines, frees the log, then calls `closed`. */
void audit_log_close(struct audit_log *l, void (*closed)(void *arg), void *arg);

#endif

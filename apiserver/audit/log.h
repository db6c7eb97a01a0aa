/* Lines to a file, written by a thread of the disk seam: whoever writes one never waits. What the disk does not take in
 * time is dropped and counted. A full file gets a date into its name, and a new one begins. */
#ifndef APISERVER_AUDIT_LOG_H
#define APISERVER_AUDIT_LOG_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/metrics.h"

struct audit_log;

#define AUDIT_PENDING_BYTES_MAX (16 * 1024 * 1024)

struct audit_log_options {
    const char *name;    /* in the folder of env's disk; copied */
    uint64_t bytes_max;  /* of one file, unless one line is longer */
    unsigned files_max;  /* old ones that are kept; 0: all */
    uint64_t age_max_ms; /* and how long; 0: for ever */
};

int audit_log_new(struct env *env, const struct audit_log_options *o, struct audit_log **ret, struct err *reterr);
/* `line` without its end. False: dropped. */
bool audit_log_write(struct audit_log *l, struct slice line);
/* Writes what is left, then calls `closed`; the memory is gone before it. */
void audit_log_close(struct audit_log *l, void (*closed)(void *arg), void *arg);

#endif

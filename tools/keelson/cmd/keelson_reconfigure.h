/* What the three files of `keelson config apply` share. The caller holds the lock of the host's directory. */
#ifndef TOOLS_KEELSON_RECONFIGURE_H
#define TOOLS_KEELSON_RECONFIGURE_H

#include "common/base.h"
#include "tools/keelson/cluster/keelson_config.h"

/* --- keelson_reconfigure.c: this host --- */

/* Appends the processes that the change restarts, starts or stops, as a list. It includes those that an interrupted
 * change has left. */
void reconfigure_processes(const struct cluster *c, const struct cluster *wanted, struct buf *out);
/* Saves `wanted`, restarts those processes one by one, and copies it to `c`. If a process does not become ready,
 * restores `c` and restarts them again. */
int reconfigure(struct cluster *c, const struct cluster *wanted, struct err *reterr);
/* True if this master's apiserver serves, or this witness's store. */
bool reconfigure_host_serves(const struct cluster *c);

/* --- keelson_rollout.c: all masters --- */

/* Applies the checked settings to this host, and those of the cluster to the other masters. */
int rollout_apply(struct cluster *c, const struct config *g, struct err *reterr);
/* The supervisor's task, which takes the lock itself. */
int64_t rollout_due_s(const struct cluster *c);
int rollout_follow(const struct cluster *c, struct err *reterr);

#endif

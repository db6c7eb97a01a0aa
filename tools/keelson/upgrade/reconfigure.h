/* What the three files of `keelson config apply` share. The caller holds the lock of the host's directory. */
#ifndef TOOLS_KEELSON_UPGRADE_RECONFIGURE_H
#define TOOLS_KEELSON_UPGRADE_RECONFIGURE_H

#include "common/base.h"
#include "tools/keelson/settings/config.h"

/* --- reconfigure.c: this host --- */

/* True if this process runs another program than the installed one, which a restart would take. */
bool reconfigure_runs_other_release(const struct cluster *c, const char *name);
/* Appends the processes that the change restarts, starts or stops, as a list. It includes those that an interrupted
 * change has left. */
void reconfigure_processes(const struct cluster *c, const struct cluster *wanted, struct buf *out);
/* Saves `wanted`, restarts those processes one by one, and copies it to `c`. If a process does not become ready,
 * restores `c` and restarts them again. */
int reconfigure(struct cluster *c, const struct cluster *wanted, struct err *reterr);
/* reconfigure keeps a copy of the previous settings until this is called, once the change is proven and published. */
void reconfigure_commit(const struct cluster *c);
/* True if a change was not committed. `ret` is then `c` with the settings from before it. */
bool reconfigure_previous(const struct cluster *c, struct cluster *ret);
bool reconfigure_is_unproven(const struct cluster *c); /* not all processes have become ready with that change */
/* Save the settings in the file `name` of the host's directory, and copy them from there into `c` with their generation. */
int reconfigure_save(const struct cluster *c, const char *name, struct err *reterr);
bool reconfigure_load(struct cluster *c, const char *name);
/* True if this master's apiserver serves, or this witness's store. */
bool reconfigure_host_serves(const struct cluster *c);

/* --- rollout.c: all masters --- */

/* Applies the checked settings to this host, and those of the cluster to the other masters. */
int rollout_apply(struct cluster *c, const struct config *g, struct err *reterr);
/* Restores this host's settings from before an interrupted change that the other masters have not seen. */
int rollout_undo(struct cluster *c, struct err *reterr);
/* Makes the current settings those to which all masters return if the next change fails. */
void rollout_forget(const struct cluster *c);
/* The supervisor's tasks, which take the lock themselves. */
int64_t rollout_undo_due_s(const struct cluster *c);
int rollout_undo_run(const struct cluster *c, struct err *reterr);
int64_t rollout_due_s(const struct cluster *c);
int rollout_follow(const struct cluster *c, struct err *reterr);

#endif

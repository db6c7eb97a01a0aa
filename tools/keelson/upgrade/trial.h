/* A restored cluster is a trial while its original may be alive. A trial takes no virtual address and no load balancer address, runs no backup command, notifies no old master, and names its own address in join commands and kubeconfigs.
 *
 *   restore ──▶ trial ──nothing of the original responds, one of its hosts joins, or --take-over──▶ the cluster
 *
 * Only the restore itself looks for the original, so that a later outage of it does not end the trial. */
#ifndef TOOLS_KEELSON_UPGRADE_TRIAL_H
#define TOOLS_KEELSON_UPGRADE_TRIAL_H

#include "common/base.h"
#include "tools/keelson/settings/plan.h"
#include "common/encoding/json.h"

enum trial_wish { TRIAL_IF_ALIVE, TRIAL_ALWAYS, TRIAL_NEVER };

/* Before the store starts. Refuses an address at which a running original expects a master, because it would find a newer store there and stop. `backup` is the backup's first block. */
int trial_check_address(const struct cluster *c, const struct json *backup, enum trial_wish wish, struct err *reterr);
/* Before the store starts: could trial_decide make this restore a trial? */
bool trial_is_possible(const struct cluster *c, const struct json *backup, enum trial_wish wish);
/* Once the API serves, and before this host's node starts. */
int trial_decide(struct cluster *c, const struct json *backup, enum trial_wish wish, struct err *reterr);
/* Ends the trial on all masters. The caller holds the lock. */
int trial_take_over(struct cluster *c, struct err *reterr);
void trial_print(const struct cluster *c); /* a note, if the cluster is a trial */

/* The supervisor's task. */
int64_t trial_due_s(const struct cluster *c);
int trial_run(const struct cluster *c, struct err *reterr);

#endif

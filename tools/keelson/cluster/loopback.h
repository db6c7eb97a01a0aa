/* The loopback cluster, whose members share 127.0.0.1: their ports, and the preloaded libraries through which
 * `keelson chaos` cuts their links and slows their disks. Installed hosts and ephemeral clusters never load these. */
#ifndef TOOLS_KEELSON_CLUSTER_LOOPBACK_H
#define TOOLS_KEELSON_CLUSTER_LOOPBACK_H

#include "tools/keelson/settings/plan.h"

/* Sets each member's `port_base`. No other new cluster gets these ports while this process or any member runs. */
int loopback_ports_choose(struct cluster *c, struct err *reterr);
/* For a stopped cluster. ERR_ADDRESS_IN_USE: another program has taken a master's port meanwhile. */
int loopback_ports_check(const struct cluster *c, struct err *reterr);

/* These two do nothing for other kinds of clusters. */
/* Changes the environment, between the fork and the exec of a member's process. */
void loopback_faults_preload(const struct cluster *c, const struct member *m, const char *process);
/* Ends all faults of a stopped cluster, whose healing timers may be gone. */
void loopback_faults_remove(const struct cluster *c);

#endif

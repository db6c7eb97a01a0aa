/* Old masters do not know the address of a restored cluster, so they cannot ask it. Instead, the master that made the
 * new epoch keeps their addresses in its file `former-masters`. When one of their stores responds, its supervisor
 * sends it the new cluster ID at FORMER_PATH, where that host's supervisor reads it. This needs no quorum, and works
 * for a witness too. The other members of that store are added to the file.
 *
 * It does so only once a node of the old cluster uses the new one. Otherwise a trial restore could stop the cluster
 * that the backup was taken from. */
#ifndef TOOLS_KEELSON_FORMER_H
#define TOOLS_KEELSON_FORMER_H

#include "common/base.h"
#include "tools/keelson/cluster/keelson_api.h"
#include "tools/keelson/cluster/keelson_members.h"

#define FORMER_PATH "/v3/keelson/successor"

/* Adds the addresses that the masters have reserved so far. `a` is an administrator. */
int former_remember(struct api *a, const struct cluster *c, struct err *reterr);
/* Returns TASK_PENDING as long as there are addresses at which an old master may appear. */
int former_notify(const struct cluster *c, const struct members_state *current, struct err *reterr);
/* The epoch that a successor has sent to this host's store; 0: none. */
uint64_t former_successor(const struct cluster *c);

#endif

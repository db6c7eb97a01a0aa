/* Old masters do not know the address of a restored cluster, so they cannot ask it. Instead, the master that made the
 * new epoch keeps their addresses in its file `former-masters`. When one of their stores responds, its supervisor
 * sends it the new cluster ID at OBSOLETE_MASTERS_PATH, where that host's supervisor reads it. This needs no quorum, and works
 * for a witness too. The other members of that store are added to the file.
 *
 * It does so only once the new cluster has taken over: a host of the old one has joined it, or the operator has said so. Otherwise a trial restore could stop the cluster
 * that the backup was taken from. */
#ifndef TOOLS_KEELSON_MEMBERSHIP_OBSOLETE_MASTERS_H
#define TOOLS_KEELSON_MEMBERSHIP_OBSOLETE_MASTERS_H

#include "common/base.h"
#include "tools/keelson/api/api.h"
#include "tools/keelson/store/members.h"

#define OBSOLETE_MASTERS_TAKE_OVER "keelson snapshot restore --take-over"
#define OBSOLETE_MASTERS_PATH "/v3/keelson/successor"

/* Adds the addresses that the masters have reserved so far. `a` is an administrator. */
int obsolete_masters_remember(struct api *a, const struct cluster *c, struct err *reterr);
/* Returns TASK_PENDING as long as there are addresses at which an old master may appear. */
int obsolete_masters_notify(const struct cluster *c, const struct members_state *current, struct err *reterr);
/* The epoch that a successor has sent to this host's store; 0: none. */
uint64_t obsolete_masters_successor(const struct cluster *c);

enum obsolete_masters_rule { OBSOLETE_MASTERS_REPLACED, OBSOLETE_MASTERS_NEVER_REPLACED };
/* Records the operator's decision, which overrides the nodes. */
int obsolete_masters_decide(const struct cluster *c, enum obsolete_masters_rule rule, struct err *reterr);
bool obsolete_masters_are_replaced(const struct cluster *c);
/* True on the host of a recent restore, until the cluster has taken over. */
bool obsolete_masters_have_precedence(const struct cluster *c);
/* ERR_CONFLICT names an API server of another store on one of these hosts. With `needs_quorum`, only a ready one with this cluster's CA counts. It sends no credentials. */
int obsolete_masters_probe(const struct cluster *c, const struct store_addresses *all, bool needs_quorum,
                           struct err *reterr);
int obsolete_masters_check_gone(const struct cluster *c, bool needs_quorum,
                                struct err *reterr); /* on the remembered hosts */

#endif

/* The parts of keelson upgrade. */
#ifndef TOOLS_KEELSON_UPGRADE_H
#define TOOLS_KEELSON_UPGRADE_H

#include "common/base.h"
#include "tools/keelson/cluster/keelson_plan.h"

/* --- keelson_upgrade.c --- */
/* How many processes of a member are, each told on standard output when `names`. */
unsigned count_old(const struct cluster *c, const struct member *m, bool names);
/* All stores answer and have caught up. ERR_UNAVAILABLE names one that has not. */
int masters_check_health(const struct cluster *c, struct err *reterr);
/* ERR_FORMAT: the store holds, or may hold, what the store in the folder `programs` does not read. */
int formats_check(const struct cluster *c, const char *programs, struct err *reterr);
/* Ends the apiserver of a master before its store, which it needs for the requests under way. */
void apiserver_end(const struct cluster *c, const struct member *m);

/* --- keelson_upgrade_balance.c --- */
int balancer_replace(const struct cluster *c, const struct member *m, struct err *reterr);

/* --- keelson_upgrade_local.c: of a cluster that keelson up made --- */
/* Over to the programs in the folder `to`; NULL: to those that this one is of. */
int upgrade_local(struct cluster *c, const char *to, struct err *reterr);

#endif

/* The epoch of a store: how recently it was made by `keelson recover` or `keelson snapshot restore`. Masters from
 * before either command share the CA with the new ones, so the API load balancer can choose only by the epoch.
 *
 * The epoch is part of the store's cluster ID, which every master that joins receives and every release preserves:
 *
 *   12 hex digits: the epoch, Unix time in ms │ 12 random hex digits │ EPOCH_MARK
 *
 * Any other ID has epoch 0. */
#ifndef TOOLS_KEELSON_MEMBERSHIP_EPOCH_H
#define TOOLS_KEELSON_MEMBERSHIP_EPOCH_H

#include "common/base.h"
#include "tools/keelson/settings/plan.h"

#define EPOCH_FILE "%s.epoch" /* beside the load balancer's list of masters: the newest epoch that it has seen */

uint64_t epoch_of(struct slice cluster_id);
/* True if the store with `epoch` was made after the one with `known`, although its epoch is lower: the clock was ahead when `known` was made. */
bool epoch_corrects(uint64_t epoch, uint64_t known);
/* Replaces c->id with an ID of a later epoch. */
int epoch_advance(struct cluster *c, struct err *reterr);

uint64_t epoch_load(const char *masters_file); /* 0 if none was saved */
int epoch_save(const char *masters_file, uint64_t epoch, struct err *reterr);
uint64_t epoch_seen(const struct cluster *c); /* by the load balancer of this installed host */

#endif

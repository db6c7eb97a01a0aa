/* Keeps the data of deleted local-path volumes, so that a deletion can be undone. node/volume_reclaim.c calls this.
 *
 *   VOLUMES/NAME ──deleted──▶ VOLUMES/.deleted/EXPIRY-NAME ──expired, or the disk is short──▶ .deleted/0-NAME ──▶ removed
 *        ▲                             │
 *        └── the PersistentVolume exists again
 *
 * The names are the only state. Data that has the last name may be incomplete, so it never comes back. */
#ifndef NODEAGENT_VOLUME_DELETED_VOLUMES_H
#define NODEAGENT_VOLUME_DELETED_VOLUMES_H

#include "common/base.h"
#include "common/env/log.h"
#include "common/err.h"

#define DELETED_VOLUMES ".deleted"
#define DELETED_VOLUMES_FREE_PERCENT 12 /* below which they give way: just before pods are evicted */

/* A volume without a directory has nothing to keep, which is no error. */
int deleted_volume_keep(const char *volumes, const char *name, int64_t expiry_s, struct err *reterr);

struct deleted_volumes {
    size_t count;
    char doomed[256]; /* the entry of DELETED_VOLUMES to remove now; empty: none */
    bool has_expired; /* it goes because its time is over */
};

/* Moves back the data of volumes that exist again, and chooses what to remove. `ret` must be zeroed. */
void deleted_volumes_sweep(const char *volumes, int64_t now_s, struct log *log,
                           bool (*exists)(void *arg, const char *name), void *arg, struct deleted_volumes *ret);

#endif

/* Imports another store's state version by version, keeping its revisions. The reader of etcd's files and `rsctl
 * import` fill it. */
#ifndef RAFTSTORE_LOG_STATE_IMPORT_H
#define RAFTSTORE_LOG_STATE_IMPORT_H

#include "common/base.h"
#include "common/err.h"
#include "raftstore/api/kv.h"
#include "raftstore/state/apply.h"
#include "raftstore/state/auth.h"
#include "raftstore/state/lease.h"

struct state_import {
    struct mvcc *mvcc;
    struct leases leases;   /* their TTLs restart, as after a change of leader in etcd */
    struct auth auth;       /* changed by auth_apply */
    uint64_t auth_revision; /* as in the other store */
};

void state_import_init(struct state_import *t);
void state_import_release(struct state_import *t);

/* Adds the next version, in the order of revisions; `version` 0: the key was deleted. ERR_CORRUPT: it is
 * inconsistent with earlier ones. ERR_TOO_LARGE: it exceeds this store's limit for a key and its value. */
int state_import_version(struct state_import *t, const struct kv *kv, struct err *reterr);
void state_import_pass(struct state_import *t, int64_t revision); /* skips that revision's change instead */
int state_import_lease(struct state_import *t, int64_t id, int64_t seconds,
                       struct err *reterr); /* errors of leases_grant */
/* Removes the leases for which `keep` returns false. */
void state_import_keep_leases(struct state_import *t, bool (*keep)(void *arg, int64_t id), void *arg);
/* Declares that everything up to `revision` has been added, and compacts to `compact_revision` unless that is 0. */
void state_import_settle(struct state_import *t, int64_t revision, int64_t compact_revision);
int64_t state_import_revision(const struct state_import *t);
bool state_import_has(const struct state_import *t, struct slice key,
                      int64_t revision); /* true if this is the key's newest version */

/* Moves the state into `into`, which must be new, as the state after entry 1. Its size does not affect the time.
 * ERR_CORRUPT. */
int state_import_give(struct state_import *t, struct apply *into, struct err *reterr);
void state_import_take_back(struct state_import *t, struct apply *from); /* undoes state_import_give, to add more */

#endif

/* Imports another store's state version by version, keeping its revisions. The reader of etcd's files and `rsctl
 * import` fill it. */
#ifndef RAFTSTORE_INTAKE_H
#define RAFTSTORE_INTAKE_H

#include "common/base.h"
#include "common/err.h"
#include "raftstore/api/kv.h"
#include "raftstore/state/apply.h"
#include "raftstore/state/auth.h"
#include "raftstore/state/lease.h"

struct intake {
    struct mvcc *mvcc;
    struct leases leases;   /* their TTLs restart, as after a change of leader in etcd */
    struct auth auth;       /* changed by auth_apply */
    uint64_t auth_revision; /* as in the other store */
};

void intake_init(struct intake *t);
void intake_release(struct intake *t);

/* Adds the next version, in the order of revisions; `version` 0: the key was deleted. ERR_CORRUPT: it is
 * inconsistent with earlier ones. ERR_TOO_LARGE: it exceeds this store's limit for a key and its value. */
int intake_version(struct intake *t, const struct kv *kv, struct err *reterr);
void intake_pass(struct intake *t, int64_t revision); /* skips that revision's change instead */
int intake_lease(struct intake *t, int64_t id, int64_t seconds, struct err *reterr); /* errors of leases_grant */
/* Removes the leases for which `keep` returns false. */
void intake_keep_leases(struct intake *t, bool (*keep)(void *arg, int64_t id), void *arg);
/* Declares that everything up to `revision` has been added, and compacts to `compact_revision` unless that is 0. */
void intake_settle(struct intake *t, int64_t revision, int64_t compact_revision);
int64_t intake_revision(const struct intake *t);
bool intake_has(const struct intake *t, struct slice key,
                int64_t revision); /* true if this is the key's newest version */

/* Moves the state into `into`, which must be new, as the state after entry 1. Its size does not affect the time.
 * ERR_CORRUPT. */
int intake_give(struct intake *t, struct apply *into, struct err *reterr);
void intake_take_back(struct intake *t, struct apply *from); /* undoes intake_give, to add more */

#endif

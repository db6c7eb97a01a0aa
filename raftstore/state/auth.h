/* Users, roles and permissions: etcd's Auth, as part of the replicated state. apply.c changes it and the server
 * reads it. It does no I/O: passwords arrive as hashes, and the token key comes with the command that enables it.
 *
 * While it is enabled, each command is authorized when it is applied, against the state at that entry. A write is
 * checked only then, so a permission that was revoked earlier cannot allow it, whichever member received it. */
#ifndef RAFTSTORE_AUTH_H
#define RAFTSTORE_AUTH_H

#include "common/base.h"
#include "common/err.h"
#include "common/map.h"
#include "common/mem.h"
#include "common/encoding/wire/pack.h"
#include "raftstore/api/auth_change.h"
#include "raftstore/api/kv.h"
#include "raftstore/state/state_sum.h"

#define AUTH_ROOT "root" /* the user and the role that may do everything */

struct leases;

struct auth_permission {
    struct kv_span span;
    unsigned rights;
};

struct auth_role {
    struct slice name;
    struct auth_permission *permissions; /* by key */
    size_t count;
    struct sum_part part;
};

/* The keys [from, to), or all keys from `from`, that one or more permissions allow. */
struct auth_stretch {
    struct slice from, to;
    bool open;
};

struct auth_user {
    struct slice name, secret; /* secret: the bcrypt hash */
    bool no_password;
    uint64_t since;      /* the revision at which the credentials were set; tokens contain it */
    struct slice *roles; /* sorted */
    size_t role_count;
    struct sum_part part;
    /* The union of the user's permissions, for reading and for writing, sorted and disjoint. It is built on first
     * use at each revision, and borrows from the roles. */
    struct {
        uint64_t revision;
        struct auth_stretch *stretches[2];
        size_t counts[2];
        struct arena arena;
    } merged;
};

struct auth {
    bool known; /* an auth command has been applied; from then on this is part of hashes and snapshots */
    bool enabled;
    uint64_t revision;   /* counts changes, starting at 1 */
    uint64_t enabled_at; /* the revision at which it was last enabled */
    /* The current and previous keys that encrypt tokens, and the cluster time of the last rotation (0: rotation is
     * due). They rotate because a backup contains the keys of its time. */
    uint8_t key[AUTH_KEY_BYTES], key_before[AUTH_KEY_BYTES];
    uint64_t key_ms;
    struct map users, roles; /* by name */
    struct state_sum user_sum, role_sum;
    size_t bytes;
};

void auth_init(struct auth *a);
void auth_release(struct auth *a);

/* Rejects changes that are invalid in any state, with ERR_INVALID. */
int auth_check(const struct auth_change *c, struct err *reterr);
/* Errors have etcd's texts. The caller authorizes the change first, with auth_allow_root. */
int auth_apply(struct auth *a, const struct auth_change *c, struct err *reterr);
/* The same while an etcd snapshot is read. Its limit admits all that a store can have written to one. */
int auth_import(struct auth *a, const struct auth_change *c, struct err *reterr);

bool auth_key_due(const struct auth *a, uint64_t now_ms);                /* in cluster time */
void auth_key_change(struct auth *a, struct slice key, uint64_t now_ms); /* only if it is due */

struct auth_user *auth_user(const struct auth *a, struct slice name); /* NULL: there is none */
const struct auth_role *auth_role(const struct auth *a, struct slice name);
bool auth_has_role(const struct auth_user *u, struct slice role);
/* Return all users or roles, sorted by name, in `arena`. */
const struct auth_user **auth_users(const struct auth *a, struct arena *arena);
const struct auth_role **auth_roles(const struct auth *a, struct arena *arena);

/* --- authorization: 0 if disabled. An empty `user` is anonymous. STORE_USER_EMPTY, STORE_PERMISSION_DENIED --- */

/* `right`: one of AUTH_READ and AUTH_WRITE, for all keys of the span. */
int auth_allow(struct auth *a, struct slice user, unsigned right, const struct kv_span *span, struct err *reterr);
int auth_allow_root(const struct auth *a, struct slice user, struct err *reterr); /* also STORE_USER_NOT_FOUND */
/* Checks both branches, whichever will run. */
int auth_allow_txn(struct auth *a, const struct leases *l, struct slice user, const struct kv_txn *txn,
                   struct err *reterr);
/* Checks all keys that are attached to the lease. A missing lease has none. */
int auth_allow_lease(struct auth *a, const struct leases *l, struct slice user, unsigned right, int64_t lease,
                     struct err *reterr);

/* --- snapshots and hashes --- */

void auth_encode(const struct auth *a, struct buf *out);
bool auth_decode(struct auth *a, struct unpack *u); /* false: malformed */
uint64_t auth_checkpoint(const struct auth *a);     /* hash of everything, from the running sums */
uint64_t auth_hash(const struct auth *a);           /* the same, recomputed from the data; equal on all members */
/* As leases_scrub. */
int auth_scrub(struct auth *a, bool roles, size_t max, bool *ret_whole, struct err *reterr);

#endif

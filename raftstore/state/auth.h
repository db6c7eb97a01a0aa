/* Users, roles and what they may do: etcd's Auth, as part of the replicated state. Pure: passwords come as hashes, and
 * the key of tokens from whoever enables it.
 *
 * While it is enabled, each command is judged when it is applied, by the state at that entry. That is the only time at
 * which a write is judged, so a right that was taken away before cannot let it through, on whatever member it came in.
 */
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

/* Keys [from, to), or all from there on: what one or several permissions allow. */
struct auth_stretch {
    struct slice from, to;
    bool open;
};

struct auth_user {
    struct slice name, secret; /* secret: the bcrypt hash */
    bool no_password;
    uint64_t since;      /* the revision that brought his credentials: tokens name it */
    struct slice *roles; /* sorted */
    size_t role_count;
    struct sum_part part;
    /* What his roles allow together, for reading and for writing: sorted, none touches another. Made when it is first
     * asked for at a revision; it borrows from the roles. */
    struct {
        uint64_t revision;
        struct auth_stretch *stretches[2];
        size_t counts[2];
        struct arena arena;
    } merged;
};

struct auth {
    bool known; /* there has been a command about it: from then on it is part of hashes and snapshots */
    bool enabled;
    uint64_t revision;   /* counts changes, from 1 on */
    uint64_t enabled_at; /* the revision, which is another each time */
    /* What tokens are sealed with while it is enabled, and were before; since which cluster time, 0: it is to be
     * exchanged. Whoever has a backup has the keys of its day. */
    uint8_t key[AUTH_KEY_BYTES], key_before[AUTH_KEY_BYTES];
    uint64_t key_ms;
    struct map users, roles; /* by name */
    struct state_sum user_sum, role_sum;
    size_t bytes;
};

void auth_init(struct auth *a);
void auth_release(struct auth *a);

/* What no state takes. ERR_INVALID. */
int auth_check(const struct auth_change *c, struct err *reterr);
/* Errors have etcd's texts. Who may is judged before, by auth_allow_root. */
int auth_apply(struct auth *a, const struct auth_change *c, struct err *reterr);

bool auth_key_due(const struct auth *a, uint64_t now_ms);                /* in cluster time */
void auth_key_change(struct auth *a, struct slice key, uint64_t now_ms); /* if it is due */

struct auth_user *auth_user(const struct auth *a, struct slice name); /* NULL: there is none */
const struct auth_role *auth_role(const struct auth *a, struct slice name);
bool auth_has_role(const struct auth_user *u, struct slice role);
/* All of them by name, in `arena`. */
const struct auth_user **auth_users(const struct auth *a, struct arena *arena);
const struct auth_role **auth_roles(const struct auth *a, struct arena *arena);

/* --- judging: 0 where it is not enabled. `user` empty: nobody. STORE_USER_EMPTY, STORE_PERMISSION_DENIED --- */

/* `right`: one of AUTH_READ and AUTH_WRITE, for all keys of the span. */
int auth_allow(struct auth *a, struct slice user, unsigned right, const struct kv_span *span, struct err *reterr);
int auth_allow_root(const struct auth *a, struct slice user, struct err *reterr); /* also STORE_USER_NOT_FOUND */
/* All of it, whichever branch it will take. */
int auth_allow_txn(struct auth *a, const struct leases *l, struct slice user, const struct kv_txn *txn,
                   struct err *reterr);
/* All keys that hang on the lease; of one that is not there, none. */
int auth_allow_lease(struct auth *a, const struct leases *l, struct slice user, unsigned right, int64_t lease,
                     struct err *reterr);

/* --- snapshots and hashes --- */

void auth_encode(const struct auth *a, struct buf *out);
bool auth_decode(struct auth *a, struct unpack *u); /* false: malformed */
uint64_t auth_checkpoint(const struct auth *a);     /* of all of it, from the sums */
uint64_t auth_hash(const struct auth *a);           /* the same from the data; equal on all members */
/* As leases_scrub. */
int auth_scrub(struct auth *a, bool roles, size_t max, bool *ret_whole, struct err *reterr);

#endif

/* A change of users and roles: the body of a COMMAND_AUTH, shared by clients, the server and the state machine. An
 * import, such as of an etcd snapshot, is a sequence of these: AUTH_ROLE_ADD and AUTH_ROLE_GRANT for each role and
 * permission, AUTH_USER_ADD with the existing hash, and AUTH_USER_GRANT for each of the user's roles. */
#ifndef RAFTSTORE_AUTH_CHANGE_H
#define RAFTSTORE_AUTH_CHANGE_H

#include "common/base.h"
#include "common/buf.h"
#include "common/encoding/wire/pack.h"
#include "raftstore/api/kv.h"

#define AUTH_KEY_BYTES 32 /* size of the key that encrypts tokens */

/* The numbers are stored in the log: never reuse one. */
enum auth_verb {
    AUTH_ENABLE = 1, /* secret: AUTH_KEY_BYTES random bytes from the requester; ignored if already enabled */
    AUTH_DISABLE = 2,
    AUTH_USER_ADD = 3,      /* user, secret: a bcrypt hash (common/crypto/password.h), or `no_password` */
    AUTH_USER_DELETE = 4,   /* user */
    AUTH_USER_PASSWORD = 5, /* user, secret: a hash; a user without a password stays without one */
    AUTH_USER_GRANT = 6,    /* user, role */
    AUTH_USER_REVOKE = 7,
    AUTH_ROLE_ADD = 8, /* role */
    AUTH_ROLE_DELETE = 9,
    AUTH_ROLE_GRANT = 10,  /* role, span, rights: they replace the role's permissions for exactly this span */
    AUTH_ROLE_REVOKE = 11, /* role, span */
    AUTH_VERBS_END
};

enum { AUTH_READ = 1, AUTH_WRITE = 2, AUTH_RIGHTS_END = 4 };

struct auth_change {
    enum auth_verb verb;
    struct slice user, role, secret; /* borrowed */
    bool no_password;
    unsigned rights;
    struct kv_span span;
};

void auth_change_encode(struct buf *out, const struct auth_change *c);
bool auth_change_decode(struct slice body, struct auth_change *ret); /* false: malformed */

#endif

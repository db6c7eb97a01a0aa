/* Encodes and decodes changes of users and roles; see auth_change.h. */
#include "common/base.h"

#include "raftstore/api/auth_change.h"

#include "raftstore/api/store_wire.h"

void auth_change_encode(struct buf *out, const struct auth_change *c)
{
    pack_uint(out, (uint64_t)c->verb);
    pack_bytes(out, c->user);
    pack_bytes(out, c->role);
    pack_bytes(out, c->secret);
    pack_bool(out, c->no_password);
    pack_uint(out, c->rights);
    span_encode(out, &c->span);
}

bool auth_change_decode(struct slice body, struct auth_change *ret)
{
    struct unpack u = unpack_of(body);
    *ret = (struct auth_change){.verb = (enum auth_verb)unpack_below(&u, AUTH_VERBS_END)};
    ret->user = unpack_bytes(&u);
    ret->role = unpack_bytes(&u);
    ret->secret = unpack_bytes(&u);
    ret->no_password = unpack_bool(&u);
    ret->rights = (unsigned)unpack_below(&u, AUTH_RIGHTS_END);
    ret->span = span_decode(&u);
    return unpack_done(&u) && ret->verb != 0;
}

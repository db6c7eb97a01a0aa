/* Users and roles: changes, snapshots and hashes; see auth.h. Authorization is in auth_rights.c.
 *
 * Invariants:
 * - A change depends only on the state and the log entry, so all members get the same result. Hashes and keys are
 *   made before the entry is proposed.
 * - A refused change leaves users, roles and `revision` as they were. `revision` never decreases.
 * - While authentication is enabled, the user root exists and has the role root. As in etcd, changes that would
 *   break this are refused, because no user could administer the store afterwards.
 * - A user's roles and a role's permissions are sorted, for binary search and equal encodings.
 * - `bytes` and the two sums cover the current encoding of every user and role. */
#include "common/base.h"

#include "raftstore/state/auth.h"

#include "common/crypto/password.h"
#include "raftstore/api/store_errors.h"
#include "raftstore/api/store_limits.h"
#include "raftstore/api/store_wire.h"
#include "raftstore/state/mvcc.h"

#include <stdlib.h>

void auth_init(struct auth *a) { *a = (struct auth){.revision = 1}; }

static struct slice own(struct slice s) { return (struct slice){mem_slice_dup(s), s.size}; }
static void disown(struct slice s) { mem_free((char *)(uintptr_t)s.data); }

static void role_free(struct auth_role *r)
{
    for (size_t i = 0; i < r->count; i++) {
        disown(r->permissions[i].span.key);
        disown(r->permissions[i].span.end);
    }
    mem_free(r->permissions);
    disown(r->name);
    mem_free(r);
}

static void user_free(struct auth_user *u)
{
    for (size_t i = 0; i < u->role_count; i++)
        disown(u->roles[i]);
    mem_free(u->roles);
    arena_clear(&u->merged.arena);
    disown(u->name);
    disown(u->secret);
    mem_free(u);
}

void auth_release(struct auth *a)
{
    MAP_RELEASE_WITH(&a->users, user_free);
    MAP_RELEASE_WITH(&a->roles, role_free);
    auth_init(a);
}

struct auth_user *auth_user(const struct auth *a, struct slice name) { return map_get(&a->users, name); }
const struct auth_role *auth_role(const struct auth *a, struct slice name) { return map_get(&a->roles, name); }

/* --- bytes --- */

static void user_encode(const struct auth_user *u, struct buf *out)
{
    pack_bytes(out, u->name);
    pack_bytes(out, u->secret);
    pack_bool(out, u->no_password);
    pack_uint(out, u->since);
    pack_uint(out, u->role_count);
    for (size_t i = 0; i < u->role_count; i++)
        pack_bytes(out, u->roles[i]);
}

static void role_encode(const struct auth_role *r, struct buf *out)
{
    pack_bytes(out, r->name);
    pack_uint(out, r->count);
    for (size_t i = 0; i < r->count; i++) {
        pack_uint(out, r->permissions[i].rights);
        pack_bytes(out, r->permissions[i].span.key);
        pack_bytes(out, r->permissions[i].span.end);
    }
}

static uint64_t hash_of(struct buf *encoded, size_t *ret_size)
{
    const uint64_t hash = mvcc_hash_bytes(buf_slice(encoded), 0);
    if (ret_size != NULL)
        *ret_size = encoded->size;
    buf_release(encoded);
    return hash;
}

static uint64_t user_hash(const struct auth_user *u, size_t *ret_size)
{
    struct buf encoded = {0};
    user_encode(u, &encoded);
    return hash_of(&encoded, ret_size);
}

static uint64_t role_hash(const struct auth_role *r, size_t *ret_size)
{
    struct buf encoded = {0};
    role_encode(r, &encoded);
    return hash_of(&encoded, ret_size);
}

#define PART_BYTES 64 /* bytes that cost as much as an empty part */

static uint64_t user_part_hash(const struct sum_part *p, size_t *cost)
{
    size_t size;
    const uint64_t hash = user_hash(container_of(p, const struct auth_user, part), &size);
    *cost += size / PART_BYTES;
    return hash;
}

static uint64_t role_part_hash(const struct sum_part *p, size_t *cost)
{
    size_t size;
    const uint64_t hash = role_hash(container_of(p, const struct auth_role, part), &size);
    *cost += size / PART_BYTES;
    return hash;
}

/* --- changes --- */

/* Every change of a user or role goes between these two calls, which keep sums and sizes current. */
static void user_open(struct auth *a, const struct auth_user *u)
{
    size_t size;
    (void)user_hash(u, &size);
    a->bytes -= size;
}

static void user_close(struct auth *a, struct auth_user *u)
{
    size_t size;
    sum_set(&a->user_sum, &u->part, user_hash(u, &size));
    a->bytes += size;
}

static void role_open(struct auth *a, const struct auth_role *r)
{
    size_t size;
    (void)role_hash(r, &size);
    a->bytes -= size;
}

static void role_close(struct auth *a, struct auth_role *r)
{
    size_t size;
    sum_set(&a->role_sum, &r->part, role_hash(r, &size));
    a->bytes += size;
}

static struct auth_user *user_add(struct auth *a, struct slice name, struct slice secret, bool no_password,
                                  uint64_t since)
{
    struct auth_user *u = NEW(struct auth_user);
    *u = (struct auth_user){.name = own(name), .secret = own(secret), .no_password = no_password, .since = since};
    (void)map_put(&a->users, u->name, u); /* the name is new */
    sum_add(&a->user_sum, &u->part, 0);
    return u;
}

static struct auth_role *role_add(struct auth *a, struct slice name)
{
    struct auth_role *r = NEW(struct auth_role);
    r->name = own(name);
    (void)map_put(&a->roles, r->name, r); /* as above */
    sum_add(&a->role_sum, &r->part, 0);
    return r;
}

/* Returns the index of a role in a user's roles, or where it would be inserted. */
static size_t role_at(const struct auth_user *u, struct slice role)
{
    size_t at = 0, end = u->role_count;
    while (at < end) {
        const size_t middle = at + (end - at) / 2;
        if (slice_compare(u->roles[middle], role) < 0)
            at = middle + 1;
        else
            end = middle;
    }
    return at;
}

bool auth_has_role(const struct auth_user *u, struct slice role)
{
    const size_t at = role_at(u, role);
    return at < u->role_count && slice_equal(u->roles[at], role);
}

static void role_give(struct auth_user *u, struct slice role)
{
    const size_t at = role_at(u, role);
    u->roles = mem_realloc(u->roles, (u->role_count + 1) * sizeof u->roles[0]);
    memmove(u->roles + at + 1, u->roles + at, (u->role_count - at) * sizeof u->roles[0]);
    u->roles[at] = own(role);
    u->role_count++;
}

static void role_take(struct auth_user *u, struct slice role)
{
    const size_t at = role_at(u, role);
    disown(u->roles[at]);
    u->role_count--;
    memmove(u->roles + at, u->roles + at + 1, (u->role_count - at) * sizeof u->roles[0]);
}

static int add_user(struct auth *a, const struct auth_change *c, struct err *reterr)
{
    if (c->user.size == 0)
        return store_err(reterr, STORE_USER_EMPTY, "%s", "");
    if (auth_user(a, c->user) != NULL)
        return store_err(reterr, STORE_USER_EXISTS, "%s", "");
    user_close(a, user_add(a, c->user, c->secret, c->no_password, ++a->revision));
    return 0;
}

static int delete_user(struct auth *a, const struct auth_change *c, struct err *reterr)
{
    struct auth_user *u = auth_user(a, c->user);
    if (a->enabled && slice_is(c->user, AUTH_ROOT))
        return store_err(reterr, STORE_INVALID_AUTH_MGMT, "%s", "");
    if (u == NULL)
        return store_err(reterr, STORE_USER_NOT_FOUND, "%s", "");
    user_open(a, u);
    sum_remove(&a->user_sum, &u->part);
    (void)map_remove(&a->users, u->name); /* is `u` */
    user_free(u);
    a->revision++;
    return 0;
}

/* As in etcd, a user without a password never gets one. The new `since` invalidates the tokens issued so far. */
static int change_password(struct auth *a, const struct auth_change *c, struct err *reterr)
{
    struct auth_user *u = auth_user(a, c->user);
    if (u == NULL)
        return store_err(reterr, STORE_USER_NOT_FOUND, "%s", "");
    user_open(a, u);
    if (!u->no_password) {
        disown(u->secret);
        u->secret = own(c->secret);
    }
    u->since = ++a->revision;
    user_close(a, u);
    return 0;
}

/* As in etcd, the role root needs no definition, because it permits everything. A repeated grant changes nothing. */
static int grant_role(struct auth *a, const struct auth_change *c, struct err *reterr)
{
    struct auth_user *u = auth_user(a, c->user);
    if (u == NULL)
        return store_err(reterr, STORE_USER_NOT_FOUND, "%s", "");
    if (!slice_is(c->role, AUTH_ROOT) && auth_role(a, c->role) == NULL)
        return store_err(reterr, STORE_ROLE_NOT_FOUND, "%s", "");
    if (auth_has_role(u, c->role))
        return 0;
    user_open(a, u);
    role_give(u, c->role);
    user_close(a, u);
    a->revision++;
    return 0;
}

static int revoke_role(struct auth *a, const struct auth_change *c, struct err *reterr)
{
    struct auth_user *u = auth_user(a, c->user);
    if (a->enabled && slice_is(c->user, AUTH_ROOT) && slice_is(c->role, AUTH_ROOT))
        return store_err(reterr, STORE_INVALID_AUTH_MGMT, "%s", "");
    if (u == NULL)
        return store_err(reterr, STORE_USER_NOT_FOUND, "%s", "");
    if (!auth_has_role(u, c->role))
        return store_err(reterr, STORE_ROLE_NOT_GRANTED, "%s", "");
    user_open(a, u);
    role_take(u, c->role);
    user_close(a, u);
    a->revision++;
    return 0;
}

static int add_role(struct auth *a, const struct auth_change *c, struct err *reterr)
{
    if (c->role.size == 0)
        return store_err(reterr, STORE_ROLE_EMPTY, "%s", "");
    if (auth_role(a, c->role) != NULL)
        return store_err(reterr, STORE_ROLE_EXISTS, "%s", "");
    role_close(a, role_add(a, c->role));
    a->revision++;
    return 0;
}

/* The users lose the role, as in etcd, so that a later role of that name grants them nothing. */
static int delete_role(struct auth *a, const struct auth_change *c, struct err *reterr)
{
    struct auth_role *r = map_get(&a->roles, c->role);
    struct map_entry *e;
    if (a->enabled && slice_is(c->role, AUTH_ROOT))
        return store_err(reterr, STORE_INVALID_AUTH_MGMT, "%s", "");
    if (r == NULL)
        return store_err(reterr, STORE_ROLE_NOT_FOUND, "%s", "");
    for (size_t at = 0; (e = map_next(&a->users, &at)) != NULL;) {
        struct auth_user *u = e->value;
        if (!auth_has_role(u, c->role))
            continue;
        user_open(a, u);
        role_take(u, c->role);
        user_close(a, u);
    }
    role_open(a, r);
    sum_remove(&a->role_sum, &r->part);
    (void)map_remove(&a->roles, r->name); /* is `r` */
    role_free(r);
    a->revision++;
    return 0;
}

static int compare_spans(const struct kv_span *a, const struct kv_span *b)
{
    const int order = slice_compare(a->key, b->key);
    return order != 0 ? order : slice_compare(a->end, b->end);
}

/* Returns the index of the permission for a span, or where it would be inserted. */
static size_t permission_at(const struct auth_role *r, const struct kv_span *span)
{
    size_t at = 0, end = r->count;
    while (at < end) {
        const size_t middle = at + (end - at) / 2;
        if (compare_spans(&r->permissions[middle].span, span) < 0)
            at = middle + 1;
        else
            end = middle;
    }
    return at;
}

static struct auth_permission *permission_of(const struct auth_role *r, const struct kv_span *span)
{
    const size_t at = permission_at(r, span);
    return at < r->count && compare_spans(&r->permissions[at].span, span) == 0 ? &r->permissions[at] : NULL;
}

static void permission_put(struct auth_role *r, const struct kv_span *span, unsigned rights)
{
    const size_t at = permission_at(r, span);
    if ((r->count & (r->count - 1)) == 0) /* it is full: it grows by powers of two */
        r->permissions = mem_realloc(r->permissions, MAX(r->count * 2, (size_t)1) * sizeof r->permissions[0]);
    memmove(r->permissions + at + 1, r->permissions + at, (r->count - at) * sizeof r->permissions[0]);
    r->permissions[at] = (struct auth_permission){.span = {own(span->key), own(span->end)}, .rights = rights};
    r->count++;
}

/* A grant for the same span replaces the rights instead of adding to them, as in etcd. */
static int grant_permission(struct auth *a, const struct auth_change *c, struct err *reterr)
{
    struct auth_role *r = map_get(&a->roles, c->role);
    if (c->rights == 0)
        return store_err(reterr, STORE_PERMISSION_NOT_GIVEN, "%s", "");
    if (r == NULL)
        return store_err(reterr, STORE_ROLE_NOT_FOUND, "%s", "");
    struct auth_permission *known = permission_of(r, &c->span);
    role_open(a, r);
    if (known != NULL)
        known->rights = c->rights;
    else
        permission_put(r, &c->span, c->rights);
    role_close(a, r);
    a->revision++;
    return 0;
}

static int revoke_permission(struct auth *a, const struct auth_change *c, struct err *reterr)
{
    struct auth_role *r = map_get(&a->roles, c->role);
    if (r == NULL)
        return store_err(reterr, STORE_ROLE_NOT_FOUND, "%s", "");
    struct auth_permission *known = permission_of(r, &c->span);
    if (known == NULL)
        return store_err(reterr, STORE_PERMISSION_NOT_GRANTED, "%s", "");
    role_open(a, r);
    disown(known->span.key);
    disown(known->span.end);
    r->count--;
    memmove(known, known + 1, (size_t)(r->permissions + r->count - known) * sizeof *known);
    role_close(a, r);
    a->revision++;
    return 0;
}

/* etcd raises the revision when it disables authentication, but not here. Clients see it in AuthStatus. */
static int enable(struct auth *a, const struct auth_change *c, struct err *reterr)
{
    const struct auth_user *root = auth_user(a, SLICE(AUTH_ROOT));
    if (a->enabled)
        return 0;
    if (root == NULL)
        return store_err(reterr, STORE_ROOT_USER_MISSING, "%s", "");
    if (!auth_has_role(root, SLICE(AUTH_ROOT)))
        return store_err(reterr, STORE_ROOT_ROLE_MISSING, "%s", "");
    memcpy(a->key, c->secret.data, sizeof a->key);
    a->enabled = true;
    a->enabled_at = a->revision;
    return 0;
}

static int disable(struct auth *a, const struct auth_change *c, struct err *reterr)
{
    (void)c, (void)reterr;
    if (!a->enabled)
        return 0;
    a->enabled = false;
    a->revision++;
    memset(a->key, 0, sizeof a->key);
    memset(a->key_before, 0, sizeof a->key_before);
    a->key_ms = 0;
    return 0;
}

bool auth_key_due(const struct auth *a, uint64_t now_ms)
{
    return a->enabled && (a->key_ms == 0 || now_ms >= a->key_ms + AUTH_KEY_MS);
}

/* The previous key is kept, because tokens that it has encrypted are still in use. */
void auth_key_change(struct auth *a, struct slice key, uint64_t now_ms)
{
    if (!auth_key_due(a, now_ms) || key.size != sizeof a->key)
        return; /* it was proposed twice */
    memcpy(a->key_before, a->key, sizeof a->key);
    memcpy(a->key, key.data, sizeof a->key);
    a->key_ms = MAX(now_ms, (uint64_t)1);
}

static const struct {
    int (*run)(struct auth *a, const struct auth_change *c, struct err *reterr);
    bool grows;
} verbs[AUTH_VERBS_END] = {
    [AUTH_ENABLE] = {enable, false},
    [AUTH_DISABLE] = {disable, false},
    [AUTH_USER_ADD] = {add_user, true},
    [AUTH_USER_DELETE] = {delete_user, false},
    [AUTH_USER_PASSWORD] = {change_password, false},
    [AUTH_USER_GRANT] = {grant_role, true},
    [AUTH_USER_REVOKE] = {revoke_role, false},
    [AUTH_ROLE_ADD] = {add_role, true},
    [AUTH_ROLE_DELETE] = {delete_role, false},
    [AUTH_ROLE_GRANT] = {grant_permission, true},
    [AUTH_ROLE_REVOKE] = {revoke_permission, false},
};

int auth_check(const struct auth_change *c, struct err *reterr)
{
    const bool brings_hash = (c->verb == AUTH_USER_ADD || c->verb == AUTH_USER_PASSWORD) && c->secret.size > 0;
    if (brings_hash && !password_is_hash(c->secret))
        return err_set(reterr, ERR_INVALID, "a user's password is wanted as a bcrypt hash");
    if (c->user.size > AUTH_NAME_BYTES_MAX || c->role.size > AUTH_NAME_BYTES_MAX)
        return err_set(reterr, ERR_INVALID, "the name of a user or role has at most %d bytes", AUTH_NAME_BYTES_MAX);
    if (c->verb == AUTH_ENABLE && c->secret.size != AUTH_KEY_BYTES)
        return err_set(reterr, ERR_INVALID, "a key of %d bytes is wanted", AUTH_KEY_BYTES);
    return 0;
}

/* Changes that add no user, role or grant pass the size limit, so that an administrator can free space. */
static int apply_within(struct auth *a, const struct auth_change *c, unsigned bytes_max, struct err *reterr)
{
    int status = auth_check(c, reterr);
    a->known = true;
    if (status != 0)
        return status;
    if (verbs[c->verb].grows && a->bytes > bytes_max)
        return store_err(reterr, STORE_TOO_MANY_REQUESTS, "users and roles take %u MiB already, and no more is allowed",
                         bytes_max >> 20);
    return verbs[c->verb].run(a, c, reterr);
}

int auth_apply(struct auth *a, const struct auth_change *c, struct err *reterr)
{
    return apply_within(a, c, AUTH_BYTES_MAX, reterr);
}

/* A store exceeds AUTH_BYTES_MAX by its last change, and by passwords that are set later. A password makes the
 * smallest user about six times as large. */
int auth_import(struct auth *a, const struct auth_change *c, struct err *reterr)
{
    return apply_within(a, c, 8 * AUTH_BYTES_MAX, reterr);
}

/* --- lists --- */

static int compare_users(const void *a, const void *b)
{
    return slice_compare((*(const struct auth_user *const *)a)->name, (*(const struct auth_user *const *)b)->name);
}

static int compare_roles(const void *a, const void *b)
{
    return slice_compare((*(const struct auth_role *const *)a)->name, (*(const struct auth_role *const *)b)->name);
}

static void *values_of(const struct map *m, struct arena *arena, int (*compare)(const void *a, const void *b))
{
    const void **all = arena_alloc(arena, m->size * sizeof all[0]);
    struct map_entry *e;
    size_t n = 0;
    for (size_t at = 0; (e = map_next(m, &at)) != NULL;)
        all[n++] = e->value;
    if (n > 1)
        qsort(all, n, sizeof all[0], compare);
    return all;
}

const struct auth_user **auth_users(const struct auth *a, struct arena *arena)
{
    return values_of(&a->users, arena, compare_users);
}

const struct auth_role **auth_roles(const struct auth *a, struct arena *arena)
{
    return values_of(&a->roles, arena, compare_roles);
}

/* --- snapshots and hashes --- */

void auth_encode(const struct auth *a, struct buf *out)
{
    struct map_entry *e;
    pack_bool(out, a->enabled);
    pack_uint(out, a->revision);
    pack_uint(out, a->enabled_at);
    pack_bytes(out, slice_of(a->key, sizeof a->key));
    pack_bytes(out, slice_of(a->key_before, sizeof a->key_before));
    pack_uint(out, a->key_ms);
    pack_uint(out, a->users.size);
    for (size_t at = 0; (e = map_next(&a->users, &at)) != NULL;)
        user_encode(e->value, out);
    pack_uint(out, a->roles.size);
    for (size_t at = 0; (e = map_next(&a->roles, &at)) != NULL;)
        role_encode(e->value, out);
}

static bool user_decode(struct auth *a, struct unpack *u)
{
    const struct slice name = unpack_bytes(u), secret = unpack_bytes(u);
    const bool no_password = unpack_bool(u);
    const uint64_t since = unpack_uint(u), roles = unpack_uint(u);
    if (u->bad || name.size == 0 || auth_user(a, name) != NULL)
        return false;
    struct auth_user *user = user_add(a, name, secret, no_password, since);
    for (uint64_t i = 0; i < roles && !u->bad; i++) {
        const struct slice role = unpack_bytes(u);
        u->bad |= auth_has_role(user, role);
        if (!u->bad)
            role_give(user, role);
    }
    user_close(a, user);
    return !u->bad;
}

static bool role_decode(struct auth *a, struct unpack *u)
{
    const struct slice name = unpack_bytes(u);
    const uint64_t permissions = unpack_uint(u);
    if (u->bad || name.size == 0 || auth_role(a, name) != NULL)
        return false;
    struct auth_role *role = role_add(a, name);
    for (uint64_t i = 0; i < permissions && !u->bad; i++) {
        const unsigned rights = (unsigned)unpack_below(u, AUTH_RIGHTS_END);
        const struct kv_span span = span_decode(u);
        if (!u->bad)
            permission_put(role, &span, rights);
    }
    role_close(a, role);
    return !u->bad;
}

bool auth_decode(struct auth *a, struct unpack *u)
{
    a->known = true;
    a->enabled = unpack_bool(u);
    a->revision = unpack_uint(u);
    a->enabled_at = unpack_uint(u);
    const struct slice key = unpack_bytes(u), before = unpack_bytes(u);
    a->key_ms = unpack_uint(u);
    if (u->bad || key.size != sizeof a->key || before.size != sizeof a->key)
        return false;
    memcpy(a->key, key.data, sizeof a->key);
    memcpy(a->key_before, before.data, sizeof a->key);
    for (uint64_t n = unpack_uint(u); n > 0 && !u->bad; n--)
        if (!user_decode(a, u))
            return false;
    for (uint64_t n = unpack_uint(u); n > 0 && !u->bad; n--)
        if (!role_decode(a, u))
            return false;
    return !u->bad;
}

static uint64_t whole_hash(const struct auth *a, uint64_t users, uint64_t roles)
{
    const uint64_t words[] = {a->enabled,    a->revision,   a->enabled_at, a->key_ms,
                              a->users.size, a->roles.size, users,         roles};
    const uint64_t keys = mvcc_hash_bytes(slice_of(a->key_before, sizeof a->key_before),
                                          mvcc_hash_bytes(slice_of(a->key, sizeof a->key), 0));
    return mvcc_hash_bytes(slice_of(words, sizeof words), keys);
}

uint64_t auth_checkpoint(const struct auth *a) { return whole_hash(a, a->user_sum.sum, a->role_sum.sum); }

uint64_t auth_hash(const struct auth *a)
{
    uint64_t users = 0, roles = 0;
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&a->users, &at)) != NULL;)
        users += user_hash(e->value, NULL);
    for (size_t at = 0; (e = map_next(&a->roles, &at)) != NULL;)
        roles += role_hash(e->value, NULL);
    return whole_hash(a, users, roles);
}

int auth_scrub(struct auth *a, bool roles, size_t max, bool *ret_whole, struct err *reterr)
{
    const bool good = roles ? sum_check(&a->role_sum, max, role_part_hash, ret_whole)
                            : sum_check(&a->user_sum, max, user_part_hash, ret_whole);
    return good ? 0 : err_set(reterr, ERR_CORRUPT, "a user or role in memory is corrupt");
}

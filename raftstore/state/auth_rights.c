/* Authorizes requests; see auth.h. At a user's first request after a change, the permissions of all their roles are
 * merged into ranges of keys. A request then costs one or two binary searches, however many roles and ranges there
 * are. */
#include "common/base.h"

#include "raftstore/state/auth.h"

#include "raftstore/api/store_errors.h"
#include "raftstore/state/lease.h"

#include <stdlib.h>

static bool is_open(struct slice end) { return end.size == 1 && end.data[0] == '\0'; }

static struct auth_stretch stretch_of(const struct kv_span *span, struct arena *arena)
{
    if (span->end.size != 0)
        return (struct auth_stretch){span->key, span->end, is_open(span->end)};
    char *after = arena_alloc(arena, span->key.size + 1); /* the smallest key after this one */
    if (span->key.size > 0)
        memcpy(after, span->key.data, span->key.size);
    return (struct auth_stretch){span->key, {after, span->key.size + 1}, false};
}

static int compare(const void *a, const void *b)
{
    return slice_compare(((const struct auth_stretch *)a)->from, ((const struct auth_stretch *)b)->from);
}

/* Merges ranges that overlap or touch; `all` is sorted. Returns the new count. */
static size_t join(struct auth_stretch *all, size_t n)
{
    size_t last = 0;
    for (size_t i = 1; i < n; i++) {
        struct auth_stretch *l = &all[last];
        if (!l->open && slice_compare(all[i].from, l->to) > 0) {
            all[++last] = all[i];
        } else if (!l->open && (all[i].open || slice_compare(all[i].to, l->to) > 0)) {
            l->to = all[i].to;
            l->open = all[i].open;
        }
    }
    return n == 0 ? 0 : last + 1;
}

static size_t count_permissions(const struct auth *a, const struct auth_user *u)
{
    size_t n = 0;
    for (size_t i = 0; i < u->role_count; i++) {
        const struct auth_role *r = auth_role(a, u->roles[i]);
        n += r == NULL ? 0 : r->count;
    }
    return n;
}

static void merge(const struct auth *a, struct auth_user *u)
{
    const size_t max = count_permissions(a, u);
    arena_clear(&u->merged.arena);
    for (unsigned k = 0; k < 2; k++) {
        struct auth_stretch *all = arena_alloc(&u->merged.arena, max * sizeof all[0]);
        size_t n = 0;
        for (size_t i = 0; i < u->role_count; i++) {
            const struct auth_role *r = auth_role(a, u->roles[i]);
            for (size_t p = 0; r != NULL && p < r->count; p++) {
                const struct auth_stretch s = stretch_of(&r->permissions[p].span, &u->merged.arena);
                if ((r->permissions[p].rights & 1u << k) != 0 && (s.open || slice_compare(s.from, s.to) < 0))
                    all[n++] = s;
            }
        }
        if (n > 1)
            qsort(all, n, sizeof all[0], compare);
        u->merged.stretches[k] = all;
        u->merged.counts[k] = join(all, n);
    }
    u->merged.revision = a->revision;
}

/* Returns the last range that begins at or before `key`, or NULL. */
static const struct auth_stretch *find(const struct auth_stretch *all, size_t n, struct slice key)
{
    size_t at = 0, end = n;
    while (at < end) {
        const size_t middle = at + (end - at) / 2;
        if (slice_compare(all[middle].from, key) <= 0)
            at = middle + 1;
        else
            end = middle;
    }
    return at == 0 ? NULL : &all[at - 1];
}

static bool holds(const struct auth_stretch *s, const struct kv_span *span)
{
    if (s == NULL || s->open)
        return s != NULL;
    return slice_compare(span->key, s->to) < 0 &&
           (span->end.size == 0 || (!is_open(span->end) && slice_compare(span->end, s->to) <= 0));
}

static bool is_root(const struct auth_user *u) { return auth_has_role(u, SLICE(AUTH_ROOT)); }

static int deny(struct slice user, struct err *reterr)
{
    return store_err(reterr, STORE_PERMISSION_DENIED, "user \"%.*s\"", (int)MIN(user.size, (size_t)100), user.data);
}

/* Returns the user. For an anonymous or unknown one, returns NULL and sets *ret_status. */
static struct auth_user *find_user(const struct auth *a, struct slice user, int *ret_status, struct err *reterr)
{
    struct auth_user *u = user.size == 0 ? NULL : auth_user(a, user);
    *ret_status = u != NULL ? 0 : user.size == 0 ? store_err(reterr, STORE_USER_EMPTY, "%s", "") : deny(user, reterr);
    return u;
}

int auth_allow(struct auth *a, struct slice user, unsigned right, const struct kv_span *span, struct err *reterr)
{
    const unsigned k = right == AUTH_READ ? 0 : 1;
    int status;
    if (!a->enabled)
        return 0;
    struct auth_user *u = find_user(a, user, &status, reterr);
    if (u == NULL || is_root(u))
        return status;
    if (u->merged.revision != a->revision)
        merge(a, u);
    return holds(find(u->merged.stretches[k], u->merged.counts[k], span->key), span) ? 0 : deny(user, reterr);
}

int auth_allow_root(const struct auth *a, struct slice user, struct err *reterr)
{
    if (!a->enabled)
        return 0;
    if (user.size == 0)
        return store_err(reterr, STORE_USER_EMPTY, "%s", "");
    const struct auth_user *u = auth_user(a, user);
    if (u == NULL)
        return store_err(reterr, STORE_USER_NOT_FOUND, "%s", "");
    return is_root(u) ? 0 : deny(user, reterr);
}

/* A user who may attach a key to a lease could revoke it, and so delete all other attached keys. */
int auth_allow_lease(struct auth *a, const struct leases *l, struct slice user, unsigned right, int64_t id,
                     struct err *reterr)
{
    struct lease *lease = id == 0 ? NULL : leases_find(l, id);
    struct map_entry *e;
    int status;
    if (!a->enabled)
        return 0;
    const struct auth_user *u = find_user(a, user, &status, reterr);
    if (u == NULL || lease == NULL)
        return status;
    const bool known = right == AUTH_WRITE && lease->writer == u && lease->writer_revision == a->revision;
    for (size_t at = 0; !known && !is_root(u) && status == 0 && (e = map_next(&lease->keys, &at)) != NULL;)
        status = auth_allow(a, user, right, &(struct kv_span){.key = map_key(e)}, reterr);
    if (right == AUTH_WRITE && status == 0) {
        lease->writer = u;
        lease->writer_revision = a->revision;
    }
    return status;
}

static int allow_op(struct auth *a, const struct leases *l, struct slice user, const struct kv_op *op,
                    struct err *reterr)
{
    const struct kv_span key = {.key = op->put.key};
    int status = 0;
    switch (op->kind) {
    case KV_OP_RANGE: return auth_allow(a, user, AUTH_READ, &op->range.span, reterr);
    case KV_OP_PUT:
        status = auth_allow(a, user, AUTH_WRITE, &key, reterr);
        if (status == 0 && op->put.lease != 0)
            status = auth_allow_lease(a, l, user, AUTH_WRITE, op->put.lease, reterr);
        return status == 0 && op->put.prev_kv ? auth_allow(a, user, AUTH_READ, &key, reterr) : status;
    case KV_OP_DELETE:
        status = auth_allow(a, user, AUTH_WRITE, &op->delete.span, reterr);
        return status == 0 && op->delete.prev_kv ? auth_allow(a, user, AUTH_READ, &op->delete.span, reterr) : status;
    case KV_OP_TXN: return auth_allow_txn(a, l, user, &op->txn, reterr);
    }
    return deny(user, reterr);
}

int auth_allow_txn(struct auth *a, const struct leases *l, struct slice user, const struct kv_txn *txn,
                   struct err *reterr)
{
    int status = 0;
    if (!a->enabled)
        return 0;
    if (user.size == 0) /* even for an empty transaction */
        return store_err(reterr, STORE_USER_EMPTY, "%s", "");
    for (size_t i = 0; status == 0 && i < txn->compare_count; i++)
        status = auth_allow(a, user, AUTH_READ, &txn->compares[i].span, reterr);
    for (size_t i = 0; status == 0 && i < txn->success_count; i++)
        status = allow_op(a, l, user, &txn->success[i], reterr);
    for (size_t i = 0; status == 0 && i < txn->failure_count; i++)
        status = allow_op(a, l, user, &txn->failure[i], reterr);
    return status;
}

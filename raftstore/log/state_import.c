/* Builds a state from another store's versions; see state_import.h. */
#include "common/base.h"
#include "common/mem.h"
#include "raftstore/api/formats.h"
#include "raftstore/log/state_import.h"
#include "raftstore/state/mvcc_internal.h"
#include "raftstore/state/session.h"

#define FIRST_INDEX 1
#define HEAD_PREFIX_BYTES 9 /* the format and the head's length: docs/internals/formats.md, "State in a snapshot" */
#define PIECE_BYTES (1024u * 1024)

#define STEPS 4096

void state_import_init(struct state_import *t)
{
    *t = (struct state_import){.mvcc = mvcc_new()};
    leases_init(&t->leases);
    auth_init(&t->auth);
}

void state_import_release(struct state_import *t)
{
    mvcc_free(t->mvcc);
    leases_release(&t->leases);
    auth_release(&t->auth);
}

int64_t state_import_revision(const struct state_import *t) { return mvcc_revision(t->mvcc); }

bool state_import_has(const struct state_import *t, struct slice key, int64_t revision)
{
    const struct version *v = tree_get(t->mvcc->tree.root, key);
    return v != NULL && v->mod_revision == revision;
}

static int refuse(struct err *reterr, const struct kv *kv, int status, const char *why)
{
    return err_set(reterr, status, "revision %lld of key \"%.*s\" %s", (long long)kv->mod_revision,
                   (int)MIN(kv->key.size, (size_t)200), kv->key.data, why);
}

int state_import_version(struct state_import *t, const struct kv *kv, struct err *reterr)
{
    if (kv->key.size == 0 || kv->mod_revision < mvcc_revision(t->mvcc))
        return refuse(reterr, kv, ERR_CORRUPT, "is out of order");
    if (kv->key.size + kv->value.size > KV_REQUEST_BYTES_MAX)
        return refuse(reterr, kv, ERR_TOO_LARGE, "exceeds this store's size limit for one key (2 MiB)");
    struct version *older = tree_get(t->mvcc->tree.root, kv->key);
    if (older != NULL && older->mod_revision >= kv->mod_revision)
        return refuse(reterr, kv, ERR_CORRUPT, "appears twice");
    if (kv->version < 0 || kv->version >= (int64_t)1 << 39 ||
        (kv->version > 0 && (kv->create_revision < 1 || kv->create_revision > kv->mod_revision)))
        return refuse(reterr, kv, ERR_CORRUPT, "has inconsistent metadata");
    version_add(t->mvcc, kv, older);
    t->mvcc->revision = kv->mod_revision;
    return 0;
}

void state_import_pass(struct state_import *t, int64_t revision)
{
    t->mvcc->revision = MAX(t->mvcc->revision, revision);
}

int state_import_lease(struct state_import *t, int64_t id, int64_t seconds, struct err *reterr)
{
    return leases_grant(&t->leases, id, seconds, 0, reterr);
}

void state_import_keep_leases(struct state_import *t, bool (*keep)(void *arg, int64_t id), void *arg)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&t->leases.by_id, &at)) != NULL;) {
        struct lease *lease = e->value;
        if (!keep(arg, lease->id))
            leases_drop(&t->leases, lease);
    }
}

void state_import_settle(struct state_import *t, int64_t revision, int64_t compact_revision)
{
    t->mvcc->revision = MAX(t->mvcc->revision, MAX(revision, compact_revision));
    if (compact_revision > mvcc_compact_revision(t->mvcc))
        (void)mvcc_compact(t->mvcc, compact_revision, NULL); /* the revision is within range */
    while (mvcc_compact_step(t->mvcc, STEPS))
        ;
}

/* Appends the sessions (there are none), the leases, and the users if there are any. */
static void put_head(const struct state_import *t, struct buf *out)
{
    struct sessions none;
    SCOPED(buf_release) struct buf body = {0};
    sessions_init(&none);
    pack_uint(&body, FIRST_INDEX);
    pack_uint(&body, 0); /* cluster time */
    sessions_encode(&none, &body);
    leases_encode(&t->leases, &body);
    if (t->auth.known)
        auth_encode(&t->auth, &body);
    buf_append_char(out, t->auth.known ? FORMAT_STATE_AUTH : FORMAT_STATE);
    buf_append_be64(out, HEAD_PREFIX_BYTES + body.size);
    buf_append_slice(out, buf_slice(&body));
    sessions_release(&none);
}

/* Restores the sessions and leases, but no keys yet. */
static int restore_head(const struct state_import *t, struct apply *into, struct err *reterr)
{
    const struct machine m = apply_machine(into);
    struct mvcc *nothing = mvcc_new();
    struct mvcc_pin *pin = mvcc_pin(nothing);
    void *restore = m.ops->restore_begin(m.impl);
    SCOPED(buf_release) struct buf piece = {0};
    bool last;
    put_head(t, &piece);
    int status = m.ops->restore_piece(restore, buf_slice(&piece), reterr);
    buf_reset(&piece);
    mvcc_pin_read(pin, PIECE_BYTES, &piece, &last);
    ASSERT(last);
    if (status == 0)
        status = m.ops->restore_piece(restore, buf_slice(&piece), reterr);
    int ended = m.ops->restore_end(m.impl, restore, status == 0, reterr);
    mvcc_unpin(nothing, pin);
    mvcc_free(nothing);
    return status != 0 ? status : ended;
}

/* Safe, because nothing points into a struct mvcc except by its own address. */
static void exchange(struct mvcc *a, struct mvcc *b)
{
    const struct mvcc was = *a;
    *a = *b;
    *b = was;
}

int state_import_give(struct state_import *t, struct apply *into, struct err *reterr)
{
    int status = restore_head(t, into, reterr);
    if (status != 0)
        return status;
    exchange(t->mvcc, apply_mvcc(into));
    leases_attach_all((struct leases *)(uintptr_t)apply_leases(into),
                      apply_mvcc(into)); /* the new state is ours to modify */
    return 0;
}

void state_import_take_back(struct state_import *t, struct apply *from) { exchange(t->mvcc, apply_mvcc(from)); }

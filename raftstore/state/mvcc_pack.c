/* Compresses large values in memory, both current and historical; a Kubernetes object shrinks to a tenth. An
 * incremental pass over all keys, in order, compresses the versions written since the last pass. It starts when
 * there are enough of them. A version counts as new only until a pass has seen it, and a pass sees it together with
 * all that it replaced.
 *
 * This is invisible from outside: hashes, sizes and snapshots are those of the uncompressed values. */
#include "common/base.h"

#include "raftstore/state/mvcc_internal.h"

#define KEY_COST 64 /* cost of visiting a version, in bytes */
#ifdef KEELSON_SLOW_CHECKS
#define VALUE_BYTES_MIN 32 /* the tests' values are small */
#define PASS_BYTES 0
#else
#define VALUE_BYTES_MIN 512
#define PASS_BYTES (4u * 1024 * 1024)
#endif

void pack_follow(struct mvcc *m, const struct version *v)
{
    if (v->value_size >= VALUE_BYTES_MIN)
        m->pack.waiting_bytes += v->value_size;
}

void pack_free(struct mvcc *m)
{
    compressor_free(m->pack.compressor);
    buf_release(&m->pack.next);
}

/* Returns a compressed copy, if that is at least a quarter smaller. */
static struct version *packed_of(struct mvcc *m, const struct version *v)
{
    struct dictionary *dictionary;
    if (v->value_size < VALUE_BYTES_MIN)
        return NULL;
    if (m->pack.compressor == NULL)
        m->pack.compressor = compressor_new();
    size_t max = MIN((size_t)v->value_size / 4 * 3, (size_t)VERSION_PACKED_MAX);
    struct slice packed = compressor_run(m->pack.compressor, version_value(v, NULL), max, &dictionary);
    return packed.size == 0 ? NULL : version_packed_copy(v, packed, dictionary);
}

/* `newer` is the version that replaced it, or NULL. Returns the version that now takes its place. */
static struct version *pack_version(struct mvcc *m, struct version *newer, struct version *v)
{
    struct version *packed = packed_of(m, v);
    if (packed == NULL) {
        v->packed_size = VERSION_PLAIN;
        return v;
    }
    if (newer == NULL)
        tree_replace(&m->tree, packed);
    else
        version_past(newer)->older = packed;
    history_replace(&m->history, v, packed);
    version_release(v);
    return packed;
}

/* Compresses a key's new versions. `all`: the previous call stopped halfway, so new versions may follow old ones.
 * Returns false if they exceed `*bytes`. */
static bool pack_key(struct mvcc *m, struct version *v, bool all, size_t *bytes)
{
    for (struct version *newer = NULL; v != NULL && (all || v->packed_size == VERSION_FRESH);
         newer = v, v = version_older(v)) {
        if (v->packed_size != VERSION_FRESH)
            continue;
        if (*bytes == 0)
            return false;
        *bytes -= MIN(*bytes, (size_t)v->value_size + KEY_COST);
        v = pack_version(m, newer, v);
    }
    return true;
}

bool mvcc_pack(struct mvcc *m, size_t bytes)
{
    struct mvcc_pack *p = &m->pack;
    struct tree_cursor c;
    struct version *v;
    if (m->tree.pin_count > 0 || (!p->running && p->waiting_bytes <= PASS_BYTES))
        return false;
    if (!p->running)
        p->waiting_bytes = 0;
    p->running = true;
    for (tree_seek(m->tree.root, buf_slice(&p->next), &c); (v = tree_at(&c)) != NULL && bytes > 0; tree_next(&c)) {
        p->within = !pack_key(m, v, p->within, &bytes);
        if (p->within)
            break;
        bytes -= MIN(bytes, (size_t)KEY_COST);
    }
    buf_reset(&p->next);
    v = tree_at(&c);
    if (v != NULL)
        buf_append_slice(&p->next, version_key(v));
    p->running = v != NULL;
    return p->running;
}

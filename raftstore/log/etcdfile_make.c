/* Writes the store's state as an etcd snapshot; see etcdfile.h. */
#include "common/base.h"
#include "common/encoding/json.h"
#include "common/mem.h"
#include "common/encoding/wire/protobuf_flat.h"
#include "raftstore/log/etcdfile.h"
#include "raftstore/state/mvcc_internal.h"

#include <stdio.h>
#include <stdlib.h>

#define PART_BYTES (256u * 1024)

struct etcdfile_lease {
    int64_t id, seconds;
};

static int by_id(const void *a, const void *b)
{
    const struct etcdfile_lease *x = a, *y = b;
    return (x->id > y->id) - (x->id < y->id);
}

static void copy_leases(struct etcdfile_maker *m, const struct leases *l)
{
    struct map_entry *e;
    m->leases = mem_zalloc((l->by_id.size + 1) * sizeof m->leases[0]);
    for (size_t at = 0; (e = map_next(&l->by_id, &at)) != NULL;) {
        const struct lease *lease = e->value;
        m->leases[m->lease_count++] = (struct etcdfile_lease){lease->id, (int64_t)(lease->ttl_ms / 1000)};
    }
}

/* --- users and roles --- */

static void keep_pair(struct etcdfile_maker *m, struct etcdfile_pairs *p, struct slice key, struct buf *value)
{
    p->pairs[p->count][0] = slice_of(arena_strdup(&m->memory, key), key.size);
    p->pairs[p->count++][1] = slice_of(arena_strdup(&m->memory, buf_slice(value)), value->size);
    buf_reset(value);
}

static void copy_users(struct etcdfile_maker *m, const struct auth *a)
{
    const struct auth_user **users = auth_users(a, &m->memory);
    SCOPED(buf_release) struct buf value = {0};
    m->users.pairs = arena_alloc(&m->memory, (a->users.size + 1) * sizeof m->users.pairs[0]);
    for (size_t i = 0; i < a->users.size; i++) {
        proto_put_bytes(&value, 1, users[i]->name);
        proto_put_bytes(&value, 2, users[i]->secret);
        for (size_t k = 0; k < users[i]->role_count; k++)
            proto_put_bytes(&value, 3, users[i]->roles[k]);
        size_t options = proto_begin(&value, 4);
        proto_put_uint(&value, 1, users[i]->no_password);
        proto_end(&value, options);
        keep_pair(m, &m->users, users[i]->name, &value);
    }
}

static void copy_roles(struct etcdfile_maker *m, const struct auth *a)
{
    const struct auth_role **roles = auth_roles(a, &m->memory);
    SCOPED(buf_release) struct buf value = {0};
    m->roles.pairs = arena_alloc(&m->memory, (a->roles.size + 1) * sizeof m->roles.pairs[0]);
    for (size_t i = 0; i < a->roles.size; i++) {
        proto_put_bytes(&value, 1, roles[i]->name);
        for (size_t k = 0; k < roles[i]->count; k++) {
            size_t permission = proto_begin(&value, 2);
            proto_put_uint(&value, 1, roles[i]->permissions[k].rights - 1); /* read, write, both */
            proto_put_bytes(&value, 2, roles[i]->permissions[k].span.key);
            proto_put_bytes(&value, 3, roles[i]->permissions[k].span.end);
            proto_end(&value, permission);
        }
        keep_pair(m, &m->roles, roles[i]->name, &value);
    }
}

static void copy_auth(struct etcdfile_maker *m, const struct auth *a)
{
    struct buf value = {0};
    if (!a->known)
        return;
    m->auth.pairs = arena_alloc(&m->memory, 2 * sizeof m->auth.pairs[0]);
    buf_append_char(&value, a->enabled ? 1 : 0);
    keep_pair(m, &m->auth, SLICE("authEnabled"), &value);
    buf_append_be64(&value, a->revision);
    keep_pair(m, &m->auth, SLICE("authRevision"), &value);
    buf_release(&value);
    copy_users(m, a);
    copy_roles(m, a);
}

void etcdfile_begin(struct etcdfile_maker *m, struct apply *a, const struct snapfile_info *info)
{
    const struct machine machine = apply_machine(a);
    const struct mvcc *store = apply_mvcc(a);
    const struct history *h = &store->history;
    *m = (struct etcdfile_maker){.apply = a, .info = *info, .pin = machine.ops->pin(machine.impl)};
    m->root = store->tree.root;
    m->revision = mvcc_revision(store);
    m->compact_revision = mvcc_compact_revision(store);
    const uint64_t first = history_find(h, m->compact_revision);
    m->begin.left = h->end - first;
    if (m->begin.left > 0)
        m->begin.chunk = h->chunks[first / HISTORY_CHUNK_ITEMS - h->first / HISTORY_CHUNK_ITEMS];
    m->begin.chunk_at = first % HISTORY_CHUNK_ITEMS;
    copy_leases(m, apply_leases(a));
    copy_auth(m, apply_auth(a));
}

int etcdfile_verify(struct etcdfile_maker *m, struct err *reterr)
{
    SCOPED(buf_release) struct buf piece = {0};
    int status = 0;
    for (bool last = false; status == 0 && !last; buf_reset(&piece))
        status = apply_machine(m->apply).ops->read(m->pin, &piece, &last, reterr);
    return status;
}

void etcdfile_end(struct etcdfile_maker *m)
{
    const struct machine machine = apply_machine(m->apply);
    machine.ops->unpin(machine.impl, m->pin);
    mem_free(m->leases);
    arena_clear(&m->memory);
    mem_free(m->old);
    bolt_writer_release(&m->writer);
    sha256_free(m->sum);
    buf_release(&m->key);
    buf_release(&m->value);
}

/* --- keys --- */

static int by_revision(const void *a, const void *b)
{
    const struct version *x = *(const struct version *const *)a, *y = *(const struct version *const *)b;
    if (x->mod_revision != y->mod_revision)
        return x->mod_revision < y->mod_revision ? -1 : 1;
    return slice_compare(version_key(x), version_key(y));
}

/* Finds the versions older than the history that a read at the compact revision sees. */
static void find_old(struct etcdfile_maker *m)
{
    struct tree_cursor c;
    const struct version *v;
    size_t capacity = 0;
    for (tree_seek(m->root, SLICE(""), &c); (v = tree_at(&c)) != NULL; tree_next(&c)) {
        v = version_at(v, m->compact_revision);
        if (v == NULL || v->mod_revision >= m->compact_revision)
            continue;
        ARRAY_GROW(m->old, m->old_count, capacity, 1024);
        m->old[m->old_count++] = v;
    }
    if (m->old_count > 0)
        qsort(m->old, m->old_count, sizeof m->old[0], by_revision);
}

static const struct version *next_version(const struct etcdfile_maker *m, struct etcdfile_place *p)
{
    if (p->old < m->old_count)
        return m->old[p->old++];
    if (p->left == 0)
        return NULL;
    if (p->chunk_at == HISTORY_CHUNK_ITEMS) {
        p->chunk = p->chunk->next;
        p->chunk_at = 0;
    }
    p->left--;
    return p->chunk->items[p->chunk_at++];
}

/* Two numbers separated by '_', followed by "t" for a deletion. */
static void put_revision(struct buf *out, int64_t main, int64_t sub)
{
    buf_append_be64(out, (uint64_t)main);
    buf_append_char(out, '_');
    buf_append_be64(out, (uint64_t)sub);
}

/* Encodes an mvccpb.KeyValue; for a deletion, only the key. */
static struct slice print_version(struct etcdfile_maker *m, const struct version *v)
{
    const struct kv kv = version_head(v);
    struct buf *out = &m->value;
    size_t measured = 0;
    buf_reset(out);
    proto_put_bytes(out, 1, kv.key);
    if (!version_live(v))
        return buf_slice(out);
    proto_put_uint(out, 2, (uint64_t)kv.create_revision);
    proto_put_uint(out, 3, (uint64_t)kv.mod_revision);
    proto_put_uint(out, 4, (uint64_t)kv.version);
    if (m->writer.measuring && v->value_size > 0) {
        measured = 1 + proto_varint_size(v->value_size) + v->value_size;
    } else {
        struct arena arena = {0};
        proto_put_bytes(out, 5, version_value(v, &arena));
        arena_clear(&arena);
    }
    proto_put_uint(out, 6, (uint64_t)kv.lease);
    return slice_of(out->data, out->size + measured);
}

/* etcd numbers the changes within a revision. For versions older than the history, their order is not observable. */
static bool put_version(struct etcdfile_maker *m)
{
    const struct version *v = next_version(m, &m->at);
    if (v == NULL)
        return false;
    m->at.sub = v->mod_revision == m->at.main ? m->at.sub + 1 : 0;
    m->at.main = v->mod_revision;
    buf_reset(&m->key);
    put_revision(&m->key, m->at.main, m->at.sub);
    if (!version_live(v))
        buf_append_char(&m->key, 't');
    bolt_put(&m->writer, buf_slice(&m->key), print_version(m, v));
    return true;
}

/* --- the small buckets --- */

static void put_nothing(struct etcdfile_maker *m) { (void)m; }

static void put_pairs(struct etcdfile_maker *m, const struct etcdfile_pairs *p)
{
    for (size_t i = 0; i < p->count; i++)
        bolt_put(&m->writer, p->pairs[i][0], p->pairs[i][1]);
}

static void put_auth(struct etcdfile_maker *m) { put_pairs(m, &m->auth); }
static void put_roles(struct etcdfile_maker *m) { put_pairs(m, &m->roles); }
static void put_users(struct etcdfile_maker *m) { put_pairs(m, &m->users); }

static void put_cluster(struct etcdfile_maker *m)
{
    bolt_put(&m->writer, SLICE("clusterVersion"), SLICE(ETCD_STORAGE_VERSION));
}

static void put_leases(struct etcdfile_maker *m)
{
    for (size_t i = 0; i < m->lease_count; i++) {
        buf_reset(&m->key);
        buf_append_be64(&m->key, (uint64_t)m->leases[i].id);
        buf_reset(&m->value);
        proto_put_uint(&m->value, 1, (uint64_t)m->leases[i].id);
        proto_put_uint(&m->value, 2, (uint64_t)m->leases[i].seconds);
        bolt_put(&m->writer, buf_slice(&m->key), buf_slice(&m->value));
    }
}

static void print_id(char ret[17], uint64_t id) { (void)snprintf(ret, 17, "%llx", (unsigned long long)id); } /* fits */

static int by_printed_id(const void *a, const void *b)
{
    char x[17], y[17];
    print_id(x, ((const struct member *)a)->id);
    print_id(y, ((const struct member *)b)->id);
    return strcmp(x, y);
}

/* A restore specifies its own members and drops these. */
static void put_members(struct etcdfile_maker *m)
{
    struct configuration c = m->info.configuration;
    qsort(c.members, c.count, sizeof c.members[0], by_printed_id);
    for (size_t i = 0; i < c.count; i++) {
        const struct member *one = &c.members[i];
        char id[17];
        print_id(id, one->id);
        buf_reset(&m->value);
        buf_printf(&m->value, "{\"id\":%llu,\"peerURLs\":[\"https://%s\"],\"name\":", (unsigned long long)one->id,
                   one->peer_address);
        json_print_string(slice_str(one->name), &m->value);
        buf_append_str(&m->value, one->voter ? "}" : ",\"isLearner\":true}");
        bolt_put(&m->writer, slice_str(id), buf_slice(&m->value));
    }
}

static void put_ids(struct buf *out, const struct configuration *c, bool voters)
{
    const char *before = "";
    for (size_t i = 0; i < c->count; i++)
        if (c->members[i].voter == voters) {
            buf_printf(out, "%s%llu", before, (unsigned long long)c->members[i].id);
            before = ",";
        }
}

static void put_number(struct etcdfile_maker *m, struct slice name, uint64_t number)
{
    buf_reset(&m->value);
    buf_append_be64(&m->value, number);
    bolt_put(&m->writer, name, buf_slice(&m->value));
}

static void put_compacted(struct etcdfile_maker *m, struct slice name, int64_t revision)
{
    buf_reset(&m->value);
    put_revision(&m->value, revision, 0);
    if (revision > 0)
        bolt_put(&m->writer, name, buf_slice(&m->value));
}

/* etcd uses the newest version's revision as the store's. After a restore (mvcc_bump), no version may be that new. A
 * compaction at that revision conveys it, so that no revision is assigned twice. */
static int64_t compacted(const struct etcdfile_maker *m)
{
    return m->revision > MAX(m->at.main, (int64_t)1) ? m->revision : m->compact_revision;
}

static void put_meta(struct etcdfile_maker *m)
{
    buf_reset(&m->value);
    buf_append_str(&m->value, "{\"voters\":[");
    put_ids(&m->value, &m->info.configuration, true);
    buf_append_str(&m->value, "],\"learners\":[");
    put_ids(&m->value, &m->info.configuration, false);
    buf_append_str(&m->value, "],\"auto_leave\":false}");
    bolt_put(&m->writer, SLICE("confState"), buf_slice(&m->value));
    put_number(m, SLICE("consistent_index"), m->info.index);
    put_compacted(m, SLICE("finishedCompactRev"), compacted(m));
    put_compacted(m, SLICE("scheduledCompactRev"), compacted(m));
    put_number(m, SLICE("term"), m->info.term);
}

/* In the order of their names. `put` NULL: the keys, which are written one at a time. */
static const struct {
    const char *name;
    void (*put)(struct etcdfile_maker *m);
} buckets[] = {
    {"alarm", put_nothing},           {"auth", put_auth}, {"authRoles", put_roles}, {"authUsers", put_users},
    {"cluster", put_cluster},         {"key", NULL},      {"lease", put_leases},    {"members", put_members},
    {"members_removed", put_nothing}, {"meta", put_meta},
};

/* Writes a bucket, or one version of a key. False: nothing is left. */
static bool put_next(struct etcdfile_maker *m)
{
    if (m->at.bucket == ARRAY_LEN(buckets))
        return false;
    if (buckets[m->at.bucket].put == NULL && put_version(m))
        return true;
    if (buckets[m->at.bucket].put != NULL)
        buckets[m->at.bucket].put(m);
    bolt_end_bucket(&m->writer, slice_str(buckets[m->at.bucket].name));
    m->at.bucket++;
    return true;
}

static void begin(struct etcdfile_maker *m)
{
    m->begun = true;
    m->sum = sha256_new();
    qsort(m->leases, m->lease_count, sizeof m->leases[0], by_id);
    find_old(m);
    m->at = m->begin;
    bolt_measure(&m->writer, BOLT_PAGE_BYTES);
    while (put_next(m))
        ;
    m->at = m->begin;
    m->file_bytes = bolt_write(&m->writer) + SHA256_SIZE;
}

void etcdfile_make(struct etcdfile_maker *m, struct buf *out)
{
    const size_t start = out->size;
    uint8_t sum[SHA256_SIZE];
    ASSERT(!m->last);
    m->writer.out = out;
    if (!m->begun)
        begin(m);
    while (!m->last && out->size - start < PART_BYTES)
        m->last = !put_next(m);
    if (m->last)
        bolt_end(&m->writer);
    sha256_add(m->sum, slice_from(buf_slice(out), start));
    if (m->last) {
        sha256_end(m->sum, sum);
        m->sum = NULL;
        buf_append(out, sum, sizeof sum);
    }
}

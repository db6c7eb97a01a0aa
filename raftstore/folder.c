/* What stands in the data folder of a member that does not run: see raftstore.h. */
#include "common/base.h"

#include "raftstore/raftstore.h"

#include "common/mem.h"
#include "raftstore/backup.h"
#include "raftstore/log/identity.h"
#include "raftstore/log/set_aside.h"
#include "raftstore/log/snapfile.h"
#include "raftstore/log/wal.h"
#include "raftstore/log/wal_segment.h"
#include "raftstore/state/apply.h"

#define ENTRIES_PER_READ 64
#define BYTES_PER_READ (16u * 1024 * 1024)

struct listing {
    uint64_t index, term; /* of the newest snapshot; 0: none */
    uint64_t segment;     /* the first one; UINT64_MAX: none */
    size_t files;         /* snapshots and segments */
};

static void see_file(void *arg, const char *name)
{
    struct listing *l = arg;
    uint64_t index, term, number;
    l->files += snapfile_parse_name(name, &index, &term) || wal_segment_number(name, &number);
    if (snapfile_parse_name(name, &index, &term) && index > l->index) {
        l->index = index;
        l->term = term;
    }
    if (wal_segment_number(name, &number))
        l->segment = MIN(l->segment, number);
}

/* The owner stands in the header of each segment. */
static int read_owner(struct env *env, const struct listing *l, struct raftstore_folder *f, struct err *reterr)
{
    char name[WAL_NAME_MAX], block[WAL_BLOCK_BYTES] = {0};
    struct wal_header h;
    struct err why;
    size_t got;
    wal_segment_name(l->segment, name);
    int rv = disk_read(&env->disk, name, 0, block, sizeof block, &got, reterr);
    if (rv != 0)
        return rv;
    rv = wal_header_decode(block, &h, &why);
    if (rv < 0)
        return err_set(reterr, rv, "%s: %s", name, why.message);
    if (rv == 0) /* the first segment is blank until the member stores something */
        return err_set(reterr, l->files == 1 ? ERR_NOT_FOUND : ERR_CORRUPT, "%s: it was never initialized", name);
    memcpy(f->cluster_id, h.cluster_id, STORE_ID_BYTES);
    f->member_id = h.member_id;
    return 0;
}

static int restore_snapshot(struct env *env, const struct listing *l, struct raftstore_folder *f, struct err *reterr)
{
    char name[SNAPFILE_NAME_MAX];
    struct snapfile_reader *r;
    snapfile_name(l->index, l->term, name);
    int rv = snapfile_open(env, name, f->cluster_id, &r, reterr);
    if (rv != 0)
        return rv;
    rv = snapfile_restore(r, apply_machine(f->state.apply), reterr);
    if (rv == 0) {
        f->state.index = snapfile_info(r)->index;
        f->state.term = snapfile_info(r)->term;
        f->members = snapfile_info(r)->configuration;
    }
    snapfile_close(r);
    return rv;
}

static int take_entry(struct raftstore_folder *f, const struct entry *e, struct err *reterr)
{
    struct machine m = apply_machine(f->state.apply);
    f->state.index++;
    f->state.term = e->term;
    if (e->kind == ENTRY_COMMAND)
        m.ops->apply(m.impl, f->state.index, e->term, bytes_slice(e->data));
    return e->kind == ENTRY_CHANGE ? configuration_decode(bytes_slice(e->data), &f->members, reterr) : 0;
}

static int take_log(struct wal *w, struct raftstore_folder *f, struct err *reterr)
{
    struct entry entries[ENTRIES_PER_READ];
    int rv = 0;
    while (rv == 0 && f->state.index < wal_last_index(w)) {
        size_t n = 0;
        rv = wal_entries(w, f->state.index + 1, ENTRIES_PER_READ, BYTES_PER_READ, entries, &n, reterr);
        for (size_t i = 0; i < n; i++) {
            if (rv == 0)
                rv = take_entry(f, &entries[i], reterr);
            bytes_unref(entries[i].data);
        }
    }
    return rv;
}

static int read_log(struct env *env, struct raftstore_folder *f, struct err *reterr)
{
    struct wal_options o = {.member_id = f->member_id};
    struct wal *log;
    memcpy(o.cluster_id, f->cluster_id, STORE_ID_BYTES);
    int rv = wal_open_read_only(env, &o, f->state.index, f->state.term, &log, reterr);
    if (rv != 0)
        return rv;
    rv = take_log(log, f, reterr);
    wal_free(log);
    return rv;
}

static int read_all(struct env *env, struct raftstore_folder *f, struct err *reterr)
{
    struct listing l = {.segment = UINT64_MAX};
    int rv = disk_list(&env->disk, see_file, &l, reterr);
    if (rv != 0)
        return rv;
    if (f->identity.witness && l.index > 0)
        return err_set(reterr, ERR_IDENTITY, "it belongs to a witness and holds only the end of the log: use another member's data directory");
    if (l.segment == UINT64_MAX)
        return err_set(reterr, l.index > 0 && f->identity.damaged > 0 ? ERR_CORRUPT : ERR_NOT_FOUND,
                       "it holds no log: it is not the data directory of a member that has run");
    rv = read_owner(env, &l, f, reterr);
    if (rv == 0 && l.index > 0)
        rv = restore_snapshot(env, &l, f, reterr);
    return rv != 0 ? rv : read_log(env, f, reterr);
}

/* Nobody waits for what entries do. */
static void no_events(void *arg, int64_t revision, const struct kv_event *events, size_t n)
{
    (void)arg, (void)revision, (void)events, (void)n;
}

static void no_result(void *arg, const struct store_command *c, struct slice result) { (void)arg, (void)c, (void)result; }
static void no_entry(void *arg, uint64_t index) { (void)arg, (void)index; }
static void not_restored(void *arg) { (void)arg; }

/* Reads the current files, or those of f->set_aside. ERR_NOT_FOUND: they hold nothing. */
static int read_files(struct env *env, struct raftstore_folder *f, struct err *reterr)
{
    static const struct apply_options nobody = {.on_events = no_events, .on_result = no_result, .on_entry = no_entry, .on_restored = not_restored};
    struct env files = *env;
    struct set_aside view;
    if (f->set_aside > 0)
        files.disk = set_aside_view(&view, &env->disk, f->set_aside, f->identity.setting_aside && f->set_aside == f->identity.damaged);
    identity_members_load(&env->disk, &f->members);
    f->state.apply = apply_new(&nobody);
    int rv = read_all(&files, f, reterr);
    f->last_index = f->state.index;
    f->state.index = apply_index(f->state.apply);
    if (rv == 0 && f->state.index == 0)
        rv = err_set(reterr, ERR_NOT_FOUND, "nothing was ever written to it: create a new cluster instead");
    return rv == 0 || f->set_aside == 0 ? rv : err_wrap(reterr, rv, "the files " DAMAGED_PREFIX "%u-*, which were set aside", f->set_aside);
}

static bool is_newer(const struct raftstore_folder *a, const struct raftstore_folder *b)
{
    return a->state.term != b->state.term ? a->state.term > b->state.term : a->last_index > b->last_index;
}

/* A member that has not caught up since it rejoined has more in the files that it set aside. Files that are older than
 * damaged ones are never used in their place, because that would drop writes in silence. */
static int read_newest(struct env *env, const struct identity *identity, struct raftstore_folder *newest, struct err *reterr)
{
    int rv = err_set(reterr, ERR_NOT_FOUND, "it holds no log");
    for (unsigned n = identity->damaged + (identity->setting_aside ? 0u : 1u); n > 0 && (rv == 0 || rv == ERR_NOT_FOUND); n--) {
        struct raftstore_folder f = {.identity = *identity, .set_aside = n > identity->damaged ? 0 : n};
        rv = read_files(env, &f, reterr);
        if (rv == 0 && is_newer(&f, newest)) {
            raftstore_backup_release(&newest->state);
            *newest = f;
        } else {
            raftstore_backup_release(&f.state);
        }
    }
    return newest->state.apply != NULL ? 0 : rv;
}

int raftstore_folder_read(struct env *env, struct raftstore_folder *ret, struct err *reterr)
{
    struct identity identity = {0};
    struct raftstore_folder f = {0};
    int rv = identity_load(&env->disk, &identity, reterr);
    if (rv >= 0)
        rv = read_newest(env, &identity, &f, reterr);
    if (rv != 0)
        return rv;
    if (configuration_member(&f.members, f.member_id) == NULL) {
        raftstore_backup_release(&f.state);
        return err_set(reterr, ERR_IDENTITY, "its member %016llx was removed from the cluster, or had not joined yet",
                       (unsigned long long)f.member_id);
    }
    memcpy(f.state.cluster_id, f.cluster_id, STORE_ID_BYTES);
    backup_set_totals(&f.state);
    *ret = f;
    return 0;
}

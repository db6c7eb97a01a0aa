/* Chooses the newest backup; see newest.h. The Raft index orders the backups of one store, whatever their names and the
 * clocks say. Those of different stores are ordered if their times and the stores' epochs agree. */
#include "common/base.h"
#include "tools/keelson/backup/newest.h"

#include <glob.h>

#include "common/mem.h"
#include "tools/keelson/backup/backup.h"
#include "tools/keelson/backup/store_snapshot.h"
#include "tools/keelson/membership/epoch.h"

struct candidate {
    const char *path;
    int64_t taken_s; /* for a backup that records no time: the one in its name, or else its store's epoch */
    struct store_snapshot_position snapshot;
    uint64_t epoch;
    bool is_trial, is_skipped;
};

/* --- the choice --- */

static bool is_same_store(const struct candidate *a, const struct candidate *b)
{
    return memcmp(a->snapshot.cluster_id, b->snapshot.cluster_id, sizeof a->snapshot.cluster_id) == 0;
}

static bool is_newer(const struct candidate *a, const struct candidate *b)
{
    if (is_same_store(a, b) && a->snapshot.index != b->snapshot.index)
        return a->snapshot.index > b->snapshot.index;
    return a->taken_s > b->taken_s;
}

/* The damage may hide the index, and times are whole seconds. */
static bool may_be_newer(const struct candidate *damaged, const struct candidate *best)
{
    const bool is_same_second = damaged->taken_s != 0 && damaged->taken_s == best->taken_s;
    return is_newer(damaged, best) || (is_same_second && !is_same_store(damaged, best));
}

/* A trial's backups count only if there are no others. */
static bool has_precedence(const struct candidate *a, const struct candidate *b)
{
    return a->is_trial == b->is_trial ? a->taken_s >= b->taken_s : b->is_trial;
}

static struct candidate *choose(struct candidate *all, size_t count)
{
    struct candidate *best = NULL;
    for (struct candidate *c = all; c < all + count; c++)
        if (!c->is_skipped && (best == NULL || has_precedence(c, best)))
            best = c;

    for (struct candidate *c = all; best != NULL && c < all + count; c++)
        if (!c->is_skipped && is_same_store(c, best) && is_newer(c, best))
            best = c;
    return best;
}

/* --- the files --- */

static int read_time(struct sealed_file *f, struct candidate *c, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *all = NULL;
    SCOPED(buf_release) struct buf block = {0};
    int rv = sealed_file_take(f, &block, reterr);
    if (rv == 0)
        rv = json_parse(d, buf_slice(&block), &all, reterr);

    c->epoch = epoch_of(json_string_at(all, "id"));
    c->is_trial = json_bool(json_get_slice(json_at(all, "settings.trial"), json_string_at(all, "id")), false);
    c->taken_s = json_int_at(all, "taken", MAX(c->taken_s, (int64_t)(c->epoch / 1000)));
    return rv;
}

static int read_beginning(const uint8_t *key, struct candidate *c, struct err *reterr)
{
    struct sealed_file f = {.format = &backup_format};
    SCOPED(buf_release) struct buf block = {0};
    memcpy(f.key, key, sizeof f.key);

    int rv = sealed_file_open(&f, c->path, reterr);
    if (rv == 0)
        rv = read_time(&f, c, reterr);
    if (rv == 0)
        rv = sealed_file_take(&f, &block, reterr);
    if (rv == 0 && (rv = store_snapshot_read_position(buf_slice(&block), &c->snapshot, reterr)) != 0)
        (void)err_wrap(reterr, rv, "the snapshot in %s", c->path);

    sealed_file_close(&f);
    return rv;
}

static void skip(struct candidate *c, const struct err *why)
{
    c->is_skipped = true;
    (void)fprintf(stderr, "keelson: warning: skipping a backup: %s\n", why->message);
}

/* A directory may hold years of copies, so only the chosen file is read to its end. */
static const struct candidate *choose_intact(const uint8_t *key, struct candidate *all, size_t count)
{
    struct candidate *best;
    struct err why;
    for (size_t i = 0; i < count; i++)
        if (read_beginning(key, &all[i], &why) != 0)
            skip(&all[i], &why);

    while ((best = choose(all, count)) != NULL && backup_read_through(key, best->path, &why) != 0)
        skip(best, &why);
    return best;
}

/* A restored store has a higher epoch than its parent, whatever the clock says. If the parent has the later backup, the
 * clock was set back, or the restore was given up. */
static void find_doubt(const struct candidate *other, const struct candidate *best, struct err *ret)
{
    if (other->is_trial && !best->is_trial)
        return;

    if (other->is_skipped && may_be_newer(other, best))
        (void)err_set(ret, ERR_CORRUPT, "the newest backup, %s, cannot be read: copy it again, or name the file %s",
                      other->path, best->path);
    else if (!other->is_skipped && other->epoch > best->epoch)
        (void)err_set(ret, ERR_CONFLICT, "%s was taken last, but %s is from a later restore: name one of these files",
                      best->path, other->path);
}

/* The clock was set back, an import has restarted the index, another store's backup has no time at all, or a trial's
 * backup has had no precedence. */
static void warn_if_uncertain(const struct candidate *other, const struct candidate *best)
{
    const bool is_later = best->taken_s != 0 && other->taken_s > best->taken_s;
    if (!other->is_skipped && (is_later || (!is_same_store(other, best) && other->taken_s == 0)))
        (void)fprintf(stderr, "keelson: warning: %s may have been taken later: to use it, name that file\n",
                      other->path);
}

static int list_files(const char *directory, glob_t *ret, struct err *reterr)
{
    SCOPED(buf_release) struct buf pattern = {0};
    for (const char *c = directory; *c != '\0'; c++)
        buf_printf(&pattern, "%s%c", strchr("*?[\\", *c) != NULL ? "\\" : "", *c);
    buf_append_str(&pattern, "/*.backup");

    const int status = glob(pattern.data, GLOB_ERR, NULL, ret);
    if (status == GLOB_NOMATCH)
        return err_set(reterr, ERR_NOT_FOUND, "%s has no file *.backup", directory);
    return status == 0 ? 0 : err_set(reterr, ERR_IO, "cannot list %s: check its permissions", directory);
}

int newest_backup_find(const char *directory, const uint8_t *key, char **ret, struct err *ret_doubt, struct err *reterr)
{
    glob_t found;
    const int rv = list_files(directory, &found, reterr);
    if (rv != 0)
        return rv;

    const size_t count = found.gl_pathc;
    struct candidate *all = mem_alloc(count * sizeof *all);
    for (size_t i = 0; i < count; i++)
        all[i] = (struct candidate){.path = found.gl_pathv[i], .taken_s = backup_stamp_read(found.gl_pathv[i])};
    const struct candidate *best = key == NULL ? NULL : choose_intact(key, all, count);

    *ret_doubt = (struct err){0};
    for (size_t i = 0; best != NULL && i < count; i++) {
        find_doubt(&all[i], best, ret_doubt);
        warn_if_uncertain(&all[i], best);
    }
    if (best != NULL)
        (void)printf("the newest %sbackup is %s\n", ret_doubt->code == ERR_CORRUPT ? "readable " : "", best->path);

    *ret = mem_strdup(best != NULL ? best->path : all[count - 1].path);
    mem_free(all);
    globfree(&found);
    return 0;
}

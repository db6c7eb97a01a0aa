/* Removes the archive's old files; see archive.h. */
#include "common/base.h"
#include "tools/keelson/backup/archive.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/env/clock.h"
#include "common/shortage.h"
#include "raftstore/archive.h"
#include "raftstore/archive/expiry.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/state/removals.h"

#define RESERVE_BYTES ((uint64_t)512 << 20) /* stay free; twice the store's own floor, like the percentage */
#define RESERVE_PERCENT 2
#define FILE_BYTES_MIN ((uint64_t)256 << 10) /* the space that a file of changes is assumed to need */
#define FILE_BYTES_MAX ((uint64_t)64 << 20)

/* --- removal --- */

/* A task that was killed may have renamed the base without syncing the directory. */
static bool base_is_safe(const struct archive *a, const struct archive_entry *base)
{
    struct err why;
    SCOPED_TEXT char *path = archive_entry_path(&a->index, base);
    const bool is = archive_file_check(path, base, &a->key, &why) == 0 && file_sync(a->index.directory, &why) == 0;
    if (!is)
        (void)fprintf(stderr, "the archive keeps the files before a base that it cannot verify: %s\n", why.message);
    return is;
}

static void record(const struct cluster *c, const struct archive_expiry *expiry)
{
    static const char *const causes[] = {
        [ARCHIVE_BY_SIZE] = "archive.size is too small for archive.keep",
        [ARCHIVE_BY_SPACE] = "the disk was nearly full",
        [ARCHIVE_BY_BACKLOG] = "it reached twice archive.size before the backup command had copied it",
    };
    char time[TIME_TEXT_MAX];
    time_format(expiry->base->end_ms * 1000, 0, time);
    removals_add(c, REMOVAL_ARCHIVE, "the archive before %s (revision %" PRId64 "), because %s", time,
                 expiry->base->last, causes[expiry->cause]);
}

static bool file_remove(const struct archive_index *x, const struct archive_entry *e)
{
    SCOPED_TEXT char *path = archive_entry_path(x, e);
    const bool is_removed = unlink(path) == 0;
    if (!is_removed)
        (void)fprintf(stderr, "cannot remove %s: %s\n", path, strerror(errno));
    return is_removed;
}

/* `expiry` must not point into `x`. */
static void files_remove(const struct cluster *c, struct archive_index *x, const struct archive_expiry *expiry)
{
    size_t kept = 0;
    for (size_t i = 0; i < x->total; i++)
        if (!archive_expiry_takes(expiry, x, i) || !file_remove(x, &x->entries[i]))
            x->entries[kept++] = x->entries[i];

    if (kept < x->total && expiry->cause != ARCHIVE_BY_AGE)
        record(c, expiry);
    x->total = kept;
    archive_index_order(x, c->id);
}

/* Decides as if the bases that fail their check did not exist. Returns true if a new base is due without them. */
static bool expire(const struct cluster *c, struct archive *a, const struct archive_demand *demand)
{
    struct archive_index usable = {.count = a->index.count, .timeline_count = a->index.timeline_count};
    if (usable.timeline_count > 0)
        usable.timelines = mem_dup(a->index.timelines, usable.timeline_count * sizeof *usable.timelines);
    for (size_t i = 0; i < a->index.total; i++)
        archive_index_add(&usable, &a->index.entries[i]);

    struct archive_expiry expiry = archive_expiry_decide(&usable, demand);
    while (expiry.base != NULL && !base_is_safe(a, expiry.base)) {
        usable.entries[expiry.base - usable.entries] = usable.entries[--usable.total];
        archive_index_order(&usable, c->id);
        expiry = archive_expiry_decide(&usable, demand);
    }
    const bool needs_base = usable.total < a->index.total && archive_base_is_due(&usable, &demand->limits);

    files_remove(c, &a->index, &expiry);
    archive_index_release(&usable);
    return needs_base;
}

bool archive_expire(const struct cluster *c, struct archive *a, const struct archive_limits *limits)
{
    return expire(c, a, &(struct archive_demand){.limits = *limits, .copied = archive_copied_revision(c)});
}

/* --- a full disk --- */

int archive_spare_bytes(const struct archive *a, int64_t *ret, struct err *reterr)
{
    struct statvfs fs;
    if (statvfs(a->index.directory, &fs) != 0)
        return err_set_errno(reterr, errno, "get the free space of %s", a->index.directory);

    const uint64_t reserve = MAX(RESERVE_BYTES, (uint64_t)fs.f_blocks * fs.f_frsize / 100 * RESERVE_PERCENT);
    *ret = (int64_t)(fs.f_bavail * fs.f_frsize) - (int64_t)reserve;
    return 0;
}

/* The size of the file that did not fit is unknown, so each attempt gets twice the space of the last one. */
static int64_t wanted_bytes(const struct archive_index *x, uint64_t tried_bytes)
{
    uint64_t largest = FILE_BYTES_MAX;
    for (size_t i = 0; i < x->count; i++)
        largest = MAX(largest, x->entries[i].bytes);
    return (int64_t)(2 * MIN(tried_bytes, largest) + FILE_BYTES_MIN);
}

void archive_relieve_disk(const struct cluster *c, struct archive *a, uint64_t tried_bytes)
{
    const int64_t wanted = wanted_bytes(&a->index, tried_bytes);
    struct shortage shortage = {0};
    for (int64_t spare = 0; archive_spare_bytes(a, &spare, NULL) == 0 && spare < wanted; sleep_ms(SHORTAGE_CHECK_MS)) {
        const struct archive_demand demand = {.copied = archive_copied_revision(c),
                                              .missing_bytes = (uint64_t)(wanted - spare)};
        if (archive_expiry_decide(&a->index, &demand).base == NULL)
            return;

        if (!shortage.is_present)
            (void)fprintf(stderr, "the archive pauses: its oldest files go if the disk stays nearly full for %d s\n",
                          SHORTAGE_LASTS_MS / 1000);
        if (shortage_has_lasted(&shortage, true, monotonic_ms())) {
            (void)expire(c, a, &demand); /* this run writes no base */
            return;
        }
    }
}

/* Starts the timeline of a restored or recovered store; see archive.h. */
#include "common/base.h"
#include "tools/keelson/backup/archive.h"

#include <time.h>

#include "raftstore/archive.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/membership/epoch.h"

/* The supervisor may be writing ARCHIVE_PART. */
static int record(const struct archive_index *own, const struct archive_timeline *t, struct err *reterr)
{
    const struct archive_entry e = archive_timeline_entry(t);
    char *part = mem_printf("%s/" ARCHIVE_PART "-timeline", own->directory), *path = archive_entry_path(own, &e);
    int rv = archive_timeline_write(own, t, part, reterr);
    if (rv == 0)
        rv = file_rename(part, path, reterr);

    mem_free(part);
    mem_free(path);
    return rv;
}

/* The earlier restores connect this timeline to older backups. An archive that was filled from the target of the
 * backup command has only copies of them, and other masters ask for the originals. */
static int inherit(const struct archive_index *own, const struct archive_index *source, struct err *reterr)
{
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < source->timeline_count; i++) {
        const struct archive_timeline *t = &source->timelines[i];
        if (t->parent[0] != '\0')
            rv = record(own, t, reterr);
    }
    return rv;
}

/* An intact backup must not depend on an archive. The start of its timeline also follows from the time. */
static void read_or_warn(const char *directory, const char *cluster, struct archive_index *ret)
{
    struct err why;
    if (archive_index_read(directory, cluster, ret, &why) != 0)
        (void)fprintf(stderr, "keelson: warning: earlier timelines may be unknown: %s\n", why.message);
}

int archive_fork(const struct cluster *c, const char *parent, int64_t fork, const char *source, int64_t *ret_bump,
                 struct err *reterr)
{
    struct archive_index own = {0}, other = {0};
    char *directory = mem_printf(KEELSON_ARCHIVE_DIR, c->directory);
    int rv = archive_directory_make(c, reterr);
    if (rv == 0)
        read_or_warn(directory, parent, &own);
    if (rv == 0 && source != NULL)
        read_or_warn(source, parent, &other);

    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now); /* this clock always exists */
    const int64_t age_ms = (int64_t)epoch_of(slice_str(c->id)) - (int64_t)epoch_of(slice_str(parent));
    struct archive_timeline t = {
        .fork = fork,
        .start = MAX(archive_timeline_start(&own, fork, age_ms), archive_timeline_start(&other, fork, age_ms)),
        .time_ms = now.tv_sec * 1000 + now.tv_nsec / 1000000,
    };
    (void)snprintf(t.cluster, sizeof t.cluster, "%.32s", c->id);
    (void)snprintf(t.parent, sizeof t.parent, "%.32s", parent);

    if (rv == 0)
        rv = inherit(&own, &other, reterr);
    if (rv == 0)
        rv = record(&own, &t, reterr);
    if (rv == 0)
        *ret_bump = t.start - fork;

    archive_index_release(&own);
    archive_index_release(&other);
    mem_free(directory);
    return rv;
}

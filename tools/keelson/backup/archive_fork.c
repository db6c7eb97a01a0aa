/* Starts the timeline of a restored or recovered store; see archive.h. */
#include "common/base.h"
#include "tools/keelson/backup/archive.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "raftstore/archive.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/membership/epoch.h"
#include "tools/keelson/settings/settings.h"

#define ADOPT_MS 30000 /* the cluster is down meanwhile */
#define PIECE_BYTES (1 << 30)

/* The supervisor may be writing ARCHIVE_PART. */
static int record(const struct archive_index *own, const struct archive_timeline *t, struct err *reterr)
{
    const struct archive_entry e = archive_timeline_entry(t);
    SCOPED_TEXT char *part = mem_printf("%s/" ARCHIVE_PART "-timeline", own->directory),
                     *path = archive_entry_path(own, &e);
    int rv = archive_timeline_write(own, t, part, reterr);
    if (rv == 0)
        rv = file_rename(part, path, reterr);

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

static int adopt_file(const char *from, const char *to, const char *part, struct err *reterr)
{
    const int in = open(from, O_RDONLY | O_CLOEXEC);
    const int out = in < 0 ? -1 : open(part, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    ssize_t count = out < 0 || fchmod(out, archive_format.mode) != 0 ? -1 : 1;
    while (count > 0)
        count = sendfile(out, in, NULL, PIECE_BYTES);

    const int rv = count < 0 || fsync(out) != 0 ? err_set_errno(reterr, errno, "copy %s", from) : 0;
    if (in >= 0)
        (void)close(in);
    if (out >= 0)
        (void)close(out);
    return rv == 0 ? file_rename(part, to, reterr) : rv;
}

/* An undo reads only this host's archive. So that gets the span that leads to the fork, newest files first, as far as
 * its limits allow. */
static int adopt(const struct cluster *c, const struct archive_index *own, const struct archive_index *source,
                 int64_t fork, struct err *reterr)
{
    const struct archive_settings limits = archive_settings_of(c);
    const uint64_t deadline_ms = monotonic_ms() + ADOPT_MS;
    struct archive_span span = {0};
    for (size_t at = 0; span.last < fork && archive_span_next(source, &at, &span);)
        continue;
    if (span.last < fork || limits.keep_s == 0)
        return 0;

    SCOPED_TEXT char *part = mem_printf("%s/" ARCHIVE_PART "-timeline", own->directory);
    int64_t room = 0, until_ms = 0;
    int rv = archive_spare_bytes(&(struct archive){.index = *own}, &room, reterr);
    room = MIN(room / 2, (int64_t)limits.bytes_max); /* the store is yet to be written */
    for (size_t i = source->count; rv == 0 && i-- > 0;) {
        const struct archive_entry *e = &source->entries[i];
        if (e->last < span.first || (e->after >= fork && e->last > fork))
            continue;

        SCOPED_TEXT char *from = archive_entry_path(source, e), *to = archive_entry_path(own, e);
        const bool is_missing = path_is_absent(to);
        room -= is_missing ? (int64_t)file_stamp(from).size : 0;
        if (is_missing && (room < 0 || monotonic_ms() > deadline_ms))
            rv = err_set(reterr, ERR_NO_SPACE, "there is no space or time to copy %s and the files before it", from);
        else if (is_missing)
            rv = adopt_file(from, to, part, reterr);

        until_ms = MAX(until_ms, e->end_ms);
        if (e->is_base && until_ms - e->end_ms > limits.keep_s * 1000)
            break;
    }

    (void)unlink(part); /* after a failure */
    return rv;
}

/* The fork may be on another timeline than the backup. */
static void adopt_or_warn(const struct cluster *c, const struct archive_index *own, struct archive_index *source,
                          int64_t fork)
{
    struct archive_index branch;
    struct err why;
    archive_index_branch(source, fork, &branch);
    if (branch.count > 0)
        archive_index_order(source, branch.entries[0].cluster);
    if (branch.count > 0 && adopt(c, own, source, fork, &why) != 0)
        (void)fprintf(stderr, "keelson: warning: an undo will not see all earlier changes: %s\n", why.message);
    archive_index_release(&branch);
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
    SCOPED_TEXT char *directory = mem_printf(KEELSON_ARCHIVE_DIR, c->directory);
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
    if (rv == 0 && other.total > 0)
        adopt_or_warn(c, &own, &other, fork);
    if (rv == 0)
        *ret_bump = t.start - fork;

    archive_index_release(&own);
    archive_index_release(&other);
    return rv;
}

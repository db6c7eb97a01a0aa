/* The task that passes the archive's finished files to the backup command; see archive.h. */
#include "common/base.h"
#include "tools/keelson/backup/archive.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "raftstore/archive.h"
#include "tools/keelson/backup/backup.h"
#include "tools/keelson/process/task.h"
#include "tools/keelson/state/files.h"

#define UNSENT KEELSON_ARCHIVE_DIR "/unsent"
#define COMMAND_FILE UNSENT "/command" /* the command for which the markers are */
#define FILES_IN_A_RUN 100             /* the next run has the current settings */
#define FAILURES_IN_A_RUN 5            /* with so many, the command is taken to fail for all files */

bool archive_is_copied(const struct cluster *c)
{
    return cluster_has_master(c) && !c->no_archive_copy && c->backup_command[0] != '\0' && !c->host.trial;
}

static char *marker_path(const struct cluster *c, const struct archive_entry *e)
{
    char name[ARCHIVE_NAME_MAX];
    archive_entry_name(e, name);
    return mem_printf(UNSENT "/%s", c->directory, name);
}

int archive_copy_prepare(const struct cluster *c, struct err *reterr)
{
    SCOPED_TEXT char *directory = mem_printf(UNSENT, c->directory), *path = mem_printf(COMMAND_FILE, c->directory);
    SCOPED(buf_release) struct buf old = {0};
    int rv = 0;
    if (!archive_is_copied(c)) {
        directory_remove(directory);
    } else if (text_file_read(path, &old, NULL) != 0 || !slice_is(buf_slice(&old), c->backup_command)) {
        rv = directory_make(directory, 0700, reterr);
        rv = rv == 0 ? 1 : rv;
    }
    return rv;
}

int archive_copy_mark(const struct cluster *c, const struct archive_entry *e, struct err *reterr)
{
    if (!archive_is_copied(c))
        return 0;
    SCOPED_TEXT char *marker = marker_path(c, e), *command = mem_printf(COMMAND_FILE, c->directory);
    int rv = file_write_durably(marker, SLICE(""), 0600, reterr);
    if (rv == 0 && e->is_base)
        rv = file_write_durably(command, slice_str(c->backup_command), 0600, reterr);
    return rv;
}

static void marker_remove(const struct cluster *c, const struct archive_entry *e)
{
    SCOPED_TEXT char *marker = marker_path(c, e);
    (void)unlink(marker); /* it may not exist */
}

static bool is_missing(const char *path) { return access(path, F_OK) != 0 && errno == ENOENT; }

static char *file_path(const struct cluster *c, const struct archive_entry *e)
{
    char name[ARCHIVE_NAME_MAX];
    archive_entry_name(e, name);
    return mem_printf(KEELSON_ARCHIVE_DIR "/%s", c->directory, name);
}

bool archive_copy_has_begun(const struct cluster *c)
{
    SCOPED_TEXT char *path = mem_printf(COMMAND_FILE, c->directory);
    return !is_missing(path);
}

int64_t archive_copied_revision(const struct cluster *c)
{
    if (!archive_is_copied(c))
        return INT64_MAX;

    struct archive_index markers;
    struct err why;
    SCOPED_TEXT char *unsent = mem_printf(UNSENT, c->directory);
    int64_t copied = INT64_MAX;
    if (archive_index_list(unsent, &markers, &why) != 0) {
        (void)fprintf(stderr, "all files of the archive count as not copied: %s\n", why.message);
        copied = 0;
    }

    for (size_t i = 0; i < markers.total; i++) {
        SCOPED_TEXT char *path = file_path(c, &markers.entries[i]);
        if (!markers.entries[i].is_timeline && markers.entries[i].after < copied && !is_missing(path))
            copied = markers.entries[i].after;
    }
    archive_index_release(&markers);
    return copied;
}

int64_t archive_copy_due_s(const struct cluster *c)
{
    struct archive_entry unused;
    SCOPED_TEXT char *unsent = mem_printf(UNSENT, c->directory);
    DIR *listing = archive_is_copied(c) ? opendir(unsent) : NULL;
    bool has_marker = false;
    for (const struct dirent *f; listing != NULL && !has_marker && (f = readdir(listing)) != NULL;)
        has_marker = archive_entry_parse(f->d_name, &unused);
    if (listing != NULL)
        (void)closedir(listing);
    return has_marker ? time(NULL) + 1 : 0;
}

static int duplicate(const char *from, const char *to, struct err *reterr)
{
    const int fd = open(from, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return err_set_errno(reterr, errno, "read %s", from);

    SCOPED(buf_release) struct buf text = {0};
    const int failure = fd_read_all(fd, TIMELINE_BYTES_MAX, &text);
    (void)close(fd);

    return failure == 0 ? file_write(to, buf_slice(&text), archive_format.mode, reterr)
                        : err_set_errno(reterr, failure, "read %s", from);
}

/* Each master sends a record many times, and the command may refuse to overwrite a file. So each attempt has a name of
 * its own, which exists here only meanwhile. A link needs no space, but not every disk has links. */
static int send_record(const struct cluster *c, struct archive_entry e, const char *original, struct err *reterr)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now); /* this clock always exists */
    e.copy = now.tv_sec * 1000000 + now.tv_nsec / 1000;
    ASSERT(e.is_timeline && e.copy != 0);

    SCOPED_TEXT char *path = file_path(c, &e);
    int rv = link(original, path) == 0 ? 0 : duplicate(original, path, reterr);
    if (rv == 0)
        rv = backup_command_run(c, path, reterr);

    (void)unlink(path); /* readers ignore a leftover */
    return rv;
}

/* A marker is written before its file gets its name, and stays alone if the supervisor is killed in between or the
 * file expires. */
static int send_marked(const struct cluster *c, const struct archive_entry *e, bool is_newest, struct err *reterr)
{
    SCOPED_TEXT char *path = file_path(c, e);
    const bool exists = !is_missing(path);
    int rv = 0;
    if (exists)
        rv = e->is_timeline ? send_record(c, *e, path, reterr) : backup_command_run(c, path, reterr);

    if (rv == 0 && (exists || !is_newest))
        marker_remove(c, e);
    return rv;
}

/* Since when the first marked file has waited; 0: there is none. A record does not count, because it is marked again. */
static int64_t waiting_since_s(const struct cluster *c, const struct archive_index *markers)
{
    int64_t since_s = 0;
    for (size_t i = 0; since_s == 0 && i < markers->total; i++) {
        struct stat st;
        SCOPED_TEXT char *marker = marker_path(c, &markers->entries[i]), *path = file_path(c, &markers->entries[i]);
        if (!markers->entries[i].is_timeline && stat(marker, &st) == 0 && !is_missing(path))
            since_s = st.st_mtime;
    }
    return since_s;
}

/* The oldest files go first, because the target can restore a time only when it has all files before it.
 * A command may refuse a file that an interrupted run has left at the target, so the later files do not wait for it.
 * It keeps its marker, because that copy may be incomplete. No file passes the record that explains it. */
int archive_copy_run(const struct cluster *c, struct err *reterr)
{
    struct archive_index markers = {0};
    SCOPED_TEXT char *unsent = mem_printf(UNSENT, c->directory);
    if (archive_is_copied(c))
        (void)archive_index_list(unsent, &markers, NULL); /* it is empty then */

    int rv = 0, failures = 0;
    for (size_t i = 0; i < markers.total && i < FILES_IN_A_RUN && failures < FAILURES_IN_A_RUN; i++) {
        const struct archive_entry *e = &markers.entries[i];
        struct err why;
        task_waits_since(waiting_since_s(c, &markers));
        const int result = send_marked(c, e, i + 1 >= markers.count, &why);
        if (result == 0)
            continue;

        char name[ARCHIVE_NAME_MAX];
        archive_entry_name(e, name);
        if (failures++ == 0)
            rv = err_set(reterr, result, "copy a file of the archive: %s (%s)", why.message, name);
        if (e->is_timeline)
            break;
    }

    task_waits_since(waiting_since_s(c, &markers));
    archive_index_release(&markers);
    return rv;
}
